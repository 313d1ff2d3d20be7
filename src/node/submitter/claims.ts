/** Queues this node's waiting tasks at the workers (`worker/reservations.ts`) and tracks the workers' replies, which are more current than their node records. */

import type { Clock, PeerId, TaskId } from '../../base/index.ts'
import { LIMITS, reservationOf } from '../../base/index.ts'
import type { TaskAwaitingPlacement } from '../../placement/index.ts'
import type { TaskRecord } from '../../task/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type CapacityClaim, CLAIM_CAPACITY_RPC, CLAIM_POLL_MS } from '../worker/reservations.ts'

/** The delay before a task queues at workers. Most tasks get cores sooner, when another task of this node ends. */
export const CLAIM_AFTER_MS = 100

/** A waiting task, and the workers at which it should queue. */
interface Claimer {
  readonly claim: CapacityClaim
  readonly peers: readonly PeerId[]
  readonly fromUnixMs: number
}

interface Line {
  readonly claims: readonly CapacityClaim[]
  ready: readonly number[]
}

interface ClaimsInit {
  readonly rpc: Rpc
  readonly clock: Pick<Clock, 'wall'>
  readonly recordOf: (id: TaskId) => TaskRecord | undefined
  /** Called when the set of tasks for which a worker holds cores changes. */
  readonly changed: () => void
}

export class CapacityClaims {
  private readonly init: ClaimsInit
  private readonly lines = new Map<PeerId, Line>()
  private claimers: readonly Claimer[] = []

  constructor(init: ClaimsInit) {
    this.init = init
  }

  /** This node's waiting tasks for which the worker has set aside cores and memory. */
  readyAt(peer: PeerId): readonly TaskId[] | undefined {
    return this.lines.get(peer)?.ready.map((id) => String(id) as TaskId)
  }

  /** @param unplaced the tasks that a queue scan could not place, in queue order. */
  scanned(
    unplaced: readonly TaskAwaitingPlacement[],
    linesFor: (one: TaskAwaitingPlacement) => readonly PeerId[],
  ): void {
    const now = this.init.clock.wall()
    this.claimers = unplaced.flatMap((one) => {
      const { task, priority, waitedMs } = one
      const need = reservationOf(task.resources)
      const peers = need === undefined ? [] : linesFor(one)
      if (need === undefined || peers.length === 0) return []
      const fromUnixMs = now - Math.max(0, waitedMs) + CLAIM_AFTER_MS
      return { claim: { taskId: Number(task.id), need, priority }, peers, fromUnixMs }
    })
  }

  /**
   * Sends the claims that have changed or whose request has failed. A placed task keeps its claim at the chosen worker until the offer
   * arrives.
   * @returns whether this should be called again soon.
   */
  renew(): boolean {
    const wanted = new Map<PeerId, readonly CapacityClaim[]>()
    for (const [peer, { claims }] of this.lines) {
      const kept = claims.filter(({ taskId }) => {
        const { state, attempt } = this.init.recordOf(String(taskId) as TaskId) ?? {}
        return attempt?.peer === peer && (state === 'leasing' || state === 'offered')
      })
      if (kept.length > 0) wanted.set(peer, kept)
    }
    const hasPlaced = wanted.size > 0
    const now = this.init.clock.wall()
    for (const { claim, peers } of this.claimers.filter(({ fromUnixMs }) => fromUnixMs <= now))
      for (const peer of peers) {
        const before = wanted.get(peer) ?? []
        if (before.length < LIMITS.claimsMax) wanted.set(peer, [...before, claim])
      }
    this.send(wanted)
    return hasPlaced || this.claimers.some(({ fromUnixMs }) => fromUnixMs > now)
  }

  stop(): void {
    this.send(new Map())
  }

  private send(wanted: ReadonlyMap<PeerId, readonly CapacityClaim[]>): void {
    for (const peer of new Set([...this.lines.keys(), ...wanted.keys()])) {
      const [before, claims = []] = [this.lines.get(peer), wanted.get(peer)]
      if (fingerprintClaims(before?.claims) === fingerprintClaims(claims)) continue
      const ready = claims.flatMap(({ taskId }) => (before?.ready.includes(taskId) ? taskId : []))
      void this.keep(peer, { claims, ready })
    }
  }

  /** Called when a worker refuses an offer. Clears the cached list of tasks for which that worker has capacity, since the list is stale. */
  refused(peer: PeerId): void {
    const line = this.lines.get(peer)
    if (line !== undefined) void this.keep(peer, { ...line, ready: [] })
  }

  private async keep(peer: PeerId, line: Line): Promise<void> {
    this.lines.set(peer, line)
    if (line.claims.length === 0) this.lines.delete(peer)
    do {
      const ready = await this.init.rpc
        .request(peer, CLAIM_CAPACITY_RPC, line, 2 * CLAIM_POLL_MS)
        .catch(() => undefined)
      if (this.lines.get(peer) !== line) return
      if (ready === undefined) return void this.lines.delete(peer)
      const isNew = ready.join() !== line.ready.join()
      line.ready = ready
      if (isNew) this.init.changed()
    } while (this.lines.get(peer) === line)
  }
}

const fingerprintClaims = (claims: readonly CapacityClaim[] = []): string =>
  claims.map(({ taskId, priority }) => `${taskId}:${priority}`).join()
