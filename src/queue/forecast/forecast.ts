/** When the tasks of the whole mesh start and end, from the outlooks of their submitters (ADR 0151). It decides nothing. */

import { DAY_MS, LIMITS, type NodeId, Random, type TaskId, type UnixMs, unixMs } from '../../base/index.ts'
import type { Candidate } from '../../placement/index.ts'
import { competes, computeBounds } from './bounds.ts'
import { listGpuHolders, type Outlook, readGpuSpeed } from './outlook.ts'
import {
  type Card,
  countLeft,
  type Job,
  listTurns,
  type Moment,
  NEVER,
  type Replay,
  replayQueue,
  UNKNOWN,
} from './replay.ts'

interface ForecastInput {
  readonly now: UnixMs
  readonly members: readonly Candidate[]
  readonly outlooks: readonly { readonly node: NodeId; readonly outlook: Outlook; readonly ageMs: number }[]
  /** False if a machine may have waiting tasks, and has given no outlook. */
  readonly isComplete: boolean
}

interface ExpectedTime {
  readonly unixMs: UnixMs
  readonly kind: 'latest' | 'about'
}

interface TaskForecast {
  readonly taskId: TaskId
  readonly partOf?: TaskId | undefined
  readonly start?: ExpectedTime | undefined
  readonly end?: ExpectedTime | undefined
  readonly ahead?: number | undefined
  readonly progress?: NonNullable<Job['array']>['progress'] | undefined
}

interface GpuSpan extends Pick<Card, 'node' | 'uuid'> {
  readonly taskId: TaskId
  readonly isRunning: boolean
  readonly fromUnixMs: UnixMs
  end: ExpectedTime | undefined
}

interface Forecast {
  readonly atUnixMs: UnixMs
  readonly tasks: readonly TaskForecast[]
  readonly spans: readonly GpuSpan[]
}

/** A later time tells nobody anything. */
const HORIZON_MS = 365 * DAY_MS
/** Bounds the work, whatever other machines report. */
const JOBS_MAX = 2 * LIMITS.overviewTasksMax

const listCards = (members: readonly Candidate[]): readonly Card[] =>
  members.flatMap(({ nodeId: node, machine, status, self }) =>
    (machine?.gpus ?? []).map((gpu) => ({
      node,
      uuid: gpu.uuid,
      speed: readGpuSpeed(gpu),
      holders: listGpuHolders(gpu),
      isAvailable:
        (self || status === 'alive') && !['foreign', 'quarantined', 'withheld'].includes(gpu.state),
    })),
  )

function listJobs({ outlooks, members }: ForecastInput, cards: readonly Card[]): readonly Job[] {
  const isGuest = (node: NodeId): boolean => members.some((one) => one.nodeId === node && one.isSubmitter)
  const jobs = outlooks
    .toSorted((one, other) => Number(isGuest(one.node)) - Number(isGuest(other.node)))
    .flatMap(({ node, outlook: { tasks, uuids }, ageMs }) => {
      const places = new Map(uuids.map((uuid, at) => [uuid, at]))
      return tasks.map((task) => ({
        ...task,
        inStateMs: task.inStateMs + ageMs,
        // Workers treat a guest so.
        ...(isGuest(node) && { share: node, priority: Math.min(task.priority, LIMITS.taskPriorityDefault) }),
        cards: cards.filter(({ uuid, holders }) =>
          task.state === 'running'
            ? holders.includes(task.taskId)
            : task.usable?.[places.get(uuid) ?? -1] === '1',
        ),
      }))
    })
  return Array.from(Map.groupBy(jobs, ({ taskId }) => taskId).values(), (same) => same.slice(0, 1)).flat()
}

/** A queue with more runs than this is played only once. Its last run matters little. */
const SMOOTHED_RUNS_MAX = 200
const REPLAYS = 16
/** The width of the range by which a replay varies the logarithm of each GPU's speed. */
const SPEED_VARIATION = 0.5

/** Whether a slow GPU gets an array's last member is a matter of chance, so such an end is the mean of several replays. */
function smoothArrayEnds(
  input: ForecastInput,
  cards: readonly Card[],
  jobs: readonly Job[],
): ReadonlyMap<TaskId, Moment> {
  const arrays = jobs.filter(
    (job) => job.array?.left && job.duration && new Set(job.cards.map(({ speed }) => speed)).size > 1,
  )
  if (
    arrays.length === 0 ||
    jobs.reduce((sum, job) => sum + Math.max(1, countLeft(job)), 0) > SMOOTHED_RUNS_MAX
  )
    return new Map()
  const random = new Random(REPLAYS)
  const average = (values: readonly number[]): number =>
    values.reduce((sum, one) => sum + one, 0) / values.length
  const replays = Array.from({ length: REPLAYS }, () => {
    const factors = cards.map(() => Math.exp((random.float() - 0.5) * SPEED_VARIATION))
    const mean = average(factors)
    const varied = cards.map((card, at) => ({
      ...card,
      speed: card.speed && (card.speed * (factors[at] ?? mean)) / mean,
    }))
    return replayQueue(listJobs(input, varied), varied).ends
  })
  return new Map(
    arrays.flatMap(({ taskId }) => {
      const ends = replays.map((one) => (one.get(taskId) ?? UNKNOWN).ms).filter((ms) => ms < NEVER)
      return ends.length > REPLAYS / 2 ? [[taskId, { ms: average(ends), isEstimate: true }]] : []
    }),
  )
}

