/** Reads the values of options. Each reader throws CodedError `input.invalid` (exit code 2), which names the accepted values. */
import { homedir } from 'node:os'
import { join } from 'node:path'
import { EVENT_KINDS, type EventKind, invalidInput, LIMITS } from '../base/index.ts'
import {
  byteSizeKind,
  choiceKind,
  durationKind,
  eitherKind,
  integerKind,
  mapValueKind,
  parseValueOrThrow,
  textKind,
  timeKind,
  type ValueKind,
} from '../base/values/index.ts'
import { absolutePath, type CliIo } from './io.ts'

/** Reads the text of `flag` as a value of `kind`. */
export function createOptionParser<Value>(flag: string, kind: ValueKind<Value>): (text: string) => Value {
  return (text) => parseValueOrThrow(kind, flag, text)
}

export const durationOptionParser = (flag: string, maxMs: number) =>
  createOptionParser(flag, durationKind({ maxMs }))

/** Creates a parser for an option that takes a future time. It returns milliseconds since 1970. */
export const futureTimeOptionParser = (flag: string, io: CliIo) => (text: string) =>
  parseValueOrThrow(timeKind({ now: io.now(), in: 'future' }), flag, text)

/** A duration from now on, or a time in the future. The result is in milliseconds since 1970. */
export function deadlineOptionParser(flag: string, maxMs: number, io: CliIo): (text: string) => number {
  return (text) => {
    const now = io.now()
    const span = mapValueKind(durationKind({ maxMs, takesClock: false }), (inMs) => now + inMs)
    return parseValueOrThrow(eitherKind(span, timeKind({ now, in: 'future' })), flag, text)
  }
}

/** Creates a parser for an option that takes a duration or a past time. It returns how many milliseconds ago that was. */
export function sinceOptionParser(flag: string, maxMs: number, io: CliIo): (text: string) => number {
  return (text) => {
    const now = io.now()
    const time = mapValueKind(timeKind({ now, in: 'past' }), (unixMs) => now - unixMs)
    // The tables show times as `3 min ago`, so this form is accepted too.
    return parseValueOrThrow(
      eitherKind(durationKind({ maxMs, takesClock: false }), time),
      flag,
      text.replace(/\s+ago\s*$/i, ''),
    )
  }
}

const TAIL = eitherKind(
  mapValueKind(
    integerKind(0, LIMITS.tailLinesMax, `a number of lines, at most ${LIMITS.tailLinesMax}`),
    (lines) => ({
      lines,
    }),
  ),
  mapValueKind(byteSizeKind({ min: 0, unitBytes: 1 }), (bytes) => ({ bytes })),
)

/** Parses `--tail`: a plain number such as `100` counts lines, and a size such as `64KiB` counts bytes. */
export const parseTailOption: (text: string) => { lines: number } | { bytes: number } = createOptionParser(
  '--tail',
  TAIL,
)

/** Creates a parser that accepts one of `choices`, and exposes them as `.choices` for tab completion. */
export const choiceOptionParser = <Choice extends string>(flag: string, choices: readonly Choice[]) =>
  Object.assign(createOptionParser(flag, choiceKind(choices)), { choices })

/** Wraps the parser `read` so that a repeated option collects its values in an array. Keeps `read.choices` for tab completion. */
export const repeatableOptionParser = <Value>(read: (text: string) => Value) =>
  Object.assign((text: string, before: readonly Value[] = []): readonly Value[] => [...before, read(text)], {
    ...read,
  })

export const integerOptionParser = (flag: string, max: number, min = 0) =>
  createOptionParser(flag, integerKind(min, max))

export const parseReasonOption = createOptionParser(
  '--reason',
  textKind(`1 to ${LIMITS.orderReasonCharsMax} characters`, LIMITS.orderReasonCharsMax),
)

export const parseEventKindOption = repeatableOptionParser(
  choiceOptionParser('--kind', Object.keys(EVENT_KINDS) as EventKind[]),
)

/** Collects the variables of several `--env` options of a schedule. The last value of a name counts. */
export function parseScheduleEnvOption(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const at = text.indexOf('=')
  if (at > 0) return { ...before, [text.slice(0, at)]: text.slice(at + 1) }
  // The text could be a secret value without its name, so the error does not repeat it.
  throw invalidInput('--env', '…', 'NAME=VALUE; a schedule takes its secrets from `--secret NAME`')
}

/** The data directory: the option, the environment, or the default of the XDG base directories. */
export function resolveDataDirectory(given: string | undefined, io: CliIo): string {
  const chosen = given || io.env['POPULI_DATA_DIR']
  return chosen ? absolutePath(io, chosen) : defaultDataDirectory(io)
}

export const defaultDataDirectory = ({ env }: CliIo): string =>
  join(env['XDG_DATA_HOME'] || join(env['HOME'] || homedir(), '.local', 'share'), 'populi')

export const parseAttemptOption = integerOptionParser('--attempt', Number.MAX_SAFE_INTEGER, 1)

export const listGivenOptions = (options: Readonly<Record<string, unknown>>): readonly string[] =>
  Object.keys(options).filter((name) => options[name] !== undefined)
