/** Reads the file in which versions 0.2 and 0.3 listed the results that they wrote to a user's folder. */

import { readFileSync } from 'node:fs'
import { z } from 'zod'
import { bytesSchema, decode } from '../../../../base/index.ts'
import { type FileStamps, NO_STAMPS, stampsFromNumbers } from '../../core/index.ts'

/** Numbers per entry: four local `stat` values, four from the worker, the task id, and an index into `nodes`. */
const NUMBERS = 10

const recordSchema = z.union([
  z.object({ paths: z.string(), numbers: bytesSchema, nodes: z.array(z.string()) }),
  // The format that version 0.2 wrote.
  z.object({
    results: z.array(
      z.object({
        path: z.string(),
        size: z.number().default(0),
        mtimeMs: z.number().default(0),
        ctimeMs: z.number().default(0),
        ino: z.number().default(0),
      }),
    ),
  }),
])

export function readLegacyResultIndex(
  file: string,
): ReadonlyMap<string, { local: FileStamps; origin: FileStamps; task: number; node: string }> {
  try {
    const record = decode(recordSchema, readFileSync(file), 'record of results')
    if ('results' in record)
      return new Map(
        record.results.map(({ path, ...local }) => [path, { local, origin: NO_STAMPS, task: 0, node: '' }]),
      )
    const numbers = new Float64Array(record.numbers.slice().buffer)
    return new Map(
      record.paths.split('\0').map((path, index) => {
        const at = index * NUMBERS
        const [task = 0, node = 0] = numbers.subarray(at + 8, at + NUMBERS)
        const [local, origin] = [stampsFromNumbers(numbers, at), stampsFromNumbers(numbers, at + 4)]
        return [path, { local, origin, task, node: record.nodes[node] ?? '' }]
      }),
    )
  } catch {
    // An unreadable record is harmless: new results are then saved next to earlier ones instead of replacing them.
    return new Map()
  }
}
