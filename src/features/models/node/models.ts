import { CodedError } from '../../../base/index.ts'
import {
  disableSettingAfterError,
  readSecretFile,
  trimToUndefined,
  writeSettings,
} from '../../../node/config/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import { findAdminOrderAccessError, type StopTimer } from '../../../node/index.ts'
import { SerialQueue } from '../../../os/index.ts'
import type { PullHandler } from '../http/pull.ts'
import { MODELS_SETTINGS, type ModelsConfig } from '../settings.ts'
import type { ModelsRequest, ModelsView } from '../spec.ts'
import type { ModelsContext } from './context.ts'
import { CLEAR_GPUS, LIST_MODELS, MODELS_STREAM } from './messages.ts'
import type { ModelProxyRuntime } from './running-models.ts'
import { serveHelpers } from './started/helper-requests.ts'

const OFF: ModelsView = { enabled: false, share: false, urls: [], models: [], waiting: 0, warnings: [] }

const LISTEN_RETRY_MS = 2000

interface ModelsInit {
  readonly dataDir: string
  /** Reloads the settings in the same way as at startup. */
  readonly readConfig: () => ModelsConfig
  readonly sharesAtStart: boolean
  readonly pull?: PullHandler
}

export class Models {
  private readonly context: ModelsContext
  private readonly init: ModelsInit
  private running: ModelProxyRuntime | undefined
  private stopRetry: StopTimer | undefined
  /**
   * The `models_version` to advertise while the node starts or stops. Without it, peers would treat its models as unknown during a
   * restart, and no request would wake the machine.
   */
  private versionAtRest: number | undefined
  /** The promise chain that serialises changes of the settings. */
  private readonly changes = new SerialQueue()

  constructor(context: ModelsContext, init: ModelsInit) {
    this.context = context
    this.init = init
    this.versionAtRest = init.sharesAtStart ? 0 : undefined
    context.rpc.handle(CLEAR_GPUS, ({ uuids }, user) => {
      const owner = context.transport.self
      const mayRunHere =
        user === owner ||
        (context.config.remote.lends &&
          findAdminOrderAccessError(context, 'models', { user, owner }, false) === undefined)
      if (mayRunHere) this.running?.own.sharing.clear(uuids)
      return {}
    })
    context.rpc.handle(LIST_MODELS, async ({ looks: pollsServers }, from) => {
      // While starting or stopping, fail instead of returning an empty list, so that the caller keeps its cached list.
      if (this.versionAtRest !== undefined)
        throw new CodedError('models.refused', {
          node: context.self,
          why: 'its node is starting or stopping',
        })
      const own = this.shared?.own
      if (pollsServers) await own?.scan()
      return own === undefined ? { offers: [] } : { offers: own.offers(from), loading: own.loading }
    })
    serveHelpers(context, { own: () => this.running?.own, isSharing: () => this.isSharing })
    context.streams.handle(MODELS_STREAM, (from, stream) => {
      if (this.shared === undefined) stream.destroy()
      else this.shared.served.serve(from, stream)
    })
  }

  /** The value of `models_version` in the node's record. */
  get version(): number | undefined {
    return this.shared?.own.version ?? this.versionAtRest
  }

  get isSharing(): boolean {
    return this.shared !== undefined
  }

  /** Polls the servers of this machine. */
  scan(): void {
    void this.running?.own.scan()
  }

  get urls(): readonly string[] {
    return this.running?.proxy.listeners.urls ?? []
  }

  get warnings(): readonly string[] {
    return this.running === undefined ? [] : [...this.running.failures, ...this.running.own.lastingFaults()]
  }

  /** Applies these settings. @throws CodedError `config.invalid` */
  follow(config: ModelsConfig): Promise<void> {
    return this.inTurn(() => this.change(config))
  }

  async stop(): Promise<void> {
    await this.changes.settled
    this.versionAtRest = this.version
    this.stopRetry?.()
    const { running } = this
    running?.stop(new CodedError('node.stopping'))
    this.running = undefined
    await running?.own.leftHelpers()
  }

  /** Answers the control call `models`. */
  async control({ model, enabled, share }: ModelsRequest): Promise<ModelsView> {
    const refusal = share === true ? this.refusalToShare() : undefined
    if (refusal !== undefined) throw refusal
    if (enabled !== undefined) await this.write('enabled', enabled)
    if (share !== undefined) await this.write('share', share)
    if (this.running === undefined && model !== undefined) throw new CodedError('models.off')
    return this.running?.view(model) ?? OFF
  }

  private inTurn(change: () => Promise<void>): Promise<void> {
    return this.changes.run(() =>
      change().finally(() => {
        this.stopRetry?.()
        // Retry the addresses that could not be bound: a Docker bridge or VPN address may appear later.
        if (this.running !== undefined && this.running.failures.length > 0)
          this.stopRetry = this.context.scheduler.after(
            LISTEN_RETRY_MS,
            () => void this.inTurn(async () => this.running?.listen()),
          )
      }),
    )
  }

  private get shared(): ModelProxyRuntime | undefined {
    return this.running?.config.share === true ? this.running : undefined
  }

  /** Returns an error if this node's role may not share models. Sharing needs the same roles as lending. */
  private refusalToShare(): CodedError | undefined {
    return this.context.rights.refusalHere(CORE_CALLS.lend.roles)
  }

  private async write(field: 'enabled' | 'share', on: boolean): Promise<void> {
    const { dataDir, readConfig } = this.init
    const { key } = field === 'enabled' ? MODELS_SETTINGS.modelsEnabled : MODELS_SETTINGS.modelsShare
    try {
      readConfig()
      writeSettings(dataDir, { [key]: on })
    } catch (thrown) {
      if (on) throw thrown
      await this.inTurn(async () => this.running && this.change({ ...this.running.config, [field]: false }))
      throw disableSettingAfterError(thrown, dataDir, key)
    }
    await this.follow(readConfig())
  }

  private async change(given: ModelsConfig): Promise<void> {
    const config = { ...given, share: given.share && this.refusalToShare() === undefined }
    if (config.enabled || config.share) {
      // The proxy needs a token to listen beyond loopback.
      const token =
        trimToUndefined(process.env['POPULI_MODELS_TOKEN']) ??
        readSecretFile('POPULI_MODELS_TOKEN_FILE', process.env)
      const { ModelProxyRuntime } = await import('./running-models.ts')
      this.running ??= new ModelProxyRuntime(this.context, config, this.init.pull)
      this.versionAtRest = undefined
      await this.running.follow(config, token)
    } else if (this.running !== undefined || this.versionAtRest !== undefined) {
      this.running?.served.refuse()
      this.running?.stop(new CodedError('models.off'))
      this.running = undefined
      this.versionAtRest = undefined
    } else return
    this.context.refreshRecord()
  }
}
