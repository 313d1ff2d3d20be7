/** What nodes and the operating system still know of a task after its end. */
import type { TaskId } from '../../src/base/index.ts'
import type { LeaseView, LogEvent, TaskDetailView } from '../../src/node/control/index.ts'
import type { Roles } from './drill-mesh.ts'
import { processesOf } from './drill-node.ts'
import { becomes } from './waiting.ts'

/** Time for an answer of a node that has just started, or is busy. */
const ANSWERS_WITHIN_MS = 15_000

interface Remains {
  /** Processes of the task that still exist. */
  readonly leftovers: readonly number[]
  readonly leasesLeft: readonly LeaseView[]
}

export async function taskAt(
  { submitter }: Roles,
  taskId: string | undefined,
): Promise<TaskDetailView | undefined> {
  if (taskId === undefined) return undefined
  return submitter.control.task(taskId as TaskId).catch(() => undefined)
}

/**
 * Repeats the request until the output is complete, because a node that has just started, or is busy, may answer late.
 */
export async function outputAt({ submitter }: Roles, taskId: string | undefined): Promise<string> {
  let output = ''
  if (taskId === undefined) return output
  const request = { taskId: taskId as TaskId, follow: false, tail: undefined }
  await becomes(async () => {
    output = ''
    const take = async (event: LogEvent): Promise<void> => {
      if (event.type === 'output') output += Buffer.from(event.chunk).toString()
    }
    const told = submitter.control.logs(
      request.taskId,
      { follow: request.follow, tail: undefined },
      take,
      AbortSignal.timeout(ANSWERS_WITHIN_MS),
    )
    return told.then(
      () => true,
      () => false,
    )
  }, ANSWERS_WITHIN_MS)
  return output
}

/** Waits until no process and no lease of the task is left, and returns those that remain. */
export async function whatIsLeft(
  { third }: Roles,
  taskId: string | undefined,
  withinMs: number,
): Promise<Remains> {
  let leasesLeft: readonly LeaseView[] = []
  let leftovers: readonly number[] = []
  await becomes(async () => {
    leftovers = taskId === undefined ? [] : processesOf(taskId)
    const leases = await third.control.leases().catch(() => undefined)
    leasesLeft = (leases ?? []).filter(({ scopeKey }) => scopeKey === `task:${taskId}`)
    return leases !== undefined && leftovers.length === 0 && leasesLeft.length === 0
  }, withinMs)
  return { leftovers, leasesLeft }
}
