/** Checks the store of a stopped node, and rebuilds it when it is damaged. */

import { resolve } from 'node:path'
import { CodedError, isErrorWithCode, type PeerId, SystemClock } from '../../base/index.ts'
import { hasQuorum } from '../../raft/index.ts'
import {
  checkStores,
  openStores,
  type RebuildReport,
  rebuildForRejoin,
  requireDatabaseUnlocked,
  type StoreReport,
} from '../../store/index.ts'
import { loadIdentity } from '../identity/index.ts'
import { storePath } from './folder.ts'
import { checkDataDirAccess } from './folder-access.ts'

/** @throws CodedError `store.absent`, `store.in_use`, `store.corrupt` */
export async function checkStore(dataDir: string): Promise<StoreReport> {
  const folder = resolve(dataDir)
  checkDataDirAccess(folder, { command: 'store check', isReading: true })
  await loadIdentity(folder, new SystemClock().wall())
  return checkStores(storePath(folder))
}

/** Whether any process has the store open. A stopping node closes its store last. */
export async function isStoreInUse(dataDir: string): Promise<boolean> {
  try {
    await requireDatabaseUnlocked(storePath(resolve(dataDir)))
    return false
  } catch (thrown) {
    if (isErrorWithCode(thrown, 'store.in_use')) return true
    throw thrown
  }
}

/**
 * Removes the log, the votes and the replicated state. At its next start the node rejoins as a new learner (ADR 0009). The identity and
 * readable task journals are kept.
 * @param force proceed even if the store is healthy, or the other voters have no majority without this node.
 * @throws CodedError `store.absent` without an identity; `store.in_use`, `store.write_failed`; without `force` `store.sound`,
 * `store.needs_this_vote`
 */
export async function resetStoreForRejoin(dataDir: string, { force = false } = {}): Promise<RebuildReport> {
  const folder = resolve(dataDir)
  checkDataDirAccess(folder, { command: 'store rejoin' })
  const { peerId } = await loadIdentity(folder, new SystemClock().wall())
  const path = storePath(folder)
  if (!force) await refuseNeedless(path, peerId)
  return rebuildForRejoin(path)
}

async function refuseNeedless(path: string, self: PeerId): Promise<void> {
  if (await opens(path)) throw new CodedError('store.sound', { path })
  const configuration = (await unlessDamaged(() => checkStores(path)))?.log.configuration
  // Allow the rejoin if the other voters have a quorum. Also allow it if the configuration is unreadable, because only the other nodes can tell then.
  if (configuration === undefined || hasQuorum(configuration, (voter) => voter !== self)) return
  throw new CodedError('store.needs_this_vote', { path })
}

/** The store counts as healthy if it opens. A full check would also report the harmless traces of a crash. */
async function opens(path: string): Promise<boolean> {
  const stores = await unlessDamaged(() => openStores(path, { create: false }))
  await stores?.close()
  return stores !== undefined
}

async function unlessDamaged<Result>(read: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await read()
  } catch (thrown) {
    if (isErrorWithCode(thrown, 'store.corrupt', 'store.lost_batches', 'store.absent')) return undefined
    throw thrown
  }
}
