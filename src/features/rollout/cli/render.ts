import { formatLocalTime as moment, printable } from '../../../base/values/index.ts'
import {
  type Colour,
  type Column,
  joinPrintableLines,
  joinWithAnd,
  renderTable,
  type TextColourizer,
} from '../../../cli/render/index.ts'
import {
  type CanarySelection,
  type DrillTrialView,
  type DrillView,
  type GateVerdict,
  type GateView,
  type RolloutView,
  type StageView,
  TASK_CHANNELS,
} from '../spec.ts'

/** The maximum number of sessions listed in text output. `--json` lists all of them. */
const SESSIONS_SHOWN = 8

const VERDICTS: Readonly<Record<GateVerdict, { word: string; colour: Colour; sentence: string }>> = {
  go: { word: 'go', colour: 'green', sentence: 'GO: every gate says go.' },
  not_yet: {
    word: 'not yet',
    colour: 'yellow',
    sentence: 'NOT YET: nothing speaks against it, but evidence is missing.',
  },
  no_go: { word: 'no-go', colour: 'red', sentence: 'NO-GO: the evidence speaks against it.' },
}

const GATE_COLUMNS: readonly Column<GateView>[] = [
  { title: 'GATE', cell: ({ gate, takesBack }) => (takesBack ? `${gate} †` : gate) },
  {
    title: 'VERDICT',
    cell: ({ verdict }) => VERDICTS[verdict].word,
    colour: ({ verdict }) => VERDICTS[verdict].colour,
  },
  { title: 'LIMIT', cell: ({ limit }) => limit },
  { title: 'EVIDENCE', cell: ({ evidence }) => evidence },
]

export function formatRolloutCheck(view: RolloutView, paint: TextColourizer): string {
  const table = `${renderTable(GATE_COLUMNS, view.gates, { paint, width: undefined })}\n${joinPrintableLines(VERDICTS[view.verdict].sentence)}`
  if (!view.gates.some(({ feature }) => feature === 'remote')) return table
  const notices = joinPrintableLines(
    '† During a rollout, a no-go at this gate switches remote work off on this machine.',
    'You may go back here with `populi rollout back`, and an admin on all machines with --everywhere.',
  )
  return table + formatRolloutStage(view) + notices
}

export function formatRolloutStage({ canary, sessions, offBecause }: RolloutView): string {
  const off =
    offBecause.length > 0 &&
    `Remote work is off, because ${joinWithAnd(offBecause)}. To turn it on: populi switch remote on`
  if (canary === undefined)
    return joinPrintableLines('No rollout is under way, so no stage keeps tasks from other machines.', off)
  const inside = sessions.filter(({ isIn }) => isIn).map(({ name }) => sessionName(name))
  const outside = sessions
    .filter(({ isIn }) => !isIn)
    .map(({ name, fromShare }) => `${sessionName(name)} (in from ${fromShare} %)`)
  return joinPrintableLines(
    `In this stage, other machines get the tasks of ${canaryText(canary)}.`,
    inside.length > 0 && `Recent sessions that are in: ${some(inside)}.`,
    outside.length > 0 && `Recent sessions that stay on this machine: ${some(outside)}.`,
    off,
  )
}

const sessionName = (name: string): string =>
  name === '' ? 'tasks without a session' : `"${printable(name)}"`

function some(names: readonly string[]): string {
  const more = names.length - SESSIONS_SHOWN
  return joinWithAnd(more > 0 ? [...names.slice(0, SESSIONS_SHOWN), `${more} more`] : names)
}

function canaryText({ sessions, share, channels }: CanarySelection): string {
  const parts = [...(share > 0 ? [`${share} % of the sessions`] : []), ...sessions.map(sessionName)]
  const which = share === 100 ? 'all sessions' : some(parts) || 'no session'
  return channels.length < TASK_CHANNELS.length
    ? `${which}, through the channel ${joinWithAnd(channels)}`
    : which
}

const failedText = ({ ended, failed }: StageView['home']): string | undefined =>
  ended === 0 ? undefined : `${failed} of ${ended} (${((100 * failed) / ended).toFixed(1)} %)`

const STAGE_COLUMNS: readonly Column<StageView>[] = [
  { title: 'SINCE', cell: ({ sinceUnixMs }) => moment(sinceUnixMs) },
  { title: 'FAILED REMOTELY', cell: ({ remote }) => failedText(remote) },
  { title: 'FAILED AT HOME', cell: ({ home }) => failedText(home) },
  {
    title: 'CANCEL P95',
    cell: ({ cancelP95Ms }) => (cancelP95Ms === undefined ? undefined : `${cancelP95Ms} ms`),
  },
  {
    title: 'STAGE',
    cell: ({ canary, anyway, violations }) =>
      [
        canary ? canaryText(canary) : 'the week before',
        anyway ? `begun without a go: ${anyway}` : [],
        violations,
      ]
        .flat()
        .join('; '),
  },
]

export const formatStageComparison = (stages: readonly StageView[], paint: TextColourizer): string =>
  stages.length === 0
    ? 'There are no stages to compare. `populi rollout start` begins a rollout.\n'
    : renderTable(STAGE_COLUMNS, stages, { paint, width: undefined })

export function formatDrillResult({ trials }: DrillView, paint: TextColourizer): string {
  const result: Column<DrillTrialView> = {
    title: 'RESULT',
    cell: ({ passed }) => (passed ? 'passed' : 'FAILED'),
    colour: ({ passed }) => (passed ? 'green' : 'red'),
  }
  const column = (title: string, field: 'name' | 'whileOn' | 'seen'): Column<DrillTrialView> => ({
    title,
    cell: (trial) => trial[field],
  })
  const display = { paint, width: undefined }
  const switches = trials.filter(({ whileOn }) => whileOn !== undefined)
  const others = trials.filter(({ whileOn }) => whileOn === undefined)
  const failed = trials
    .filter(({ passed }) => !passed)
    .map(({ name, whileOn }) => `the ${whileOn === undefined ? 'trial' : 'switch'} \`${name}\``)
  return [
    renderTable(
      [column('SWITCH', 'name'), result, column('WHILE ON', 'whileOn'), column('WHILE OFF', 'seen')],
      switches,
      display,
    ),
    renderTable([column('TRIAL', 'name'), result, column('SEEN', 'seen')], others, display),
    failed.length === 0 ? 'The drill has passed.\n' : `The drill has FAILED at ${joinWithAnd(failed)}.\n`,
  ].join('\n')
}
