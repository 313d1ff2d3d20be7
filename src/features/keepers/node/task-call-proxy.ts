/** Answers calls about tasks that this machine has handed over. Most are forwarded to the keeper, and this machine adds the state of its local folder. */

import { isDeepStrictEqual } from 'node:util'
import {
  CodedError,
  includesTask,
  isConnectionError,
  isNetworkError,
  keepsCopy,
  LIMITS,
  present,
  rangesOfTask,
  serverKeyOf,
  type TaskId,
  toCodedError,
  traitsOfView,
} from '../../../base/index.ts'
import {
  askTaskSource,
  type Call,
  type CancelOptions,
  CORE_CALLS,
  type CoreClient,
  type LogRequest,
  type PlacementExplanationView,
  type RetryRequest,
  type RunRequest,
  type TaskSource,
  type TaskView,
} from '../../../node/control/index.ts'
import { applyRetryChanges, type Host, sleep, withArrayLine } from '../../../node/index.ts'
import type { TaskLookupService } from '../../anywhere/index.ts'
import { filesFeature } from '../../files/index.ts'
import { FILES_CALLS } from '../../files/spec.ts'
import type { KeeperResultDownloader } from './downloads.ts'
import {
  type HandOverRecord,
  hasNewResults,
  isAwaitingKeeperReply,
  markEndedLocally,
  resultsFingerprint,
  toLocalTaskView,
} from './hand-over-record.ts'
import type { KeeperHandOverSender } from './hand-over-sender.ts'
import { describeKeeperCandidate } from './hand-over-starter.ts'
import { GET_KEEPER_RETRY_REQUEST } from './messages.ts'
import type { KeeperOutputCache } from './output-cache.ts'

const CALLS = { ...CORE_CALLS, results: FILES_CALLS.results }
/** The calls whose responses must include the state of this machine's local folder. */
const WITH_FOLDER = [CALLS.task, CALLS.wait, CALLS.retry, CALLS.results]
/** Whether the request is for the task's own output. That of earlier attempts, array members and ranks exists only on the keeper. */
const isOwnLog = ({ attempt, members }: LogRequest): boolean => attempt === undefined && members !== true

const INDEX = 'POPULI_ARRAY_INDEX'
const POLL_MS = 250
const TIMEOUT_MS = 10_000

interface KeeperTaskCallProxyInit {
  readonly host: Host
  readonly anywhere: Pick<TaskLookupService, 'forwarding' | 'mesh'>
  readonly handOvers: KeeperHandOverSender
  readonly downloads: Pick<KeeperResultDownloader, 'now' | 'toLocalView'>
  readonly outputs: Pick<KeeperOutputCache, 'read'>
}

export class KeeperTaskCallProxy {
  private readonly init: KeeperTaskCallProxyInit

  constructor(init: KeeperTaskCallProxyInit) {
    this.init = init
  }

  /** Implements the `answerForTask` hook. Returns `undefined` if the call needs no handling for a hand-over. */
  answer(id: TaskId, call: Call, args: unknown[]): Promise<unknown> | undefined {
    const entry = this.findHandOver(id)
    if (entry !== undefined) return askTaskSource(CALLS, this.buildSource(entry), call, args)
    const isAboutFiles = WITH_FOLDER.some(({ route }) => route === call.route)
    return isAboutFiles && this.init.handOvers.all().length > 0 ? this.afterSearch(id, call, args) : undefined
  }

  /** Locates the task and syncs with its keeper before answering. A retry requested on another machine may have no record here yet. */
  private async afterSearch(id: TaskId, call: Call, args: unknown[]): Promise<unknown> {
    const { anywhere, handOvers, host } = this.init
    const { holder } = await anywhere.mesh.locate(id)
    if (holder?.task.typedOn === host.identity.nodeId && holder.task.source === undefined)
      await handOvers.sync(holder.peer)
    return (this.findHandOver(id) && this.answer(id, call, args)) ?? anywhere.forwarding.forward(call, args)
  }

