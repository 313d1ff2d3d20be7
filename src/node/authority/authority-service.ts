import {
  type ClientCommand,
  type ClientRequest,
  decodeClientRequest,
  type Lease,
  validateLocalRequest,
} from '../../authority/index.ts'
import { CodedError, LIMITS, type Logger, type PeerId, toCodedError } from '../../base/index.ts'
import type { RaftCore } from '../../raft/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { RoleGuard } from '../roles/role-checker.ts'
import { ROLE_TABLE } from '../roles/role-table.ts'
import type { AuthorityDriver } from './authority-driver.ts'
import {
  AUTHORITY_VIEW_RPC,
  type AuthorityReply,
  type AuthorityStatusReply,
  PROPOSE_COMMANDS_RPC,
  READ_INDEX_RPC,
  REJOIN_AUTHORITY_RPC,
} from './authority-protocol.ts'
import type { AutopilotDriver } from './autopilot-driver.ts'

interface AuthorityServiceInit {
  readonly rpc: Rpc
  readonly driver: AuthorityDriver
  readonly autopilot: AutopilotDriver
  readonly core: RaftCore
  readonly logger: Logger
  /** See `RaftDriver.readBarrier`. */
  readonly readBarrier: () => Promise<void>
  /** Sends `peer` the commit index immediately instead of at the next tick. */
  readonly tellCommit: (peer: PeerId) => void
  readonly rights: RoleGuard
  /** Admins may list all leases. Other peers see only the leases that they requested or hold. */
  readonly isAdmin: (peer: PeerId) => boolean
  /** Called once `peer`, which lost its Raft log, has been removed from the configuration so that it can rejoin. */
  readonly onForgotten: (peer: PeerId) => void
  /** Throws when an admin order forbids the request of `from`. */
  readonly refuseBarred: (from: PeerId, command: ClientCommand) => void
  /** Rejects lease grants that are unsafe during the wait after a takeover (`TakeoverKeyGuard.check`). */
  readonly checkKey: (from: PeerId, command: ClientCommand) => Promise<void> | undefined
}

/** How long a request waits for a leader to be elected: longer than a LAN election, shorter than the client's timeout per attempt. */
const LEADER_TIMEOUT_MS = 500

/**
 * Serves the authority's RPC methods. A node that is not the leader replies with a redirect.
 * @returns a function that answers this node's own requests; it never rejects.
 */
export function registerAuthorityRpcs(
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
    init.refuseBarred(from, command)
    const isOpen = init.checkKey(from, command)
    if (isOpen !== undefined) await isOpen
    const answer = await driver.propose(from, request, command)
    // The requester reads the outcome of these commands from its own replica, so it needs the commit index at once.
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

  rpc.handle(PROPOSE_COMMANDS_RPC, (batch, from) =>
    Promise.all(batch.map((bytes) => answer(from, () => decodeClientRequest(bytes)))),
  )

  /** A linearizable read: the reply reflects every write that was acknowledged before the request. */
  const read = async (found: () => AuthorityReply): Promise<AuthorityReply> => {
    if (!driver.governs) return redirect()
    await init.readBarrier()
    return found()
  }

  rpc.handle(AUTHORITY_VIEW_RPC, (_, from) => read(() => ({ type: 'view', view: viewOf(init, from) })))

  rpc.handle(READ_INDEX_RPC, (_, from) =>
    read(() => {
      init.tellCommit(from)
      return { type: 'read', index: driver.machine.appliedIndex }
    }),
  )

  rpc.handle(REJOIN_AUTHORITY_RPC, async (_, from): Promise<AuthorityReply> => {
    if (!driver.governs) return redirect()
    const { index, term } = await autopilot.forget(from)
    init.onForgotten(from)
    return { type: 'forgotten', index, term }
  })

  return (from, request) => answer(from, () => validateLocalRequest(request))
}

function viewOf(
  { driver, autopilot, core, isAdmin }: AuthorityServiceInit,
  from: PeerId,
): AuthorityStatusReply {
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
