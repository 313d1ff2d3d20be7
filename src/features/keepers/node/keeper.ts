/**
 * The keeper's side of a hand-over. A verdict is written to disk before it is sent, and never changes: a refused task may run on the
 * sender, and an accepted task must not start again after the journal has dropped it.
 */

import { z } from 'zod'
import {
  CodedError,
  isNetworkError,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import { number, optional, type RunRequest, type TaskView, taskIdField } from '../../../node/control/index.ts'
import {
  addRunningMembers,
  buildRetryRequest,
  buildTaskView,
  type Submitter,
  sleep,
  type TaskSecretStore,
} from '../../../node/index.ts'
import { peerErrorSchema } from '../../../node/peers/index.ts'
import {
  type FilesProgress,
  isDiskError,
  isDownloadExpected,
  redactSecretSources,
  type TaskRecord,
  uploadedFolderOf,
} from '../../../task/index.ts'
import { abridgeTaskView } from '../../anywhere/spec.ts'
import type { KeeperFiles } from '../../files/index.ts'
import {
  GET_KEEPER_RETRY_REQUEST,
  GET_KEEPER_TASK_STATES,
  type HandOverOffer,
  KEEPER_WITHDRAW,
  type KeeperAnswer,
  OFFER_TASK_TO_KEEPER,
  type TaskReport,
  UPDATE_KEEPER_SECRETS,
} from './messages.ts'
import { type HandOverSideInit, PerTaskStore } from './per-task-store.ts'
import { ReportedTasks } from './reported-tasks.ts'

/** How long the keeper waits for its own decision on an offer before it replies `pending`. */
const ANSWER_MS = 500
const DISK_RETRY_MS = 2000

const verdictSchema = z.object({ taskId: taskIdField, atUnixMs: number, refusal: optional(peerErrorSchema) })
type Verdict = z.infer<typeof verdictSchema>

interface KeeperInit extends HandOverSideInit {
  readonly self: NodeId
  readonly submitter: Pick<
    Submitter,
    'get' | 'membersOf' | 'pools' | 'records' | 'unfinished' | 'describeAvoidedBy'
  >
  /** Submits the task on this node. Resolves once the task is in the journal. */
  readonly submit: (request: RunRequest) => Promise<unknown>
  /** Why this machine currently accepts no tasks from the given peer. */
  readonly blocker: (from: PeerId) => string | undefined
  readonly secrets?: Pick<TaskSecretStore, 'update'>
  readonly remembered?: (id: TaskId) => TaskView | undefined
  readonly files?: Pick<KeeperFiles, 'receive'> | undefined
}

interface Deciding {
  readonly done: Promise<void>
  readonly withdrawal: AbortController
  moved?: FilesProgress
}

/** Errors after which the sender retries its request. */
const isTransient = ({ code }: CodedError): boolean =>
  isNetworkError({ code }) ||
  /^(operation\.cancelled|store\.|node\.stopping|files\.(process_lost|changed))/.test(code)

export class Keeper {
  private readonly init: KeeperInit
  private readonly verdicts: PerTaskStore<Verdict>
  private readonly deciding = new Map<TaskId, Deciding>()
  private isStopped = false

  constructor(init: KeeperInit) {
    this.init = init
    this.verdicts = new PerTaskStore(init.meta, 'verdict/', verdictSchema, init.logger)
  }

  /** Call this after the journal has been loaded, and before it can drop a task. */
  start(): void {
    const { rpc, submitter, logger } = this.init
    // Recovers from a crash between writing the task to the journal and writing its verdict.
    for (const { taskId, typedOn, partOf } of submitter.records())
      if (typedOn !== undefined && partOf === undefined && this.verdicts.get(taskId) === undefined)
        this.answer(taskId, async () => undefined).catch((err: unknown) =>
          logger.warn({ err }, 'a hand-over could not be recorded'),
        )
    rpc.handle(OFFER_TASK_TO_KEEPER, (offer, from) =>
      this.answer(offer.taskId, (deciding) => this.take(offer, from, deciding)),
    )
    rpc.handle(KEEPER_WITHDRAW, async ({ taskId }, from) => {
      this.deciding.get(taskId)?.withdrawal.abort()
      const answer = await this.answer(taskId, () =>
        Promise.reject(new CodedError('keeper.withdrawn', { taskId })),
      )
      const submission = submitter.get(taskId)
      if (submission !== undefined && !submission.isEnded && this.isOf(from, submission.task.record))
        submission.cancel()
      await this.written(taskId)
      return answer
    })
    const reported = new ReportedTasks(submitter, this.init.clock)
    rpc.handle(
      GET_KEEPER_TASK_STATES,
      async ({ taskIds, newerThanUnixMs = Number.POSITIVE_INFINITY, since }, from) => {
        const changes = reported.advance(from, since, taskIds)
        const newer = submitter
          .records()
          .filter(
            (one) => one.createdUnixMs >= newerThanUnixMs && one.partOf === undefined && this.isOf(from, one),
          )
          .sort((one, other) => one.createdUnixMs - other.createdUnixMs)
          .slice(0, LIMITS.reportedTasksMax)
        const ids = new Set([...taskIds, ...newer.map(({ taskId }) => taskId)])
        const reports = (await Promise.all([...ids].map((id) => this.report(id, from)))).flat()
        return { reports, listedUntilUnixMs: newer.at(-1)?.createdUnixMs, changes }
      },
    )
    rpc.handle(UPDATE_KEEPER_SECRETS, async ({ taskId, values }, from) => {
      const record = submitter.get(taskId)?.task.record
      if (record !== undefined && this.isOf(from, record)) await this.init.secrets?.update(taskId, values)
      return {}
    })
    rpc.handle(GET_KEEPER_RETRY_REQUEST, ({ taskId, ...asked }, from) => {
      const record = submitter.get(taskId)?.task.record
      if (record === undefined || !this.isOf(from, record))
        throw new CodedError('task.only_history', { taskId })
      return buildRetryRequest(record, asked, submitter)
    })
  }

  /** Call this before the submitter stops. */
  stop(): void {
    this.isStopped = true
  }

  /** Waits until the task's state is on disk. @throws CodedError `node.stopping`, because a stopped submitter ignores cancels and writes nothing. */
  private async written(taskId: TaskId): Promise<void> {
    await this.init.submitter.get(taskId)?.written()
    if (this.isStopped) throw new CodedError('node.stopping')
  }

  private async answer(
    taskId: TaskId,
    take: (deciding: Omit<Deciding, 'done'>) => Promise<void>,
  ): Promise<KeeperAnswer> {
    if (this.verdicts.get(taskId) === undefined && !this.deciding.has(taskId)) {
      const state = { withdrawal: new AbortController() }
      const done = this.decide(taskId, () => take(state)).finally(() => this.deciding.delete(taskId))
      done.catch(() => undefined)
      this.deciding.set(taskId, Object.assign(state, { done }))
    }
    const deciding = this.deciding.get(taskId)
    if (deciding !== undefined) await Promise.race([deciding.done, sleep(this.init.scheduler, ANSWER_MS)])
    const verdict = this.verdicts.get(taskId)
    if (verdict === undefined) return { verdict: 'pending', moved: deciding?.moved }
    return verdict.refusal
      ? { verdict: 'refused', error: verdict.refusal }
      : { verdict: 'taken', task: this.viewOf(taskId) }
  }

  private async decide(taskId: TaskId, take: () => Promise<void>): Promise<void> {
    const { submitter, remembered, clock, clockHistory } = this.init
    // Check the history too: the task's accept-or-refuse record may have been pruned, and the task must not run twice.
    const isKnown = (): boolean => (submitter.get(taskId) ?? remembered?.(taskId)) !== undefined
    let refusal: Verdict['refusal']
    try {
      if (!isKnown()) await take()
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (isTransient(error)) throw error
      const { code, message, hint } = error.toShape()
      if (!isKnown()) refusal = { code, message: message.slice(0, 1000), hint }
    }
    await this.written(taskId)
    await this.verdicts.put({ taskId, atUnixMs: clock.wall(), refusal })
    const all = this.verdicts.all()
    const expired = all.findIndex(
      ({ atUnixMs }) => clockHistory.measureAge(atUnixMs) <= LIMITS.keeperVerdictsKeptMs,
    )
    await this.verdicts.remove(all.slice(0, Math.max(0, expired, all.length - LIMITS.keeperVerdictsMax)))
  }

  private async take(offer: HandOverOffer, owner: PeerId, deciding: Omit<Deciding, 'done'>): Promise<void> {
    const { rpc, blocker, submit, submitter, files, scheduler } = this.init
    const { taskId, idempotencyKey, request, retryOf } = offer
    const why = blocker(owner)
    if (why !== undefined) throw new CodedError('keeper.unfit', { node: this.init.self, why })
    // A full queue refuses the task before its folder is uploaded.
    submitter.pools.checkLimit('background')
    const own = {
      ...request,
      // Drop the secrets' sources, so that they are not looked up in this machine's store, where the same name may have another value.
      ...(request.secrets && { secrets: redactSecretSources(request.secrets) }),
      awaitsStart: false,
      retryOf,
      names: { taskId, idempotencyKey },
      typedOn: rpc.nameOf(owner) as NodeId,
    }
    const { folder } = request
    if (folder === undefined) return void (await submit(own))
    if (offer.files === undefined || files === undefined)
      throw new CodedError('wire.unknown_type', { what: 'option', got: 'folder' })
    const { workspace, wanted } = offer.files
    const { signal } = deciding.withdrawal
    const upload = { owner, taskId, workspace, name: folder.path, wanted }
    const report = (moved: FilesProgress): void => void Object.assign(deciding, { moved })
    const submitFrom = async (path: string): Promise<void> => {
      if (signal.aborted) throw new CodedError('keeper.withdrawn', { taskId })
      await submit({ ...own, folder: { ...folder, path }, copyOf: { owner, workspace } })
    }
    // A refusal is final, and fails a task that names this keeper or follows one of its tasks.
    const untilMs = scheduler.now() + LIMITS.keeperDiskErrorMsMax
    for (; ; await sleep(scheduler, DISK_RETRY_MS)) {
      try {
        return await files.receive(upload, report, signal, submitFrom)
      } catch (thrown) {
        if (!isDiskError(toCodedError(thrown).code) || scheduler.now() >= untilMs) throw thrown
      }
    }
  }

  private async report(taskId: TaskId, from: PeerId): Promise<readonly TaskReport[]> {
    const submission = this.init.submitter.get(taskId)
    const placed =
      submission?.isEnded === true &&
      submission
        .awaitResults()
        .then(
          () =>
            !isDownloadExpected(submission.task.record) &&
            !submission.task.record.folder?.unfetched?.expected,
        )
    const isSettled =
      submission === undefined ||
      (placed && (await Promise.race([placed, sleep(this.init.scheduler, ANSWER_MS)])))
    const task = this.viewOf(taskId)
    if (task === undefined || !this.isOf(from, task)) return []
    const workspace = submission && uploadedFolderOf(submission.task.record.work)?.workspace
    return [{ task, isSettled: isSettled === true, workspace }]
  }

  private viewOf(taskId: TaskId): TaskView | undefined {
    const record = this.init.submitter.get(taskId)?.task.record
    return record === undefined
      ? this.init.remembered?.(taskId)
      : abridgeTaskView(addRunningMembers(buildTaskView(record), this.init.submitter))
  }

  private isOf(peer: PeerId, { typedOn }: Pick<TaskRecord, 'typedOn'>): boolean {
    return typedOn === this.init.rpc.nameOf(peer)
  }
}
