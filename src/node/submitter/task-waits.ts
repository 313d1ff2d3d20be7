/** Waits for a time or for a connection, and tells the task with an event. */
import type { BootMs, PeerId } from '../../base/index.ts'
import type { SubmitterEvent } from '../../task/index.ts'
import { SETTLING_MS, type SubmitterContext } from './submitter-context.ts'

type Tell = (event: SubmitterEvent) => void

export function wakeAt({ clock, scheduler }: SubmitterContext, at: BootMs, tell: Tell): void {
  const look = (): void => {
    const leftMs = at - clock.now()
    // A timer may fire slightly early, and does not count the time that this machine slept.
    if (leftMs > 0) scheduler.after(Math.ceil(leftMs), look)
    else tell({ type: 'span-over' })
  }
  look()
}

export function reach({ transport, scheduler }: SubmitterContext, peer: PeerId, tell: Tell): void {
  const isThere = (): boolean => peer === transport.self || transport.isConnected(peer)
  if (isThere()) return tell({ type: 'peer-connected', peer })
  transport.want(peer, SETTLING_MS)
  scheduler.after(SETTLING_MS, () => {
    if (!isThere()) tell({ type: 'peer-lost', peer })
  })
}
