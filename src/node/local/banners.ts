/**
 * Lists the current problems of the mesh with their remedies, for `doctor`, `status`, `top`, the web page and the metrics. The list is
 * recomputed from local state each time, without asking other machines, so a banner disappears with its cause. The texts come from the
 * error and reason registries, which other commands use too.
 */
import { CodedError, quoteForShell, REASONS, type Reason } from '../../base/index.ts'
import { formatDuration } from '../../base/values/index.ts'
import type { GpuView } from '../control/views/gpu-view.ts'
import type { NodeView, ProblemBannerView, StatusView } from '../control/views/node-view.ts'
import type { OrderView } from '../control/views/order-view.ts'
import type { EscapedOrder } from '../members/escaped-orders.ts'

/** An unconfirmed admin order counts as a problem after this time. Normally an order reaches a connected node within a second. */
const CONFIRMED_WITHIN_MS = 10_000

type MeshMachineView = NodeView & { readonly gpus: readonly GpuView[] }

interface MeshFacts {
  readonly now: number
  readonly status: Pick<StatusView, 'authority' | 'warnings'>
  readonly machines: readonly MeshMachineView[]
  readonly orders: readonly Pick<OrderView, 'node' | 'givenUnixMs'>[]
}

export function listProblemBanners(facts: MeshFacts): readonly ProblemBannerView[] {
  const { now, status, machines, orders } = facts
  const warnings = (status.warnings ?? []).map((fault) => {
    return { code: 'warning', node: undefined, subject: undefined, fault, remedy: undefined }
  })
  const isTravelling = machines.some(({ self, isLaptop }) => self && isLaptop)
  const isNew = (node: string): boolean =>
    orders.some((order) => order.node === node && now - order.givenUnixMs < CONFIRMED_WITHIN_MS)
  return [
    ...(status.authority.leader === undefined ? [leaderBanner(status, machines)] : []),
    ...warnings,
    ...machines
      .filter(isThere)
      .flatMap((machine) => [
        ...orderBanners(machine),
        ...gpuBanners(machine),
        ...blockedGpuBanners(machine),
        ...linkBanners(machine, isTravelling || machine.isLaptop === true),
        ...(machine.orders.isFollowed || isNew(machine.nodeId)
          ? []
          : [banner('order_unconfirmed', machine.nodeId)]),
        ...clockBanners(machine),
        ...bootClockBanners(machine),
      ]),
  ]
}

const isThere = ({ self, status }: MeshMachineView): boolean =>
  self || status === 'alive' || status === 'suspect'

function banner(code: Reason, node: ProblemBannerView['node'], subject?: string): ProblemBannerView {
  const { sentence, hint } = REASONS[code]
  return { code, node, subject, fault: sentence, remedy: hint }
}

/** Names the unreachable voters if they prevent a majority; otherwise only reports that there is no leader. */
function leaderBanner(
  { authority }: MeshFacts['status'],
  machines: readonly MeshMachineView[],
): ProblemBannerView {
  const { voters } = authority
  const missing = voters.filter((name) => !machines.some((one) => one.nodeId === name && isThere(one)))
  if (missing.length === 0 || 2 * missing.length < voters.length)
    return errorToBanner(new CodedError('authority.no_leader'))
  const details = { missing: missing.join(' and '), count: voters.length }
  return errorToBanner(new CodedError('authority.voters_missing', details))
}

/** Builds one banner per faulty GPU. A GPU that the machine's owner is using does not count as faulty. */
function gpuBanners({ nodeId: node, gpus, gpusWithheld }: MeshMachineView): readonly ProblemBannerView[] {
  const faulty = gpus.flatMap(({ uuid, name, state, reason }) =>
    state === 'quarantined' || state === 'withheld' ? [{ uuid, name, reason }] : [],
  )
  const listed = new Set(faulty.map(({ uuid }) => uuid))
  // A withheld GPU is missing from `gpus` when its driver does not respond.
  const unlisted = gpusWithheld.filter(({ uuid }) => !listed.has(uuid))
  return [...faulty, ...unlisted.map(({ reason }) => ({ name: undefined, reason }))].flatMap(
    ({ name: subject, reason }) => (isReason(reason) ? [banner(reason, node, subject)] : []),
  )
}

