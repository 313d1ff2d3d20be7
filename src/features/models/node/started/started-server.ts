/**
 * A server of `[models.start]`. The first request starts it as a task of this node, so it has a lease, its own GPUs and
 * a proven end. It is stopped when it was idle for long, or has to leave its GPU or the memory.
 */

import { LIMITS, MiB, type Resources, type TaskId, toCodedError } from '../../../../base/index.ts'
import type { StopTimer } from '../../../../node/index.ts'
import { type Cancel, freePort, ModelServer, type ServerModel } from '../../http/index.ts'
import { commandWith, type StartedModel } from '../../start-table.ts'
import type { ModelsContext } from '../context.ts'
import { OwnServer } from '../own-server.ts'
import { addressesOf, firstUnused, type Helper, SERVER_ENV, startHelper } from './helper.ts'
import { placeHelpers } from './helper-choice.ts'
import type { MemoryTurns } from './memory-turns.ts'
import { fetchOnce, weightsMib } from './model-files.ts'
import { Run, RunTask } from './run.ts'

export class StartedServer extends OwnServer {
  readonly kind: string
  readonly canUnload = true
  readonly model: StartedModel
  private readonly turns: MemoryTurns
  private run: Run | undefined
  /** The run that has each open request. */
  private readonly runs = new Map<Cancel, Run>()
  private usedAt = 0
  private stopIdleTimer: StopTimer | undefined
  private isClosed = false

  constructor(context: ModelsContext, model: StartedModel, turns: MemoryTurns, onChange: () => void) {
    super(context, model.name, onChange)
    this.model = model
    this.turns = turns
    this.kind = (model.command[0] ?? '').replace(/.*\//, '').slice(0, LIMITS.taskNameCharsMax)
  }

  get models(): readonly ServerModel[] {
    const { name, minVramMib } = this.model
    return [
      {
        name,
        isLoaded: this.run?.stage === 'ready' && !this.run.isLeaving,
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
      id: this.run?.task?.id,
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
    const { stage = 'preparing', isLeaving = false } = this.run ?? {}
    if (stage === 'preparing') return 'stopped'
    return isLoaded ? 'loaded' : isLeaving ? 'stopping' : stage
  }

  override async ask(...request: Parameters<OwnServer['ask']>): Promise<void> {
    const cancel = request[4]
    this.stopIdleTimer?.()
    try {
      await super.ask(...request)
    } catch (thrown) {
      // The server only breaks its connection when it loses a helper.
      const { cause } = this.runs.get(cancel) ?? {}
      throw cancel.reason === undefined && cause?.code === 'models.helper_lost' ? cause : thrown
    } finally {
      const run = this.runs.get(cancel)
      this.runs.delete(cancel)
      run?.requests.delete(cancel)
      if (run?.isLeaving) void run.leave()
      this.used()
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
    while (this.run?.isLeaving) await cancel.race(this.run.ended.promise)
    if (this.isClosed) throw this.refusal('its server was stopped')
    if (this.run === undefined) {
      this.run = new Run(this.context, this.id, this.onChange)
      void this.execute(this.run)
    }
    this.runs.set(cancel, this.run)
    this.run.requests.add(cancel)
    return cancel.race(this.run.ready.promise)
  }

  /** The idle time counts only for a server that is ready, because a client may give up during a long download. */
  private used(): void {
    const { scheduler } = this.context
    this.usedAt = scheduler.now()
    this.stopIdleTimer?.()
    if (this.isIdle && this.run?.stage === 'ready' && !this.run.isLeaving)
      this.stopIdleTimer = scheduler.after(this.model.idleMs, () => void this.unload())
  }

  /** Resolves when nothing of the server is left on this machine. Never rejects. */
  private async execute(run: Run): Promise<void> {
    let client: ModelServer | undefined
    try {
      const helpers = await this.prepare(run)
      const port = await freePort()
      const server = new ModelServer(`127.0.0.1:${port}`)
      client = server
      server.key = this.key
      run.signal.throwIfAborted()
      run.task = new RunTask(run, {
        name: `model ${this.id}`.slice(0, LIMITS.taskNameCharsMax),
        argv: commandWith(this.model.command, port, addressesOf(helpers)),
        ...{ on: this.context.self, demand: { resources: this.task.needs } },
        ...{ cwd: undefined, env: helpers.length > 0 ? SERVER_ENV : {}, timeoutMs: undefined },
      })
      await run.task.untilReady(() => server.isReady(), port)
      const unused = await firstUnused(helpers)
      if (unused !== undefined)
        throw run.task.failure(
          `does not use its helper on ${unused.node}, which may have another version of llama.cpp`,
        )
      run.enter('ready')
      run.ready.resolve(server)
      this.used()
    } catch (thrown) {
      run.end(toCodedError(thrown))
    }
    await run.task?.done
    client?.close()
    this.stopIdleTimer?.()
    this.run = undefined
    run.ended.resolve()
    this.onChange()
  }

  /** Gets the files, the memory and the helpers. */
  private async prepare(run: Run): Promise<readonly Helper[]> {
    const { command, fetch = [], helpers, memoryMib } = this.model
    for (const file of fetch) await fetchOnce(run, file)
    // No other server is stopped for one that finds no helpers.
    const places = helpers === undefined ? [] : await placeHelpers(this.context, this.id, helpers)
    run.enter('starting')
    if (this.task.needs.gpus === 0)
      await this.turns.take({ run, mib: memoryMib ?? (await weightsMib(command)), usedAt: () => this.usedAt })
    run.signal.throwIfAborted()
    return Promise.all(places.map((place) => startHelper(run, place)))
  }
}
