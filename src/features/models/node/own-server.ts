/** A model server of this machine. The class counts open requests, which ollama does not report, and measures loading times. */

import { homedir } from 'node:os'
import {
  CodedError,
  type PeerId,
  type Reason,
  type Resources,
  type TaskId,
  tryOrUndefined,
} from '../../../base/index.ts'
import type { DeviceProcess } from '../../../gpu/index.ts'
import { readSecretFile } from '../../../node/config/index.ts'
import {
  type ModelCall,
  type ModelResponseSink,
  type ModelServerClient,
  type RequestCancellation,
  routeNeedsLoadedModel,
  type ServerModel,
} from '../http/index.ts'
import type { ModelsContext } from './context.ts'

/** The assumed loading time of a model until it has been measured. */
const USUAL_LOAD_MS = 5000

export interface ModelUnavailableReason {
  readonly reason: Reason
  readonly text: string
  /** Set if the only problem is that the machine's owner is using the GPU. Local requests are the owner's, so they may still use it as a last resort. */
  readonly sparesOwner?: boolean
}

export abstract class LocalModelServer {
  readonly id: string
  /** The path of the file with the server's API key. The key never leaves this machine. */
  keyFile: string | undefined
  abstract readonly kind: string
  abstract readonly models: readonly ServerModel[]
  abstract readonly canUnload: boolean
  protected readonly context: ModelsContext
  protected readonly onChange: () => void
  private readonly open = new Set<{ readonly from: PeerId; readonly name: string }>()
  private readonly loadTimes = new Map<string, number>()
  private loads = 0

  constructor(context: ModelsContext, id: string, onChange: () => void) {
    this.context = context
    this.id = id
    this.onChange = onChange
  }

  /** For a server that runs as a task: the required resources, and the task's id while the task exists. */
  get task(): { readonly id: TaskId | undefined; readonly needs: Resources } | undefined {
    return undefined
  }

  /** The API key. The file is read each time, so that a corrected file takes effect at the next poll. */
  protected get key(): string | undefined {
    if (this.keyFile === undefined) return undefined
    const path = this.keyFile
    const key = tryOrUndefined(() =>
      readSecretFile('models.keyFiles', { 'models.keyFiles': path.replace(/^~(?=\/)/, homedir()) }),
    )
    return /^[ -~]+$/.test(key ?? '') ? key : undefined
  }

  /** Why the server cannot take requests at the moment, regardless of GPU availability. */
  get objection(): ModelUnavailableReason | undefined {
    return undefined
  }

  /** Human-readable details of the server's state. */
  get detail(): string | undefined {
    return undefined
  }

  /** Whether the server failed its last poll, in which case it is tried last. */
  get isDoubtful(): boolean {
    return false
  }

  weightsOf(_model: ServerModel): string | undefined {
    return undefined
  }

  get isIdle(): boolean {
    return this.open.size === 0
  }

  /** Whether a model may be loading onto a GPU without the driver showing it yet. */
  get isLoading(): boolean {
    return this.loads > 0
  }

  get hasModel(): boolean {
    return this.isLoading || this.models.some(({ isLoaded }) => isLoaded)
  }

  stateOf({ isLoaded }: ServerModel): string {
    return isLoaded ? 'loaded' : 'on_disk'
  }

  loadMsOf({ name, isLoaded }: ServerModel): number {
    return isLoaded ? 0 : (this.loadTimes.get(name) ?? USUAL_LOAD_MS)
  }

  requestsFor(name: string, except: PeerId): number {
    let count = 0
    for (const request of this.open) if (request.name === name && request.from !== except) count += 1
    return count
  }

  async ask(
    from: PeerId,
    { name, isLoaded }: ServerModel,
    call: ModelCall,
    sink: ModelResponseSink,
    cancel: RequestCancellation,
  ): Promise<void> {
    const { scheduler } = this.context
    const request = { from, name }
    const begin = scheduler.now()
    const loads = !isLoaded && routeNeedsLoadedModel(call.path)
    const answered = Promise.withResolvers<void>()
    let isStale = false
    const head: ModelResponseSink['head'] = (status, contentType) => {
      // Measure the load time only for streamed responses: the headers of other responses arrive after the last token.
      if (loads && status === 200 && !contentType.startsWith('application/json'))
        this.loadTimes.set(name, scheduler.now() - begin)
      isStale = status === 401 || status === 404 || status === 503
      answered.resolve()
      sink.head(status, contentType)
    }
    this.open.add(request)
    if (loads) void this.loadUntil(answered.promise)
    try {
      await (await this.reach(cancel)).ask(call, { head, data: sink.data }, cancel)
    } catch (thrown) {
      isStale = cancel.reason === undefined
      throw thrown
    } finally {
      this.open.delete(request)
      if (isStale) void this.renew()
      answered.resolve()
    }
  }

  /** Whether a process on a GPU belongs to this server. */
  abstract owns(process: DeviceProcess): boolean

  /** Unloads all models. Never rejects. */
  abstract unload(): Promise<void>

  abstract close(): void

  /** Called when the server has been removed from the settings. */
  retire(): void {
    this.close()
  }

  /** Returns the HTTP client for this server, once it can take a request. */
  protected abstract reach(cancel: RequestCancellation): ModelServerClient | Promise<ModelServerClient>

  /** Brings `models` up to date. Never rejects. */
  abstract renew(): Promise<void>

  protected refusal(why: string): CodedError {
    return new CodedError('models.refused', { node: this.context.self, why })
  }

  private async loadUntil(answered: Promise<void>): Promise<void> {
    this.loads += 1
    this.onChange()
    await answered
    await Promise.all([this.renew(), this.context.pollGpus()])
    this.loads -= 1
    this.onChange()
  }
}
