import type { Command } from 'commander'
import { DAY_MS } from '../../base/index.ts'
import type { AuthorityView, ProblemView, StatusView } from '../../node/control/index.ts'
import { refuseConflictingOptions } from '../array-options.ts'
import { addCommand, type Cli } from '../command.ts'
import { sinceOptionParser } from '../options.ts'
import { describeRemoteExecution } from '../render/role.ts'
import { renderFields } from '../render/table.ts'
import { formatReasonWithCode } from '../render/task.ts'
import { duration } from '../render/time.ts'

const SINCE_MS_MAX = 90 * DAY_MS
/** These are for debugging, or the same in each call. */
const WIDE_FIELDS = ['peer', 'scope', 'up', 'learners', 'log', 'remote', 'http', 'data']

export function addStatusCommand(cli: Cli, program: Command): void {
  addCommand<{ wide?: boolean; since?: number }>(cli, program, 'status', {
    group: 'mesh',
    summary: 'show how your tasks went, and the state of the mesh',
    description:
      'On a terminal, or with --since, it begins with the machines that crashed, the tasks that failed, began again or completed, and the results that wait on other machines. Without --since, it reports each crash and task once.',
    examples: ['populi status', 'populi status --since 3d'],
    run: async ({ wide, since }) => {
      if (cli.json) refuseConflictingOptions('--json', { '--since': since })
      const status = await cli.client.status()
      const hasRecap = !cli.json && (cli.io.stdout.isTerminal || since !== undefined)
      const recaps = hasRecap
        ? await Promise.all(cli.features.map((one) => one.renderRecap?.(cli, status, since)))
        : []
      await cli.answer(status, () => recaps.join('') + renderStatus(cli, status, cli.showsInternals(wide)))
    },
  })
    .option(
      '--since <when>',
      'report the tasks since then, such as 17:30 or 3d (default: 24h)',
      sinceOptionParser('--since', SINCE_MS_MAX, cli.io),
    )
    .option(
      '--wide',
      'also show ids, the version, votes, the replicated log, lending, addresses and the data directory, as in a pipe',
    )
}

function renderStatus(cli: Cli, status: StatusView, isWide: boolean): string {
  const { authority, role } = status
  const seen = countMembersByLabel(status, cli.io.stdout.isTerminal).filter(([, count]) => count > 0)
  const countListed = (what: 'unfinishedTasks' | 'runningHere'): number =>
    status[what] - (status.unlisted?.[what] ?? 0)
  const hidden = [
    ...WIDE_FIELDS,
    ...(authority.leader === undefined ? [] : ['authority', 'voters']),
    ...(authority.leader === undefined || mayLackVoter(status) ? [] : ['advice']),
    ...(status.peerAddresses.length === 0 ? [] : ['listen']),
  ]
  const fields: Parameters<typeof renderFields>[0] = [
    ['node', status.nodeId, 'bold'],
    ['peer', status.peerId],
    ['scope', status.scopeId],
    ['role', role === 'admin' ? undefined : role],
    ['up', `${duration(status.upMs)} (pid ${status.pid}, version ${status.version})`],
    ['authority', authorityText(authority), authority.leader === undefined ? 'yellow' : 'green'],
    ['voters', authority.voters.join(', ')],
    ['learners', authority.learners.join(', ') || 'none'],
    ['advice', authority.advice, 'yellow'],
    ...status.warnings.map((warning) => ['warning', warning, 'red'] as const),
    ...status.problems
      .filter((one) => !hasOwnLine(one, status))
      .map((one) => ['problem', problemText(one), 'yellow'] as const),
    ['log', `term ${authority.term}, commit ${authority.commitIndex}, applied ${authority.appliedIndex}`],
    ['members', seen.map(([member, count]) => `${count} ${member}`).join(', ')],
    ['tasks', `${countListed('unfinishedTasks')} unfinished, ${countListed('runningHere')} running here`],
    ['remote', describeRemoteExecution(status)],
    ['gpus', withheldText(status), 'yellow'],
    ...listClockLines(status).map((line) => ['clocks', line, 'yellow'] as const),
    ['http', status.facadeUrls.join(' ')],
    ['labels', status.labels.length === 0 ? undefined : status.labels.join(',')],
    status.peerAddresses.length > 0
      ? ['listen', status.peerAddresses.join(' ')]
      : ['listen', NOWHERE, 'yellow'],
    ['data', status.dataDir],
  ]
  return renderFields(
    fields.filter(([name]) => isWide || !hidden.includes(name)),
    cli.display,
  )
}

/** Otherwise the advice about voters is the same in each call. */
const mayLackVoter = (status: StatusView): boolean =>
  status.authority.voters.length > 1 &&
  countMembersByLabel(status, true).some(
    ([label, count]) => count > 0 && ['suspect', 'dead', 'left'].includes(label),
  )

const hasOwnLine = ({ code, node }: ProblemView, { nodeId, gpusWithheld }: StatusView): boolean =>
  ['warning', 'clock.apart', 'authority.no_leader'].includes(code) ||
  (node === nodeId && code !== 'gpu_lost' && gpusWithheld.some(({ reason }) => reason === code))

function problemText({ node, subject, fault, errorLine, remedy }: ProblemView): string {
  const about = [node, subject].filter((part) => part !== undefined).join(', ')
  return `${about === '' ? '' : `${about}: `}${fault}${errorLine ? ` (${errorLine})` : ''}${remedy === undefined ? '' : `; ${remedy}`}`
}

const NOWHERE =
  'nowhere, because this machine has none of the addresses on which the node should listen, the switch `mesh` is off, or the machine is away for `populi absence`'

/** Says which GPUs get no tasks, and why; `undefined` if there are none. A missing card is listed with the problems. */
function withheldText({ gpusWithheld }: StatusView): string | undefined {
  const present = gpusWithheld.filter(({ reason }) => reason !== 'gpu_lost')
  if (present.length === 0) return undefined
  return present
    .map(({ uuid, reason, detail = '' }) =>
      reason === 'gpu_driver_updated'
        ? formatReasonWithCode(reason)
        : `${uuid} is withheld: ${formatReasonWithCode(reason)} ${detail}`.trim(),
    )
    .join('; ')
}

function listClockLines({ problems }: StatusView): readonly string[] {
  return problems.flatMap(({ code, fault, remedy }) => (code === 'clock.apart' ? `${fault}: ${remedy}` : []))
}

function authorityText({ role, leader }: AuthorityView): string {
  if (role === 'leader') return 'this node is the leader'
  const part = role === 'none' || role === 'learner' ? 'this node has no vote' : `this node is a ${role}`
  return leader === undefined ? `no leader; ${part}` : `${leader} is the leader; ${part}`
}

/** A terminal counts sleeping machines apart. A pipe keeps the counts that scripts read, with a remark. */
function countMembersByLabel(
  { members, asleep = [] }: StatusView,
  isTerminal: boolean,
): readonly (readonly [string, number])[] {
  const counts = Object.entries(members).map(([label, count]): [string, number] => {
    const sleeping = asleep.filter(({ status }) => status === label).length
    return isTerminal || sleeping === 0 ? [label, count - sleeping] : [`${label} (${sleeping} asleep)`, count]
  })
  return isTerminal ? [...counts, ['asleep', asleep.length]] : counts
}
