/** Reports what one machine knows about expulsions, what it hears of the machines that were expelled, and that it takes over. */
import { AuthorityStateMachine, decodeSnapshot } from '../../src/authority/index.ts'
import type { PeerId } from '../../src/base/index.ts'
import type { MemberRegistry, MeshNode, MeshNodeInit } from '../../src/node/index.ts'
import type { Takeover } from '../../src/raft/index.ts'
import type { ObservedFact } from '../observation.ts'
import { peerOf } from './foundation.ts'

export class ExpulsionTap {
  private readonly node: PeerId
  private readonly observe: (fact: ObservedFact) => void
  private expelled: ReadonlySet<PeerId> = new Set()
  private known = ''

  constructor(node: PeerId, observe: (fact: ObservedFact) => void) {
    this.node = node
    this.observe = observe
  }

  /** A process has started. */
  attach({ orders, core }: MeshNode, members: MemberRegistry): void {
    const takeOver = core.takeOver.bind(core)
    core.takeOver = (takeover) => {
      this.takesOver(takeover, [...this.expelled].filter(orders.isOut))
      takeOver(takeover)
    }
    this.known = ''
    this.poll(orders, members)
    const expel = members.expel.bind(members)
    members.expel = (out) => {
      expel(out)
      this.poll(orders, members)
    }
  }

  /** A message has reached the process. */
  heard(from: PeerId, protocol: string): void {
    if (this.expelled.has(from)) this.observe({ type: 'expelled-heard', node: this.node, from, protocol })
  }

  /** The process has recorded an event for its owner. */
  recorded({ type, detail }: Parameters<MeshNodeInit['events']['record']>[0]): void {
    if (type !== 'authority:taken_over') return
    const names = String(detail?.silent).split(' ')
    const silent = names.filter((name) => name !== '').map(peerOf)
    this.observe({ type: 'takeover-waived', node: this.node, silent, waitMs: Number(detail?.waitMs) })
  }

  private takesOver({ index, data }: Takeover, expelled: readonly PeerId[]): void {
    const machine = new AuthorityStateMachine({ appliedIndex: index, records: decodeSnapshot(data) })
    const leases = machine.leases().map(({ leaseId, scopeKey: key, holder, ttlMs, revocation }) => ({
      leaseId,
      key,
      holder,
      ttlMs,
      isRevoked: revocation !== undefined,
    }))
    this.observe({ type: 'took-over', node: this.node, index, expelled, leases })
  }

  private poll(orders: MeshNode['orders'], members: MemberRegistry): void {
    const all = orders.expulsions()
    const expulsions = all.map(({ issuer, subject }) => [issuer, subject] as const)
    const known = expulsions.join()
    if (known === this.known) return
    this.known = known
    this.expelled = new Set(all.map(({ subject }) => subject))
    const kept = [...this.expelled].filter((peer) => members.isAdmitted(peer))
    this.observe({ type: 'expulsions-known', node: this.node, expulsions, kept })
  }
}
