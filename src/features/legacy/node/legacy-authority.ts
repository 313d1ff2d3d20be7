/**
 * Gives the façade's handlers access to the authority from any node.
 *
 * A write is one request to the leader. All its retries use the same (session, sequence), so that a change of leader neither loses nor
 * repeats it. A read is served from local state: the leader returns a read index that covers all acknowledged writes, and this node waits
 * until it has applied that index. Reads in the same turn of the event loop share one request to the leader.
 */

import type { AuthorityStateMachine, ClientCommand } from '../../../authority/index.ts'
import {
  type Clock,
  CodedError,
  type ErrorCode,
  logIndex,
  toCodedError,
  type UnixMs,
} from '../../../base/index.ts'
import {
  type AuthorityClient,
  type AuthorityDriver,
  type ClockSkewTracker,
  type MembershipDriver,
  type OrdersDriver,
  type Scheduler,
  sleep,
} from '../../../node/index.ts'

/** This timeout covers an election or two, after which the client is told to retry. It must be below `facadeHandlerMsMax`. */
const TIMEOUT_MS = 6000
/** Most leader elections on a LAN finish within this time. */
const ELECTION_MS = 1000

type Accepted = Awaited<ReturnType<AuthorityClient['execute']>>['answer']

/** The parts of a node that serve legacy clients. */
interface LegacyNodeParts {
  readonly authority: AuthorityDriver
  readonly authorityNow: UnixMs
  readonly client: AuthorityClient
  readonly orders: OrdersDriver
  readonly membership: MembershipDriver
  readonly wallClocks: ClockSkewTracker
}

export interface LegacyAuthorityInit {
  readonly node: LegacyNodeParts
  readonly clock: Clock
  readonly scheduler: Scheduler
  /** The TTL of leases and claims. */
  readonly leaseTtlMs: number
  /** The maximum number of stored messages, including acknowledged ones. */
  readonly messagesMax: number
}

export class LegacyAuthority {
  private readonly init: LegacyAuthorityInit
  private reading: Promise<void> | undefined

  constructor(init: LegacyAuthorityInit) {
    this.init = init
  }

  /** The current time on the Raft leader's clock, which the timestamps of leases, claims and nodes use. */
  get now(): UnixMs {
    return this.init.node.authorityNow
  }

  get machine(): AuthorityStateMachine {
    return this.init.node.authority.machine
  }

  /** Sends a command to the Raft leader. @throws CodedError if it is rejected, or `authority.*` and `net.*` if the leader is unavailable. */
  async execute(command: ClientCommand): Promise<Accepted> {
    try {
      return (await this.init.node.client.execute(command, TIMEOUT_MS)).answer
    } catch (thrown) {
      // Report an expired session as a temporary error, not as a rejection: the command may already have been executed.
      if (toCodedError(thrown).code === 'authority.session_expired')
        throw new CodedError('authority.overloaded')
      throw thrown
    }
  }

  /** Like `execute`, but returns `undefined` instead of throwing for the error codes that `isAnswer` accepts. */
  async attempt(
    command: ClientCommand,
    isAnswer: (code: ErrorCode) => boolean,
  ): Promise<Accepted | undefined> {
    try {
      return await this.execute(command)
    } catch (thrown) {
      if (isAnswer(toCodedError(thrown).code)) return undefined
      throw thrown
    }
  }

  /** Resolves when the local state includes all acknowledged writes. @throws CodedError `authority.no_leader`, `operation.timeout` */
  confirmed(): Promise<void> {
    this.reading ??= new Promise((resolve, reject) => {
      this.init.scheduler.after(0, () => {
        this.reading = undefined
        this.confirm().then(resolve, reject)
      })
    })
    return this.reading
  }

  /** Like `confirmed`, but falls back to the local state when no leader answers soon. */
  async refreshed(): Promise<void> {
    await Promise.race([this.confirmed().catch(() => undefined), this.pause(ELECTION_MS)])
  }

  /** Resolves when this node has applied the entry. */
  async applied(index: number): Promise<void> {
    await this.init.node.authority.applied(logIndex(index), TIMEOUT_MS)
  }

  pause(ms: number): Promise<void> {
    return sleep(this.init.scheduler, ms)
  }

  private async confirm(): Promise<void> {
    await this.applied(await this.init.node.client.readIndex(TIMEOUT_MS))
  }
}
