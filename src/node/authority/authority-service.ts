import {
  type ClientCommand,
  type ClientRequest,
  checkedClientRequest,
  decodeClientRequest,
  type Lease,
} from '../../authority/index.ts'
import { CodedError, LIMITS, type Logger, type PeerId, toCodedError } from '../../base/index.ts'
import type { RaftCore } from '../../raft/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Guard } from '../roles/rights.ts'
import { ROLE_TABLE } from '../roles/role-table.ts'
import type { AuthorityDriver } from './authority-driver.ts'
import {
  type AuthorityReply,
  type AuthorityViewBody,
  PROPOSE,
  READ_INDEX,
  REJOIN,
  VIEW,
} from './authority-protocol.ts'
import type { AutopilotDriver } from './autopilot-driver.ts'

interface AuthorityServiceInit {
  readonly rpc: Rpc
  readonly driver: AuthorityDriver
  readonly autopilot: AutopilotDriver
  readonly core: RaftCore
  readonly logger: Logger
  /** As `RaftDriver.readBarrier`. */
  readonly readBarrier: () => Promise<void>
  /** Tells `peer` the commit index now, and not with the next tick. */
  readonly tellCommit: (peer: PeerId) => void
  readonly rights: Guard
  /** Whether the peer may know all leases. Others hear only of those that they asked for or hold. */
  readonly isAdmin: (peer: PeerId) => boolean
  /** Called when the configuration no longer contains `peer`, which has lost its log and begins again. */
  readonly onForgotten: (peer: PeerId) => void
  /** Throws when an admin order forbids the request of `from`. */
  readonly refuseBarred: (from: PeerId, command: ClientCommand) => void
  /** As `OpenKeys.check`. */
  readonly checkKey: (from: PeerId, command: ClientCommand) => Promise<void> | undefined
  /** Throws when the version of `from` is too old for what the log uses. */
  readonly refuseOutdated: (from: PeerId) => void
}

/** Longer than an election on a LAN, and shorter than one try of a requester. */
const LEADER_TIMEOUT_MS = 500

/**
 * Answers the authority's rpc methods at this node. A node that does not lead names the leader.
 * @returns a function that answers requests of this node's own parts; it never rejects.
 */
export function serveAuthority(
  init: AuthorityServiceInit,
): (from: PeerId, request: ClientRequest) => Promise<AuthorityReply> {
  const { rpc, driver, autopilot, core, logger } = init
  const redirect = (): AuthorityReply => {
    const { leader } = driver
    return leader === undefined ? { type: 'redirect' } : { type: 'redirect', leader }
  }

  const serve = async (from: PeerId, asked: () => ClientRequest): Promise<AuthorityReply> => {
    const { request, command } = asked()
    if (request === undefined && command.type !== 'session.open') {
      throw new CodedError('wire.malformed', { what: 'authority request', reason: 'a session is needed' })
    }
    const refusal = init.rights.refusal(from, ROLE_TABLE.command[command.type])
    if (refusal !== undefined) throw refusal
    if (driver.leader === undefined) await driver.leaderUpdate(undefined, LEADER_TIMEOUT_MS)
    if (core.role !== 'leader') return redirect()
    init.refuseOutdated(from)
    init.refuseBarred(from, command)
    const isOpen = init.checkKey(from, command)
    if (isOpen !== undefined) await isOpen
    const answer = await driver.propose(from, request, command)
    // The requester of these commands reads the outcome from its own state.
    if (command.type === 'legacy.join' || command.type === 'legacy.beat') init.tellCommit(from)
    return { type: 'answer', answer }
  }

  const failed = (thrown: unknown): AuthorityReply => {
    const error = toCodedError(thrown)
    if (error.code === 'internal') logger.error({ err: error }, 'an authority request failed')
    const { code, message, hint } = error.toShape()
    return { type: 'error', code, message: message.slice(0, LIMITS.errorTextBytesMax), hint }
  }

  const answer = (from: PeerId, asked: () => ClientRequest): Promise<AuthorityReply> =>
    serve(from, asked).catch(failed)

  rpc.handle(PROPOSE, (batch, from) =>
    Promise.all(batch.map((bytes) => answer(from, () => decodeClientRequest(bytes)))),
  )

  /** The answer covers everything that was acknowledged before the request. */
  const read = async (found: () => AuthorityReply): Promise<AuthorityReply> => {
    if (!driver.governs) return redirect()
    await init.readBarrier()
    return found()
  }

  rpc.handle(VIEW, (_, from) => read(() => ({ type: 'view', view: viewOf(init, from) })))

  rpc.handle(READ_INDEX, (_, from) =>
    read(() => {
      // An outdated node would wait for this index without ever applying it.
      init.refuseOutdated(from)
      init.tellCommit(from)
      return { type: 'read', index: driver.machine.appliedIndex }
    }),
  )

  rpc.handle(REJOIN, async (_, from): Promise<AuthorityReply> => {
    if (!driver.governs) return redirect()
    const { index, term } = await autopilot.forget(from)
    init.onForgotten(from)
    return { type: 'forgotten', index, term }
  })

  return (from, request) => answer(from, () => checkedClientRequest(request))
}

function viewOf({ driver, autopilot, core, isAdmin }: AuthorityServiceInit, from: PeerId): AuthorityViewBody {
  const { advice } = autopilot
  const { term, commitIndex, committedConfiguration: configuration } = core.status
  const all: readonly Lease[] = driver.machine.leases()
  const leases = isAdmin(from)
    ? all
    : all.filter(({ holder, grantor }) => holder === from || grantor === from)
  return {
    leases: leases
      .slice(0, LIMITS.leaseViewRowsMax)
      .map(({ leaseId, scopeKey, holder, ttlMs, grantedUnixMs, renewals, revocation }) => ({
        leaseId,
        scopeKey,
        holder,
        ttlMs,
        grantedUnixMs,
        renewals,
        revoked: revocation !== undefined,
      })),
    leasesTotal: leases.length,
    leader: core.status.self,
    voters: [...configuration.voters],
    learners: [...configuration.learners],
    ...(advice === undefined ? {} : { advice }),
    term,
    commitIndex,
    appliedIndex: driver.machine.appliedIndex,
  }
}
