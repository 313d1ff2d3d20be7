/** Stores what earlier versions allowed by default, so that an upgrade locks nobody out. */

import { z } from 'zod'
import { toCodedError, tryOrUndefined } from '../../../../base/index.ts'
import { readConfigFile, writeSettings } from '../../../../node/config/index.ts'
import {
  loadTrustedSubmitters,
  type MigrationContext,
  saveGuestShares,
  saveTrustedSubmitters,
} from '../../../../node/index.ts'
import { loadRoster } from '../../../../node/members/roster-store.ts'
import { guestShareSchema } from '../../../../node/members/trust-store.ts'
import { verifyRosterEntry } from '../../../../node/open-node.ts'
import { loadSavedItems } from '../../../../store/index.ts'

const SHARES_KEY = 'guest-shares'
const shareSchema = guestShareSchema.extend({ paths: guestShareSchema.shape.paths.or(z.literal('all')) })

/** Submitters had no sandbox before version 0.3. Guests of 0.3 reached the machine's network and all named paths. */
export async function migrateGuests({
  stores: { meta },
  identity,
  config,
  logger,
}: MigrationContext): Promise<void> {
  const submitters = loadRoster(meta, logger)
    .filter((entry) => tryOrUndefined(() => verifyRosterEntry(identity, entry))?.role === 'submitter')
    .map(({ peer }) => peer)
  if (meta.get('trusted-submitters') === undefined) await saveTrustedSubmitters(meta, submitters)
  const trusted = loadTrustedSubmitters(meta, logger)
  const shares: readonly z.output<typeof shareSchema>[] = meta.get(SHARES_KEY)
    ? loadSavedItems(meta, SHARES_KEY, shareSchema, 'share of a guest', logger)
    : submitters
        .filter((peer) => !trusted.includes(peer))
        .map((peer) => ({ peer, paths: 'all', privateFiles: true, hostNetwork: true }))
  const all = Object.keys(config.paths)
  await saveGuestShares(
    meta,
    shares.map(({ paths, ...share }) => ({ ...share, paths: paths === 'all' ? all : paths })),
  )
}

const OTHER_ACCOUNTS = 'facade.otherAccounts'

/** Versions 0.1 and 0.2 served the legacy routes to every account. Later ones marked the directories that they made. */
export function migrateOtherAccounts({ dataDir, stores, features, logger }: MigrationContext): void {
  if (stores.meta.get('own-account-only') || readConfigFile(dataDir, features).values.has(OTHER_ACCOUNTS))
    return
  try {
    writeSettings(dataDir, { [OTHER_ACCOUNTS]: true })
  } catch (thrown) {
    const err = toCodedError(thrown)
    if (['ENOSPC', 'EDQUOT', 'EIO'].includes(Object(err.cause).code)) throw err
    // A file that is read-only on purpose must not keep the node from starting.
    logger.warn({ err }, 'other accounts of this machine cannot use the legacy routes any more')
  }
}
