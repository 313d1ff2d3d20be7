/** Delays model lookups after startup until other machines connect. Their models are unknown until then, and clients do not retry a 404. */

import { PEER_CONNECT_GRACE_MS, sleep } from '../../../node/index.ts'
import type { ModelsContext } from './context.ts'

const CHECK_EVERY_MS = 50

/** Resolves when every expected machine has connected, or `PEER_CONNECT_GRACE_MS` has passed. */
export async function waitForFirstContacts(
  { scheduler, nodes }: Pick<ModelsContext, 'scheduler' | 'nodes'>,
  startedAt: number,
): Promise<void> {
  const isAwaited = (): boolean =>
    nodes().some(
      ({ self, status, connected }) => !self && (status === 'unseen' || (status === 'alive' && !connected)),
    )
  while (scheduler.now() < startedAt + PEER_CONNECT_GRACE_MS && isAwaited())
    await sleep(scheduler, CHECK_EVERY_MS)
}
