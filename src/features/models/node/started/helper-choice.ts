/** Chooses the machines for the helpers of a server: all of them, or none. */

import {
  CodedError,
  type Demand,
  LIMITS,
  type Reason,
  type Resources,
  toCodedError,
} from '../../../../base/index.ts'
import type { RunRequest } from '../../../../node/control/index.ts'
import { type Candidate, canPass } from '../../../../placement/index.ts'
import { commandWith, type HelperProgram } from '../../start-table.ts'
import type { ModelsContext } from '../context.ts'
import { HELPER_PORT } from './messages.ts'

export interface HelperPlace {
  readonly node: Pick<Candidate, 'peer' | 'nodeId'>
  readonly port: number
  readonly request: RunRequest
}

interface Verdict {
  readonly node: Candidate
  /** Lower is better. A GPU on which another model is loaded comes after the free ones. */
  readonly rank: number
  readonly against?: { readonly text: string; readonly canPass: boolean } | undefined
}

const SERVING_RANK = 1_000_000

/** @throws CodedError `models.refused` if waiting can help, and otherwise `models.no_helpers`. */
export async function placeHelpers(
  context: ModelsContext,
  model: string,
  helpers: HelperProgram,
): Promise<readonly HelperPlace[]> {
  const { machines, on } = helpers
  const others = context.nodes().filter(({ self, nodeId }) => !self && (on?.includes(nodeId) ?? true))
  const verdicts = await Promise.all(others.map((node) => judge(context, model, helpers, node)))
  const places: HelperPlace[] = []
  const refused = verdicts.filter(({ against }) => against !== undefined)
  for (const verdict of verdicts
    .filter(({ against }) => !against)
    .sort((one, other) => one.rank - other.rank)) {
    const { node } = verdict
    try {
      const { port } = await context.rpc.request(node.peer, HELPER_PORT, {}, LIMITS.modelSilenceMsMax)
      places.push({ node, port, request: requestFor(model, helpers, node, port) })
      if (places.length === machines) return places
    } catch (thrown) {
      const { code, message, hint } = toCodedError(thrown)
      const isLasting = code === 'models.helper_beside_guest'
      refused.push({
        ...verdict,
        against: { text: isLasting ? `${message}; ${hint}` : message, canPass: !isLasting },
      })
    }
  }
  const waits = refused.filter(({ against }) => against?.canPass)
  const missing = machines - places.length
  const needed = machines === 1 ? 'another machine' : `${machines} other machines`
  if (waits.length >= missing) {
    for (const { node } of waits.slice(0, missing))
      if (node.sleep?.state === 'asleep') context.wake(node.peer)
    const why = `its server waits for ${needed} (${textsOf(waits).join('; ')})`
    throw new CodedError('models.refused', { node: context.self, why })
  }
  const unknown = (on ?? []).filter((name) => others.every(({ nodeId }) => nodeId !== name))
  const why = [...unknown.map((name) => `${name}: no other machine has this name`), ...textsOf(refused)]
  const fields = { model, node: context.self, needed }
  throw new CodedError('models.no_helpers', {
    ...fields,
    why: why.join('; ') || 'the mesh has no more machines',
  })
}

const textsOf = (verdicts: readonly Verdict[]): readonly string[] =>
  verdicts.flatMap(({ node, against }) => (against ? `${node.nodeId}: ${against.text}` : []))

async function judge(
  context: ModelsContext,
  model: string,
  helpers: HelperProgram,
  node: Candidate,
): Promise<Verdict> {
  const lacks = node.machine === undefined ? undefined : lackOf(context, helpers, node)
  if (lacks !== undefined) return { node, rank: 0, against: { text: lacks, canPass: false } }
  const { nodes } = await context.starts.plan(requestFor(model, helpers, node, 0))
  const {
    eligible,
    reasons = [],
    conditions = [],
    score,
  } = nodes.find((one) => one.node === node.nodeId) ?? {}
  if (eligible)
    return { node, rank: Object.values(score ?? {}).reduce<number>((sum, part) => sum + Number(part), 0) }
  if (reasons.length > 0 && reasons.every((reason) => reason === 'gpu_serving'))
    return { node, rank: SERVING_RANK }
  const text = `it ${conditions.join(', and ')}`
  return { node, rank: 0, against: { text, canPass: reasons.every((reason) => canPass(reason as Reason)) } }
}

function lackOf(
  { knows, versionAt }: ModelsContext,
  { on }: HelperProgram,
  node: Candidate,
): string | undefined {
  if (!knows(node.peer, 'model_helpers')) return 'its populi has to be updated'
  if (versionAt(node.peer) === undefined) return 'it needs `populi models share on`'
  if (on !== undefined) return undefined
  if (node.onlyByName !== undefined) return 'it takes only work that names it, so `helpers.on` has to'
  return node.surface === 'lan' ? undefined : 'it is not in the local network, so `helpers.on` has to name it'
}

function requestFor(model: string, helpers: HelperProgram, { nodeId }: Candidate, port: number): RunRequest {
  const { command, gpus = 1, gpuKind = 'any', minVramMib } = helpers
  const ofGpus: Resources = {
    gpu_kind: gpuKind,
    ...(minVramMib !== undefined && { min_vram_mib: minVramMib }),
  }
  const demand: Demand = { resources: { gpus, ...(gpus > 0 && ofGpus) } }
  return {
    name: `helper ${model}`.slice(0, LIMITS.taskNameCharsMax),
    ...{ argv: commandWith(command, port), on: nodeId, demand },
    ...{ cwd: undefined, env: {}, timeoutMs: undefined },
  }
}
