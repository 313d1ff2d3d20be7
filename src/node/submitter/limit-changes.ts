/** `populi queue --timeout` and `--at-once`: changes the limits of an unfinished task. */

import { CodedError, isEndless, type TaskId, toCodedError } from '../../base/index.ts'
import { formatDuration } from '../../base/values/index.ts'
import { type Attempt, attemptKey, isGroupRankWork, isSameAttempt } from '../../task/index.ts'
import type { LimitsRequest } from '../control/views/task-view.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, sleep } from '../transport/ports.ts'
import { CHANGE_TIMEOUT_RPC, type TimeoutReply } from '../worker/queue-requests.ts'
import type { Submission } from './submission.ts'
import type { Submitter } from './submitter.ts'

const ANSWER_MS = 5000
/** The pause before asking again for an attempt whose offer is still on its way. */
const AGAIN_MS = 100

interface LimitChangeParts {
  readonly submitter: Submitter
  readonly rpc: Pick<Rpc, 'request'>
}

/**
 * Resolves when the change is on disk, here and at each worker that has an attempt. The workers are asked first, so that a refusal
 * changes nothing. They are told last, so that no attempt is offered with the old limit meanwhile.
 * @throws CodedError `task.limit_refused`, `task.limit_unconfirmed`, `task.queued_as_member`, `task.not_for_restart`
 */
export async function changeLimits(
  node: LimitChangeParts,
  scheduler: Scheduler,
  taskId: TaskId,
  request: LimitsRequest,
): Promise<void> {
  const { submitter } = node
  const { timeoutMs } = request
  const submission = submitter.find(taskId)
  const listAll = (): Submission[] => [submission, ...submitter.membersOf(taskId)]
  const askWorkers = async (isTrial: boolean): Promise<string | undefined> => {
    if (timeoutMs === undefined) return undefined
    const refusals = listAll().map(async (one) => {
      const why = await askWorker(node, scheduler, one, { timeoutMs, isTrial })
      if (why !== 'ending') return why
      if (one === submission)
        throw new CodedError('task.limit_refused', { taskId, why: 'its command is ending' })
      return undefined
    })
    return (await Promise.all(refusals)).find((why) => why !== undefined)
  }
  checkRequest(submission, request)
  const refusal = await askWorkers(true)
  if (refusal !== undefined) throw new CodedError('task.limit_refused', { taskId, why: refusal })
  checkRequest(submission, request)
  const changed = timeoutMs === undefined ? [submission] : listAll()
  for (const one of changed) one.handle({ type: 'limits-changed', ...request })
  await Promise.all(changed.map((one) => one.written()))
  if (submitter.isStopping) throw new CodedError('node.stopping')
  const why = await askWorkers(false)
  if (why !== undefined) throw new CodedError('task.limit_unconfirmed', { taskId, why })
}

function checkRequest({ task: { record }, isEnded }: Submission, { timeoutMs, atOnce }: LimitsRequest): void {
  const { taskId, partOf, attempts, work, demand, array, cancelRequested } = record
  if (isEnded || cancelRequested)
    throw new CodedError('task.limit_refused', { taskId, why: isEnded ? 'it has ended' : 'it was cancelled' })
  // A member that was never offered is not in the journal, so a change of its own would be lost in a restart.
  if (partOf !== undefined && (atOnce !== undefined || attempts === 0 || isGroupRankWork(work)))
    throw new CodedError('task.queued_as_member', { taskId, whole: partOf })
  if (atOnce !== undefined && array === undefined)
    throw new CodedError('task.limit_refused', { taskId, why: '--at-once is for arrays, and it is none' })
  if (timeoutMs !== undefined && isEndless(demand.resources))
    throw new CodedError('task.not_for_restart', { option: '--timeout' })
}

/** @returns `ending`, or why the worker does not take the limit. `undefined` if it does, or if no worker has the task. */
async function askWorker(
  { rpc }: LimitChangeParts,
  scheduler: Scheduler,
  { task }: Submission,
  change: { readonly timeoutMs: number; readonly isTrial: boolean },
): Promise<string | undefined> {
  const { attempt, idempotencyKey } = task.record
  const isUnderWay = (now: Attempt | undefined): now is Attempt =>
    now?.mayExecute === true && isSameAttempt(now, attempt ?? now) && task.record.endedUnixMs === undefined
  if (!isUnderWay(attempt)) return undefined
  const { peer, nodeId } = attempt
  const request = { ...change, attempt: attemptKey(idempotencyKey, attempt) }
  const untilMs = scheduler.now() + ANSWER_MS
  let reply: TimeoutReply
  try {
    for (;;) {
      reply = await rpc.request(peer, CHANGE_TIMEOUT_RPC, request, ANSWER_MS)
      if (reply !== 'unknown' || scheduler.now() >= untilMs) break
      await sleep(scheduler, AGAIN_MS)
      if (!isUnderWay(task.record.attempt)) return undefined
    }
  } catch (thrown) {
    return `its worker ${nodeId} does not answer (${toCodedError(thrown).code})`
  }
  return {
    accepted: undefined,
    ending: 'ending',
    unknown: `its worker ${nodeId} does not have it`,
    fixed: `${nodeId} has started it before its upgrade`,
    exceeded: `a time limit counts from the start, and its command on ${nodeId} has run for more than ${formatDuration(change.timeoutMs)}`,
  }[reply]
}
