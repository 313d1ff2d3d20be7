/** The ended tasks that a submitter keeps, and the order in which it drops them. */

import { LIMITS, type TaskId } from '../../base/index.ts'
import { positionOf, type TaskRecord } from '../../task/index.ts'
import type { Submission } from './submission.ts'

/** Number of old tasks that are removed in one write, which costs one sync. */
const DROPPED_AT_ONCE = 50

/** The node starts these tasks again and again by itself, and they must not displace those that a person has typed. */
const seriesOf = ({ schedule, model }: TaskRecord): string | undefined =>
  schedule ? `schedule ${schedule.name}` : model && `model ${model}`

export class EndedTasks {
  /** In the order of their ends. */
  private readonly all = new Set<Submission>()
  private readonly find: (id: TaskId) => Submission | undefined

  constructor(find: (id: TaskId) => Submission | undefined) {
    this.find = find
  }

  add(submission: Submission): void {
    this.all.add(submission)
  }

  /** Takes out the tasks that are above a limit, now that this one has ended. */
  takeSurplus(ended: TaskRecord): readonly Submission[] {
    const series = seriesOf(ended)
    const runs = series ? [...this.all].filter(({ task }) => seriesOf(task.record) === series) : []
    const oldRuns = this.take(runs.slice(0, -LIMITS.scheduleRunsKeptMax))
    return this.all.size < LIMITS.endedTasksKeptMax + DROPPED_AT_ONCE
      ? oldRuns
      : [...oldRuns, ...this.takeOldest()]
  }

  /** A large array must not displace other tasks, or its own failed members, about which somebody will ask. */
  takeOldest(): readonly Submission[] {
    const all = [...this.all]
    const members = all.filter(({ task: { record } }) => record.partOf !== undefined)
    const completed = members.filter(({ task: { record } }) => record.state === 'completed')
    const first = [completed, members].find(({ length }) => length > LIMITS.endedTasksKeptMax / 2) ?? all
    return this.take(
      first
        .filter(({ task, resultDownload }) => !this.isAwaited(task.record) && !resultDownload.isExpected)
        .slice(0, DROPPED_AT_ONCE),
    )
  }

  private take(submissions: readonly Submission[]): readonly Submission[] {
    for (const submission of submissions) this.all.delete(submission)
    return submissions
  }

  /** A restarted array would make the member again, unless its own record on disk has the end. */
  private isAwaited({ taskId, partOf }: TaskRecord): boolean {
    const whole = partOf && this.find(partOf)
    if (whole?.task.record.array === undefined || whole.isSettled) return false
    const { next = 0, open = [] } = whole.onDisk?.array ?? {}
    const position = positionOf(whole.task.taskId, taskId)
    return position >= next || open.includes(position)
  }
}
