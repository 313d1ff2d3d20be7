/** A model server of this machine. It counts its requests, because ollama does not tell them, and measures loading times. */
import type { PeerId } from '../../base/index.ts'
import {
  type AnswerSink,
  type Cancel,
  type ModelCall,
  type ModelServer,
  runsModel,
  type ServerModel,
} from '../../models/index.ts'
import type { ModelsContext } from './context.ts'

/** Counts for a model until its loading was measured. */
const USUAL_LOAD_MS = 5000

export abstract class OwnServer {
  readonly id: string
  abstract readonly kind: string
  abstract readonly models: readonly ServerModel[]
  protected readonly context: ModelsContext
  protected readonly onChange: () => void
  private readonly open = new Set<{ readonly from: PeerId; readonly name: string }>()
  private readonly loadTimes = new Map<string, number>()

  constructor(context: ModelsContext, id: string, onChange: () => void) {
    this.context = context
    this.id = id
    this.onChange = onChange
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
    sink: AnswerSink,
    cancel: Cancel,
  ): Promise<void> {
    const { scheduler } = this.context
    const request = { from, name }
    const begin = scheduler.now()
    const loads = !isLoaded && runsModel(call.path)
    const head: AnswerSink['head'] = (status, contentType) => {
      // The head of an answer that is no stream comes only after its last token.
      if (loads && status === 200 && !contentType.startsWith('application/json'))
        this.loadTimes.set(name, scheduler.now() - begin)
      if (loads || status === 404) void this.renew()
      sink.head(status, contentType)
    }
    this.open.add(request)
    try {
      await (await this.reach(cancel)).ask(call, { head, data: sink.data }, cancel)
    } catch (thrown) {
      void this.renew()
      throw thrown
    } finally {
      this.open.delete(request)
    }
  }

  abstract close(): void

  /** The client for a request. */
  protected abstract reach(cancel: Cancel): ModelServer | Promise<ModelServer>

  /** Brings `models` up to date. Never rejects. */
  protected abstract renew(): Promise<void>
}
