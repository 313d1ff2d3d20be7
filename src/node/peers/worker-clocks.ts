/**
 * A submitter's cache of its workers' clock readings. A remote task's lease is measured from a reading of the worker's clock taken before
 * the grant was requested (ADR 0017). A recent reading is reused, so a busy submitter asks once a second instead of once per task.
 */

import { z } from 'zod'
import type { BootMs, Clock, PeerId } from '../../base/index.ts'
import { type ClockReading, clockReadingSchema } from '../../task/index.ts'
import { ALL } from '../roles/role-table.ts'
import type { Transport } from '../transport/ports.ts'
import { EMPTY_BODY, peerRequest } from './request.ts'
import type { Rpc } from './rpc.ts'

export const READ_CLOCK = peerRequest('worker.clock', {
  roles: ALL,
  isIdempotent: true,
  input: EMPTY_BODY,
  // `wallMs` is used by `wall-clocks.ts`.
  output: clockReadingSchema.extend({ wallMs: z.number().int() }),
})
/** The timeout for reading a worker's clock, after which the task goes to the next node. Allows for a busy machine or a reconnecting router. */
const TIMEOUT_MS = 10_000

interface WorkerClocksInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly transport: Pick<Transport, 'onPeer'>
  readonly clock: Clock
  /** This node's generation: a counter that increases with every start. */
  readonly life: number
}

interface Asked {
  readonly at: BootMs
  readonly reading: Promise<ClockReading>
}

export class WorkerClockCache {
  private readonly init: WorkerClocksInit
  private readonly known = new Map<PeerId, Asked>()

  constructor(init: WorkerClocksInit) {
    this.init = init
    const { rpc, transport, clock, life } = init
    rpc.handle(READ_CLOCK, () => ({ life, clockMs: clock.now(), wallMs: clock.wall() }))
    // Drop the cached reading on disconnect: the peer may restart meanwhile, which invalidates the reading.
    transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') this.known.delete(peer)
    })
  }

  /** @param ageMsMax the maximum age of a cached reading. @throws CodedError as `Rpc.request` */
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
