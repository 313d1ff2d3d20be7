/**
 * Chooses the server for a request to a model: of those without an objection, the one with the shortest expected wait.
 * Only the loading time and the round trip are measured. The other parts of the wait are weights that put servers in order.
 */
import type { Reason } from '../base/index.ts'
import type { Candidate, PlacementPolicy } from './plan.ts'

/** One model of one server. */
export interface ModelCandidate {
  readonly node: Pick<
    Candidate,
    'nodeId' | 'self' | 'status' | 'connected' | 'sleep' | 'barredBy' | 'surface' | 'rttMs' | 'lending'
  >
  /** The model's position in the alias's list; 0 without an alias. */
  readonly preference: number
  /** The server's model may differ from the reference model of the same name (`model-variants.ts`). */
  readonly isOtherVariant: boolean
  /** The request names this machine. */
  readonly isNamed: boolean
  /** Why the server's machine currently blocks requests to this model. */
  readonly objection: Reason | undefined
  /** The server would disturb the owner of its machine. */
  readonly isLastResort: boolean
  readonly fitsGpu: boolean
  /** 0 for a model that is loaded. */
  readonly loadMs: number
  readonly openRequests: number
  readonly hasFailed: boolean
  /** The server has answered earlier in this conversation, so it probably has the prompt in its cache. */
  readonly knowsConversation: boolean
}

export interface ModelVerdict<Of> {
  readonly candidate: Of
  /** Empty when the server can be asked. */
  readonly objections: readonly Reason[]
}

type Switches = Pick<PlacementPolicy, 'remoteExecuteEnabled' | 'leaseGatingEnabled'>

const OPEN_REQUEST_MS = 2000
const NEW_CONVERSATION_MS = 3000
/** Greater than `LOAD_MS_MAX`, so that a GPU server wins even if a CPU server already has the model loaded. */
const WITHOUT_GPU_MS = 60_000
const LOAD_MS_MAX = 30_000

/** All candidates, the best one first. */
export function rankModels<Of extends ModelCandidate>(
  candidates: readonly Of[],
  switches: Switches,
): readonly ModelVerdict<Of>[] {
  return candidates
    .map((candidate) => ({ candidate, objections: objectionsTo(candidate, switches) }))
    .sort(
      (one, other) =>
        one.objections.length - other.objections.length || compare(one.candidate, other.candidate),
    )
}

function objectionsTo({ node, objection, isNamed }: ModelCandidate, switches: Switches): readonly Reason[] {
  const found: Reason[] = []
  if (node.barredBy !== undefined) found.push(node.barredBy)
  if (!node.self) {
    if (!switches.remoteExecuteEnabled) found.push('remote_execute_disabled')
    else if (!switches.leaseGatingEnabled) found.push('lease_gating_disabled')
    if (node.surface === 'cloud' && !isNamed) found.push('work_type_by_name_only')
    if (node.sleep !== undefined)
      found.push(node.sleep.state === 'not_woken' ? 'worker_not_woken' : 'worker_asleep')
    else if (node.status !== 'alive' && node.status !== 'suspect') found.push('worker_not_alive')
    else if (!node.connected) found.push('worker_not_connected')
    else if (node.status === 'suspect') found.push('worker_suspect')
  }
  if (objection !== undefined) found.push(objection)
  return found
}

function compare(one: ModelCandidate, other: ModelCandidate): number {
  return (
    Number(one.hasFailed) - Number(other.hasFailed) ||
    Number(one.isLastResort) - Number(other.isLastResort) ||
    one.preference - other.preference ||
    Number(one.isOtherVariant) - Number(other.isOtherVariant) ||
    Number(one.node.lending === 'last') - Number(other.node.lending === 'last') ||
    waitMs(one) - waitMs(other) ||
    (one.node.nodeId < other.node.nodeId ? -1 : 1)
  )
}

function waitMs({ node, fitsGpu, loadMs, openRequests, knowsConversation }: ModelCandidate): number {
  return (
    (node.self ? 0 : 1 + (node.rttMs ?? 0)) +
    Math.min(loadMs, LOAD_MS_MAX) +
    openRequests * OPEN_REQUEST_MS +
    (fitsGpu ? 0 : WITHOUT_GPU_MS) +
    (knowsConversation ? 0 : NEW_CONVERSATION_MS)
  )
}

/** A request does not wait for a machine that is off and cannot be woken, because its sender would wait for hours. */
const WORTH_WAITING: ReadonlySet<Reason> = new Set<Reason>([
  'worker_suspect',
  'worker_asleep',
  'model_server_loading',
  'gpu_wanted',
  'gpu_leased',
  'gpu_foreign_use',
])

/** Whether the server can answer now, or probably soon. */
export const canAnswerSoon = ({ objections }: ModelVerdict<unknown>): boolean =>
  objections.every((reason) => WORTH_WAITING.has(reason))
