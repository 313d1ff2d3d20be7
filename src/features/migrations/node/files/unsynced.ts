/** Up to version 0.4, checkpoints and results were not synced. After a power cut such a file is empty or ends in NULs. */

import { chmodSync, copyFileSync, existsSync, lstatSync, renameSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Logger } from '../../../../base/index.ts'
import { makeFolderSync, syncPathSync } from '../../../../os/index.ts'
import { type FileEntry, isFile, isMachineSpecificName, nameOf } from '../../../files/core/index.ts'
import { isSealed } from '../../../files/process/barrier.ts'
import { endsInZeros } from '../../../files/process/damage.ts'
import { listFolderIfExists, setOwnMtime, statIfExists } from '../../../files/process/disk.ts'
import type { FolderSnapshotStore } from '../../../files/process/store/store.ts'
import { TransferredTreeRecord } from '../../../files/process/transfer/tree-record.ts'
import { walk } from '../../../files/process/walk.ts'

/** The worker sends such checkpoints again if it can. Versions since 0.5 have checked each folder once, and left `checked`. */
export function setDamagedCheckpointsAside(root: string, logger: Logger): void {
  for (const task of listFolderIfExists(join(root, 'checkpoints'))) {
    const at = (...names: string[]): string => join(root, 'checkpoints', task, ...names)
    if (!existsSync(at('complete')) || existsSync(at('checked')) || isSealed(statIfExists(at('placed'))))
      continue
    const record = TransferredTreeRecord.read(at('placed'))
    const damaged = walk(at('complete'))
      .filter(isFile)
      .filter(
        ({ path, size }) =>
          size < (record?.find(path)?.source.size ?? 1) || endsInZeros(at('complete', path)),
      )
    // The files of a subfolder form one checkpoint.
    for (const name of new Set(damaged.map(({ path }) => path.replace(/\/.*/s, '')))) {
      logger.warn({ task, name }, 'a power cut has damaged a stored checkpoint, so the task does not get it')
      makeFolderSync(at('damaged'))
      renameSync(at('complete', name), at('damaged', name))
      syncPathSync(at('damaged'))
      syncPathSync(at('complete'))
    }
  }
}

/** Restores damaged results in the user's folders from the store. A folder that cannot be read or written must not keep the node from starting. */
export function repairPlacedResults(store: FolderSnapshotStore, logger: Logger): void {
  for (const id of listFolderIfExists(join(store.root, 'newest'))) {
    const folder = store.newest.find(id)?.folder
    if (folder === undefined || store.isNewestTrusted(folder) || !existsSync(folder)) continue
    try {
      for (const entry of walk(folder, (path) => isMachineSpecificName(nameOf(path))).filter(isFile))
        repair(store, folder, entry, logger)
    } catch (err) {
      logger.warn({ err, folder }, 'a folder could not be searched for results that a power cut has damaged')
    }
  }
}

/** A damaged result still has its modification time. So has the name of its copy in the store, also if the result log is lost. */
function repair(
  { content, placed }: FolderSnapshotStore,
  folder: string,
  now: FileEntry,
  logger: Logger,
): void {
  const path = join(folder, now.path)
  const prefix = content.prefixOf(now.path)
  for (const name of listFolderIfExists(dirname(prefix))) {
    const place = join(dirname(prefix), name)
    if (!place.startsWith(prefix) || isSealed(lstatSync(place))) continue
    const [size = 0, mtimeMs = 0, ctimeMs] = place.slice(prefix.length).split('_').map(Number.parseFloat)
    if (Math.abs(mtimeMs - now.mtimeMs) >= 1 || ctimeMs === now.ctimeMs || size < Math.max(1, now.size))
      continue
    if (now.size > 0 && !endsInZeros(path)) return
    if (lstatSync(place).size !== size || endsInZeros(place))
      return logger.warn({ path }, 'a result is empty or ends in NULs, and the store has no better copy')
    const draft = join(dirname(path), '.populi-restored')
    copyFileSync(place, draft)
    chmodSync(draft, lstatSync(path).mode)
    setOwnMtime(draft, now.mtimeMs)
    syncPathSync(draft)
    renameSync(draft, path)
    syncPathSync(dirname(path))
    const known = placed.of(folder, [now.path]).get(now.path)
    if (known) placed.track(folder, new Map([[now.path, known.origin]]), known)
    return logger.warn({ path }, 'a power cut had damaged a result, and it was restored from the store')
  }
}
