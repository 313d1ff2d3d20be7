/** What a submitter has: snapshots, the requests of past tasks, and the index of the results in the user's folders. */

import { closeSync, constants, copyFileSync, openSync, readSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { bytesSchema, decode, isErrorWithCode, tryOrUndefined } from '../../../../base/index.ts'
import {
  decodeManifest,
  type FileEntry,
  indexByPath,
  isFile,
  NO_STAMPS,
  stampsFromNumbers,
} from '../../../files/core/index.ts'
import {
  decodeFileIfValid,
  escapeIdAsFolderName,
  listFolderIfExists,
  removeTree,
  statIfExists,
} from '../../../files/process/disk.ts'
import { sha256Of } from '../../../files/process/placing/versions.ts'
import { linkOrCopy } from '../../../files/process/store/content-store.ts'
import { stampsOf } from '../../../files/process/store/placed-results.ts'
import type { FolderSnapshotStore, Snapshot } from '../../../files/process/store/store.ts'
import { liftExtraResourcesIn } from '../../core/resources.ts'

const doubles = bytesSchema.transform((bytes) => new Float64Array(Uint8Array.from(bytes).buffer))
const stamp = z.number().default(0)

const placedOf02 = z.object({
  folder: z.string(),
  results: z.array(z.object({ path: z.string(), size: stamp, mtimeMs: stamp, ctimeMs: stamp, ino: stamp })),
})
/** Each path has ten numbers: four local `stat` values, four from the worker, the task, and an index into `nodes`. */
const placedOf03 = z.object({
  folder: z.string(),
  paths: z.string(),
  numbers: doubles,
  nodes: z.array(z.string()),
})

/** Versions 0.2 and 0.3 had one file for each folder. Without it, new results are saved beside earlier ones instead of replacing them. */
export async function migratePlacedResults({ root, database, barrier }: FolderSnapshotStore): Promise<void> {
  const records = join(root, 'results')
  for (const name of listFolderIfExists(records)) {
    const record = readRecord(join(records, name), z.union([placedOf02, placedOf03]))
    if (record === undefined) continue
    const rows =
      'results' in record
        ? record.results.map((one) => [
            one.path,
            { local: stampsOf(one), origin: NO_STAMPS, task: 0, node: '' },
          ])
        : record.paths.split('\0').map((path, index) => {
            const own = record.numbers.subarray(10 * index)
            const stamps = { local: stampsFromNumbers(own, 0), origin: stampsFromNumbers(own, 4) }
            return [path, { ...stamps, task: own[8] ?? 0, node: record.nodes[own[9] ?? 0] ?? '' }]
          })
    const sql = 'INSERT OR IGNORE INTO placed SELECT ?, value ->> 0, value -> 1, 1 FROM json_each(?)'
    if (!unlessLogIsDamaged(() => database.query(sql, record.folder, JSON.stringify(rows)))) return
  }
  await barrier.add(root).sync()
  removeTree(records)
}

export function migrateSubmissions({ database }: FolderSnapshotStore): void {
  if (!database.exists) return
  const sql = "SELECT task, request FROM submissions WHERE request -> '$.demand.resources.extra' IS NOT NULL"
  for (const row of unlessLogIsDamaged(() => database.query<{ task: number; request: string }>(sql)) ?? []) {
    const request = JSON.parse(row.request)
    const lifted = JSON.stringify({ ...request, demand: liftExtraResourcesIn(request.demand) })
    database.query('UPDATE submissions SET request = ? WHERE task = ?', lifted, row.task)
  }
}

/** A damaged result log must not keep the node from starting. The next submission names it. */
function unlessLogIsDamaged<Value>(use: () => Value): Value | undefined {
  try {
    return use()
  } catch (thrown) {
    if (!isErrorWithCode(thrown, 'files.log_damaged')) throw thrown
    return undefined
  }
}

const manifestOf03 = z.object({
  /** The SHA-256 of each file that was modified just before its upload. */
  hashes: z.array(z.tuple([z.string(), z.string()])).optional(),
  /** Four for each entry: the `stat` values that an earlier result had on its worker. */
  origins: doubles.optional(),
})
const packIndexSchema = z.object({
  manifest: bytesSchema,
  packs: z.array(z.tuple([z.string(), z.number()])),
  /** Two for each entry: the number of its pack, counted from 1, and its offset. */
  places: doubles,
})

/** The place among the submissions of a folder for a snapshot that had none. It comes before all others. */
export const placeFirst = (since: number): Snapshot['snapshot'] => ({
  ...{ order: 0, since, after: [], edited: [] },
  ...{ pinned: [], also: [], live: [], open: [] },
})

/** Version 0.3 had the content of a snapshot in pack files, and version 0.2 stored none. */
export async function migrateSnapshots(store: FolderSnapshotStore): Promise<void> {
  const { root, sent, content } = store
  for (const task of listFolderIfExists(join(root, 'sent')).map(decodeURIComponent)) {
    const tree = sent.find(task)
    if (tree === undefined || tree.snapshot !== undefined) continue
    const { origins = new Float64Array(), hashes } = readRecord(sent.fileOf(task), manifestOf03) ?? {}
    const entries = tree.entries.map((entry, at) => {
      const origin = stampsFromNumbers(origins, 4 * at)
      return isFile(entry) && origin.ino !== 0 ? { ...entry, ...origin } : entry
    })
    const listed = indexByPath(entries)
    const packs = join(root, 'snapshots/of', escapeIdAsFolderName(task))
    const index = readRecord(join(packs, 'index'), packIndexSchema)
    for (const [at, { path }] of (index ? decodeManifest(index.manifest) : []).entries()) {
      const entry = listed.get(path)
      const [number = 0, offset = 0] = index?.places.subarray(2 * at) ?? []
      const [name, size] = index?.packs[number - 1] ?? []
      const pack = `${packs}/${name}`
      if (!isFile(entry) || name === undefined || statIfExists(pack)?.size !== size) continue
      content.add(entry, (place) =>
        size === entry.size
          ? linkOrCopy(pack, place)
          : writeFileSync(place, readPart(pack, offset, entry.size)),
      )
    }
    // Today only stored content shows that the user has not edited such a file since.
    for (const [path, hash] of hashes ?? []) {
      const entry = listed.get(path)
      const here = join(tree.folder, path)
      if (isFile(entry) && !content.isTrusted(entry) && tryOrUndefined(() => sha256Of(here)) === hash)
        storeCopy(store, entry, here)
    }
    await store.barrier.sync()
    // Such a task gets no later results, unless its folder is scanned again.
    sent.replace(task, { ...tree, entries, snapshot: placeFirst(Number.MAX_SAFE_INTEGER) })
  }
  removeTree(join(root, 'snapshots'))
}

/** A hard link would change the stamps of the source. */
export const storeCopy = ({ content }: FolderSnapshotStore, entry: FileEntry, from: string): void =>
  content.add(entry, (place) => copyFileSync(from, place, constants.COPYFILE_FICLONE))

export const readRecord = <Schema extends z.ZodType>(file: string, schema: Schema) =>
  decodeFileIfValid(file, (bytes) => decode(schema, bytes, file))

function readPart(pack: string, offset: number, size: number): Buffer {
  const bytes = Buffer.allocUnsafe(size)
  const file = openSync(pack, 'r')
  try {
    return bytes.subarray(0, readSync(file, bytes, 0, size, offset))
  } finally {
    closeSync(file)
  }
}
