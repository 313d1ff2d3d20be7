/** Collects the list of problems from the core and the features. It asks no other machine and keeps no state, so a problem disappears with its cause. */
import { CodedError, namesMissingPath, quoteForShell } from '../../base/index.ts'
import { formatLocalTime } from '../../base/values/index.ts'
import { kindOfInterface } from '../../os/index.ts'
import { listMeshProblems, type MeshFacts } from '../control/mesh-problems.ts'
import { buildProblem, buildWarning, type Problem } from '../control/problem.ts'
import type { EscapedOrder } from '../members/escaped-orders.ts'
import type { NodeParts } from '../mesh/mesh-node.ts'
import type { AllowedNetworks } from '../policy/networks.ts'

export interface ProblemSources extends NodeParts {
  readonly dataDir: string
  readonly listening: { warnings(): readonly CodedError[] }
  readonly networks: Pick<AllowedNetworks, 'problems'>
}

/** A missing leader comes first, then the warnings. @param withCautions as for the hook `problems`. */
export function listProblems(
  sources: ProblemSources,
  mesh: MeshFacts,
  withCautions: boolean,
): readonly Problem[] {
  const { node, networks } = sources
  const rank = ({ code, kind }: Problem): number =>
    code.startsWith('authority.') ? 0 : kind === 'warning' ? 1 : 2
  return [
    ...listMeshProblems(mesh),
    ...listOtherProtocols(sources),
    ...listMissingPaths(sources),
    ...listPathsOfTasks(sources),
    ...listExpiredMembership(sources),
    ...listNodeWarnings(sources),
    ...node.orders.escaped().map(buildEscapeProblem),
    ...networks.problems(),
    ...node.hooks.all('problems').flatMap((list) => list(withCautions)),
  ].sort((one, other) => rank(one) - rank(other))
}

function listOtherProtocols({ node }: ProblemSources): readonly Problem[] {
  return node.membership.members().flatMap(({ peer, nodeId: other }) => {
    const found = node.otherProtocols.find(peer)
    return found && !node.orders.adminState(peer).isRetired ? buildProblem(found, { other }) : []
  })
}

function listMissingPaths({ node }: ProblemSources): readonly Problem[] {
  return node.membership.members().flatMap(({ peer, nodeId: other }) => {
    const missing = node.findMissingPath(peer)
    return missing ? buildProblem(missing, { other }) : []
  })
}

/** A task may lack a path between two other machines, as from its worker to its data set. */
function listPathsOfTasks({ node, identity }: ProblemSources): readonly Problem[] {
  const waiting = node.submitter.unfinished().flatMap(({ task: { record } }) => {
    const { detail = '' } = record.history.at(-1) ?? {}
    const isOfOthers = namesMissingPath(detail) && !` ${detail}`.includes(` ${identity.nodeId} has no `)
    return isOfOthers ? [[detail, record.name ?? record.partOf ?? record.taskId] as const] : []
  })
  return Array.from(new Map(waiting), ([detail, task]) => {
    const [fault, ...remedy] = detail.split('; ')
    return {
      kind: 'fault',
      code: 'net.no_path',
      fault: `task ${task} waits: ${fault}`,
      remedy: remedy.join('; '),
    }
  })
}

function listExpiredMembership({
  node,
  registry,
  identity,
  dataDir: path,
}: ProblemSources): readonly Problem[] {
  const end = registry.endOf(identity.peerId)
  if (end === undefined || end > node.authorityNow) return []
  return [buildWarning(new CodedError('node.ended', { path, end: formatLocalTime(end) }).message)]
}

function listNodeWarnings({ node, listening }: ProblemSources): readonly Problem[] {
  const isLaptop = node.membership.members().some(({ self, record }) => self && record?.laptop === true)
  // A laptop on the move is expected to lose its Ethernet or Wi-Fi interface.
  const isExpected = ({ code, details }: CodedError): boolean =>
    isLaptop && code === 'net.interface_absent' && kindOfInterface(String(details['interface'])) !== 'overlay'
  const unheard = listening.warnings().filter((one) => !isExpected(one))
  const disks = node.disks.warnings((peer) => node.orders.nameOf(peer))
  return [
    ...unheard.map((one) => ({ ...buildProblem(one), text: `${one.message}; ${one.hint}` })),
    ...disks.map((one) => ({ ...buildProblem(one), text: `${one.message}. ${one.hint}` })),
  ].map((problem) => ({ ...problem, kind: 'warning' }))
}

function buildEscapeProblem({ node, field, how }: EscapedOrder): Problem {
  const command = `populi admin ${field} ${quoteForShell([node])}`
  const details = {
    node,
    order: field === 'retire' ? 'retirement' : field,
    again: field === 'retire' ? `${command} --yes` : command,
    accept: `${command} --off`,
  }
  return buildProblem(
    new CodedError(how === 'lifted' ? 'problem.order_lifted' : 'problem.order_ended', details),
  )
}
