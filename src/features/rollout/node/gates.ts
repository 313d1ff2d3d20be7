/** The gates of `populi rollout check`. Each is a pure function of the evidence, and missing evidence is never a go. */

import { type NodeId, workTypeOf } from '../../../base/index.ts'
import type { NodeEvent } from '../../../node/control/index.ts'
import { type ConnectionKind, isWorkTypeAllowed } from '../../../placement/index.ts'
import { parseTraceId, type TaskRecord } from '../../../task/index.ts'
import {
  type DrillTrialView,
  type DrillView,
  findWrongReactionIds,
  type GatedFeature,
  type GateVerdict,
  type GateView,
  isRuleActionAuditEntry,
} from '../spec.ts'
import {
  cancelLatenciesMsOf,
  type FailureTally,
  listRemoteOffers,
  p95,
  type StageStatistics,
} from './statistics.ts'

export const WEEK_MS = 7 * 24 * 3_600_000
/** A rate of 5 % needs at least 20 samples. */
const SAMPLES_MIN = 20
const CANCEL_MS_MAX = 500
const FAILED_POINTS_MAX = 5
const WRONG_PERCENT_MAX = 3
const RETURNS_MIN = 100
const RETURN_MS_MAX = 10_000
const LATE_PERCENT_MAX = 1

/** The inputs to the rollout gates that come from this machine's files, listeners and other features. */
export interface MachineEvidence {
  readonly version: string
  readonly drill: DrillView | undefined
  readonly gatesOpen: boolean
  /** One message for each way in which a secret is exposed. */
  readonly exposures: readonly string[]
  /** One warning for each listener that is not open. The `ports` gate cannot check those listeners. */
  readonly unopened: readonly string[]
  /** The reasons why traces do not reach their collector. */
  readonly traceProblems: readonly string[]
  readonly tasksWithArtifacts: number
  /** Names of the rules that have no `notify` channel. */
  readonly rulesWithoutText: readonly string[]
}

export interface RolloutEvidence extends MachineEvidence {
  readonly self: NodeId
  readonly nowUnixMs: number
  /** The statistics of the current stage, or of the last week if there is no rollout. */
  readonly statistics: StageStatistics
  /** Failure counts of locally run tasks, summed over all stages because few tasks run locally in the last stages. */
  readonly home: FailureTally
  /** The ended tasks and the events of the last four weeks, as far as they are kept. */
  readonly ended: readonly TaskRecord[]
  readonly events: readonly NodeEvent[]
  readonly runningElsewhere: readonly { readonly record: TaskRecord; readonly surface: ConnectionKind }[]
}

/** A gate's verdict and the evidence for it, or `undefined` if the gated feature is not in use. */
type Finding = readonly [GateVerdict, evidence: string] | undefined

const NO_REMOTE_TASK: Finding = ['not_yet', 'no task has ended on another machine']
const NEEDS_DRILL = 'run `populi rollout drill`'

const within = (isWithin: boolean, evidence: string): Finding => [isWithin ? 'go' : 'no_go', evidence]
const tooFew = (count: number, min: number, what: string): Finding => [
  'not_yet',
  `${count} of ${min} ${what} so far`,
]
const percent = ({ ended, failed }: FailureTally): number => (100 * failed) / ended

const freshDrill = ({ drill, version, nowUnixMs }: RolloutEvidence): DrillView | undefined =>
  drill?.version === version && Math.abs(nowUnixMs - drill.atUnixMs) <= WEEK_MS ? drill : undefined

const hasPassed = (evidence: RolloutEvidence, trial: DrillTrialView['name']): boolean =>
  freshDrill(evidence)?.trials.some(({ name, passed }) => name === trial && passed) === true

function drill(evidence: RolloutEvidence): Finding {
  const trials = freshDrill(evidence)?.trials ?? []
  if (trials.length === 0) return ['not_yet', NEEDS_DRILL]
  const failed = trials.filter(({ passed }) => !passed).map(({ name }) => name)
  return failed.length > 0
    ? ['no_go', `it has failed at: ${failed.join(', ')}`]
    : ['go', `${trials.length} trials have passed`]
}

/** Checks that each running remote task's work type is allowed on its connection, which may have changed since the task was placed. */
function matrix({ runningElsewhere, gatesOpen, statistics }: RolloutEvidence): Finding {
  for (const { record, surface } of runningElsewhere) {
    const workType = workTypeOf(record.demand)
    if (!isWorkTypeAllowed(workType, surface, { gatesOpen, isNamed: record.on !== undefined }))
      return ['no_go', `task ${record.taskId} (${workType}) runs on ${record.attempt?.nodeId} (${surface})`]
  }
  if (runningElsewhere.length + statistics.remote.ended === 0) return NO_REMOTE_TASK
  return ['go', `no running task is on a forbidden path (remote tasks now: ${runningElsewhere.length})`]
}

