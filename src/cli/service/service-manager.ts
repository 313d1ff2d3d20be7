import type { CodedError } from '../../base/index.ts'

/**
 * The node as a background service of this account. An account has at most one, which starts with the machine and comes
 * back after a failure. Tests replace it.
 */
export interface ServiceManager {
  /** Why this account cannot have a service on this machine; `undefined` if it can. */
  blocker(): CodedError | undefined
  /**
   * Installs the service for the node in `dataDir` and starts it, or brings an installed service up to date. Resolves
   * when the node is ready.
   * @throws CodedError that of `obstacle`, `store.absent`, `config.…`, `service.other_folder`, `service.node_runs`,
   * `service.not_started`
   */
  install(dataDir: string): Promise<InstalledService>
  /** `undefined`: no service is installed. */
  status(): Promise<ServiceView | undefined>
  /** @throws CodedError `config.…`, `store.…`: the node could not start again. */
  check(dataDir: string): Promise<void>
  /** Resolves when the node is ready again. @throws CodedError `service.absent`, `service.not_started` */
  restart(): Promise<ServiceView>
  /** Stops the node in good order. It starts again at the next boot. */
  stop(): Promise<void>
  /** Stops the node in good order and removes the service. The data directory stays. */
  remove(): Promise<void>
}

export interface ServiceView {
  /** `restarting`: the node has failed, and the system will start it again within seconds. */
  readonly state: 'running' | 'starting' | 'restarting' | 'stopping' | 'stopped' | 'failed'
  readonly dataDir: string
  /** The file that tells the system how to run the node. */
  readonly unitPath: string
  /** The process of the node. */
  readonly pid: number | undefined
  /** When the service came into this state. */
  readonly sinceUnixMs: number | undefined
  /** How often the service was started again after a failure. */
  readonly restarts: number
  /** Why the node does not run, if it should. */
  readonly failure: string | undefined
  /** Whether the node starts with the machine, without a login. */
  readonly startsAtBoot: boolean
  /** The command that shows the log. */
  readonly log: string
}

export interface InstalledService extends ServiceView {
  /** The running node was started by an older unit and uses the new one after `populi service restart`. */
  readonly needsRestart: boolean
}
