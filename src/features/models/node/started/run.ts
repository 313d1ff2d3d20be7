/** One start of a server of `[models.start]`, with the tasks that belong to it. */

import { CodedError, LIMITS, type TaskId, toCodedError } from '../../../../base/index.ts'
import type { RunEvent, RunRequest } from '../../../../node/control/index.ts'
import { sleep } from '../../../../node/index.ts'
import type { Cancel, ModelServer } from '../../http/index.ts'
import type { ModelsContext } from '../context.ts'
import type { HelperPlace } from './helper-choice.ts'

const READY_CHECK_MS = 100
/** Enough for an idle model to leave. After it, the request may go elsewhere, or asks again. */
const QUEUED_MS = 10_000

export class Run {
  /** In `preparing` nothing has happened that other nodes need to know. In `waiting`, other servers have the memory. */
  stage: 'preparing' | 'fetching' | 'waiting' | 'starting' | 'ready' = 'preparing'
  /** More about the stage, for people. */
  detail: string | undefined
  /** The end of its last request. */
  usedAt = 0
  /** A loaded server may go on for as long as its start has taken, so that at most half of the time goes into loading. */
  turnEndsAt = Number.POSITIVE_INFINITY
  task: RunTask | undefined
  /** It takes no more requests, and ends after the open ones. */
  isLeaving = false
  /** Why it has ended. */
  cause: CodedError | undefined
  /** The open requests, which may still wait for `ready`. */
  readonly requests = new Set<Cancel>()
  readonly ready = Promise.withResolvers<ModelServer>()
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

  enter(stage: Run['stage'], detail?: string): void {
    const now = this.context.scheduler.now()
    this.signal.throwIfAborted()
    if (stage === 'ready') this.turnEndsAt = now + (now - this.enteredAt)
    this.stage = stage
    this.detail = detail
    this.enteredAt = now
    this.onChange()
  }

  /** Cancels the tasks. Requests that wait for the server get `cause`. */
  end(cause: CodedError): void {
    this.isLeaving = true
    this.cause ??= cause
    this.ready.reject(cause)
    this.ending.abort(cause)
    // llama-server frees its memory on the helpers when it stops, and crashes if they are gone.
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

/** The task of the server or of a helper. Its end is the end of the run. */
export class RunTask {
  id: TaskId | undefined
  /** Resolves when nothing of the task is left. Never rejects. */
  readonly done: Promise<void>
  private state: 'placing' | 'queued' | 'running' = 'placing'
  private readonly run: Run
  private readonly helper: HelperPlace | undefined

  constructor(run: Run, request: RunRequest, helper?: HelperPlace) {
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

  /** Polls `isReady` from the start of the command. @throws CodedError the cause of the end of the run */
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
    // The next request starts the server again, instead of the fallback of its task.
    else if (event.state === 'fallback') run.end(run.refusal('the task of its server has lost its lease'))
    run.onChange()
  }

  /**
   * Ends the run with an error, or with a retry if a helper has failed to start and another machine is untried.
   * @param what continues a sentence about the command.
   * @param blamed the helper whose machine is the cause.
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
