/** The rules that find problems in the views of the mesh. The texts come from the error and reason registries, which other commands use too. */
import { CodedError, type NodeId, quoteForShell, REASONS, type Reason } from '../../base/index.ts'
import { formatClockSkew, joinWithAnd } from '../../base/values/index.ts'
import { buildProblem, type Problem } from './problem.ts'
import type { GpuView } from './views/gpu-view.ts'
import type { AuthorityView, NodeView } from './views/node-view.ts'
import type { OrderView } from './views/order-view.ts'

/** An unconfirmed admin order counts as a problem after this time. Normally an order reaches a connected node within a second. */
const CONFIRMED_WITHIN_MS = 10_000

type MeshMachineView = NodeView & { readonly gpus: readonly GpuView[] }

export interface MeshFacts {
  readonly now: number
  readonly authority: AuthorityView
  readonly machines: readonly MeshMachineView[]
  readonly orders: readonly Pick<OrderView, 'node' | 'givenUnixMs'>[]
}

export function listMeshProblems({ now, authority, machines, orders }: MeshFacts): readonly Problem[] {
  const isTravelling = machines.some(({ self, isLaptop }) => self && isLaptop)
  const isNew = (node: string): boolean =>
    orders.some((order) => order.node === node && now - order.givenUnixMs < CONFIRMED_WITHIN_MS)
  return [
    ...(authority.leader === undefined ? [buildLeaderProblem(authority, machines)] : []),
    ...machines
      .filter(({ self, status }) => self || status === 'alive' || status === 'suspect')
      .flatMap((machine) => [
        ...listOrderProblems(machine),
        ...listGpuProblems(machine),
        ...listBlockedGpuProblems(machine),
        ...listLinkProblems(machine, isTravelling || machine.isLaptop === true),
        ...(machine.orders.isFollowed || isNew(machine.nodeId)
          ? []
          : [buildReasonProblem('order_unconfirmed', machine.nodeId)]),
        ...(machine.clockAheadMs
          ? [buildClockProblem({ node: machine.nodeId, aheadMs: machine.clockAheadMs })]
          : []),
        ...listBootClockProblems(machine),
      ]),
  ]
}

function buildReasonProblem(code: Reason, node: NodeId, subject?: string): Problem {
  const { sentence, hint } = REASONS[code]
  return { kind: 'fault', code, node, subject, fault: sentence, remedy: hint }
}

/** Names the unreachable voters if they prevent a majority; otherwise only reports that there is no leader. */
function buildLeaderProblem({ voters }: AuthorityView, machines: readonly MeshMachineView[]): Problem {
  // A suspect voter is missing too, because a node that is cut off keeps its peers `suspect` for minutes (ADR 0010).
  const alive = machines.filter(({ self, status }) => self || status === 'alive')
  const missing = voters.filter((name) => !alive.some(({ nodeId }) => nodeId === name))
  if (missing.length === 0 || 2 * missing.length < voters.length)
    return buildProblem(new CodedError('authority.no_leader'))
  const details = { missing: joinWithAnd(missing), count: voters.length }
  const problem = buildProblem(new CodedError('authority.voters_missing', details))
  const isUpgrading = machines.some(({ nodeId, update }) => update && missing.includes(nodeId))
  return isUpgrading
    ? { ...problem, remedy: 'finish the upgrade; `populi nodes` shows which machines need it' }
    : problem
}

/** Lists each faulty GPU. A GPU that the machine's owner is using does not count as faulty. */
function listGpuProblems({ nodeId: node, gpus, gpusWithheld }: MeshMachineView): readonly Problem[] {
  const missing = gpusWithheld.filter(({ reason, detail }) => reason === 'gpu_lost' && detail !== undefined)
  const isMissing = ({ uuid }: { readonly uuid: string }): boolean => missing.some((one) => one.uuid === uuid)
  const faulty = gpus.filter((gpu) => ['quarantined', 'withheld'].includes(gpu.state) && !isMissing(gpu))
  // A withheld GPU is missing from `gpus` when its driver does not respond.
  const unlisted = gpusWithheld.filter(
    ({ uuid }) => ![...faulty, ...missing].some((gpu) => gpu.uuid === uuid),
  )
  return [
    ...missing.map(({ uuid, detail }) => ({
      ...buildReasonProblem('gpu_lost', node, detail),
      remedy: describeMissingGpuRemedy(node, uuid),
    })),
    ...[...faulty, ...unlisted.map(({ reason }) => ({ name: undefined, reason }))].flatMap(
      ({ name: subject, reason }) => (isReason(reason) ? [buildReasonProblem(reason, node, subject)] : []),
    ),
  ]
}

export const describeMissingGpuRemedy = (node: string, uuid: string): string =>
  `restart ${node}, and check the card's power and driver; if you have removed it, type \`populi gpus release ${quoteForShell([uuid.slice(0, 12)])}\` there`

function listOrderProblems({ nodeId: node, orders }: MeshMachineView): readonly Problem[] {
  if (orders.retired) return []
  const isEndless = orders.maintenance && orders.maintenanceUntilUnixMs === undefined
  return [
    ...(orders.quarantined ? [new CodedError('problem.quarantine', { node })] : []),
    ...(isEndless ? [new CodedError('problem.maintenance', { node })] : []),
  ].map((error) => buildProblem(error, { node }))
}

/** Lists each GPU held by a small program, often a forgotten daemon. Large ones, such as games or training runs, are deliberate. */
function listBlockedGpuProblems({ nodeId: node, gpus }: MeshMachineView): readonly Problem[] {
  return gpus.flatMap(({ name: subject, heldBy = '', isHolderSmall }) => {
    const [, pid, program = 'without a name'] = /^(\d+)(?: (.+))?$/.exec(heldBy) ?? []
    if (isHolderSmall !== true || pid === undefined) return []
    return buildProblem(new CodedError('problem.gpu_blocked', { node, pid, program }), { node, subject })
  })
}

const isReason = (code: string | undefined): code is Reason =>
  code !== undefined && Object.hasOwn(REASONS, code)

/** Reports a faulty or degraded connection; a missing one is `net.no_path`. @param travels true if either end is a laptop, for which a slower path is normal. */
function listLinkProblems({ nodeId: node, link }: MeshMachineView, travels: boolean): readonly Problem[] {
  if (link === undefined) return []
  const { fault, path, downgradedFrom, losesLong } = link
  return [
    ...(losesLong === true ? [buildReasonProblem('link_loses_long', node)] : []),
    ...(fault === undefined || path === undefined ? [] : [buildReasonProblem('link_faulty', node)]),
    ...(downgradedFrom === undefined || path === undefined || travels
      ? []
      : [buildReasonProblem('link_downgraded', node, `${path} instead of ${downgradedFrom}`)]),
  ]
}

export function buildClockProblem({ node, aheadMs }: { node: NodeId; aheadMs: number }): Problem {
  const clocks = `${node} is ${formatClockSkew(aheadMs)}`
  return buildProblem(new CodedError('clock.apart', { clocks }), { other: node })
}

/** Reports a boot clock that runs too slow or too fast, but not one that is only marked unreliable by configuration or WSL2. */
function listBootClockProblems({ nodeId: node, unreliableClock }: MeshMachineView): readonly Problem[] {
  if (unreliableClock !== 'behind' && unreliableClock !== 'ahead') return []
  const fault = unreliableClock === 'behind' ? 'has stood still or runs slowly' : 'runs fast'
  return [buildProblem(new CodedError('problem.clock_unreliable', { node, fault }), { node })]
}