/** The part of an estimate that may come from time limits. */
const LIMITS_PART_MAX = 0.2

/** A limit says little about a duration. So a time is no estimate if it needs limits to exist, and is much earlier when their tasks end at once. */
function buildLimitCheck(
  jobs: readonly Job[],
  cards: readonly Card[],
): (ms: number, read: (replay: Replay) => Moment | undefined) => boolean {
  if (jobs.every(({ limitMs, deadlineInMs }) => (limitMs ?? deadlineInMs) === undefined)) return () => false
  const assume = (assumedMs: number): Replay =>
    replayQueue(
      jobs.map((job) => ({ ...job, assumedMs })),
      cards,
    )
  const [soonest, endless] = [assume(0), assume(NEVER)]
  return (ms, read) =>
    (read(endless) ?? UNKNOWN).ms === NEVER && (read(soonest) ?? UNKNOWN).ms < ms * (1 - LIMITS_PART_MAX)
}

export function forecastQueue(input: ForecastInput): Forecast {
  const { now, outlooks } = input
  const cards = listCards(input.members)
  const all = listJobs(input, cards)
  const jobs = all.slice(0, JOBS_MAX)
  const isComplete =
    input.isComplete && all.length === jobs.length && !outlooks.some(({ outlook }) => outlook.isPartial)
  const replay = replayQueue(jobs, cards)
  const restsOnLimits = buildLimitCheck(jobs, cards)
  const smoothed = smoothArrayEnds(input, cards, jobs)
  const bounds = computeBounds(jobs, isComplete)
  const toTime = (ms: number, kind: ExpectedTime['kind']): ExpectedTime | undefined =>
    ms > 0 && ms < HORIZON_MS ? { unixMs: unixMs(Math.round(now + ms)), kind } : undefined
  const choose = (
    read: (replay: Replay) => Moment | undefined,
    latestMs = NEVER,
    { ms, isEstimate } = read(replay) ?? UNKNOWN,
  ): ExpectedTime | undefined =>
    isEstimate && ms < latestMs && !restsOnLimits(ms, read) ? toTime(ms, 'about') : toTime(latestMs, 'latest')

  const turns = listTurns(jobs)
  const inLine = turns.filter(
    (job) => job.cards.length > 0 && !job.after?.length && (job.array ? job.array.waiting.length > 0 : true),
  )
  const describe = (job: Job): readonly TaskForecast[] => {
    const { taskId, partOf, array, deadlineInMs = NEVER } = job
    const { startMs, endMs } = bounds.get(taskId) ?? {}
    const readStart = ({ stints }: Replay): Moment | undefined =>
      stints.find((one) => one.job.taskId === taskId)?.start
    const first = countLeft(job) > 0 ? choose(readStart, startMs) : undefined
    const start = first && first.unixMs < now + deadlineInMs ? first : undefined
    const at = inLine.indexOf(job)
    const ahead =
      at < 0 || !isComplete ? undefined : inLine.slice(0, at).filter((one) => competes(one, job)).length
    const hasBegun = array !== undefined && array.left < array.progress.size
    const end = choose(({ ends }) => ends.get(taskId), endMs, smoothed.get(taskId))
    return [
      { taskId, partOf, start: hasBegun ? undefined : start, end, ahead, progress: array?.progress },
      ...(array?.waiting ?? []).map((member, place) => ({
        taskId: member,
        partOf: taskId,
        ...(place === 0 && { start, ahead }),
      })),
    ]
  }
  const tasks = [
    ...jobs.filter(({ state }) => state === 'running'),
    // A task for which others are being stopped is `held`, and starts before those of lower priority.
    ...[...turns, ...jobs.filter(({ state }) => state === 'held')].sort(
      (one, other) => other.priority - one.priority,
    ),
  ].flatMap(describe)

  const spans = cards.flatMap((card) => {
    const row: GpuSpan[] = []
    for (const { job, start, end } of replay.stints.filter((one) => one.cards.includes(card))) {
      const { taskId, inStateMs } = job
      const isRunning = job.state === 'running'
      const latestMs = bounds.get(taskId)?.endMs ?? NEVER
      const until = end.ms < latestMs ? toTime(end.ms, 'about') : toTime(latestMs, 'latest')
      const last = row.at(-1)
      const fromUnixMs = unixMs(Math.round(now + (isRunning ? -inStateMs : start.ms)))
      if (last?.taskId === taskId && last.end?.unixMs === fromUnixMs) last.end = until
      else row.push({ node: card.node, uuid: card.uuid, taskId, isRunning, fromUnixMs, end: until })
    }
    return row
  })
  return { atUnixMs: now, tasks, spans }
}
