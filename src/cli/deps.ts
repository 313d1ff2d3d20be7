import type { CodedError } from '../base/index.ts'
import type { ConfigFlags } from '../node/config/index.ts'
import type {
  Calls,
  Client,
  LendingStatusView,
  StatusView,
  SwitchesView,
  SwitchRequest,
} from '../node/control/index.ts'
import type { checkInviteMatchesMesh } from '../node/identity/index.ts'
import type {
  ArchivedFolder,
  checkStore,
  endSurvivingTasks,
  exchangeWordsForInvite,
  isStoreInUse,
  readStoppedNodeInfo,
  resetStoreForRejoin,
} from '../node/index.ts'
import type { RoleWithExpiry } from './render/role.ts'
import type { ServiceManager } from './service/service-manager.ts'

/** The functions of the node that the commands call. Tests replace them. */
export interface CliDeps {
  readonly version: string
  readonly inviteForWords: typeof exchangeWordsForInvite
  readonly checkStore: typeof checkStore
  readonly rejoinStore: typeof resetStoreForRejoin
  readonly machineAtRest: typeof readStoppedNodeInfo
  readonly isInUse: typeof isStoreInUse
  readonly endSurvivingTasks: typeof endSurvivingTasks
  readonly checkOwnInvite: typeof checkInviteMatchesMesh
  /** @throws CodedError `store.absent`, `node.left`, `node.ended`, `store.…` */
  readMembership(dataDir: string): Promise<LocalMembership>
  /** Saves settings to `populi.toml` while no node runs. @returns their keys. @throws CodedError `config.…` */
  keepSettings(dataDir: string, settings: ConfigFlags): Promise<readonly string[]>
  /** @throws CodedError `store.exists`, `input.invalid` */
  init(options: NewNode): Promise<EnrolledNode>
  /** @throws CodedError `enrol.…`, `store.exists`, `input.invalid` */
  join(
    options: NewNode & { readonly invite: string; readonly onWait?: (reason: CodedError) => void },
  ): Promise<EnrolledNode>
  /** @throws CodedError `store.absent`, `store.in_use`, `net.port_in_use`, `config.…` */
  start(options: { dataDir: string; flags: ConfigFlags }): Promise<StartedNodeHandle>
  /** Reads or changes the `populi lend` setting of a stopped node. @throws CodedError `store.absent`, `config.…` */
  lendAtRest(options: { dataDir: string; on: boolean | undefined }): Promise<LendingStatusView>
  /** Reads or changes the kill switches of a stopped node. @throws CodedError `store.absent`, `config.…`, `switch.…` */
  switchAtRest(dataDir: string, request: SwitchRequest): Promise<SwitchesView>
  /** Archives the data directory of a stopped node; `undefined` when it has no data. @throws CodedError `store.write_failed`, `store.other_account` */
  archiveDataDir(dataDir: string): Promise<ArchivedFolder | undefined>
  /** Creates a client for the node in `dataDir`. Never fails, because it connects per call. `agent` is the caller's name in the audit log. */
  connect<Of extends Calls>(dataDir: string, calls: Of, silenceMsMax?: number, agent?: string): Client<Of>
  /**
   * Starts `populi` with these arguments in the background, and resolves when its node is ready.
   * @param logPath the file to which its log is appended.
   * @param signal ends the node while it is starting.
   * @param env replaces the environment of this process.
   * @throws CodedError the reason why it did not start
   */
  startDetached(
    argv: readonly string[],
    logPath: string,
    signal: AbortSignal,
    env?: NodeJS.ProcessEnv,
    cwd?: string,
  ): Promise<void>
  /** Starts a process that restarts the node when the task in which this program runs has ended. */
  restartAfterTask(dataDir: string): Promise<void>
  /** Manages the systemd or launchd service that runs the node for this account. */
  readonly service: ServiceManager
}

interface NewNode {
  readonly dataDir: string
  readonly nodeId: string | undefined
  /** Settings that are kept in `populi.toml`. */
  readonly settings?: ConfigFlags
}

export interface EnrolledNode extends RoleWithExpiry {
  readonly nodeId: string
  readonly scopeId: string
  readonly peerId: string
  readonly dataDir: string
}

export interface LocalMembership extends EnrolledNode {
  readonly isFounder: boolean
}

export interface StartedNodeHandle {
  readonly ready: StatusView
  /** Resolves when the node has stopped, and rejects if it stopped because of an error. */
  readonly stopped: Promise<void>
  stop(): Promise<void>
}
