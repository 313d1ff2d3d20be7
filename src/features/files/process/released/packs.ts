/** Migrates version 0.3 snapshots, whose content is in pack files indexed by `snapshots/of/<task>/index`. Version 0.2 stored no content. */

import { closeSync, existsSync, openSync, readFileSync, readSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { bytesSchema, decode, tryOrUndefined } from '../../../../base/index.ts'
import { decodeManifest, indexByPath, isFile, stampsFromNumbers } from '../../core/index.ts'
import { escapeIdAsFolderName, removeTree, statIfExists } from '../disk.ts'
import { type ContentStore, linkOrCopy } from '../store/content-store.ts'
import type { StoredFileTree } from '../tree-manifests.ts'

const indexSchema = z.object({
  manifest: bytesSchema,
  packs: z.array(z.tuple([z.string(), z.number()])),
  /** Two 64-bit floats per entry: its 1-based pack number, and its byte offset in that pack. */
  places: bytesSchema,
})

/** Copies a legacy snapshot's content from its packs into the content store. The manifest is unchanged, because workers' results refer to it. */
export function unpackSnapshot(
  { root, content }: { readonly root: string; readonly content: ContentStore },
  task: string,
  { origins = new Uint8Array(), ...tree }: StoredFileTree,
): StoredFileTree {
  const numbers = new Float64Array(origins.slice().buffer)
  const entries = tree.entries.map((entry, at) => {
    const origin = stampsFromNumbers(numbers, 4 * at)
    return isFile(entry) && origin.ino !== 0 ? { ...entry, ...origin } : entry
  })
  const folder = join(root, 'snapshots/of', escapeIdAsFolderName(task))
  const index = tryOrUndefined(() =>
    decode(indexSchema, readFileSync(join(folder, 'index')), 'index of a snapshot'),
  )
  const listed = indexByPath(entries)
  const places = new Float64Array(index?.places.slice().buffer ?? new ArrayBuffer(0))
  for (const [at, { path }] of (index ? decodeManifest(index.manifest) : []).entries()) {
    const [entry, [name, size] = []] = [listed.get(path), index?.packs[(places[2 * at] ?? 0) - 1]]
    const pack = `${folder}/${name}`
    if (!isFile(entry) || name === undefined || statIfExists(pack)?.size !== size) continue
    content.add(entry, (place) =>
      size === entry.size
        ? linkOrCopy(pack, place)
        : writeFileSync(place, readPart(pack, places[2 * at + 1] ?? 0, entry.size), { flush: true }),
    )
  }
  // A migrated task sees no later results, unless its folder is scanned again.
  const since = Number.MAX_SAFE_INTEGER
  return {
    ...tree,
    entries,
    snapshot: { order: 0, since, after: [], edited: [], pinned: [], also: [], live: [], open: [] },
  }
}

function readPart(pack: string, offset: number, size: number): Buffer {
  const [file, bytes] = [openSync(pack, 'r'), Buffer.allocUnsafe(size)]
  try {
    return bytes.subarray(0, readSync(file, bytes, 0, size, offset))
  } finally {
    closeSync(file)
  }
}

/** Deletes all legacy packs once no task needs them. @param tasks the tasks that may still start. */
export function removeUnusedPacks(root: string, tasks: readonly string[]): void {
  if (!tasks.some((task) => existsSync(join(root, 'snapshots/of', escapeIdAsFolderName(task)))))
    removeTree(join(root, 'snapshots'))
}
