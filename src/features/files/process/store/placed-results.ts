import { mkdirSync, readFileSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { bytesSchema, decode, encode, LIMITS } from '../../../../base/index.ts'
import type { Stamps } from '../../core/index.ts'
import { statIfExists, writeWhole } from '../disk.ts'
import { hashedName } from '../transfer/blocks.ts'

/** A file, link or folder that a command has made in a folder of the user. */
interface PlacedResult {
  /** As it was placed. All are zero for a folder. */
  readonly local: Stamps
  /** As its worker knows it. All are zero if that is not known. */
  readonly origin: Stamps
  /** The id of the task. It is negative for a file that was fetched before the task had ended well. */
  readonly task: number
  readonly node: string
}
export type Results = ReadonlyMap<string, PlacedResult>

export const NO_STAMPS: Stamps = { size: 0, mtimeMs: 0, ctimeMs: 0, ino: 0 }

/** Both stamps, the task and the place of the node's name. */
const NUMBERS = 10

const recordSchema = z.union([
  z.object({ paths: z.string(), numbers: bytesSchema, nodes: z.array(z.string()) }),
  // Version 0.2.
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

/**
 * Remembers the results that were placed in the folders of the user. Many projects name their output folder in `.gitignore`, and the next command has to
 * see it anyway. A result that somebody has changed is a file of the user from then on.
 */
export class PlacedResults {
  private readonly root: string

  constructor(root: string) {
    this.root = root
  }

  /** Some of them may have been changed or deleted since. */
  of(folder: string): Results {
    try {
      const record = decode(recordSchema, readFileSync(this.recordOf(folder)), 'record of results')
      if ('results' in record)
        return new Map(
          record.results.map(({ path, ...local }) => [path, { local, origin: NO_STAMPS, task: 0, node: '' }]),
        )
      const numbers = new Float64Array(record.numbers.slice().buffer)
      return new Map(
        record.paths.split('\0').map((path, index) => {
          const at = index * NUMBERS
          const [task = 0, node = 0] = numbers.subarray(at + 8, at + NUMBERS)
          const [local, origin] = [stampsAt(numbers, at), stampsAt(numbers, at + 4)]
          return [path, { local, origin, task, node: record.nodes[node] ?? '' }]
        }),
      )
    } catch {
      // Without a record, a result lies beside the earlier one.
      return new Map()
    }
  }

  /** Call it directly after these results were placed. @param placed their paths, with their stamps at the worker. */
  note(folder: string, placed: ReadonlyMap<string, Stamps>, by: Pick<PlacedResult, 'task' | 'node'>): void {
    if (placed.size === 0) return
    const earlier = [...this.of(folder)].filter(
      ([path, result]) => !placed.has(path) && isStillResult(result, statIfExists(join(folder, path))),
    )
    const newer = [...placed].flatMap(([path, origin]) => {
      const now = statIfExists(join(folder, path))
      return now === undefined
        ? []
        : [[path, { ...by, local: now.isDirectory() ? NO_STAMPS : now, origin }] as const]
    })
    const results = [...earlier, ...newer].slice(-LIMITS.placedResultsMax)
    const nodes = [...new Set(results.map(([, { node }]) => node))]
    const numbers = new Float64Array(results.length * NUMBERS)
    for (const [index, [, { local, origin, task, node }]] of results.entries())
      numbers.set([...numbersOf(local), ...numbersOf(origin), task, nodes.indexOf(node)], index * NUMBERS)
    mkdirSync(this.root, { recursive: true })
    const record = this.recordOf(folder)
    const paths = results.map(([path]) => path).join('\0')
    writeWhole(record, encode({ folder, paths, nodes, numbers: new Uint8Array(numbers.buffer) }))
  }

  private recordOf(folder: string): string {
    return join(this.root, hashedName(folder))
  }
}

/** A result has the modification time from its worker, so an edit changes that. A `chmod` or a new hard link does not. */
export function isStillResult({ local }: PlacedResult, now: Stats | undefined): boolean {
  if (now === undefined || now.isDirectory()) return now !== undefined && local.ino === 0
  return now.ino === local.ino && now.size === local.size && now.mtimeMs === local.mtimeMs
}

export const numbersOf = ({ size, mtimeMs, ctimeMs, ino }: Stamps): number[] => [size, mtimeMs, ctimeMs, ino]

export function stampsAt(numbers: Float64Array, at: number): Stamps {
  const [size = 0, mtimeMs = 0, ctimeMs = 0, ino = 0] = numbers.subarray(at, at + 4)
  return { size, mtimeMs, ctimeMs, ino }
}
