/** Queues this node's waiting tasks at the workers (`worker/reservations.ts`) and tracks the workers' replies, which are more current than their node records. */

import { type Clock, LIMITS, type PeerId, type TaskId } from '../../base/index.ts'
import type { GpuLine } from '../../placement/index.ts'
import type { TaskRecord } from '../../task/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import {
  type CapacityClaim,
  CLAIM_CAPACITY_RPC,
  CLAIM_POLL_MS,
  type ClaimAnswer,
  fingerprintAnswer,
  NO_ANSWER,
} from '../worker/claim-messages.ts'
import { listOfferTargets, type PlannedClaim } from './claim-plan.ts'

/** How long a placed task keeps its GPUs idle while it waits for its lease. */
const LEASING_MS_MAX = 5000
/** How long the claims of a placeholder last unless they are set again. */
const PLACEHOLDER_MS = 3000

interface Line {
  readonly claims: readonly CapacityClaim[]
  answer: ClaimAnswer
}

interface ClaimsInit {
  readonly rpc: Rpc
  readonly clock: Pick<Clock, 'wall'>
  readonly recordOf: (id: TaskId) => TaskRecord | undefined
  /** Called when what a worker holds for this node's tasks changes. */
  readonly changed: () => void
}

const toTaskId = (id: number): TaskId => String(id) as TaskId

export class CapacityClaims {
  planned: readonly PlannedClaim[] = []
  private readonly init: ClaimsInit
  private readonly lines = new Map<PeerId, Line>()
  private readonly placeholders = new Map<
    TaskId,
    { readonly claims: readonly PlannedClaim[]; readonly sinceUnixMs: number }
  >()

  constructor(init: ClaimsInit) {
    this.init = init
  }

  /** This node's waiting tasks for which the worker has set aside all that they need. */
  readyAt(peer: PeerId): readonly TaskId[] | undefined {
    return this.lines.get(peer)?.answer.ready.map(toTaskId)
  }

  /** @param recorded the GPUs that the worker is known to hold back. */
  describeGpuLine(peer: PeerId, recorded: readonly string[]): GpuLine {
    const { ready, held, open } = this.lines.get(peer)?.answer ?? NO_ANSWER
    return {
      held: [...recorded.filter((uuid) => !open?.includes(uuid)), ...held.flatMap(({ uuids }) => uuids)],
      ready: Object.fromEntries(
        held.flatMap(({ taskId, uuids }) => (ready.includes(taskId) ? [[taskId, uuids]] : [])),
      ),
      draining: held.flatMap(({ taskId }) => (ready.includes(taskId) ? [] : toTaskId(taskId))),
    }
  }

  /** The highest priority of other submitters in the queues for GPUs in which this node stands, or -1. */
  get rivalPriority(): number {
    return Math.max(-1, ...Array.from(this.lines.values(), ({ answer }) => answer.rivalPriority ?? -1))
  }

  /** The shares of other submitters' tasks before this one, at the worker where they are fewest. `undefined` if it is in no queue for GPUs. */
  listOthersAhead(id: TaskId): readonly string[] | undefined {
    return Array.from(this.lines.values(), ({ answer }) => answer.order)
      .filter((order) => order.includes(Number(id)))
      .map((order) => order.slice(0, order.indexOf(Number(id))).filter((one) => typeof one === 'string'))
      .sort((one, other) => one.length - other.length)[0]
  }

  /** Sets the claims for a task that does not exist yet. */
  setPlaceholder(id: TaskId, claims: readonly PlannedClaim[]): void {
    if (claims.length === 0) this.placeholders.delete(id)
    else this.placeholders.set(id, { claims, sinceUnixMs: this.init.clock.wall() })
  }

  /**
   * Sends the claims that have changed or whose request has failed. A placed task keeps its claim at the chosen worker until the offer
   * arrives.
   * @returns whether this should be called again soon.
   */
  renew(): boolean {
    const wanted = new Map<PeerId, readonly CapacityClaim[]>()
    for (const [peer, { claims }] of this.lines) {
      const kept = claims.filter((claim) => this.isOnItsWay(claim, peer))
      if (kept.length > 0) wanted.set(peer, kept)
    }
    const hasPlaced = wanted.size > 0
    const now = this.init.clock.wall()
    for (const [id, { sinceUnixMs }] of this.placeholders)
      if (Math.abs(now - sinceUnixMs) > PLACEHOLDER_MS) this.placeholders.delete(id)
    const ofPlaceholders = [...this.placeholders.values()].flatMap(({ claims }) => claims)
    for (const { claim, peer, fromUnixMs, isPlaced } of [...this.planned, ...ofPlaceholders]) {
      if (isPlaced && !this.isOnItsWay(claim, peer)) continue
      const before = wanted.get(peer) ?? []
      const max =
        LIMITS.claimsMax + (claim.gpus ? LIMITS.gpuClaimsMax : before.filter(({ gpus }) => gpus).length)
      if (fromUnixMs <= now && before.length < max && !before.some(({ taskId }) => taskId === claim.taskId))
        wanted.set(peer, [...before, claim].slice(0, LIMITS.claimsMax + LIMITS.gpuClaimsMax))
    }
    this.send(wanted)
    return hasPlaced || this.placeholders.size > 0 || this.planned.some(({ fromUnixMs }) => fromUnixMs > now)
  }

  stop(): void {
    this.send(new Map())
  }

  /** Called when a worker refuses an offer. Clears the cached list of tasks for which that worker has capacity, since the list is stale. */
  refused(peer: PeerId): void {
    const line = this.lines.get(peer)
    if (line !== undefined) void this.keep(peer, { ...line, answer: NO_ANSWER })
  }

  private isOnItsWay({ taskId, gpus }: CapacityClaim, peer: PeerId): boolean {
    const record = this.init.recordOf(toTaskId(taskId))
    if (record === undefined || !listOfferTargets(record).includes(peer)) return false
    return !gpus || this.init.clock.wall() - (record.history.at(-1)?.atUnixMs ?? 0) < LEASING_MS_MAX
  }

  private send(wanted: ReadonlyMap<PeerId, readonly CapacityClaim[]>): void {
    for (const peer of new Set([...this.lines.keys(), ...wanted.keys()])) {
      const [before, claims = []] = [this.lines.get(peer), wanted.get(peer)]
      if (JSON.stringify(before?.claims ?? []) === JSON.stringify(claims)) continue
      const { ready, held, ...rest } = before?.answer ?? NO_ANSWER
      const ids = claims.map(({ taskId }) => taskId)
      const answer = {
        ready: ids.filter((id) => ready.includes(id)),
        held: ids.flatMap((id) => held.filter(({ taskId }) => taskId === id)),
        ...rest,
      }
      void this.keep(peer, { claims, answer })
    }
  }

  private async keep(peer: PeerId, line: Line): Promise<void> {
    this.lines.set(peer, line)
    if (line.claims.length === 0) this.lines.delete(peer)
    do {
      const known = line.answer
      const answer = await this.init.rpc
        .request(peer, CLAIM_CAPACITY_RPC, { claims: line.claims, ...known }, 2 * CLAIM_POLL_MS)
        .catch(() => undefined)
      if (this.lines.get(peer) !== line) return
      if (answer === undefined) return void this.lines.delete(peer)
      line.answer = Array.isArray(answer) ? { ...NO_ANSWER, ready: answer } : answer
      if (fingerprintAnswer(line.answer) !== fingerprintAnswer(known)) this.init.changed()
    } while (this.lines.get(peer) === line)
  }
}
