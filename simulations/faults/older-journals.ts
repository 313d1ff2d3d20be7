/**
 * The fault `journal-restore`: the tasks of a submitter go back to an older state, and no other machine notices. Any other
 * fault may strike meanwhile. P1 is promised then for tasks that name their machine, and for those that have had no new
 * attempt since the copy (docs/promises.md), so only these go back.
 */
import { encodeTaskRecord, type TaskRecord } from '../../src/task/index.ts'
import type { Machine } from '../world/machine.ts'
import type { World } from '../world/world.ts'
import type { Fault } from './fault.ts'

const onDisk = ({ running }: Machine): readonly TaskRecord[] =>
  running?.submitter.unfinished().flatMap((submission) => submission.onDisk ?? []) ?? []

type Restore = Extract<Fault, { kind: 'journal-restore' }>

/** A named worker refuses a second attempt, and a connected one answers the roll call. */
const isProtected = (fault: Restore, on: string | undefined): boolean =>
  on !== undefined || fault.reachesWorkers === true

const POLL_MS = 5
const POLLS_MAX = 600

/**
 * The copy is made when a task that names its machine has no attempt yet, if that happens soon. Such a moment is short,
 * and the restored submitter then offers a task that is already running.
 *
 * @param restart called when the node was killed.
 */
export function restoreJournal(world: World, machine: Machine, fault: Restore, restart: () => void): void {
  const poll = (polls: number): void => {
    const copy = onDisk(machine)
    const hasUnbegun = copy.some(
      ({ on, attempt, attached }) => isProtected(fault, on) && !attempt && !attached,
    )
    if (hasUnbegun || polls === POLLS_MAX) restore(world, machine, copy, fault, restart)
    else world.queue.after(POLL_MS, () => poll(polls + 1))
  }
  poll(0)
}

function restore(
  world: World,
  machine: Machine,
  copy: readonly TaskRecord[],
  fault: Restore,
  restart: () => void,
): void {
  world.queue.after(fault.afterMs, () => {
    const { running } = machine
    if (running === undefined) return
    const isCovered = ({ taskId, on, mayBind, attempts, attempt }: TaskRecord): boolean =>
      (isProtected(fault, on) && mayBind === true && on !== machine.name) ||
      (attempt?.mayExecute === true && running.submitter.get(taskId)?.task.record.attempts === attempts)
    machine.olderTasks = copy
      .filter(isCovered)
      .map((record) => ({ key: record.taskId, value: encodeTaskRecord(record) }))
    machine.kill('process')
    restart()
  })
}
