/** The options of a drill that plays a table of steps and faults. */

import { parseArgs } from 'node:util'
import type { EngineName } from '../testbeds/containers/engine-lab.ts'
import { DrillFailure } from './drill-failure.ts'
import { USAGE } from './usage.ts'

interface Named {
  readonly name: string
}

interface Table<Step extends Named, Fault extends Named> {
  readonly steps: readonly Step[]
  readonly faults: readonly Fault[]
  /** The names of those that are played without options. */
  readonly usualSteps: readonly string[]
  readonly usualFaults: readonly string[]
}

export interface CellOptions<Step, Fault> {
  readonly steps: readonly Step[]
  readonly faults: readonly Fault[]
  readonly repeat: number
  readonly lanes: number
  readonly ttlMs: number
  readonly seed: number
  readonly engine?: EngineName | undefined
  readonly keep: boolean
  readonly json: boolean
}

/** @throws DrillFailure when the options are invalid. */
export function readCells<Step extends Named, Fault extends Named>(
  argv: readonly string[],
  { steps, faults, usualSteps, usualFaults }: Table<Step, Fault>,
): CellOptions<Step, Fault> {
  const values = parse(argv)
  const isUsual = !values.all && values.step === undefined && values.fault === undefined
  return {
    steps: named('step', isUsual ? usualSteps : values.step, steps),
    faults: named('fault', isUsual ? usualFaults : values.fault, faults),
    repeat: wholeNumber('repeat', values.repeat),
    lanes: wholeNumber('lanes', values.lanes),
    ttlMs: wholeNumber('ttl-ms', values['ttl-ms']),
    seed: wholeNumber('seed', values.seed),
    keep: values.keep,
    json: values.json,
  }
}

function parse(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      options: {
        all: { type: 'boolean', default: false },
        step: { type: 'string', multiple: true },
        fault: { type: 'string', multiple: true },
        repeat: { type: 'string', default: '1' },
        lanes: { type: 'string', default: '3' },
        'ttl-ms': { type: 'string', default: '3000' },
        seed: { type: 'string', default: drawnSeed() },
        keep: { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
      },
    }).values
  } catch (cause) {
    throw new DrillFailure(`${cause instanceof Error ? cause.message : String(cause)}\n\n${USAGE}`)
  }
}

export const drawnSeed = (): string => String(1 + Math.floor(Math.random() * 99_999))

/**
 * Returns the selected rows in their original order. If the text is the full name of a row, only that row is selected.
 */
function named<Row extends { readonly name: string }>(
  option: string,
  parts: readonly string[] = [''],
  rows: readonly Row[],
): readonly Row[] {
  const found = parts.flatMap((part) => {
    const exact = rows.filter(({ name }) => name === part)
    const those = exact.length > 0 ? exact : rows.filter(({ name }) => name.includes(part))
    if (those.length > 0) return those
    throw new DrillFailure(
      `--${option} ${part}: expected one of\n${rows.map(({ name }) => `  ${name}`).join('\n')}`,
    )
  })
  return rows.filter((row) => found.includes(row))
}

export function wholeNumber(option: string, text: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text))
    throw new DrillFailure(`--${option} ${text}: expected a whole number of at least 1`)
  return Number(text)
}
