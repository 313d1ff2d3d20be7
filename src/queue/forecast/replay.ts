/** Plays the queue forward with estimated durations, in the order of `placement/waiting.ts`. Times are milliseconds from now. */

import type { NodeId, TaskId } from '../../base/index.ts'
import { estimateDurationMs } from './durations.ts'
import type { OutlookTask } from './outlook.ts'

export const NEVER = Number.POSITIVE_INFINITY
/** Bounds the work for one forecast. After a quarter of them, a large array gives a GPU several members at a time. */
const STARTS_MAX = 2000
/** Such a batch is at most this part of what is left for each GPU, so that a slow GPU does not get too much. */
const BATCH_PART = 1 / 16

export interface Card {
  readonly node: NodeId
  readonly uuid: string
  readonly speed: number | undefined
  readonly holders: readonly TaskId[]
  /** False while its owner uses it, it is faulty, or its machine is away. */
  readonly isAvailable: boolean
}

export interface Job extends OutlookTask {
  /** The GPUs that it has, or can use. */
  readonly cards: readonly Card[]
  /** Without an estimate, it is played as running for this instead of its time limit. */
  readonly assumedMs?: number
}

export interface Moment {
  readonly ms: number
  /** False if it follows from time limits alone. */
  readonly isEstimate: boolean
}

/** One run of a task, or of members of an array. */
interface Stint {
  readonly job: Job
  readonly cards: readonly Card[]
  readonly start: Moment
  readonly end: Moment
}

const NOW: Moment = { ms: 0, isEstimate: false }
export const UNKNOWN: Moment = { ms: NEVER, isEstimate: false }

const findLast = (moments: readonly Moment[]): Moment => ({
  ms: Math.max(0, ...moments.map(({ ms }) => ms)),
  isEstimate: moments.some(({ isEstimate }) => isEstimate),
})

export const countLeft = ({ state, array }: Job): number => (state === 'running' ? 0 : (array?.left ?? 1))

/** How long a running task can go on. */
export const computeRestMs = ({ limitMs = NEVER, inStateMs, deadlineInMs = NEVER }: Job): number =>
  Math.min(limitMs > inStateMs ? limitMs - inStateMs : NEVER, deadlineInMs)

function planStint(job: Job, cards: readonly Card[], start: Moment, times = 1): Stint {
  const speeds = cards.flatMap(({ speed }) => speed ?? [])
  const ranMs = job.state === 'running' ? job.inStateMs : 0
  const speed = speeds.length === 0 ? undefined : Math.min(...speeds)
  const expectedMs = ((job.duration && estimateDurationMs(job.duration, { ranMs, speed })) ?? NEVER) - ranMs
  const limitMs = job.state === 'running' ? computeRestMs(job) : (job.limitMs ?? NEVER)
  const assumedMs = expectedMs === NEVER && limitMs < NEVER ? job.assumedMs : undefined
  const ms = start.ms + times * Math.max(1, assumedMs ?? Math.min(expectedMs, limitMs))
  return { job, cards, start, end: { ms, isEstimate: start.isEstimate || expectedMs < NEVER } }
}

/** The state of a waiting task while the queue is played. */
interface Entry {
  readonly job: Job
  readonly cards: readonly Card[]
  left: number
  sinceMs: number
}

/** Orders tasks by priority, the GPUs of their share, its last turn, and their age. */
function compareTurns(
  stints: readonly Pick<Stint, 'job' | 'start'>[],
  using: readonly { readonly job: Job }[],
): (one: Entry, other: Entry) => number {
  const used = new Map<string, number>()
  for (const { job } of using) used.set(job.share, (used.get(job.share) ?? 0) + job.gpus)
  const turns = new Map(stints.map(({ job }, at) => [job.share, at + 1]))
  const compare = (values: ReadonlyMap<string, number>, one: Entry, other: Entry): number =>
    (values.get(one.job.share) ?? 0) - (values.get(other.job.share) ?? 0)
  return (one, other) =>
    other.job.priority - one.job.priority ||
    compare(used, one, other) ||
    compare(turns, one, other) ||
    one.sinceMs - other.sinceMs
}

const toEntry = (job: Job, cards = job.cards): Entry => ({
  job,
  cards,
  left: countLeft(job),
  sinceMs: -job.inStateMs,
})

const planRunning = (jobs: readonly Job[]): Stint[] =>
  jobs
    .filter(({ state }) => state === 'running')
    .sort((one, other) => other.inStateMs - one.inStateMs)
    .map((job) => planStint(job, job.cards, NOW))

/** The order in which the waiting tasks would start if all fitted and none ended. */
export function listTurns(jobs: readonly Job[]): readonly Job[] {
  const started = planRunning(jobs).filter(({ job }) => job.gpus > 0)
  const queue = jobs.filter(({ state }) => state === 'waiting').map((job) => toEntry(job))
  return Array.from({ length: queue.length }).flatMap(() =>
    queue
      .sort(compareTurns(started, started))
      .splice(0, 1)
      .map(({ job }) => {
        if (job.gpus > 0 && countLeft(job) > 0 && !job.after?.length) started.push(planStint(job, [], NOW))
        return job
      }),
  )
}