  private buildSource(entry: HandOverRecord): TaskSource<typeof CALLS> {
    const { handOvers, outputs } = this.init
    const synced = async (id: TaskId, view: TaskView): Promise<TaskView> => {
      await handOvers.sync(entry.keeper.peer)
      return this.toLocalView(id, view)
    }
    return {
      task: async (id) => this.toLocalView(id, await this.forward(CALLS.task, id)),
      wait: (id, signal) => this.wait(id, signal),
      cancel: (id, options) => this.cancel(id, entry, options),
      steer: async (id, request) => synced(id, await this.forward(CALLS.steer, id, request)),
      changeLimits: async (id, limits) => {
        const view = await this.forward(CALLS.changeLimits, id, limits)
        // A retry uses the stored request if the keeper is away.
        await handOvers.change(id, (one) => {
          const { request } = one
          if (request === undefined) return one
          const { timeoutMs = request.timeoutMs, atOnce = request.array?.atOnce } = limits
          return {
            ...one,
            request: { ...request, timeoutMs, array: request.array && { ...request.array, atOnce } },
          }
        })
        return synced(id, view)
      },
      retry: (id, request) => this.retry(id, entry, request),
      results: async (id, request) => this.withResults(id, await this.forward(CALLS.results, id, request)),
      logs: (id, request, ...stream) => {
        if (id === entry.taskId && entry.output === 'copied' && isOwnLog(request))
          return outputs.read(id, request, ...stream)
        return isAwaitingKeeperReply(entry) ? this.logs(id, request, ...stream) : undefined
      },
      explain: () =>
        isAwaitingKeeperReply(entry) ? entry.request && this.explain(entry, entry.request) : undefined,
    }
  }

  /** The record of the task, or of its array or group. */
  private findHandOver(id: TaskId): HandOverRecord | undefined {
    const { handOvers } = this.init
    return handOvers.get(id) ?? handOvers.all().find(({ task }) => includesTask(rangesOfTask(task), id))
  }

  /** Forwards a call to the node that has the task: the keeper, or this node if the keeper refused it. */
  private forward<Args extends unknown[], Result>(call: Call<Args, Result>, ...args: Args): Promise<Result> {
    return this.init.anywhere.forwarding.forward(call, args) as Promise<Result>
  }

  private async toLocalView<View extends TaskView>(id: TaskId, view: View): Promise<View> {
    const entry = this.findHandOver(id)
    return entry === undefined || view.source === 'note' ? view : this.init.downloads.toLocalView(entry, view)
  }

  private async withResults(id: TaskId, view: TaskView, signal?: AbortSignal): Promise<TaskView> {
    const { handOvers, downloads } = this.init
    const keeper = view.source === undefined ? this.findHandOver(id)?.keeper.peer : undefined
    if (keeper === undefined) return this.toLocalView(id, view)
    await handOvers.sync(keeper)
    for (
      let entry = this.findHandOver(id);
      entry !== undefined && !(await downloads.now(entry));
      entry = this.findHandOver(id)
    )
      await this.pause(signal)
    await handOvers.sync(keeper)
    const entry = this.findHandOver(id)
    if (entry === undefined) return view
    const hasFailed = entry.folder?.home?.state === 'waiting'
    // The record does not show downloads from a task that still runs, so the fingerprint is taken from the keeper's answer.
    const downloaded = hasFailed ? undefined : resultsFingerprint(id === entry.taskId ? view : entry.task)
    return downloads.toLocalView({ ...entry, folder: entry.folder && { ...entry.folder, downloaded } }, view)
  }

  /** Waits for the task, no matter how long its keeper is unreachable. */
  private async wait(id: TaskId, signal: AbortSignal): Promise<TaskView> {
    const { handOvers } = this.init
    for (; ; await this.pause(signal)) {
      const entry = handOvers.get(id)
      if (entry?.state === 'over') return handOvers.viewOf(entry)
      if (entry !== undefined && isAwaitingKeeperReply(entry)) continue
      try {
        const view = await this.withResults(id, await this.forward(CALLS.wait, id, signal), signal)
        // Without the keeper, a worker or the last report may tell of the end, and say nothing about the results.
        const isSecondHand = view.source === 'note' || view.source === 'worker'
        const isSilent = isSecondHand && view.state === 'completed' && view.folder?.home === undefined
        const { folder, state } = this.findHandOver(id) ?? {}
        if (!isSilent || folder === undefined || state === 'over') return view
      } catch (thrown) {
        if (entry === undefined || signal.aborted) throw thrown
      }
    }
  }

