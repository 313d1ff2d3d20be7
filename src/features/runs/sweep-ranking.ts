/** Reads and ranks sweeps and single tasks, for `populi best` and the dashboard alike. */

import { includesTask, LIMITS, rangesOfTask, type TaskId } from '../../base/index.ts'
import type { Client, CoreClient, TaskView, UnqueriedNode } from '../../node/control/index.ts'
import { readSweep, searchMembers } from '../anywhere/index.ts'
import { type ANYWHERE_CALLS, nameOfTask } from '../anywhere/spec.ts'
import { mergeValues, type RunValues } from './last-values.ts'
import { type Direction, isSameName } from './metric-names.ts'
import {
  chooseRankingMetric,
  listCaveats,
  listMetrics,
  type RunFacts,
  type RunMetrics,
  rankRuns,
} from './ranking.ts'
import type { RUN_CALLS } from './spec.ts'

type Control = CoreClient & Client<typeof ANYWHERE_CALLS> & Pick<Client<typeof RUN_CALLS>, 'values'>

interface RankingRequest {
  /** A name in lower case. */
  readonly by: string | undefined
  readonly direction: Direction | undefined
  readonly readsOutput: boolean
  /** Reads the tasks for which no machine has values. */
  readonly readUnrecorded: (tasks: readonly TaskView[]) => Promise<readonly RunMetrics[]>
}

export async function rankSweeps(control: Control, named: readonly TaskView[], request: RankingRequest) {
  const reader = new SweepReader(control, request)
  const sweeps = await Promise.all(named.map((task) => reader.readSweep(task)))
  const tasks = [
    ...new Map(sweeps.flatMap(({ members }) => members).map((one) => [one.taskId, one])).values(),
  ]
  const unrecorded = await request.readUnrecorded(tasks.filter(({ taskId }) => !reader.runs.has(taskId)))
  const others = new Map(unrecorded.map((run) => [run.task.taskId, run]))
  const read = tasks.flatMap(({ taskId }) => reader.readMetrics(taskId) ?? others.get(taskId) ?? [])
  const metrics = listMetrics(read)
  const { by } = request
  const metric =
    by === undefined
      ? chooseRankingMetric(read)
      : metrics.includes(by)
        ? by
        : (metrics.find((name) => isSameName(name, by)) ?? by)
  const ranking = rankRuns(read, metric ?? '', request.direction)
  const unread = read.flatMap(({ task, curves, notice, tableFlaw }) => {
    const why = tableFlaw ?? notice
    return why && !curves.has(metric ?? '') ? `task ${task.taskId}: ${why}` : []
  })
  const unfinished = sweeps.reduce((sum, sweep) => sum + sweep.unfinished, 0)
  return {
    ...ranking,
    read,
    metric,
    metrics,
    unfinished,
    unasked: sweeps.flatMap(({ unasked }) => unasked),
    /** Why the best task may not be among those with a value. */
    missing: [...sweeps.flatMap(({ missing }) => missing), ...unread],
    caveats: listCaveats(read, metric ?? '', ranking.ranked, unfinished),
  }
}

interface SweepMembers {
  readonly members: readonly TaskView[]
  readonly unasked: readonly UnqueriedNode[]
  readonly missing: readonly string[]
  /** Also counts the members that do not exist yet. */
  readonly unfinished: number
}

class SweepReader {
  /** All runs with recorded values, also those that a retry has superseded. */
  readonly runs = new Map<TaskId, RunValues>()
  /** The run that each run repeats. */
  private readonly earlier = new Map<TaskId, TaskId>()
  /** By array or single retry, how far the digest of its command is from that of the first runs. */
  private readonly variants = new Map<TaskId, number>()
  private readonly control: Control
  private readonly request: RankingRequest

  constructor(control: Control, request: RankingRequest) {
    this.control = control
    this.request = request
  }

  async readSweep(task: TaskView): Promise<SweepMembers> {
    if (task.array === undefined) {
      await this.readWithEarlierRuns(task)
      return { members: [task], unasked: [], missing: [], unfinished: Number(task.endedUnixMs === undefined) }
    }
    const { tasks, members, unasked } = await readSweep(this.control, task, true, (array) =>
      this.listMembers(array),
    )
    for (const one of tasks) if (one.array === undefined) await this.readPage(one)
    this.linkRetries(tasks)
    const missing = [
      ...new Set(unasked.map(({ node, why }) => `${node} keeps members of ${nameOfTask(task)}, but ${why}`)),
    ]
    const { completed, failed } = tasks[0]?.array ?? task.array
    const unlisted = completed + (tasks[0]?.state === 'cancelled' ? 0 : failed) - members.length
    if (missing.length === 0 && unlisted > 0)
      missing.push(`the history no longer has ${unlisted} of the members of ${nameOfTask(task)}`)
    const unfinished = tasks
      .filter(({ endedUnixMs }) => endedUnixMs === undefined)
      .reduce((sum, { array }) => sum + (array ? array.size - array.completed - array.failed : 1), 0)
    return { members, unasked, missing, unfinished }
  }