export interface Replay {
  readonly stints: readonly Stint[]
  /** The ends of the tasks and arrays whose runs all have a start. */
  readonly ends: ReadonlyMap<TaskId, Moment>
}

/** A GPU whose task has neither an estimate nor a limit never becomes free. */
export function replayQueue(jobs: readonly Job[], cards: readonly Card[]): Replay {
  const stints = planRunning(jobs)
  const ends = new Map(stints.map(({ job, end }) => [job.taskId, end]))
  const freeAt = new Map(
    cards.map((card) => [
      card,
      card.isAvailable ? findLast(card.holders.map((id) => ends.get(id) ?? UNKNOWN)).ms : NEVER,
    ]),
  )
  const listOwn = (among: readonly Stint[], { taskId }: Job): readonly Stint[] =>
    among.filter(({ job }) => job.taskId === taskId || job.partOf === taskId)
  const close = ({ job, left }: Entry): void => {
    if (left === 0) ends.set(job.taskId, findLast(listOwn(stints, job).map(({ end }) => end)))
  }
  // An array without GPUs of its own keeps as many members running as it has now. Each is a card that only this array can use.
  const listLanes = (job: Job): readonly Card[] => {
    const own = listOwn(stints, job)
    return (own.length === job.array?.progress.running ? own : []).map((stint) => {
      const [{ speed } = { speed: undefined }] = stint.cards
      const lane = { node: '' as NodeId, uuid: '', speed, holders: [], isAvailable: true }
      if (job.array?.left) for (const card of stint.cards) freeAt.set(card, NEVER)
      freeAt.set(lane, stint.end.ms)
      return lane
    })
  }
  let queue = jobs
    .filter((job) => job.state === 'waiting' || (job.state === 'held' && countLeft(job) === 0))
    .map((job) => toEntry(job, job.array && (job.gpus === 0 || job.isShared) ? listLanes(job) : job.cards))
  queue.forEach(close)
  const fastestFirst = (one: Card, other: Card): number => (other.speed ?? 0) - (one.speed ?? 0)
  let active = [...stints]
  for (let now = NOW; now.ms < NEVER && stints.length < jobs.length + STARTS_MAX;) {
    const { ms } = now
    active = active.filter(({ end }) => end.ms > ms)
    queue = queue.filter(({ left }) => left > 0)
    const mayStart = ({ job }: Entry): boolean =>
      (job.after ?? []).every((id) => (ends.get(id) ?? UNKNOWN).ms <= ms) &&
      (job.array?.atOnce === undefined || listOwn(active, job).length < job.array.atOnce)
    const heldUntil = new Map<Card, number>()
    const choose = ({ job, cards: usable }: Entry): readonly Card[] | undefined => {
      // Nothing tells when a task gets cores, so only one that waits for other tasks has a start.
      if (job.gpus === 0 && !job.array) return job.after?.length ? [] : undefined
      const count = job.array && job.isShared ? 1 : Math.max(1, job.gpus)
      const readFreeAt = (card: Card): number =>
        ms + (job.limitMs ?? NEVER) > (heldUntil.get(card) ?? NEVER)
          ? NEVER
          : Math.max(ms, freeAt.get(card) ?? NEVER)
      if (count === 1) {
        const free = usable.filter((card) => readFreeAt(card) === ms)
        return free.length === 0 ? undefined : free.sort(fastestFirst).slice(0, 1)
      }
      const sorted = usable
        .filter((card) => readFreeAt(card) < NEVER)
        .sort((one, other) => readFreeAt(one) - readFreeAt(other) || fastestFirst(one, other))
      const sets = Array.from(Map.groupBy(sorted, ({ node }) => node).values(), (set) => set.slice(0, count))
      const readyAt = (set: readonly Card[]): number => Math.max(...set.map(readFreeAt))
      const [best] = sets
        .filter((set) => set.length === count)
        .sort((one, other) => readyAt(one) - readyAt(other))
      const atMs = best ? readyAt(best) : NEVER
      if (atMs > ms) for (const card of best ?? []) heldUntil.set(card, atMs)
      return atMs > ms ? undefined : best
    }
    const started = queue
      .filter(mayStart)
      .sort(compareTurns(stints, active))
      .some((entry) => {
        const chosen = choose(entry)
        if (chosen === undefined) return false
        const batch =
          stints.length < jobs.length + STARTS_MAX / 4 ? 1 : (BATCH_PART * entry.left) / entry.cards.length
        const times = Math.min(entry.left, Math.max(1, Math.floor(batch)))
        const stint = planStint(entry.job, chosen, now, times)
        for (const list of [stints, active]) list.push(stint)
        for (const card of chosen) freeAt.set(card, stint.end.ms)
        // An array makes its next member only now, so that is the youngest task in the queue.
        Object.assign(entry, { left: entry.left - times, sinceMs: ms })
        close(entry)
        return true
      })
    if (!started) now = active.reduce((first, { end }) => (end.ms < first.ms ? end : first), UNKNOWN)
  }
  return { stints, ends }
}
