import { type AuthorityAnswer, decodeAnswerExpiry } from '../../src/authority/answers.ts'
import type { CommandOf } from '../../src/authority/commands.ts'
import type { LeaseId } from '../../src/base/index.ts'
import { A, key, Replica } from './support.ts'

/** The commands of a façade on behalf of legacy clients, at a replica with three machines: `a`, `b` and `c`. */
export class LegacyReplica {
  readonly replica = Replica.withRoster()

  get legacy() {
    return this.replica.machine.legacy
  }

  join(nodeId: string, record: Readonly<Record<string, unknown>> = {}): AuthorityAnswer {
    return this.replica.apply(A, { type: 'legacy.join', nodeId, record: { id: nodeId, ...record } }).answer
  }

  beat(nodeId: string, record: Readonly<Record<string, unknown>> = {}): AuthorityAnswer {
    return this.replica.apply(A, { type: 'legacy.beat', nodeId, record: { id: nodeId, ...record } }).answer
  }

  leave(nodeId: string): AuthorityAnswer {
    return this.replica.apply(A, { type: 'legacy.leave', nodeId }).answer
  }

  deliver(receiver: string, more: Partial<CommandOf<'mail.deliver'>> = {}): AuthorityAnswer {
    const message = { receiver, priority: 128, content: new Uint8Array([1]), rowsMax: 50_000, ...more }
    return this.replica.apply(A, { type: 'mail.deliver', ...message }).answer
  }

  claim(receiver: string, claimer: string, ttlMs = 5000): AuthorityAnswer {
    return this.replica.apply(A, { type: 'mail.claim', receiver, claimer, ttlMs }).answer
  }

  renewClaim(receiver: string, messageId: number, claimer: string, ttlMs = 5000): AuthorityAnswer {
    return this.replica.apply(A, { type: 'mail.renew', receiver, messageId, claimer, ttlMs }).answer
  }

  acknowledge(receiver: string, messageId: number): AuthorityAnswer {
    return this.replica.apply(A, { type: 'mail.acknowledge', receiver, messageId }).answer
  }

  grant(name: string, claimer: string, ttlMs = 5000): AuthorityAnswer {
    return this.replica.apply(A, { type: 'exec.grant', scopeKey: key(name), claimer, ttlMs }).answer
  }

  renew(leaseId: number, claimer: string): AuthorityAnswer {
    return this.replica.apply(A, { type: 'exec.renew', leaseId: leaseId as LeaseId, claimer }).answer
  }

  release(leaseId: number, claimer: string): AuthorityAnswer {
    return this.replica.apply(A, { type: 'exec.release', leaseId: leaseId as LeaseId, claimer }).answer
  }

  /** Time passes on the leader's wall clock. */
  pass(ms: number): void {
    this.replica.wallMs += ms
  }
}

export function untilIn(answer: AuthorityAnswer): number {
  if (!answer.ok) throw new TypeError(`refused: ${answer.code}`)
  return decodeAnswerExpiry(answer)
}
