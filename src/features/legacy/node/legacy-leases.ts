/** Leases for legacy clients. */
import { decodeAnswerExpiry } from '../../../authority/index.ts'
import {
  CodedError,
  type LeaseId,
  type PeerId,
  type ScopeKey,
  toCodedError,
  unixMs,
} from '../../../base/index.ts'
import type { ExecLease } from '../../../http/index.ts'
import type { LegacyAuthority } from './legacy-authority.ts'
import { parseClaimerName, parseLegacyLeaseId } from './legacy-names.ts'

/** How long to wait for an expired lease to be removed. That takes a moment, unless a new leader must first wait a full TTL. */
const ENDING_MS = 1500
const POLL_MS = 50
/** How long to wait for this node's replica to learn that the leader has ended an expired lease. */
const EXPIRY_MS = 200

interface LegacyLeasesInit {
  readonly authority: LegacyAuthority
  readonly leaseTtlMs: number
  readonly nameOf: (peer: PeerId) => string | undefined
}

export class LegacyLeases {
  private readonly init: LegacyLeasesInit

  constructor(init: LegacyLeasesInit) {
    this.init = init
  }

  async grant(scopeKey: string, claimer: string): Promise<ExecLease> {
    const { authority, leaseTtlMs: ttlMs } = this.init
    const wanted = { scopeKey: scopeKey as ScopeKey, claimer: parseClaimerName(claimer), ttlMs }
    const command = { type: 'exec.grant', ...wanted } as const
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      try {
        const answer = await authority.execute(command)
        const leaseId = answer.id as LeaseId
        return { leaseId, scopeKey, holderNodeId: claimer, expiresUnixMs: decodeAnswerExpiry(answer) }
      } catch (thrown) {
        const { code, details } = toCodedError(thrown)
        if (code !== 'lease.held' || details['isOver'] !== true) throw thrown
        if (waitedMs >= ENDING_MS)
          throw new CodedError('operation.timeout', { what: 'the end of a lease', ms: ENDING_MS })
        await authority.pause(POLL_MS)
      }
    }
  }

  async renew(leaseId: string, claimer: string): Promise<void> {
    await this.init.authority.execute({ type: 'exec.renew', ...heldBy(leaseId, claimer) })
  }

  async release(leaseId: string, claimer: string): Promise<void> {
    await this.init.authority.execute({ type: 'exec.release', ...heldBy(leaseId, claimer) })
  }

  /** Returns exactly the leases that can still be renewed. */
  async leases(): Promise<readonly ExecLease[]> {
    const { authority, nameOf } = this.init
    await authority.confirmed()
    for (let waitedMs = 0; waitedMs < EXPIRY_MS && this.isAnyOver(); waitedMs += POLL_MS)
      await authority.pause(POLL_MS)
    const { now, machine } = authority
    return machine.leases().map(({ leaseId, scopeKey, holder, client, ttlMs }) => {
      // If no future expiry is known, report one TTL from now: nodes keep renewing their leases, and a new leader extends clients' leases.
      const isTold = client !== undefined && client.untilUnixMs > now
      const expiresUnixMs = isTold ? client.untilUnixMs : unixMs(now + ttlMs)
      return { leaseId, scopeKey, holderNodeId: client?.nodeId ?? nameOf(holder) ?? holder, expiresUnixMs }
    })
  }

  private isAnyOver(): boolean {
    const { now, machine } = this.init.authority
    return machine.leases().some(({ client }) => client !== undefined && client.untilUnixMs <= now)
  }

  async revoke(leaseId: string): Promise<void> {
    await this.init.authority.execute({
      type: 'lease.revoke',
      leaseId: parseLegacyLeaseId(leaseId),
      force: false,
    })
  }
}

const heldBy = (leaseId: string, claimer: string) => ({
  leaseId: parseLegacyLeaseId(leaseId),
  claimer: parseClaimerName(claimer),
})