function ports({ exposures, unopened }: RolloutEvidence): Finding {
  if (exposures.length > 0) return ['no_go', exposures.join('; ')]
  return unopened.length > 0
    ? ['not_yet', unopened.join('; ')]
    : ['go', 'keys are private, and no token is taken in the clear']
}

function owner(evidence: RolloutEvidence): Finding {
  const { owner: violation, remote } = evidence.statistics
  if (violation !== undefined) return ['no_go', violation]
  if (!hasPassed(evidence, 'lost worker')) return ['not_yet', NEEDS_DRILL]
  return remote.ended === 0
    ? NO_REMOTE_TASK
    : ['go', `${remote.ended} of ${remote.ended} remote tasks, and the drill`]
}

function cancelTimes(own: readonly number[], drilled: readonly number[] = []): Finding {
  const all = [...own, ...drilled.slice(0, Math.max(0, SAMPLES_MIN - own.length))]
  if (all.length < SAMPLES_MIN) return tooFew(all.length, SAMPLES_MIN, 'cancels')
  const ms = p95(all) ?? 0
  const drillNotice = all.length > own.length ? `, ${all.length - own.length} of them by the drill` : ''
  return within(ms <= CANCEL_MS_MAX, `${ms} ms over ${all.length} cancels${drillNotice}`)
}

const cancel = (evidence: RolloutEvidence): Finding =>
  cancelTimes(evidence.statistics.cancelsMs, freshDrill(evidence)?.cancelsMs)

function failures({ statistics: { remote }, home }: RolloutEvidence): Finding {
  if (remote.ended < SAMPLES_MIN) return tooFew(remote.ended, SAMPLES_MIN, 'remote tasks')
  const seen = `${remote.failed} of ${remote.ended} remote tasks, ${home.failed} of ${home.ended} at home`
  // A remote failure rate this low is within the limit, whatever the local rate is.
  if (percent(remote) <= FAILED_POINTS_MAX) return ['go', seen]
  if (home.ended < SAMPLES_MIN) return ['not_yet', `${seen}; ${SAMPLES_MIN} at home are needed to compare`]
  return within(percent(remote) - percent(home) <= FAILED_POINTS_MAX, seen)
}

function traces({ traceProblems, ended, events, self }: RolloutEvidence): Finding {
  if (traceProblems.length > 0) return ['no_go', traceProblems.join('; ')]
  const taskEvents = events.filter(({ kind }) => kind === 'task')
  const keptSince = taskEvents[0]?.atUnixMs ?? Number.POSITIVE_INFINITY
  const tasks = ended
    .filter((record) =>
      listRemoteOffers(record, self).some((offer, at) => at === 0 && offer.atUnixMs >= keptSince),
    )
    .slice(-SAMPLES_MIN)
  if (tasks.length === 0) return ['not_yet', 'the events of no remote task are kept']
  const lost = tasks.find((record) => !isTraceable(record, taskEvents, self))
  if (lost !== undefined) return ['no_go', `the events of task ${lost.taskId} are incomplete`]
  return ['go', `${tasks.length} of ${tasks.length} have a trace id, and events with lease and result`]
}

function isTraceable(record: TaskRecord, events: readonly NodeEvent[], self: NodeId): boolean {
  const own = events.filter(({ detail }) => detail['taskId'] === record.taskId)
  return (
    parseTraceId(record.traceparent) !== undefined &&
    listRemoteOffers(record, self).every(({ leaseId }) =>
      own.some(({ detail }) => detail['leaseId'] === leaseId),
    ) &&
    own.some(({ type }) => type === `task:${record.state}`)
  )
}

function secrets(evidence: RolloutEvidence): Finding {
  if (evidence.statistics.secrets !== undefined) return ['no_go', evidence.statistics.secrets]
  return hasPassed(evidence, 'secrets')
    ? ['go', 'none in the events, and none in the drill']
    : ['not_yet', NEEDS_DRILL]
}

function interrupts({ ended }: RolloutEvidence): Finding {
  const cancelsMs = ended.filter(({ replacedBy }) => replacedBy !== undefined).flatMap(cancelLatenciesMsOf)
  return cancelsMs.length === 0 ? undefined : cancelTimes(cancelsMs)
}

/** Checks a failure rate against `percentMax`. Below `min` samples, the verdict is `not_yet`, or `no_go` if there are already too many failures. */
function shareOfBad(
  tally: FailureTally,
  min: number,
  percentMax: number,
  [what, bad]: readonly [string, string],
): Finding {
  if (tally.ended === 0) return undefined
  const isWithin = percent({ ...tally, ended: Math.max(tally.ended, min) }) <= percentMax
  if (isWithin && tally.ended < min) return tooFew(tally.ended, min, what)
  return within(isWithin, `${tally.failed} of ${tally.ended} ${what} were ${bad}`)
}

