import { type Command, Option } from 'commander'
import { CodedError, type ErrorCode, invalidInput, LIMITS } from '../../../base/index.ts'
import {
  formatDuration as duration,
  durationKind,
  formatLocalTime as moment,
} from '../../../base/values/index.ts'
import { addCommand, type Cli, createOptionParser, EXIT_FAILED } from '../../../cli/index.ts'
import { printable, renderFields, type TextColourizer } from '../../../cli/render/index.ts'
import { type AbsenceView, FLEET_CALLS } from '../spec.ts'

const POLL_MS = 1000
/** The exit code while the test has no verdict yet. Transient errors use the same code. */
const EXIT_NOT_YET = 5
/** Errors to retry while waiting for the verdict: this node or the observer may restart during a long test. */
const TRANSIENT: readonly ErrorCode[] = [
  'absence.unknown',
  'node.not_running',
  'node.stopping',
  'net.disconnected',
]

interface AbsenceOptions {
  readonly for?: number
  readonly anyway?: boolean
  readonly end?: boolean
  readonly wait?: boolean
}

export function addAbsence(cli: Cli, program: Command): void {
  const span = durationKind({ minMs: LIMITS.absenceMsMin, maxMs: LIMITS.absenceMsMax })
  addCommand<AbsenceOptions>(cli, program, 'absence', {
    group: 'machines',
    summary: 'test whether the mesh works without a node',
    description:
      'With --for, the node closes its connections to the mesh, and opens them again by itself. Another admin watches schedules, leases and waiting tasks meanwhile. Without options, the command shows the newest absence of the node. The exit code is 0 if it has passed, 1 if it has failed, and 5 while it has no verdict.',
    examples: ['populi absence laptop --for 24h', 'populi absence laptop', 'populi absence laptop --end'],
    run: (options, [node = '']) => absence(cli, node, options),
  })
    .argument('<node>', 'name of the node, from `populi nodes`')
    .option(
      '--for <duration>',
      'begin an absence of this length, and wait for its verdict',
      createOptionParser('--for', span),
    )
    .option('--anyway', 'begin although `populi depends` lists something that needs the node')
    .option('--wait', 'wait for the verdict, also without --for')
    .option('--no-wait', 'return as soon as the absence has begun')
    .addOption(new Option('--end', 'on the absent machine: come back now').conflicts('for'))
}

async function absence(cli: Cli, node: string, options: AbsenceOptions): Promise<void> {
  const { for: forMs, anyway = false, end = false, wait = forMs !== undefined } = options
  if (anyway && forMs === undefined)
    throw invalidInput('--anyway', 'without --for', '--for as well, such as --for 1h')
  const first = await cli
    .clientOf(FLEET_CALLS)
    .absence(
      forMs === undefined ? { does: end ? 'end' : 'show', node } : { does: 'begin', node, forMs, anyway },
    )
  const again = `populi absence ${first.node}`
  const begun = `${awayText(first)}.\n\`${again}\` shows the state, and \`${again} --end\` on ${first.node} brings it back early.\n`
  if (forMs !== undefined && !wait) return cli.answer(first, () => begun)
  if (wait && first.state === 'away') await cli.say(`${begun}Ctrl-C ends only the waiting.\n`)
  const view = wait ? await untilVerdict(cli, first) : first
  await cli.answer(view, () => absenceText(view, cli.display))
  if (view.state !== 'passed' && (wait || !end))
    cli.exitCode = view.state === 'failed' ? EXIT_FAILED : EXIT_NOT_YET
}

async function untilVerdict(cli: Cli, first: AbsenceView): Promise<AbsenceView> {
  const { node, observer } = first
  const said = new Set<string>()
  let view = first
  let heardAt = cli.io.now()
  while (view.state === 'away' || view.state === 'returning') {
    for (const failure of view.failures.filter((one) => !said.has(one))) {
      said.add(failure)
      await cli.say(`It will fail, because ${printable(failure)}.\n`)
    }
    await cli.io.pause(POLL_MS)
    try {
      const next = await cli.clientOf(FLEET_CALLS).absence({ does: 'show', node })
      // Ignore an answer from another admin: while the observer is down, it may describe an earlier absence test.
      if (next.observer !== observer) throw new CodedError('absence.unknown', { node })
      view = next
      heardAt = cli.io.now()
    } catch (thrown) {
      const isTransient = thrown instanceof CodedError && TRANSIENT.includes(thrown.code)
      if (!isTransient || cli.io.now() - heardAt > LIMITS.absenceUnwatchedMsMax) throw thrown
    }
  }
  return view
}

type Evidence = NonNullable<AbsenceView['evidence']>

const awayText = ({ node, observer, fromUnixMs, forMs }: AbsenceView): string =>
  `${node} is away until ${moment(fromUnixMs + forMs)}, and ${observer} watches the mesh`

function absenceText(view: AbsenceView, display: { readonly paint: TextColourizer }): string {
  const { node, state, evidence, failures, fromUnixMs } = view
  const verdicts = {
    away: [`none yet: ${awayText(view)}`, 'yellow'],
    returning: [`none yet: ${node} has to connect and take up its tasks`, 'yellow'],
    passed: [`passed: nothing waited for ${node}`, 'green'],
    failed: ['failed', 'red'],
  } as const
  const [verdict, colour] = verdicts[state]
  return renderFields(
    [
      ['began', moment(fromUnixMs)],
      ['away', evidence && meanwhileText(evidence)],
      ['back', evidence?.back && returnText(evidence.back)],
      ['trouble', failures.length === 0 ? undefined : failures.join('\n')],
      ['verdict', verdict, colour],
    ],
    display,
  )
}

function meanwhileText({ awayMs, unwatchedMs, dueTimes: { all, ran }, leases }: Evidence): string {
  const gap = unwatchedMs === 0 ? '' : ` (${duration(unwatchedMs)} not watched)`
  const schedules = all === 0 ? 'no schedule was due' : `${ran} of ${all} due times ran`
  return `for ${duration(awayMs)}${gap}: ${schedules}, and ${leases.granted} of ${leases.asked} trial leases were granted`
}

function returnText({ tookMs, ranOffline, kept, startedOnce }: NonNullable<Evidence['back']>): string {
  const after = tookMs === undefined ? 'without a leader' : `after ${duration(tookMs)}`
  const offline = `${ranOffline || 'no'} ${ranOffline > 1 ? 'tasks' : 'task'} ran offline`
  return `${after}: ${offline}, and ${kept === 0 ? 'none was kept for later' : `${startedOnce} of ${kept} kept tasks started once`}`
}
