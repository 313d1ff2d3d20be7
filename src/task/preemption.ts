import { isEndless, keepsCopy, neverRestarts, type PeerId } from '../base/index.ts'
import { STOP_CAUSE_OUTCOMES } from './stop-causes.ts'
import type { TaskRecord } from './task-record.ts'
import { isGroupRankWork, isInteractiveOrNested, uploadedFolderOf } from './work.ts'

/** Whether a task would wait in the queue and continue from its checkpoint, so that its worker may stop it for an urgent one (ADR 0150). */
export function isPreemptible({ work, demand: { resources, noWait } }: TaskRecord): boolean {
  const canWait = !noWait && !neverRestarts(resources) && !isEndless(resources)
  const canMove = !isInteractiveOrNested(work) && !isGroupRankWork(work)
  return Boolean(resources?.gpus) && uploadedFolderOf(work)?.checkpoint !== undefined && canWait && canMove
}

/** Whether the files outside its checkpoints follow a task to another worker (ADR 0153). A shared copy has those of other members, and a server keeps its own. */
export function movesOtherFiles({ work, demand }: TaskRecord): boolean {
  const { checkpoint, shared } = uploadedFolderOf(work) ?? {}
  return checkpoint !== undefined && shared === undefined && !keepsCopy(demand.resources)
}

/** The worker of a preempted task that has left other results than checkpoints. */
export function findPreemptedFiles(record: TaskRecord): { peer: PeerId; canMove: boolean } | undefined {
  const { peer, outcome } = (record.attempt?.outcome?.files ? record.attempt : record.earlier?.at(-1)) ?? {}
  const others = outcome?.isPreempted ? outcome.files?.others : undefined
  return peer && others && { peer, canMove: others === 'small' && movesOtherFiles(record) }
}

/** A task that is cancelled while it waits after a preemption has the same results as if it had been cancelled while it ran. */
export function adoptPreemptedOutcome({ attempt, earlier = [] }: TaskRecord): Partial<TaskRecord> {
  const last = earlier.at(-1)
  if (!last?.outcome?.isPreempted || last.number !== attempt?.number || last.home !== undefined) return {}
  const unset = { isPreempted: undefined, isYielded: undefined, cancelledBy: undefined }
  return {
    outcome: { ...last.outcome, ...unset, ...STOP_CAUSE_OUTCOMES.cancelled },
    earlier: earlier.slice(0, -1),
  }
}
