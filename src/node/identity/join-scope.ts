import {
  type Clock,
  CodedError,
  type ErrorDetails,
  LIMITS,
  type NodeId,
  nodeId,
  raceStaggered,
} from '../../base/index.ts'
import { type VerifiedEnrolment, verifyEnrolAnswer } from './enrol-answer.ts'
import { type FacadeTarget, listFacadeTargets, postEnrolRequest } from './enrol-client.ts'
import { createEnrolRequest } from './enrol-request.ts'
import { type BackOffOptions, createSystemBackOff, retryAfterOf, withBackOff } from './http-retries.ts'
import { type Identity, refuseIfEnrolled, writeIdentityFile } from './identity-file.ts'
import { type CreateStores, chooseNodeId } from './init-scope.ts'
import { parseInvite } from './invite.ts'
import { loadOrCreateKey, nodeKeyPath } from './key-file.ts'
import { ensurePrivateFolder } from './private-file.ts'

/**
 * Enrols this machine with an invite.
 *
 * The node's key is made once and used in every try. The mesh answers the same peer id in the same way again, so after
 * a lost answer, or a crash before the last step (the identity file), the same `join` can simply be repeated.
 *
 * @throws CodedError `enrol.*` from the mesh or the checks, `store.exists`,
 * `store.not_private`, `store.corrupt`, `store.write_failed`, `input.invalid`, `operation.cancelled`
 */
export async function joinScope(options: {
  readonly dataDir: string
  readonly inviteText: string
  /** Default: derived from the host name, with a numeric suffix if that name is taken. */
  readonly nodeId?: string | undefined
  /** Multiaddrs at which this node will listen, as far as they are known. */
  readonly addresses: readonly string[]
  readonly clock: Clock
  readonly signal?: AbortSignal | undefined
  /** The retry back-off while the mesh is unavailable. */
  readonly backOff?: BackOffOptions
  readonly createStores: CreateStores
  /** The URL of a SOCKS5 proxy. */
  readonly proxy?: string | undefined
  /** Called when the mesh has answered through the proxy. */
  readonly onProxied?: () => void
}): Promise<Identity> {
  const { dataDir, clock } = options
  const invite = parseInvite(options.inviteText)
  const wanted = chooseNodeId(options.nodeId)
  await ensurePrivateFolder(dataDir)
  await refuseIfEnrolled(dataDir, clock.wall())

  const key = await loadOrCreateKey(nodeKeyPath(dataDir))
  const enrolAs = (name: NodeId): Promise<VerifiedEnrolment> => {
    const request = createEnrolRequest(invite, key, { nodeId: name, addresses: options.addresses })
    const attempt = async (target: FacadeTarget, signal: AbortSignal): Promise<VerifiedEnrolment> => {
      const answer = await postEnrolRequest(target, request, signal)
      const verified = verifyEnrolAnswer(invite, request, answer, {
        url: target.url,
        nowUnixMs: clock.wall(),
      })
      if (target.proxy !== undefined) options.onProxied?.()
      return verified
    }
    const targets = invite.urls.flatMap((url) => listFacadeTargets(url, options.proxy))
    const { backOff = createSystemBackOff(), signal } = options
    return withBackOff(() => raceInviteUrls(targets, attempt, signal), backOff, signal)
  }
  // If the name is taken, try numbered variants, but only if the user did not choose the name explicitly.
  const enrolled = await (options.nodeId === undefined ? withFreeName(wanted, enrolAs) : enrolAs(wanted))
  const { peerId, nodeId } = enrolled.credential
  const { scopeId } = invite
  const identity = { ...enrolled, scopeId, nodeId, peerId, key }
  // Check again: a concurrent `join` in this folder may have finished meanwhile, and `prepare` would overwrite its stores.
  await refuseIfEnrolled(dataDir, clock.wall())
  await options.createStores(identity)
  await writeIdentityFile(dataDir, identity, clock.wall())
  return identity
}

/** How many characters of a name to keep before adding a numeric suffix. A node id has at most 63. */
const KEPT_CHARS = 60

/**
 * Another machine of the mesh may have the same host name, such as `ubuntu`.
 * Joins as `name`, else as `name-2`, `name-3` and so on. A refused name does not use up the invite.
 * @throws CodedError `enrol.node_id_taken` after `LIMITS.nodeNamesMax` names; as `join`
 */
async function withFreeName<Result>(name: NodeId, join: (name: NodeId) => Promise<Result>): Promise<Result> {
  let wanted = name
  for (let count = 2; ; count++) {
    try {
      return await join(wanted)
    } catch (thrown) {
      if (!(thrown instanceof CodedError) || count > LIMITS.nodeNamesMax) throw thrown
      // `enrol.other_node_id` means that an earlier attempt succeeded but its response was lost. Retry with the name that was admitted then.
      const known = thrown.code === 'enrol.other_node_id' ? thrown.details['node'] : undefined
      if (typeof known === 'string') wanted = nodeId(known)
      else if (thrown.code === 'enrol.node_id_taken') wanted = nodeId(`${name.slice(0, KEPT_CHARS)}-${count}`)
      else throw thrown
    }
  }
}

/**
 * Tries the URLs of an invite concurrently; the first success cancels the other attempts. A failure does not, not even a refusal, because
 * the machine at that address may no longer belong to the mesh. The request may reach the mesh twice, which is harmless: the same peer
 * gets the same answer, and the invite is consumed once.
 *
 * When all attempts fail, the most helpful error is thrown: a refusal first, because it says what to do, then "try again later".
 * Unreachable addresses are reported only if no address answered.
 *
 * @throws CodedError `operation.cancelled`, or as above; `enrol.unreachable` when no address answered.
 */
export async function raceInviteUrls<Result>(
  targets: readonly FacadeTarget[],
  attempt: (target: FacadeTarget, signal: AbortSignal) => Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  try {
    return await raceStaggered(targets, attempt, signal)
  } catch (thrown) {
    if (!(thrown instanceof AggregateError)) throw thrown
    throw mostHelpful(thrown.errors, [...new Set(targets.map(({ url }) => url))], signal)
  }
}

function mostHelpful(
  thrown: readonly unknown[],
  urls: readonly string[],
  signal: AbortSignal | undefined,
): unknown {
  if (signal?.aborted === true) return new CodedError('operation.cancelled', { what: 'joining' })
  const failures = thrown.filter((failure) => failure instanceof CodedError)
  if (failures.length < thrown.length) return thrown.find((failure) => !(failure instanceof CodedError))
  return (
    failures.find(isFinalRefusal) ??
    failures.find((failure) => failure.code !== 'enrol.unreachable') ??
    new CodedError('enrol.unreachable', {
      reason: failures.map((failure) => failure.details.reason ?? failure.message).join('; '),
      urls: urls.join(', '),
      ...soonest(failures),
    })
  )
}

/** The shortest retry delay that any server requested. */
function soonest(failures: readonly CodedError[]): ErrorDetails {
  const asked = failures.flatMap((failure) => retryAfterOf(failure) ?? [])
  return asked.length === 0 ? {} : { retryAfterMs: Math.min(...asked) }
}

/** Whether the mesh refused the request (exit code 4 in the error registry), so that a retry cannot succeed. */
export const isFinalRefusal = (failure: CodedError): boolean => failure.exitCode === 4
