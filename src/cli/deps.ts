import type { CodedError } from '../base/index.ts'
import type { ConfigFlags } from '../node/config/index.ts'
import type {
  Calls,
  Client,
  LendView,
  StatusView,
  SwitchesView,
  SwitchRequest,
} from '../node/control/index.ts'
import type { AsideFolder } from '../node/index.ts'
import type { RebuildReport, StoreReport } from '../store/index.ts'
import type { Membership } from './render/role.ts'
import type { ServiceManager } from './service/service-manager.ts'

/** The functions of the node that the commands call. Tests replace them. */
export interface CliDeps {
  readonly version: string
  /** @throws CodedError `store.exists`, `input.invalid` */
  init(options: NewNode): Promise<EnrolledNode>
  /** @throws CodedError `enrol.…`, `store.exists`, `input.invalid` */
  join(
    options: NewNode & { readonly invite: string; readonly onWait?: (reason: CodedError) => void },
  ): Promise<EnrolledNode>
  /** An invite for three words, from the machine that shows them. @param options.at its address. @throws CodedError `enrol.…`, `store.exists`, `input.invalid` */
  inviteForWords(options: { dataDir: string; words: string; at: string | undefined }): Promise<string>
  /** @throws CodedError `store.absent`, `store.in_use`, `net.port_in_use`, `config.…` */
  start(options: { dataDir: string; flags: ConfigFlags }): Promise<CliNode>
  /** `populi lend` while no node runs. @throws CodedError `store.absent`, `config.…` */
  lendAtRest(options: { dataDir: string; on: boolean | undefined }): Promise<LendView>
  /** `populi switch` while no node runs. @throws CodedError `store.absent`, `config.…`, `switch.…` */
  switchAtRest(dataDir: string, request: SwitchRequest): Promise<SwitchesView>
  /** @throws CodedError `store.absent`, `store.in_use` */
  checkStore(dataDir: string): Promise<StoreReport>

  /** @throws CodedError `store.absent`, `store.in_use`, `store.write_failed`, `store.sound`, `store.needs_this_vote` */
  rejoinStore(dataDir: string, options: { force: boolean }): Promise<RebuildReport>

  /** The machine of a stopped node, and the others of its mesh; `undefined` when the folder belongs to no mesh. */
  machineAtRest(dataDir: string): Promise<{ nodeId: string; others: readonly string[] } | undefined>
  /** Moves the data of a stopped node away; `undefined` when there are none. @throws CodedError `store.write_failed`, `store.other_account` */
  setAside(dataDir: string): Promise<AsideFolder | undefined>
  /** A client for the node that uses `dataDir`. It connects at each call, so creating it never fails. */
  connect<Of extends Calls>(dataDir: string, calls: Of): Client<Of>
  /** Whether a process has the store of the data directory open. */
  isInUse(dataDir: string): Promise<boolean>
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
  ): Promise<void>
  /** The node as a background service of this account. */
  readonly service: ServiceManager
}

interface NewNode {
  readonly dataDir: string
  readonly nodeId: string | undefined
  /** Settings that are kept in `populi.toml`. */
  readonly settings?: ConfigFlags
}

export interface EnrolledNode extends Membership {
  readonly nodeId: string
  readonly scopeId: string
  readonly peerId: string
  readonly dataDir: string
}

export interface CliNode {
  readonly ready: StatusView
  /** Resolves when the node has stopped, and rejects if it stopped because of an error. */
  readonly stopped: Promise<void>
  stop(): Promise<void>
}
export type { RebuildReport, StoreReport } from '../store/index.ts'
