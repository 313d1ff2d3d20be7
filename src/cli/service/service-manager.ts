import type { CodedError } from '../../base/index.ts'

/** Runs the node as a background service that starts at boot and restarts after a failure. An account has at most one such service. Tests substitute a fake. */
export interface ServiceManager {
  /** Why this account cannot have a service on this machine; `undefined` if it can. */
  blocker(): CodedError | undefined
  /**
   * Installs and starts the service for the node in `dataDir`, or updates an installed service. Resolves when the node is ready.
   * @throws CodedError the error from `blocker`, `store.absent`, `config.…`, `service.other_folder`, `service.node_runs`,
   * `service.not_started`
   */
  install(dataDir: string): Promise<InstalledService>
  /** The service's status, or `undefined` if no service is installed. */
  status(): Promise<ServiceView | undefined>
  /** Checks that the node would be able to restart. @throws CodedError `config.…`, `store.…` */
  check(dataDir: string): Promise<void>
  /** Resolves when the node is ready again. @throws CodedError `service.absent`, `service.not_started` */
  restart(): Promise<ServiceView>
  /** Stops the node gracefully. It starts again at the next boot. */
  stop(): Promise<void>
  /** Stops the node gracefully and removes the service. The data directory is kept. */
  remove(): Promise<void>
}

export interface ServiceView {
  /** `restarting`: the node has failed, and the system will start it again within seconds. */
  readonly state: 'running' | 'starting' | 'restarting' | 'stopping' | 'stopped' | 'failed'
  readonly dataDir: string
  /** The path of the systemd unit or launchd plist. */
  readonly unitPath: string
  readonly pid: number | undefined
  /** When the service came into this state. */
  readonly sinceUnixMs: number | undefined
  /** How often the service was started again after a failure. */
  readonly restarts: number
  /** Why the node is not running although it should be. */
  readonly failure: string | undefined
  /** Whether the node starts with the machine, without a login. */
  readonly startsAtBoot: boolean
  /** The command that shows the log. */
  readonly log: string
}

export interface InstalledService extends ServiceView {
  /** Set if the unit file changed while the node was running. The change takes effect after `populi service restart`. */
  readonly needsRestart: boolean
}
