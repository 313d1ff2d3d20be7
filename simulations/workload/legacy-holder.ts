/**
 * The part of a legacy client that holds leases and executes under them. The answer says how long a lease lasts. The
 * client counts from the time when it sent the request, and subtracts the possible difference between clocks.
 */
import type { LeaseId, PeerId, Random, ScopeKey } from '../../src/base/index.ts'
import { CLIENT_KEY_PREFIX, type LeaseCall } from '../observation.ts'
import type { World } from '../world/world.ts'
import type { AskLegacy, LegacyWork, LegacyWorkload } from './legacy-request.ts'

interface LegacyHolderInit {
  readonly world: World
  readonly name: string
  /** Identity of the client in the mesh. */
  readonly peer: PeerId
  readonly leaseTtlMs: number
  readonly driftRatio: number
  readonly workload: LegacyWorkload
  readonly random: Random
  readonly ask: AskLegacy
}

interface Holding {
  readonly key: ScopeKey
  readonly leaseId: LeaseId
  /** Real time. */
  quietByMs: number
  isOver: boolean
}

const WORK_MS_MAX = 4000

export class LegacyHolder {
  private readonly init: LegacyHolderInit
  private readonly holdings = new Map<ScopeKey, Holding>()
  private ops = 0

  constructor(init: LegacyHolderInit) {
    this.init = init
  }

  get isAtRest(): boolean {
    return this.holdings.size === 0
  }

  /** Releases the leases that it holds. */
  stop(): void {
    for (const holding of this.holdings.values()) void this.end(holding, true)
  }

  async step(): Promise<void> {
    const { random, workload, world, name, leaseTtlMs: ttlMs, peer } = this.init
    const key = `${CLIENT_KEY_PREFIX}${random.integer(1, workload.keys)}` as ScopeKey
    if (this.holdings.has(key)) return
    const sentMs = world.queue.nowMs
    const call = { kind: 'grant', key, holder: peer, ttlMs } as const
    const leaseId = await this.told(call, async (mesh) => (await mesh.grant(key, name)).leaseId)
    if (leaseId === undefined || this.holdings.has(key)) return
    const holding: Holding = { key, leaseId, quietByMs: this.terminatedBy(sentMs), isOver: false }
    if (holding.quietByMs <= world.queue.nowMs) return
    this.holdings.set(key, holding)
    world.observe({ type: 'execution-started', node: peer, execution: this.nameOf(holding), key, leaseId })
    const doneMs = world.queue.nowMs + random.float() * WORK_MS_MAX
    this.goOn(holding, doneMs)
  }

  /** Renews after each third of the span, and stops in time when that fails. */
  private goOn(holding: Holding, doneMs: number): void {
    const { world, leaseTtlMs, name, random } = this.init
    if (holding.isOver) return
    const now = world.queue.nowMs
    if (now >= doneMs || now >= holding.quietByMs) return void this.end(holding, random.float() < 0.7)
    const nextMs = Math.min(doneMs, holding.quietByMs, now + leaseTtlMs / 3)
    world.queue.after(nextMs - now, () => {
      const sentMs = world.queue.nowMs
      if (sentMs < Math.min(doneMs, holding.quietByMs)) {
        const { key, leaseId } = holding
        const call = { kind: 'renew', key, leaseId } as const
        void this.told(call, async (mesh) => {
          await mesh.renew(String(leaseId), name)
          holding.quietByMs = Math.max(holding.quietByMs, this.terminatedBy(sentMs))
          return leaseId
        })
      }
      this.goOn(holding, doneMs)
    })
  }

  private async end(holding: Holding, givesBack: boolean): Promise<void> {
    const { world, peer, name } = this.init
    if (holding.isOver) return
    holding.isOver = true
    const { key, leaseId } = holding
    world.observe({ type: 'execution-ended', node: peer, execution: this.nameOf(holding) })
    if (givesBack)
      await this.told({ kind: 'release', key, leaseId }, async (mesh) => {
        await mesh.release(String(leaseId), name)
        return leaseId
      })
    this.holdings.delete(key)
  }

  private terminatedBy(sentMs: number): number {
    return sentMs + this.init.leaseTtlMs * (1 - this.init.driftRatio)
  }

  private nameOf({ leaseId }: Holding): string {
    return `${this.init.name}-${leaseId}`
  }

  private async told(call: LeaseCall, work: LegacyWork<LeaseId>): Promise<LeaseId | undefined> {
    const { world, name: client, peer: node, ask } = this.init
    const op = ++this.ops
    world.observe({ type: 'op-invoked', node, client, op, call })
    const reply = await ask(work)
    if (reply.kind === 'lost') {
      world.observe({ type: 'op-lost', node, client, op })
      return undefined
    }
    if (reply.kind === 'refused') {
      world.observe({ type: 'op-answered', node, client, op, outcome: { ok: false, code: reply.code } })
      return undefined
    }
    const leaseId = call.kind === 'grant' ? { leaseId: reply.value } : {}
    world.observe({ type: 'op-answered', node, client, op, outcome: { ok: true, ...leaseId } })
    return reply.value
  }
}
