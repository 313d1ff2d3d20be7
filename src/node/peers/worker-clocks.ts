/**
 * The clocks of workers as their submitters know them. The lease of a remote task counts from a reading of the worker's
 * clock that the submitter had before it asked for the grant (ADR 0017). One reading serves all leases of the next
 * moments, so a busy submitter asks once a second and not for each task.
 */

import { z } from 'zod'
import type { BootMs, Clock, PeerId } from '../../base/index.ts'
import { type ClockReading, clockReadingSchema } from '../../task/index.ts'
import { ALL } from '../roles/role-table.ts'
import type { Transport } from '../transport/ports.ts'
import { EMPTY, peerRequest } from './request.ts'
import type { Rpc } from './rpc.ts'

export const READ_CLOCK = peerRequest('worker.clock', {
  roles: ALL,
  isIdempotent: true,
  input: EMPTY,
  // Version 0.1 sends no `wallMs`, which `wall-clocks.ts` uses.
  output: clockReadingSchema.extend({ wallMs: z.number().int().optional() }),
})
/**
 * A busy machine or a router that reconnects is not a lost worker. After a longer silence the task goes to the next
 * node.
 */
const TIMEOUT_MS = 10_000

interface WorkerClocksInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly transport: Pick<Transport, 'onPeer'>
  readonly clock: Clock
  /** The number of this run of the node. */
  readonly life: number
}

interface Asked {
  readonly at: BootMs
  readonly reading: Promise<ClockReading>
}

export class WorkerClocks {
  private readonly init: WorkerClocksInit
  private readonly known = new Map<PeerId, Asked>()

  constructor(init: WorkerClocksInit) {
    this.init = init
    const { rpc, transport, clock, life } = init
    rpc.handle(READ_CLOCK, () => ({ life, clockMs: clock.now(), wallMs: clock.wall() }))
    // The peer may have restarted when it comes back, and its readings count only for one run.
    transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') this.known.delete(peer)
    })
  }

  /** @param ageMsMax the reading may be this much older than the call. @throws CodedError as `Rpc.request` */
  read(worker: PeerId, ageMsMax: number): Promise<ClockReading> {
    const now = this.init.clock.now()
    const known = this.known.get(worker)
    if (known !== undefined && now - known.at <= ageMsMax) return known.reading
    const asked: Asked = { at: now, reading: this.ask(worker) }
    this.known.set(worker, asked)
    asked.reading.catch(() => {
      if (this.known.get(worker) === asked) this.known.delete(worker)
    })
    return asked.reading
  }

  private async ask(worker: PeerId): Promise<ClockReading> {
    const { life, clockMs } = await this.init.rpc.request(worker, READ_CLOCK, undefined, TIMEOUT_MS)
    return { life, clockMs }
  }
}
