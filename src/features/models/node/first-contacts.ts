/** A node that has just started knows no models of other machines yet, and clients do not repeat a request after 404. */

import { SETTLING_MS, sleep } from '../../../node/index.ts'
import type { ModelsContext } from './context.ts'

const CHECK_EVERY_MS = 50

/** Resolves when every known machine has been heard, or has had its time. */
export async function firstContacts(
  { scheduler, nodes }: Pick<ModelsContext, 'scheduler' | 'nodes'>,
  startedAt: number,
): Promise<void> {
  const isAwaited = (): boolean =>
    nodes().some(
      ({ self, status, connected }) => !self && (status === 'unseen' || (status === 'alive' && !connected)),
    )
  while (scheduler.now() < startedAt + SETTLING_MS && isAwaited()) await sleep(scheduler, CHECK_EVERY_MS)
}