function reactions({ events }: RolloutEvidence): Finding {
  const [all, wrong] = [events.filter(isRuleActionAuditEntry), findWrongReactionIds(events)]
  const failed = all.filter(({ sequence }) => wrong.has(sequence)).length
  return shareOfBad({ ended: all.length, failed }, SAMPLES_MIN, WRONG_PERCENT_MAX, [
    'reactions',
    'marked as wrong',
  ])
}

function companions({ events }: RolloutEvidence): Finding {
  const all = events.filter(({ type }) => type === 'node:companion_back')
  const failed = all.filter(({ detail }) => Number(detail['tookMs']) > RETURN_MS_MAX).length
  return shareOfBad({ ended: all.length, failed }, RETURNS_MIN, LATE_PERCENT_MAX, ['returns', 'late'])
}

function artifacts({ events, tasksWithArtifacts: count }: RolloutEvidence): Finding {
  const lost = events.findLast(({ type }) => type === 'task:artifacts_lost')
  if (lost !== undefined)
    return ['no_go', `task ${lost.detail['taskId']} has lost artifacts (${lost.reason})`]
  return count === 0 ? undefined : ['go', `0 of ${count} tasks with artifacts have lost any`]
}

function speech({ events, rulesWithoutText }: RolloutEvidence): Finding {
  const entries = (action: string): readonly NodeEvent[] =>
    events.filter(({ detail }) => detail['action'] === action)
  const failedBy = (action: string): readonly string[] =>
    entries(action).flatMap(({ type, detail }) => (type === 'control:failed' ? [String(detail['who'])] : []))
  const [count, silent] = [entries('message.speak').length, failedBy('message.speak')]
  if (count === 0) return undefined
  const withoutText = new Set([
    ...rulesWithoutText.map((name) => `rule ${name}`),
    ...failedBy('message.send'),
  ])
  const unheard = silent.find((who) => withoutText.has(who))
  if (unheard !== undefined)
    return ['no_go', `${unheard} could not speak, and has no working \`notify\` for the text`]
  return ['go', `${count - silent.length} spoken, ${silent.length} left to a channel for text`]
}

interface Gate extends Pick<GateView, 'feature' | 'limit'> {
  readonly judge: (evidence: RolloutEvidence) => Finding
  readonly takesBack?: true
}

const CANCEL_LIMIT = `p95 at most ${CANCEL_MS_MAX} ms`

const GATES: Readonly<Record<string, Gate>> = {
  drill: { feature: 'remote', judge: drill, limit: 'this version, last 7 days' },
  matrix: { feature: 'remote', judge: matrix, limit: 'work fits its path' },
  ports: { feature: 'remote', judge: ports, limit: 'no secret within reach' },
  owner: { feature: 'remote', judge: owner, limit: 'one owner, one result', takesBack: true },
  cancel: { feature: 'remote', judge: cancel, limit: CANCEL_LIMIT },
  failures: { feature: 'remote', judge: failures, limit: `as at home + ${FAILED_POINTS_MAX} points` },
  traces: { feature: 'remote', judge: traces, limit: `the newest ${SAMPLES_MIN} remote tasks` },
  secrets: { feature: 'remote', judge: secrets, limit: 'none in telemetry', takesBack: true },
  queues: { feature: 'queues', judge: interrupts, limit: CANCEL_LIMIT },
  reactions: { feature: 'reactions', judge: reactions, limit: `at most ${WRONG_PERCENT_MAX} % wrong` },
  companions: {
    feature: 'companions',
    judge: companions,
    limit: `${100 - LATE_PERCENT_MAX} % back in ${RETURN_MS_MAX / 1000} s`,
  },
  artifacts: { feature: 'artifacts', judge: artifacts, limit: 'none lost' },
  speech: { feature: 'speech', judge: speech, limit: 'falls back to text' },
}

/** @param asked the feature to check; if absent, all features that are in use. */
export function evaluateRolloutGates(
  evidence: RolloutEvidence,
  asked: GatedFeature | undefined,
): { verdict: GateVerdict; gates: readonly GateView[] } {
  const gates = Object.entries(GATES).flatMap(([gate, { feature, limit, judge, takesBack = false }]) => {
    if (feature !== (asked ?? feature)) return []
    const finding: Finding =
      judge(evidence) ?? (asked && ['not_yet', 'it was not used in the last four weeks'])
    return finding === undefined
      ? []
      : [{ gate, feature, verdict: finding[0], limit, evidence: finding[1], takesBack }]
  })
  const worst = (['no_go', 'not_yet'] as const).find((one) => gates.some(({ verdict }) => verdict === one))
  return { verdict: worst ?? 'go', gates }
}
