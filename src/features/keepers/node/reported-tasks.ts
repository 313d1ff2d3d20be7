/** Remembers what a keeper has reported to each machine, so that it can name the tasks that have changed since (ADR 0116). */

import type { Clock, PeerId, TaskId } from '../../../base/index.ts'
import type { Submitter } from '../../../node/index.ts'
import type { TaskRecord } from '../../../task/index.ts'

interface Reported {
  readonly cursor: string
  /** Records are immutable, so a changed task has another object. */
  readonly records: Map<TaskId, TaskRecord>
}

export class ReportedTasks {
  private readonly submitter: Pick<Submitter, 'get' | 'unfinished'>
  private readonly clock: Clock
  private readonly byOwner = new Map<PeerId, Reported>()
  private answers = 0

  constructor(submitter: Pick<Submitter, 'get' | 'unfinished'>, clock: Clock) {
    this.submitter = submitter
    this.clock = clock
  }

  /**
   * Call this before the reports about `asked` are made, so that a change in between is named next time.
   * @param since the cursor of the last answer that the owner got. After a lost answer or a restart it does not match, and `changed` is absent.
   */
  advance(
    owner: PeerId,
    since: string,
    asked: readonly TaskId[],
  ): { cursor: string; changed: TaskId[] | undefined; watched: TaskId[] } {
    const last = this.byOwner.get(owner)
    const continues = last?.cursor === since
    const records = continues ? last.records : new Map<TaskId, TaskRecord>()
    // The report about an array names its running members, which are not in its record.
    const active = new Set(
      this.submitter.unfinished().map(({ task: { record } }) => record.state === 'running' && record.partOf),
    )
    const current = (id: TaskId): TaskRecord | undefined =>
      active.has(id) ? undefined : this.submitter.get(id)?.task.record
    const changed = [...records.keys()].filter((id) => current(id) !== records.get(id))
    for (const id of changed) records.delete(id)
    for (const id of asked) {
      const record = current(id)
      if (record !== undefined) records.set(id, record)
    }
    const cursor = `${this.clock.wall()}-${++this.answers}`
    this.byOwner.set(owner, { cursor, records })
    return {
      cursor,
      changed: continues ? changed : undefined,
      watched: asked.filter((id) => records.has(id)),
    }
  }
}