function orderBanners({ nodeId: node, orders }: MeshMachineView): readonly ProblemBannerView[] {
  if (orders.retired) return []
  const codes = [
    ...(orders.quarantined ? (['problem.quarantine'] as const) : []),
    ...(orders.maintenance && orders.maintenanceUntilUnixMs === undefined
      ? (['problem.maintenance'] as const)
      : []),
  ]
  return codes.map((code) => ({ ...errorToBanner(new CodedError(code, { node })), node }))
}

export function buildEscapeBanner({ node, field, how }: EscapedOrder): ProblemBannerView {
  const command = `populi admin ${field} ${quoteForShell([node])}`
  const details = {
    node,
    order: field === 'retire' ? 'retirement' : field,
    again: field === 'retire' ? `${command} --yes` : command,
    accept: `${command} --off`,
  }
  return errorToBanner(
    new CodedError(how === 'lifted' ? 'problem.order_lifted' : 'problem.order_ended', details),
  )
}

/** Builds a banner for each GPU held by a small program, often a forgotten daemon. Large ones, such as games or training runs, are deliberate. */
function blockedGpuBanners({ nodeId: node, gpus }: MeshMachineView): readonly ProblemBannerView[] {
  return gpus.flatMap(({ name: subject, heldBy = '', isHolderSmall }) => {
    const [, pid, program = 'without a name'] = /^(\d+)(?: (.+))?$/.exec(heldBy) ?? []
    if (isHolderSmall !== true || pid === undefined) return []
    return { ...errorToBanner(new CodedError('problem.gpu_blocked', { node, pid, program })), node, subject }
  })
}

const isReason = (code: string | undefined): code is Reason =>
  code !== undefined && Object.hasOwn(REASONS, code)

/** Builds banners for a faulty or degraded connection. @param travels true if either end is a laptop, for which a slower path is normal. */
function linkBanners(
  { nodeId: node, link }: MeshMachineView,
  travels: boolean,
): readonly ProblemBannerView[] {
  if (link === undefined) return []
  const { fault, path, downgradedFrom, losesLong } = link
  return [
    ...(losesLong === true ? [banner('link_loses_long', node)] : []),
    ...(fault === undefined ? [] : [banner('link_faulty', node)]),
    ...(downgradedFrom === undefined || path === undefined || travels
      ? []
      : [banner('link_downgraded', node, `${path} instead of ${downgradedFrom}`)]),
  ]
}

function clockBanners({ nodeId: node, clockAheadMs = 0 }: MeshMachineView): readonly ProblemBannerView[] {
  const seconds = Math.round(Math.abs(clockAheadMs) / 1000)
  if (seconds === 0) return []
  const clocks = `${node} is ${formatDuration(seconds * 1000)} ${clockAheadMs > 0 ? 'ahead' : 'behind'}`
  return [errorToBanner(new CodedError('clock.apart', { clocks }))]
}

/** Builds a banner if the machine's boot clock runs too slow or too fast, but not if it is only marked unreliable by configuration or WSL2. */
function bootClockBanners({ nodeId: node, unreliableClock }: MeshMachineView): readonly ProblemBannerView[] {
  if (unreliableClock !== 'behind' && unreliableClock !== 'ahead') return []
  const fault = unreliableClock === 'behind' ? 'has stood still or runs slowly' : 'runs fast'
  return [{ ...errorToBanner(new CodedError('problem.clock_unreliable', { node, fault })), node }]
}

/** Converts an error to a banner. Leaves `node` unset, because the error message already names the affected machines. */
export function errorToBanner(error: CodedError): ProblemBannerView {
  const { code, message, hint } = error.toShape()
  return { code, node: undefined, subject: undefined, fault: message, remedy: hint }
}
