/** Counts unfinished tasks in separate pools, so that a full queue leaves room for commands and schedules (ADR 0116). */

import { CodedError, LIMITS, type NodeId, type TaskId } from '../../base/index.ts'
import { isGroupRankWork, type TaskRecord } from '../../task/index.ts'

const POOL_LIMITS = {
  /** Tasks of `populi submit`, which nobody watches. */
  background: LIMITS.submitterTasksMax,
  /** Tasks of `populi run`, shells, model servers and calls of the library. */
  foreground: LIMITS.submitterTasksMax,
  backgroundMembers: LIMITS.arraysOpenMembersMax,
  foregroundMembers: LIMITS.arraysOpenMembersMax,
  /** A schedule has one run at a time, and the ranks of a group were admitted with it. */
  exempt: Number.POSITIVE_INFINITY,
}
export type TaskPool = keyof typeof POOL_LIMITS

export const isBackgroundPool = (pool: TaskPool | undefined): boolean =>
  pool === 'background' || pool === 'backgroundMembers'

export class TaskPools {
  private readonly node: NodeId
  private readonly pools = new Map<TaskId, TaskPool>()
  private readonly counts = new Map<TaskPool, number>()

  constructor(node: NodeId) {
    this.node = node
  }

  choose(
    { attached, partOf, schedule, work }: Pick<TaskRecord, 'attached' | 'partOf' | 'schedule' | 'work'>,
    hasReader: boolean,
  ): TaskPool {
    if (isGroupRankWork(work)) return 'exempt'
    if (partOf !== undefined) return this.isBackground(partOf) ? 'backgroundMembers' : 'foregroundMembers'
    if (schedule !== undefined) return 'exempt'
    return attached || hasReader ? 'foreground' : 'background'
  }

  isBackground(id: TaskId): boolean {
    return isBackgroundPool(this.pools.get(id))
  }

  /** @throws CodedError `task.too_many` */
  checkLimit(pool: TaskPool): void {
    const [count, max] = [this.count(pool), POOL_LIMITS[pool]]
    if (count >= max) throw new CodedError('task.too_many', { node: this.node, count, max })
  }

  add(id: TaskId, pool: TaskPool): void {
    this.pools.set(id, pool)
    this.counts.set(pool, this.count(pool) + 1)
  }

  delete(id: TaskId): void {
    const pool = this.pools.get(id)
    if (pool !== undefined) this.counts.set(pool, this.count(pool) - 1)
    this.pools.delete(id)
  }

  private count(pool: TaskPool): number {
    return this.counts.get(pool) ?? 0
  }
}
