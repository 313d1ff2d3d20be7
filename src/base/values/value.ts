/**
 * Turns text into values. Each kind of value has one reader for flags, variables, `populi.toml` and programs, so that all of them accept the
 * same texts.
 */
import { CodedError } from '../errors.ts'

export interface ValueKind<Value> {
  /** Describes the accepted values and completes the sentence "expected …". */
  readonly accepts: string
  /** Parses a string, or a number, boolean, date or array from `populi.toml` or a program. Returns `Refused` instead of throwing. */
  readonly read: (given: unknown) => Value | Refused
  /** Keeps the value out of error messages, because it may contain secrets. */
  readonly isConfidential?: boolean
}

/** The result of reading an invalid value. */
export class Refused {
  /** Says what is wrong, or suggests a correction. `undefined` when `accepts` says enough. */
  readonly why: string | undefined

  constructor(why?: string) {
    this.why = why
  }
}

/** Creates a parser for a single word or number. The input is cleaned with `normalizeInputText` before `read` gets it. */
export function wordKind<Value>(accepts: string, read: (text: string) => Value | Refused): ValueKind<Value> {
  return {
    accepts,
    read: (given) => {
      const text = scalarToText(given)
      return text === undefined ? notOneValue(given) : read(normalizeInputText(text))
    },
  }
}

/** Creates a parser for non-empty free text. The text is trimmed but otherwise unchanged. */
export function textKind(accepts: string, charsMax = Number.MAX_SAFE_INTEGER): ValueKind<string> {
  return {
    accepts,
    read: (given) => {
      const text = scalarToText(given)?.trim()
      if (text === undefined) return notOneValue(given)
      if (text.length > charsMax) return new Refused(`"${text.slice(0, 12)}…" has ${text.length} characters`)
      return text.length >= 1 ? text : new Refused()
    },
  }
}

/** A single value as text; `undefined` for a list or an object. */
export function scalarToText(given: unknown): string | undefined {
  // Dates and URLs count as scalars: their `toJSON` returns a string.
  if (
    typeof given === 'object' &&
    given !== null &&
    'toJSON' in given &&
    typeof given.toJSON === 'function'
  ) {
    const json: unknown = given.toJSON()
    return typeof json === 'string' ? json : undefined
  }
  return ['string', 'number', 'bigint', 'boolean'].includes(typeof given) ? String(given) : undefined
}

const notOneValue = (given: unknown): Refused =>
  new Refused(Array.isArray(given) ? 'it takes one value, not a list' : undefined)

/** Converts the values of `kind` with `map`, which may also refuse them. */
export function mapValueKind<From, To>(
  kind: ValueKind<From>,
  map: (value: From) => To | Refused,
): ValueKind<To> {
  return {
    accepts: kind.accepts,
    read: (given) => {
      const value = kind.read(given)
      return value instanceof Refused ? value : map(value)
    },
  }
}

/** Creates a parser that tries `first`, and falls back to `second`. */
export function eitherKind<First, Second>(
  first: ValueKind<First>,
  second: ValueKind<Second>,
): ValueKind<First | Second> {
  return {
    accepts: `${first.accepts}, or ${second.accepts}`,
    read: (given) => {
      const one = first.read(given)
      if (!(one instanceof Refused)) return one
      const other = second.read(given)
      return other instanceof Refused ? new Refused(one.why ?? other.why) : other
    },
  }
}

/** Reads the value of `field`. @throws CodedError `input.invalid` */
export function parseValueOrThrow<Value>(kind: ValueKind<Value>, field: string, given: unknown): Value {
  const value = kind.read(given)
  if (!(value instanceof Refused)) return value
  throw new CodedError('input.invalid', {
    field,
    got: formatValueForError(given),
    accepts: describeAcceptedValues(kind, value),
  })
}

/** Describes the accepted values, followed by the reason for the refusal. */
export function describeAcceptedValues({ accepts }: ValueKind<unknown>, { why }: Refused): string {
  return why === undefined ? accepts : `${accepts} (${why})`
}

/** Errors truncate a value to this length, which is enough to recognise the value. */
const SHOWN_CHARS_MAX = 200

export function formatValueForError(given: unknown): string {
  if (Array.isArray(given)) return cut(given.map(formatValueForError).join(', '))
  return cut(scalarToText(given) ?? Object.prototype.toString.call(given).replace('[object Object]', '{…}'))
}

function cut(text: string): string {
  return text.length <= SHOWN_CHARS_MAX ? text : `${text.slice(0, SHOWN_CHARS_MAX)}…`
}

const QUOTED = /^(?:"([^"]*)"|'([^']*)'|`([^`]*)`|[“„”]([^“„”]*)[“”]|[‘‚’]([^‘‚’]*)[‘’])$/

/**
 * Normalizes differences that the user cannot see. Pasted text can contain full-width letters, non-breaking spaces, invisible characters
 * and quotes. `docker --env-file` also leaves quotes in the values of variables.
 */
export function normalizeInputText(text: string): string {
  const visible = text.normalize('NFKC').replace(/\p{Cf}/gu, '')
  // Drop a trailing period, which was probably copied from the end of a sentence.
  return stripQuotes(visible.replace(/\s+/g, ' '))
    .trim()
    .replace(/(?<=.)\.$/, '')
}

/** Removes surrounding whitespace and one pair of quotes. */
export function stripQuotes(text: string): string {
  const trimmed = text.trim()
  return (
    QUOTED.exec(trimmed)
      ?.slice(1)
      .find((inner) => inner !== undefined) ?? trimmed
  )
}
