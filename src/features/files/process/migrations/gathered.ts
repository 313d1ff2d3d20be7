/** Downloads the results collected in a keeper's copy (`keeper-copies.ts`). They replace only versions that the keeper has seen. */

import { join } from 'node:path'
import { abridgeReceipt } from '../../../../base/index.ts'
import { isSameVersion } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import type { FilesOpRequest, FilesOpResult } from '../operations.ts'
import { type Downloads, openStagingFolder } from '../placing/downloads.ts'
import type { SentEntry } from '../placing/versions.ts'
import { sha256 } from '../transfer/blocks.ts'
import { downloadTree } from '../transfer/pull.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import { fileEntry } from '../walk.ts'

export async function downloadGatheredResults(
  downloads: Downloads,
  request: FilesOpRequest<'bringGathered'>,
  running: FilesOperationContext,
): Promise<FilesOpResult<'bringGathered'>> {
  const { folder, from, label, node = '' } = request
  const staging = openStagingFolder(folder, `keeper-${node}`)
  const came = staging.complete ?? (await staging.finish(await downloadTree(from, staging, label, running)))
  const seen = new Map<string, SentEntry>()
  for (const one of came.about?.seen ?? []) {
    if (one.kind !== 'file') {
      seen.set(one.path, one)
      continue
    }
    const { path, size, mtimeMs } = one
    const now = path.split('/').includes('..') ? undefined : statIfExists(join(folder, path))
    if (now?.isFile() !== true) continue
    // If the local file was edited, record the keeper's version with inode 0. That matches no file, so the edit is detected.
    const version = isSameVersion(now, { size, mtimeMs }) ? {} : { size, mtimeMs, ino: 0 }
    seen.set(path, { ...fileEntry(now, path, 0), ...version, isFresh: false })
  }

  const result = {
    kind: 'final',
    task: request.task,
    node,
    order: 0,
    deletes: true,
    mayOverlap: false,
  } as const
  const home = abridgeReceipt(downloads.place(request, result, staging, came, seen))
  await downloads.store.barrier.sync()
  staging.remove()
  return {
    home,
    hash: sha256(came.manifest).toString('hex'),
    isEmpty: came.entries.length + came.deleted.length === 0,
  }
}
