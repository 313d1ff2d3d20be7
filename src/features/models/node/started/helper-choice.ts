/** Chooses machines for a model server's helpers, the processes that lend it remote GPUs. Either all helpers are placed, or none. */

import { CodedError, LIMITS, type Reason, type Resources, toCodedError } from '../../../../base/index.ts'
import type { RunRequest } from '../../../../node/control/index.ts'
import { type Candidate, isTransientReason } from '../../../../placement/index.ts'
import { expandHomeInCommand, fillCommandPlaceholders, type GpuHelperConfig } from '../../start-table.ts'
import type { ModelsContext } from '../context.ts'
import { GET_FREE_HELPER_PORT } from './messages.ts'

export interface GpuHelperPlacement {
  readonly node: Pick<Candidate, 'peer' | 'nodeId'>
  readonly port: number
  readonly request: RunRequest
  /** Records that the helper failed on this machine. @returns whether enough untried machines remain. */
  avoid(): boolean
}

interface Verdict {
  readonly node: Candidate
  /** Lower is better. A GPU on which another model is loaded comes after the free ones. */
  readonly rank: number
  readonly objection?: { readonly text: string; readonly isTransient: boolean } | undefined
}

const SERVING_RANK = 1_000_000

/**
 * @param failed the machines on which the helper has failed, which are tried last.
 * @throws CodedError `models.refused` if waiting can help, and otherwise `models.no_helpers`.
 */
export async function placeHelpers(
  context: ModelsContext,
  model: string,
  helpers: GpuHelperConfig,
  failed: Set<string>,
): Promise<readonly GpuHelperPlacement[]> {
  const { machines, on } = helpers
  const others = context.nodes().filter(({ self, nodeId }) => !self && (on?.includes(nodeId) ?? true))
  const verdicts = await Promise.all(others.map((node) => judge(context, model, helpers, node)))
  const places: GpuHelperPlacement[] = []
  const refused = verdicts.filter(({ objection }) => objection !== undefined)
  const hasFailed = ({ node }: Verdict): number => Number(failed.has(node.nodeId))
  const able = verdicts
    .filter(({ objection }) => objection === undefined)
    .sort((one, other) => hasFailed(one) - hasFailed(other) || one.rank - other.rank)
  for (const verdict of able) {
    const { node } = verdict
    const avoid = (): boolean => {
      const isNew = !failed.has(node.nodeId)
      failed.add(node.nodeId)
      return isNew && able.filter((one) => !hasFailed(one)).length >= machines
    }
    try {
      const { port } = await context.rpc.request(
        node.peer,
        GET_FREE_HELPER_PORT,
        {},
        LIMITS.modelSilenceMsMax,
      )
      places.push({ node, port, avoid, request: requestFor(model, helpers, node, port) })
      if (places.length === machines) return places
    } catch (thrown) {
      const { code, message, hint } = toCodedError(thrown)
      const isLasting = code === 'models.helper_beside_guest'
      const text = isLasting ? `on ${node.nodeId}, ${message}; ${hint}` : message
      refused.push({ ...verdict, objection: { text, isTransient: !isLasting } })
    }
  }
  const waits = refused.filter(({ objection }) => objection?.isTransient)
  const missing = machines - places.length
  const needed = machines === 1 ? 'another machine' : `${machines} other machines`
  if (waits.length >= missing) {
    for (const { node } of waits.slice(0, missing))
      if (node.sleep?.state === 'asleep') context.wake(node.peer)
    const why = `its server waits for ${needed} (${textsOf(waits).join('; ')})`
    throw new CodedError('models.refused', { node: context.self, why })
  }
  const unknown = (on ?? []).filter((name) => others.every(({ nodeId }) => nodeId !== name))
  const why = [...unknown.map((name) => `no other machine is called ${name}`), ...textsOf(refused)]
  const fields = { model, node: context.self, needed }
  throw new CodedError('models.no_helpers', {
    ...fields,
    why: why.join('; ') || 'the mesh has no more machines',
  })
}

const textsOf = (verdicts: readonly Verdict[]): readonly string[] =>
  verdicts.flatMap(({ objection }) => objection?.text ?? [])

async function judge(
  context: ModelsContext,
  model: string,
  helpers: GpuHelperConfig,
  node: Candidate,
): Promise<Verdict> {
  const lacks = node.machine === undefined ? [] : unmetRequirements(context, helpers, node)
  const { nodes } = await context.starts.plan(requestFor(model, helpers, node, 0))
  const { reasons = [], conditions = [], score } = nodes.find((one) => one.node === node.nodeId) ?? {}
  if (lacks.length === 0 && score !== undefined)
    return { node, rank: score.load + score.link + score.fit + score.owner }
  // A GPU that only holds a model counts as available, since the model will be evicted. The machine's other GPUs then do not matter.
  const isServing = reasons.includes('gpu_serving') && reasons.every((reason) => reason.startsWith('gpu_'))
  if (lacks.length === 0 && isServing) return { node, rank: SERVING_RANK }
  const onCpu = reasons.includes('gpu_missing') ? ['`helpers.gpus = 0` would use its CPU'] : []
  const text = [...lacks, ...conditions, ...onCpu].join(', and ')
  const isTransient = lacks.length === 0 && reasons.every((reason) => isTransientReason(reason as Reason))
  return { node, rank: 0, objection: { text, isTransient } }
}

/** The unmet requirements that apply to helpers but not to ordinary tasks. */
function unmetRequirements(
  { versionAt }: ModelsContext,
  { on }: GpuHelperConfig,
  node: Candidate,
): readonly string[] {
  const { nodeId, onlyByName, surface } = node
  const why =
    surface === 'lan' ? onlyByName && 'takes only work that names it' : 'is not in the local network'
  return [
    ...(versionAt(node.peer) === undefined ? [`${nodeId} needs \`populi models share on\``] : []),
    ...(on === undefined && why !== undefined ? [`\`helpers.on\` must name ${nodeId}, which ${why}`] : []),
  ]
}

function requestFor(
  model: string,
  helpers: GpuHelperConfig,
  { nodeId }: Candidate,
  port: number,
): RunRequest {
  const { command, gpus = 1, gpuKind = 'any', minVramMib } = helpers
  const gpuNeeds: Resources = {
    gpu_kind: gpuKind,
    smallest_gpu: true,
    ...(minVramMib !== undefined && { min_vram_mib: minVramMib }),
  }
  return {
    name: `helper ${model}`.slice(0, LIMITS.taskNameCharsMax),
    // The remote home folder's path is unknown here, but commands start in it, so `~` becomes `.`.
    argv: fillCommandPlaceholders(expandHomeInCommand(command, '.'), port),
    on: nodeId,
    demand: { resources: { gpus, ...(gpus > 0 && gpuNeeds) } },
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
  }
}
