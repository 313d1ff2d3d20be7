/**
 * Counts events since the node started, for `/metrics`. The counts cannot be derived from the event log, which drops old events and omits
 * some under load. Each event costs one addition.
 */
import { LIMITS, type WorkType, workTypeOf } from '../../base/index.ts'
import { cancelLatencyMs, isFinal, type TaskHistoryEntry, type TaskRecord } from '../../task/index.ts'
import { Histogram } from './metric-family.ts'

/** The upper bounds of the histogram buckets, in seconds. */
const GRANT_BOUNDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5]
const TASK_BOUNDS = [0.1, 0.5, 1, 5, 15, 60, 300, 900, 3600, 4 * 3600, 24 * 3600]
const CANCEL_BOUNDS = [0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30]

interface EndedTasks {
  readonly result: string
  readonly reason: string
  /** The node of the task's last attempt. Empty if there was none. */
  readonly on: string
  count: number
}

type TaskTime = 'wait' | 'run' | 'cancel'

export class EventCounts {
  readonly leases = { granted: 0, revoked: 0, released: 0, expired: 0, forced: 0, unseen: 0 }
  /** The latency of a task's lease request. */
  readonly leaseGrant = new Histogram(GRANT_BOUNDS)
  /** The number of tasks with more than one final result. It should always be 0. */
  doubledResults = 0
  private readonly ended = new Map<string, EndedTasks>()
  private readonly times = new Map<WorkType, Readonly<Record<TaskTime, Histogram>>>()

  get endedTasks(): readonly EndedTasks[] {
    return [...this.ended.values()]
  }

  /** Per work type: the wait before the first start, the duration of the last run, and the time from a cancel to the end. */
  get taskTimes(): ReadonlyMap<WorkType, Readonly<Record<TaskTime, Histogram>>> {
    return this.times
  }

  taskChanged(record: TaskRecord, { state, reason }: TaskHistoryEntry): void {
    if (!isFinal(state)) return
    this.countEnd(state, reason ?? '', record.attempt?.nodeId ?? '')
    if (record.finalResults > 1) this.doubledResults += 1
    const { runs, createdUnixMs, endedUnixMs = createdUnixMs } = record
    const starts = runs.filter((run) => run.state === 'start')
    const [first, last] = [starts[0]?.atUnixMs, starts.at(-1)?.atUnixMs]
    const times = this.timesOf(workTypeOf(record.demand))
    observeMs(times.wait, (first ?? endedUnixMs) - createdUnixMs)
    observeMs(times.run, last === undefined ? undefined : endedUnixMs - last)
    observeMs(times.cancel, cancelLatencyMs(runs))
  }

  private countEnd(result: string, reason: string, on: string): void {
    const key = `${result} ${reason} ${on}`
    const known = this.ended.get(key)
    if (known !== undefined) known.count += 1
    else if (on === '' || this.ended.size < LIMITS.endedTaskKindsMax)
      this.ended.set(key, { result, reason, on, count: 1 })
    else this.countEnd(result, reason, '')
  }

  private timesOf(workType: WorkType): Readonly<Record<TaskTime, Histogram>> {
    const known = this.times.get(workType)
    if (known !== undefined) return known
    const times = {
      wait: new Histogram(TASK_BOUNDS),
      run: new Histogram(TASK_BOUNDS),
      cancel: new Histogram(CANCEL_BOUNDS),
    }
    this.times.set(workType, times)
    return times
  }
}

/** Clamps negative durations, which occur when the wall clock is set back. */
function observeMs(histogram: Histogram, ms: number | undefined): void {
  if (ms !== undefined) histogram.observe(Math.max(0, ms) / 1000)
}