  private async cancel(id: TaskId, { keeper }: HandOverRecord, options?: CancelOptions): Promise<TaskView> {
    const { handOvers, host } = this.init
    const withdrawn = await handOvers.change(id, (entry) =>
      entry.state === 'offered' ? { ...entry, state: 'withdrawn' } : entry,
    )
    const wasUnanswered = withdrawn !== undefined && isAwaitingKeeperReply(withdrawn)
    const untilMs = host.scheduler.now() + TIMEOUT_MS
    const isOpen = (): boolean => handOvers.get(id)?.offer !== undefined
    const mayAnswer = (): boolean =>
      host.scheduler.now() < untilMs && describeKeeperCandidate(host, keeper.peer).isReachable
    if (wasUnanswered && withdrawn.isUnsent) await handOvers.sync(keeper.peer)
    // A round with a keeper that has fallen silent lasts several timeouts, so it is not awaited.
    for (; isOpen() && mayAnswer(); await this.pause(undefined)) void handOvers.sync(keeper.peer)
    try {
      if (isOpen()) throw new CodedError('task.cancel_pending', { taskId: id, node: keeper.name })
      if (wasUnanswered) return await this.wait(id, AbortSignal.timeout(LIMITS.taskLostMsMax))
      const view = await this.forward(CALLS.cancel, id, options)
      if (view.source === undefined) {
        await handOvers.sync(keeper.peer)
        await this.downloadAfterCancel(id)
      } else {
        const { state, endedUnixMs, error, node } = view
        await handOvers.change(id, (now) => ({
          ...now,
          task: { ...now.task, state, endedUnixMs, error, node },
        }))
      }
      return await this.toLocalView(id, view)
    } catch (thrown) {
      const { code } = toCodedError(thrown)
      // Once the keeper has the task, `task.cancel_pending` is its own answer.
      const isUnanswered = code === 'task.submitter_away' || (wasUnanswered && code === 'task.cancel_pending')
      if (!(isConnectionError({ code }) || isUnanswered) || handOvers.get(id) === undefined) throw thrown
      if (!options?.force) {
        if (!wasUnanswered) await handOvers.change(id, (now) => ({ ...now, isCancelPending: true }))
        throw new CodedError('task.cancel_pending', { taskId: id, node: keeper.name })
      }
      const error = `given up while its keeper ${keeper.name} was out of reach; it may still run`
      const entry = await handOvers.change(id, (now) => {
        const ended = markEndedLocally(now, 'cancelled', error, host.clock.wall())
        return { ...ended, isGivenUp: true, task: { ...ended.task, mayBeRunning: true } }
      })
      if (entry === undefined) throw thrown
      return handOvers.viewOf(entry)
    }
  }

  /** Checkpoints, edits or a server's data that arrived after the cancel had returned would miss a deletion or a copy of their folder. */
  private async downloadAfterCancel(id: TaskId): Promise<void> {
    const { downloads, handOvers, host } = this.init
    const entry = this.findHandOver(id)
    if (entry === undefined) return
    const { folder, wasEntered } = entry.task
    const saves =
      wasEntered ||
      traitsOfView(entry.task).filesAfterCancel === 'downloaded' ||
      entry.request?.folder?.checkpoint !== undefined
    if (folder?.checkpoint?.home === undefined && !(saves && hasNewResults(entry))) return
    await Promise.race([
      downloads.now(entry).then(() => handOvers.sync(entry.keeper.peer)),
      sleep(host.scheduler, LIMITS.cancelledCheckpointsMsMax),
    ])
  }

  /** A retry uploads the folder's current contents, so the new task is submitted from this machine. */
  private async retry(
    id: TaskId,
    entry: HandOverRecord,
    { changes, secretValues, ...asked }: RetryRequest,
  ): Promise<TaskView> {
    const { host, downloads } = this.init
    const { keeper, folder } = entry
    const isReachable = describeKeeperCandidate(host, keeper.peer).isReachable
    const hasChosenMembers = changes?.members !== undefined
    const repeated = await this.fetchRetryRequest(id, entry, asked, hasChosenMembers)
    const isWaiting = repeated.replaces === id
    const isReplaced =
      isWaiting || (entry.task.server !== undefined && entry.state !== 'over' && repeated.keeper === 'here')
    const continues =
      (keepsCopy(repeated.demand?.resources) && entry.task.server === undefined) ||
      (await present(host.use(filesFeature), 'the feature files').resumesWithLeftFiles(
        toLocalTaskView(entry, entry.task),
      ))
    if (isReachable && folder !== undefined && continues) await this.downloadLeftFiles(id, entry)
    // Download the old task's results and checkpoints first, so that the retry starts with them.
    if (isReachable && entry.task.source !== 'note') await downloads.now(entry)
    // The record of an array that still runs can be older than the state of its data sets.
    const latest =
      hasChosenMembers && entry.state !== 'over' ? await this.forward(CALLS.task, id) : entry.task
    const request = {
      ...this.matchStoredRequest(repeated, id, folder?.path),
      after: undefined,
      deadlineUnixMs: undefined,
      replaces: undefined,
      ...(isWaiting && { replaces: id, after: repeated.after, deadlineUnixMs: repeated.deadlineUnixMs }),
      awaitsStart: false,
      ...(secretValues && { secretValues }),
      folderSeen: { after: entry.task.folder?.after },
      retryOf: id,
      // The stored request may have the states of an earlier retry, which a plain one does not keep.
      datasets: asked.onlyFailed || hasChosenMembers ? (repeated.datasets ?? latest.datasets) : undefined,
      submittedAfter: id === entry.taskId ? (entry.submittedAfter ?? entry.request?.after) : undefined,
      keeper: isReplaced ? keeper.name : isReachable ? entry.request?.keeper : undefined,
    }
    // `populi queue` has changed the priority only at the keeper.
    const { priority } = repeated.demand ?? {}
    const steered =
      isWaiting && priority !== undefined ? { ...request, demand: { ...request.demand, priority } } : request
    const made = await host.control.handlerOf(CORE_CALLS.submit)(
      applyRetryChanges(host.taskOptions, steered, changes),
    )
    if (isWaiting) await this.init.handOvers.sync(keeper.peer)
    return made as TaskView
  }

