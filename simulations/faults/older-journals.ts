/**
 * The fault `journal-restore`: the tasks of a submitter go back to an older state, and no other machine notices. Any other
 * fault may strike meanwhile. P1 is promised then for tasks that name their machine, and for those that have had no new
 * attempt since the copy (docs/promises.md), so only these go back.
 */
import { encodeTaskRecord, type TaskRecord } from '../../src/task/index.ts'
import type { Machine } from '../world/machine.ts'
import type { World } from '../world/world.ts'

const onDisk = ({ running }: Machine): readonly TaskRecord[] =>
  running?.submitter.unfinished().flatMap((submission) => submission.onDisk ?? []) ?? []

/** @param restart called when the node was killed. */
export function restoreJournal(world: World, machine: Machine, afterMs: number, restart: () => void): void {
  const copy = onDisk(machine)
  world.queue.after(afterMs, () => {
    const { running } = machine
    if (running === undefined) return
    const isCovered = ({ taskId, on, mayBind, attempts, attempt }: TaskRecord): boolean =>
      (on !== undefined && mayBind === true && on !== machine.name) ||
      (attempt?.mayExecute === true && running.submitter.get(taskId)?.task.record.attempts === attempts)
    machine.olderTasks = copy
      .filter(isCovered)
      .map((record) => ({ key: record.taskId, value: encodeTaskRecord(record) }))
    machine.kill('process')
    restart()
  })
}
