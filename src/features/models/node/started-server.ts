/**
 * A server of `[models.start]`. The first request starts it as a task of this node, so it has a lease, its own GPUs and
 * a proven end. It is stopped when it was idle for long, or has to leave its GPU.
 */

import { CodedError, LIMITS, MiB, type Resources, type TaskId, toCodedError } from '../../../base/index.ts'
import type { RunEvent } from '../../../node/control/index.ts'
import { type StopTimer, sleep } from '../../../node/index.ts'
import { type Cancel, freePort, ModelServer, type ServerModel } from '../http/index.ts'
import { PORT_WORD, type StartedModel } from '../settings.ts'
import type { ModelsContext } from './context.ts'
import { OwnServer } from './own-server.ts'

const READY_CHECK_MS = 100
/** Enough for an idle model to leave. After it, the request may go elsewhere, or asks again. */
const QUEUED_MS = 10_000

/** One start of the server. */
class Run {
  taskId: TaskId | undefined
  state: 'placing' | 'queued' | 'running' | 'ready' = 'placing'
  readonly ending = new AbortController()
  readonly ready = Promise.withResolvers<ModelServer>()
  readonly ended = Promise.withResolvers<void>()

  /** Cancels the task. Requests that wait for the server get `error`. */
  end(error: CodedError): void {
    this.ready.promise.catch(() => undefined)
    this.ready.reject(error)
    this.ending.abort()
  }

  get isEnding(): boolean {
    return this.ending.signal.aborted
  }
}

export class StartedServer extends OwnServer {
  readonly kind: string
  readonly canUnload = true
  readonly model: StartedModel
  private run: Run | undefined
  private stopIdleTimer: StopTimer | undefined
  private isClosed = false

  constructor(context: ModelsContext, model: StartedModel, onChange: () => void) {
    super(context, model.name, onChange)
    this.model = model
    this.kind = (model.command[0] ?? '').replace(/.*\//, '').slice(0, LIMITS.taskNameCharsMax)
  }

  get models(): readonly ServerModel[] {
    const { name, minVramMib } = this.model
    return [
      {
        name,
        isLoaded: this.run?.state === 'ready' && !this.run.isEnding,
        sizeBytes: minVramMib && minVramMib * MiB,
      },
    ]
  }

  /** A task without GPUs sees none, so the server gets one unless its settings say otherwise. */
  override get task(): { readonly id: TaskId | undefined; readonly needs: Resources } {
    const usable = this.context.gpus.inventory.filter(({ trouble }) => trouble !== 'gpu_no_access')
    const { minVramMib, gpus = minVramMib !== undefined || usable.length > 0 ? 1 : 0 } = this.model
    // The command is made for this machine, so the other kinds of the mesh do not matter.
    const hasOnlyAmd = usable.length > 0 && usable.every(({ kind }) => kind === 'amd')
    const { gpuKind = hasOnlyAmd ? 'amd' : undefined } = this.model
    return {
      id: this.run?.taskId,
      needs: {
        gpus,
        ...(gpus > 0 && gpuKind !== undefined && { gpu_kind: gpuKind }),
        ...(minVramMib === undefined ? {} : { min_vram_mib: minVramMib }),
      },
    }
  }

  /** The task has its GPUs before the model loads. */
  override get isLoading(): boolean {
    return false
  }

  override get hasModel(): boolean {
    return this.run !== undefined
  }

  override stateOf({ isLoaded }: ServerModel): string {
    return isLoaded ? 'loaded' : this.run?.isEnding === false ? 'starting' : 'stopped'
  }

  override async ask(...request: Parameters<OwnServer['ask']>): Promise<void> {
    this.stopIdleTimer?.()
    try {
      await super.ask(...request)
    } finally {
      this.stopIdleTimer?.()
      if (this.isIdle && this.run?.isEnding === false)
        this.stopIdleTimer = this.context.scheduler.after(this.model.idleMs, () => void this.unload())
    }
  }

  /** Its processes count as those of its task. */
  owns(): boolean {
    return false
  }

  async renew(): Promise<void> {
    // The events of the task keep the state up to date.
  }

  async unload(): Promise<void> {
    this.stopIdleTimer?.()
    this.run?.end(this.refusal('its server was stopped'))
    await this.run?.ended.promise
  }

  close(): void {
    this.isClosed = true
    void this.unload()
  }

  protected async reach(cancel: Cancel): Promise<ModelServer> {
    if (this.run?.isEnding === true) await cancel.race(this.run.ended.promise)
    if (this.isClosed) throw this.refusal('its server was stopped')
    if (this.run === undefined) {
      this.run = new Run()
      void this.execute(this.run)
    }
    return cancel.race(this.run.ready.promise)
  }

  /** Resolves when nothing of the task is left. Never rejects. */
  private async execute(run: Run): Promise<void> {
    const { name, command } = this.model
    let client: ModelServer | undefined
    try {
      const port = await freePort()
      client = new ModelServer(`127.0.0.1:${port}`)
      client.key = this.key
      void this.untilReady(run, client)
      const request = {
        name: `model ${name}`.slice(0, LIMITS.taskNameCharsMax),
        argv: command.map((word) => word.replace(PORT_WORD, String(port))),
        ...{ on: this.context.self, demand: { resources: this.task.needs } },
        ...{ cwd: undefined, env: {}, timeoutMs: undefined },
      }
      await this.context.runTask(request, async (event) => this.follow(run, event), run.ending.signal)
      run.end(this.failure(run, 'its task has ended'))
    } catch (thrown) {
      run.end(toCodedError(thrown))
    }
    client?.close()
    this.stopIdleTimer?.()
    this.run = undefined
    run.ended.resolve()
    this.onChange()
  }

  private follow(run: Run, event: RunEvent): void {
    if (event.type === 'result') {
      const { error, exitCode, signal, state } = event.task
      const ending = exitCode === undefined ? (signal ?? state) : `exit code ${exitCode}`
      run.end(this.failure(run, error ?? `its command ended with ${ending}`))
    }
    if (event.type !== 'state') return
    run.taskId = event.taskId
    const hasRun = run.state === 'running' || run.state === 'ready'
    if (!hasRun) run.state = event.state === 'running' || event.state === 'queued' ? event.state : 'placing'
    // The next request starts the server again, instead of the fallback of its task.
    else if (event.state === 'fallback') run.end(this.refusal('the task of its server has lost its lease'))
    this.onChange()
  }

  private async untilReady(run: Run, client: ModelServer): Promise<void> {
    const { scheduler } = this.context
    const begin = scheduler.now()
    while (!(run.state === 'running' && (await client.isReady()))) {
      const waitedMs = scheduler.now() - begin
      if (run.state === 'queued' && waitedMs > QUEUED_MS) run.end(this.refusal('its server waits for a GPU'))
      if (waitedMs > LIMITS.modelStartMsMax)
        run.end(this.failure(run, `it has not become ready at ${client.address}`))
      if (run.isEnding) return
      await sleep(scheduler, READY_CHECK_MS)
    }
    run.state = 'ready'
    run.ready.resolve(client)
    this.onChange()
  }

  private failure({ taskId }: Run, why: string): CodedError {
    return new CodedError('models.not_started', {
      model: this.id,
      node: this.context.self,
      taskId: taskId ?? 'ID',
      why: why.slice(0, LIMITS.modelNameCharsMax),
    })
  }
}
