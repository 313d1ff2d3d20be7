import { z } from 'zod'
import { rosterEntrySchema } from '../../authority/index.ts'
import { encode, type Logger, type PeerId, parsePeerId } from '../../base/index.ts'
import type { MetaStore } from '../../store/index.ts'
import { loadSavedItems } from '../../store/index.ts'
import type { StoredRosterEntry } from './member-registry.ts'

const KEY = 'roster'

const keptSchema = rosterEntrySchema.extend({
  toldBy: z
    .string()
    .transform((text): PeerId => parsePeerId(text))
    .optional(),
})

/** Loads the saved roster, so that a starting node knows which machines to accept and dial before it has reached any peer. */
export const loadRoster = (meta: MetaStore, logger: Logger): readonly StoredRosterEntry[] =>
  loadSavedItems(meta, KEY, keptSchema, 'roster entry', logger)

export async function saveRoster(meta: MetaStore, entries: readonly StoredRosterEntry[]): Promise<void> {
  await meta.put(KEY, encode([...entries]))
}
