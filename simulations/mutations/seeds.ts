/** `seeds.json` has a run that catches each mutation. The first row of each checker shows that this checker works. */
import { readFileSync, writeFileSync } from 'node:fs'
import { z } from 'zod'

export interface Caught {
  readonly mutation: string
  readonly scenario: string
  readonly seed: number
  readonly checker: string
}

const FILE = new URL('./seeds.json', import.meta.url)
const rowsSchema = z.array(z.tuple([z.string(), z.string(), z.number(), z.string()]))

export const readSeeds = (): readonly Caught[] =>
  rowsSchema
    .parse(JSON.parse(readFileSync(FILE, 'utf8')))
    .map(([mutation, scenario, seed, checker]) => ({ mutation, scenario, seed, checker }))

export function writeSeeds(rows: readonly Caught[]): void {
  const lines = rows.map((row) => `  ["${row.mutation}", "${row.scenario}", ${row.seed}, "${row.checker}"]`)
  writeFileSync(FILE, `[\n${lines.join(',\n')}\n]\n`)
}