  /** If the files cannot be fetched, the command line says that the new task lacks them. */
  private async downloadLeftFiles(id: TaskId, entry: HandOverRecord): Promise<void> {
    if (toLocalTaskView(entry, entry.task).folder?.home?.state === 'home') return
    await this.forward(CALLS.results, id, { does: 'get' })
      .then((fetched) => this.withResults(id, fetched))
      .catch(() => undefined)
  }

  /** Finds the locally stored request that matches the keeper's retry request. The retry may run here, so the keeper must not supply its command. */
  private matchStoredRequest(repeated: RunRequest, taskId: TaskId, folder: string | undefined): RunRequest {
    const { name, array, env, timeoutMs } = repeated
    const index = /^\d+$/.test(env[INDEX] ?? '') ? { [INDEX]: env[INDEX] ?? '' } : {}
    const commandOf = ({ argv, cwd, env: own, secrets = {}, exported }: RunRequest): unknown => [
      exported?.names,
      Object.keys(secrets).sort(),
      argv,
      cwd || undefined,
      { ...own, ...index },
    ]
    const { handOvers } = this.init
    const member = Number(index[INDEX])
    // Another task with the same command may have other values of its exported variables.
    const typed = [...(repeated.exported ? [] : handOvers.all()), this.findHandOver(taskId)]
      .flatMap((entry) => (entry?.request && entry.folder?.path === folder ? entry.request : []))
      .map((request) => (array ? request : withArrayLine(request, request.array, member)))
      .filter((request) => serverKeyOf(request.demand?.resources) === serverKeyOf(repeated.demand?.resources))
      .findLast((request) => isDeepStrictEqual(commandOf(request), commandOf(repeated)))
    if (typed === undefined)
      throw new CodedError('task.no_retry', { taskId, why: 'this machine no longer has its command' })
    return { ...typed, name, array, timeoutMs, env: { ...typed.env, ...index } }
  }

  /** Only the keeper knows how each array member ended. Without the keeper, only the whole task can be retried, from its original request. */
  private async fetchRetryRequest(
    id: TaskId,
    entry: HandOverRecord,
    asked: Omit<RetryRequest, 'changes' | 'secretValues'>,
    hasChosenMembers: boolean,
  ): Promise<RunRequest> {
    const { keeper, task, state, request } = entry
    const asTyped =
      state === 'over' && id === entry.taskId && request ? { ...request, replaces: undefined } : undefined
    // This machine ended the task without the keeper, so reuse the original request instead of asking the keeper.
    if (asTyped !== undefined && (task.source === 'note' || entry.isGivenUp)) return asTyped
    try {
      return await this.init.host.node.rpc.request(
        keeper.peer,
        GET_KEEPER_RETRY_REQUEST,
        { ...asked, taskId: id },
        TIMEOUT_MS,
      )
    } catch (thrown) {
      const { code } = toCodedError(thrown)
      const isAway = isNetworkError({ code }) || code === 'operation.cancelled'
      if (asTyped !== undefined && !asked.onlyFailed && (isAway || code === 'task.only_history'))
        return asTyped
      // A keeper refuses an array that has not ended, but its failed members need only the original request.
      const isOpenArray = id === entry.taskId && request?.array && task.endedUnixMs === undefined
      if (code === 'task.no_retry' && hasChosenMembers && isOpenArray)
        return { ...request, replaces: undefined }
      throw isAway ? new CodedError('task.submitter_away', { taskId: id, submitter: keeper.name }) : thrown
    }
  }

  private async logs(...args: Parameters<CoreClient['logs']>): Promise<void> {
    const [id, { follow }, , signal] = args
    const { handOvers } = this.init
    if (!follow) return
    for (let entry = handOvers.get(id); entry && isAwaitingKeeperReply(entry); entry = handOvers.get(id))
      await this.pause(signal)
    if (handOvers.get(id)?.task.source !== 'note') await this.forward(CALLS.logs, ...args)
  }

  private async explain(entry: HandOverRecord, request: RunRequest): Promise<PlacementExplanationView> {
    const plan = await this.init.host.control.as('node', CORE_CALLS).plan({ ...request, folder: undefined })
    return { ...plan, now: this.init.handOvers.viewOf(entry).waits }
  }

  private async pause(signal: AbortSignal | undefined): Promise<void> {
    await sleep(this.init.host.scheduler, POLL_MS)
    if (signal?.aborted) throw new CodedError('node.stopping')
  }
}
