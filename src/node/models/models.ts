/** Switches models on and off. While they are off, none of their other code is loaded. */
import type { Duplex } from 'node:stream'
import { CodedError, encode, type PeerId } from '../../base/index.ts'
import { loadModelsToken, type ModelsConfig, SETTINGS, writeSettings } from '../config/index.ts'
import type { ModelsRequest, ModelsView } from '../control/views/models-view.ts'
import { barred } from '../forward/forward-rules.ts'
import type { StopTimer } from '../transport/ports.ts'
import type { ModelsContext } from './context.ts'
import type { RunningModels } from './running-models.ts'

const OFF: ModelsView = { enabled: false, share: false, urls: [], models: [], waiting: 0, warnings: [] }

const LISTEN_RETRY_MS = 2000

interface ModelsInit {
  readonly dataDir: string
  /** Loads the settings as at the start. */
  readonly readConfig: () => ModelsConfig
}

export class Models {
  private readonly context: ModelsContext
  private readonly init: ModelsInit
  private running: RunningModels | undefined
  private stopRetry: StopTimer | undefined
  /** Changes of the settings happen one after the other. */
  private changing: Promise<unknown> = Promise.resolve()

  constructor(context: ModelsContext, init: ModelsInit) {
    this.context = context
    this.init = init
    context.rpc.handle('models.clear', async (user, body) => {
      const owner = context.transport.self
      const mayRunHere =
        user === owner ||
        (context.config.remote.lends && barred(context, 'models', { user, owner }, false) === undefined)
      if (mayRunHere) this.running?.clear(body)
      return encode({})
    })
    context.rpc.handle(
      'models.list',
      async (from, body) => this.shared?.listFor(from, body) ?? encode({ offers: [] }),
    )
  }

  /** For the node's record. */
  get version(): number | undefined {
    return this.shared?.own.version
  }

  get urls(): readonly string[] {
    return this.running?.address.listeners.urls ?? []
  }

  get warnings(): readonly string[] {
    return this.running === undefined ? [] : [...this.running.failures, ...this.running.own.lastingFaults()]
  }

  /** Takes a stream on which another node sends requests. */
  serve(from: PeerId, stream: Duplex): void {
    if (this.shared === undefined) stream.destroy()
    else this.shared.served.serve(from, stream)
  }

  /** Follows these settings. @throws CodedError `config.invalid` */
  follow(config: ModelsConfig): Promise<void> {
    return this.inTurn(() => this.change(config))
  }

  async stop(): Promise<void> {
    await this.changing
    this.stopRetry?.()
    this.running?.stop()
    this.running = undefined
  }

  /** As `NodeControl.models`. */
  async control({ model, enabled, share }: ModelsRequest): Promise<ModelsView> {
    const refusal = share === true ? this.refusalToShare() : undefined
    if (refusal !== undefined) throw refusal
    if (enabled !== undefined) await this.write(SETTINGS.modelsEnabled.key, enabled)
    if (share !== undefined) await this.write(SETTINGS.modelsShare.key, share)
    if (this.running === undefined && model !== undefined) throw new CodedError('models.off')
    return this.running?.view(model) ?? OFF
  }

  private inTurn(change: () => Promise<void>): Promise<void> {
    const changed = this.changing.then(change).finally(() => {
      this.stopRetry?.()
      // An address may appear later, such as that of Docker's bridge or of a VPN.
      if (this.running !== undefined && this.running.failures.length > 0)
        this.stopRetry = this.context.scheduler.after(
          LISTEN_RETRY_MS,
          () => void this.inTurn(async () => this.running?.listen()),
        )
    })
    this.changing = changed.catch(() => undefined)
    return changed
  }

  private get shared(): RunningModels | undefined {
    return this.running?.config.share === true ? this.running : undefined
  }

  /** The roles that may lend a machine may share its models. */
  private refusalToShare(): CodedError | undefined {
    return this.context.rights.refusalHere('control', 'POST /v1/lend')
  }

  private write(key: string, on: boolean): Promise<void> {
    const { dataDir, readConfig } = this.init
    // A file with a mistake is reported and not changed.
    readConfig()
    writeSettings(dataDir, { [key]: on })
    return this.follow(readConfig())
  }

  private async change(given: ModelsConfig): Promise<void> {
    const config = { ...given, share: given.share && this.refusalToShare() === undefined }
    if (config.enabled || config.share) {
      const token = loadModelsToken(process.env)
      const { RunningModels } = await import('./running-models.ts')
      this.running ??= new RunningModels(this.context, config)
      await this.running.follow(config, token)
    } else if (this.running !== undefined) {
      this.running.served.refuse()
      this.running.stop()
      this.running = undefined
    } else return
    this.context.refreshRecord()
  }
}
