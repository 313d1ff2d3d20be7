/** The submitters whose tasks run here without a sandbox, what the owner shares with the others, and the workers that get secrets. Stored by peer id, because a joining machine chooses its own name. */

import { z } from 'zod'
import { encode, type Logger, type PeerId, parsePeerId } from '../../base/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'

const KEY = 'trusted-submitters'

const peerSchema = z.string().transform((text): PeerId => parsePeerId(text))

/** Loads the submitters whose tasks run without a sandbox. */
export const loadTrustedSubmitters = (meta: MetaStore, logger: Logger): readonly PeerId[] =>
  loadSavedItems(meta, KEY, peerSchema, 'trusted submitter', logger)

export const saveTrustedSubmitters = (meta: MetaStore, peers: readonly PeerId[]): Promise<void> =>
  meta.put(KEY, encode([...peers]))

const WORKERS_KEY = 'trusted-workers'

export const loadTrustedWorkers = (meta: MetaStore, logger: Logger): readonly PeerId[] =>
  loadSavedItems(meta, WORKERS_KEY, peerSchema, 'trusted worker', logger)

export const saveTrustedWorkers = (meta: MetaStore, peers: readonly PeerId[]): Promise<void> =>
  meta.put(WORKERS_KEY, encode([...peers]))

const SHARES_KEY = 'guest-shares'

export const guestShareSchema = z.object({
  peer: peerSchema,
  /** Names from `[paths]`. */
  paths: z.array(z.string()).readonly(),
  privateFiles: z.boolean(),
  hostNetwork: z.boolean(),
})
export type GuestShare = z.infer<typeof guestShareSchema>

export const loadGuestShares = (meta: MetaStore, logger: Logger): readonly GuestShare[] =>
  loadSavedItems(meta, SHARES_KEY, guestShareSchema, 'share of a guest', logger)

export const saveGuestShares = (meta: MetaStore, shares: readonly GuestShare[]): Promise<void> =>
  meta.put(SHARES_KEY, encode([...shares]))
