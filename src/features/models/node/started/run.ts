/** One run of an on-demand model server (`[models.start]`), from start to stop, with its server and helper tasks. */

import { CodedError, LIMITS, type TaskId, toCodedError } from '../../../../base/index.ts'
import type { RunEvent, RunRequest } from '../../../../node/control/index.ts'
import { sleep } from '../../../../node/index.ts'
import type { ModelServerClient, RequestCancellation } from '../../http/index.ts'
import type { ModelsContext } from '../context.ts'
import type { GpuHelperPlacement } from './helper-choice.ts'

const READY_CHECK_MS = 100
/** How long a task may stay queued, which is enough to evict an idle model. After this time, the request goes to another server or is retried. */
const QUEUED_MS = 10_000

export class ServerRun {
  /** The run's progress. `preparing` is not yet visible to other nodes. `waiting` means that other servers hold the memory it needs. */
  stage: 'preparing' | 'fetching' | 'waiting' | 'starting' | 'ready' = 'preparing'
  /** Human-readable details of the stage. */
  detail: string | undefined
  /** When the last request ended. */
  usedAt = 0
  /** Until this time, a busy server is not evicted for memory. It gets as long as it took to start, so at most half the time goes to loading. */
  turnEndsAt = Number.POSITIVE_INFINITY
  task: ModelServerTask | undefined
  /** The server accepts no new requests, and stops when the open ones finish. */
  isLeaving = false
  /** Why the run has ended. */
  cause: CodedError | undefined
  /** The open requests, which may still wait for `ready`. */
  readonly requests = new Set<RequestCancellation>()
  readonly ready = Promise.withResolvers<ModelServerClient>()
  readonly ended = Promise.withResolvers<void>()
  readonly context: ModelsContext
  readonly model: string
  readonly onChange: () => void
  private readonly ending = new AbortController()
  private readonly endingHelpers = new AbortController()
  private enteredAt = 0

  constructor(context: ModelsContext, model: string, onChange: () => void) {
    this.context = context
    this.model = model
    this.onChange = onChange
    this.ready.promise.catch(() => undefined)
  }

  get signal(): AbortSignal {
    return this.ending.signal
  }

  get helpersSignal(): AbortSignal {
    return this.endingHelpers.signal
  }

  enter(stage: ServerRun['stage'], detail?: string): void {
    const now = this.context.scheduler.now()
    this.signal.throwIfAborted()
    if (stage === 'ready') this.turnEndsAt = now + (now - this.enteredAt)
    this.stage = stage
    this.detail = detail
    this.enteredAt = now
    this.onChange()
  }

  /** Ends the run and cancels its tasks. Requests that are waiting for the server fail with `cause`. */
  end(cause: CodedError): void {
    this.isLeaving = true
    this.cause ??= cause
    this.ready.reject(cause)
    this.ending.abort(cause)
    // In an orderly stop, the helpers end last: llama-server frees its memory on them as it exits, and crashes if they are gone.
    const isOrderly = cause.code === 'models.refused' && this.task !== undefined
    if (isOrderly) void this.task?.done.then(() => this.endingHelpers.abort())
    else this.endingHelpers.abort()
  }

  leave(): Promise<void> {
    const wasLeaving = this.isLeaving
    this.isLeaving = true
    if (this.requests.size === 0) this.end(this.refusal('its server was stopped'))
    if (!wasLeaving) this.onChange()
    return this.ended.promise
  }

  refusal(why: string): CodedError {
    return new CodedError('models.refused', { node: this.context.self, why })
  }
}

/** The task of the server or of a helper. The run ends when any such task ends. */
export class ModelServerTask {
  id: TaskId | undefined
  /** Resolves when the task and all its processes have ended. Never rejects. */
  readonly done: Promise<void>
  private state: 'placing' | 'queued' | 'running' = 'placing'
  private readonly run: ServerRun
  private readonly helper: GpuHelperPlacement | undefined

  constructor(run: ServerRun, request: RunRequest, helper?: GpuHelperPlacement) {
    this.run = run
    this.helper = helper
    this.done = run.context.starts
      .runTask(
        { ...request, model: run.model },
        async (event) => this.follow(event),
        helper ? run.helpersSignal : run.signal,
      )
      .then(
        () => this.fail('has ended'),
        (thrown: unknown) => run.end(toCodedError(thrown)),
      )
  }

  /** Polls `isReady` once the command is running. @throws CodedError the cause of the end of the run */
  async untilReady(isReady: (id: TaskId) => Promise<boolean>, port: number): Promise<void> {
    const { run, helper } = this
    const { scheduler } = run.context
    const begin = scheduler.now()
    while (!(this.state === 'running' && this.id !== undefined && (await isReady(this.id)))) {
      const waitedMs = scheduler.now() - begin
      if (this.state === 'queued' && waitedMs > QUEUED_MS)
        run.end(run.refusal(`its server waits for a GPU${helper ? ` of ${helper.node.nodeId}` : ''}`))
      if (waitedMs > LIMITS.modelStartMsMax) this.fail(`has not become ready at port ${port}`)
      run.signal.throwIfAborted()
      await sleep(scheduler, READY_CHECK_MS)
    }
    run.signal.throwIfAborted()
  }

  private follow(event: RunEvent): void {
    const { run } = this
    if (event.type === 'result') {
      const { error, exitCode, signal, state } = event.task
      const ending = exitCode === undefined ? (signal ?? state) : `exit code ${exitCode}`
      this.fail(error === undefined ? `ended with ${ending}` : `has ended (${error})`)
    }
    if (event.type !== 'state') return
    this.id = event.taskId
    if (this.state !== 'running')
      this.state = event.state === 'running' || event.state === 'queued' ? event.state : 'placing'
    // If the task loses its lease, end the run instead of letting the task fall back. The next request restarts the server.
    else if (event.state === 'fallback') run.end(run.refusal('the task of its server has lost its lease'))
    run.onChange()
  }

  /**
   * Ends the run with an error, which is retryable if a helper failed to start and another machine is untried.
   * @param what completes the sentence "its command …".
   * @param blamed the helper whose machine caused the failure.
   */
  fail(what: string, blamed = this.helper): void {
    const { run, helper, id: taskId = 'ID' } = this
    const about = { model: run.model, node: run.context.self }
    const why = what.slice(0, LIMITS.modelNameCharsMax)
    if (helper !== undefined && run.stage === 'ready')
      return run.end(new CodedError('models.helper_lost', { ...about, helper: helper.node.nodeId, why }))
    if (run.signal.aborted) return
    const text = `${helper ? `its helper on ${helper.node.nodeId}` : 'its command'} ${why}`
    const hasSpare = blamed?.avoid() === true
    run.end(
      hasSpare ? run.refusal(text) : new CodedError('models.not_started', { ...about, taskId, why: text }),
    )
  }
}