  /** A retry that begins with the checkpoint of an earlier run continues it, so it keeps each value that it does not print again. */
  readMetrics(id: TaskId): RunMetrics | undefined {
    const run = this.runs.get(id)
    if (run === undefined) return undefined
    const chain = new Set([run])
    for (const { task, checkpoint } of chain) {
      const before = checkpoint && this.runs.get(this.earlier.get(task.taskId) ?? task.taskId)
      if (before?.checkpoint) chain.add(before)
    }
    const all = [...chain]
    // A run that has failed before any checkpoint has left nothing to continue.
    const continued = all.slice(1, all.findLastIndex(({ checkpoint }) => checkpoint === 'saved') + 1)
    const describe = (one: RunValues): RunFacts => {
      const { task, lostBytes, lacksTable, code } = one
      const saved = all.slice(all.indexOf(one)).find(({ checkpoint }) => checkpoint === 'saved')
      const variant = this.variants.get(task.partOf ?? task.taskId)
      return { task, lostBytes, lacksTable, code, variant, filesOf: saved?.task.taskId }
    }
    const inherited = continued.map((one) =>
      one.metrics.map(([name, value]) => [name, { ...value, from: describe(one) }] as const),
    )
    const { notice, tableFlaw } = run
    return { ...describe(run), notice, tableFlaw, curves: new Map(mergeValues(run.metrics, ...inherited)) }
  }

  private async readWithEarlierRuns(task: TaskView): Promise<void> {
    let [run] = await this.readPage(task)
    while (run?.checkpoint && run.task.retryOf && !this.earlier.has(run.task.taskId)) {
      this.earlier.set(run.task.taskId, run.task.retryOf)
      run = (await this.readPage({ taskId: run.task.retryOf }))[0]
    }
  }

  /** @param tasks the arrays and single retries of a sweep, the oldest first. */
  private linkRetries(tasks: readonly TaskView[]): void {
    if (tasks.length < 2) return
    const all = [...this.runs.values()]
    const members = new Map<string, RunValues[]>()
    for (const whole of tasks) {
      const ranges = rangesOfTask(whole)
      for (const run of all.filter(({ task }) => includesTask(ranges, task.taskId))) {
        // A member with other values is another run, even under the same number.
        const key = JSON.stringify([/\[[^[]*\]$/.exec(run.task.name ?? '')?.[0], run.task.values])
        const before = members.get(key) ?? []
        const continued = run.checkpoint && before.findLast(({ checkpoint }) => checkpoint)
        if (continued) this.earlier.set(run.task.taskId, continued.task.taskId)
        const variant = whole === tasks[0] ? 0 : this.findVariant(run, before)
        if (variant !== undefined && !this.variants.has(whole.taskId))
          this.variants.set(whole.taskId, variant)
        members.set(key, [...before, run])
      }
    }
  }

  /** Compares a run with the earlier ones of its member, because only those have the same grid values in their commands. */
  private findVariant({ command }: RunValues, before: readonly RunValues[]): number | undefined {
    const known = before.find((one) => one.command === command) ?? before[0]
    const variant = known && this.variants.get(known.task.partOf ?? known.task.taskId)
    if (command === undefined || known?.command === undefined || variant === undefined) return undefined
    return variant + command - known.command
  }

  private async listMembers(array: TaskView): ReturnType<typeof searchMembers> {
    const { completed = 0, failed = 0, unfinished = 0 } = array.array ?? {}
    const tasks: TaskView[] = []
    for (let from = 0; from < completed + failed + unfinished; from += LIMITS.recordedPageRunsMax)
      tasks.push(...(await this.readPage(array, from)).map(({ task }) => task))
    if (tasks.length > 0 && tasks.length >= completed + failed) return { tasks, unasked: [] }
    const page = await searchMembers(this.control, array)
    return { ...page, tasks: [...tasks, ...page.tasks.filter(({ taskId }) => !this.runs.has(taskId))] }
  }

  /** A failure leaves the tasks to `readUnrecorded`, which reports its cause for each of them. */
  private async readPage(
    { taskId, source }: Pick<TaskView, 'taskId' | 'source'>,
    from?: number,
  ): Promise<readonly RunValues[]> {
    if (source === 'note' || source === 'worker') return []
    const { by, readsOutput } = this.request
    const page = await this.control.values(taskId, { by, readsOutput, from }).catch(() => undefined)
    const runs = (page?.runs ?? []).filter(
      ({ task }) => (from === undefined ? task.taskId : task.partOf) === taskId,
    )
    for (const run of runs) this.runs.set(run.task.taskId, run)
    return runs
  }
}
