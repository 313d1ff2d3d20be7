/** The submitters whose tasks run here without a sandbox. Stored by peer id, because a joining machine chooses its own name. */

import { z } from 'zod'
import { encode, type Logger, type PeerId, parsePeerId } from '../../base/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'

const KEY = 'trusted-submitters'

const peerSchema = z.string().transform((text): PeerId => parsePeerId(text))

/** Loads the submitters whose tasks run without a sandbox. Returns `undefined` if the data directory predates sandboxing. */
export const loadTrustedSubmitters = (meta: MetaStore, logger: Logger): readonly PeerId[] | undefined =>
  meta.get(KEY) && loadSavedItems(meta, KEY, peerSchema, 'trusted submitter', logger)

export const saveTrustedSubmitters = (meta: MetaStore, peers: readonly PeerId[]): Promise<void> =>
  meta.put(KEY, encode([...peers]))
