import type { StopBudget } from '../../authority/index.ts'
import {
  type Clock,
  type CodedError,
  type ExecutionId,
  type Logger,
  type PeerId,
  present,
  type Reason,
  type Resources,
} from '../../base/index.ts'
import type {
  DeviceFile,
  Execution,
  ExecutionSpec,
  FunctionSpec,
  LoginPath,
  OutputReader,
} from '../../exec/index.ts'
import type { AdminState } from '../../membership/index.ts'
import type { Command, FilesProgress, OfferRecord, Outcome, OutputLogs, Pull } from '../../task/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventSources } from '../events/event-sources.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import type { TaskLink } from '../transport/task-link.ts'
import type { GroupSeats } from './group-seats.ts'
import type { OfferJournal } from './offer-journal.ts'

/** Runs commands: the guardian, or its replacement in a simulation. */
export interface Executor {
  run(spec: ExecutionSpec, onOutput: OutputReader): Execution
}

/** The images of this machine's container engine. */
export interface ContainerImages {
  /** Pulls the image if it is missing. @returns its id. @throws CodedError `container.*` */
  fetch(image: string, report: (pull: Pull) => void, signal: AbortSignal): Promise<string>
}

/** Runs the functions that the embedding program has registered at this node. */
export interface FunctionExecutor {
  readonly names: readonly string[]
  /** @param spec names one of `names`. @throws CodedError `limit.exceeded` */
  run(spec: FunctionSpec, onOutput: OutputReader): Execution
}

/** For a node that no program embeds. */
export const NO_FUNCTIONS: FunctionExecutor = {
  names: [],
  run: ({ name }) => present<Execution>(undefined, `function ${name}`),
}

/** Assigns the GPUs of this machine to attempts. */
export interface TaskDevices {
  /** Settles when the facts for `take` are up to date; `undefined`: there is nothing to wait for. */
  renewFor?(record: OfferRecord): Promise<void> | undefined
  /**
   * @returns the reason why the attempt cannot have the devices that its task needs; `undefined`: it holds them until
   * `giveBack`.
   */
  take(record: OfferRecord): Reason | undefined
  /** The devices are free of the attempt, or are withheld. */
  giveBack(execution: ExecutionId): void
  /** Variables that make the command see its devices and no others. @param asked those that it would have otherwise. */
  environmentOf(
    execution: ExecutionId,
    asked?: Readonly<Record<string, string>>,
  ): Readonly<Record<string, string>>
  /** The files of its AMD GPUs, which a container or a sandbox must show. */
  deviceFilesOf?(execution: ExecutionId): readonly DeviceFile[]
}

/** ROCm counts only the GPUs whose files it finds, so in a container or a sandbox the task's own have the first positions. */
export function amongOwnDevices(env: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const positions = env['HIP_VISIBLE_DEVICES']
  return positions && env['ROCR_VISIBLE_DEVICES'] ? { ...env, ROCR_VISIBLE_DEVICES: positions } : env
}

/** For a machine without GPUs. */
export const NO_DEVICES: TaskDevices = {
  take: ({ resources }) => ((resources?.gpus ?? 0) > 0 ? 'gpu_missing' : undefined),
  giveBack: () => undefined,
  environmentOf: () => ({}),
}

/** The folders that are uploaded with commands. */
export interface TaskFiles {
  /** Makes the copy of the submitter's folder equal to it. @returns sentences for the user where it is not. @throws CodedError */
  bring(
    record: OfferRecord,
    report: (progress: FilesProgress) => void,
    signal: AbortSignal,
  ): Promise<readonly string[]>
  /**
   * The command as it runs in the copy of the folder; unchanged for one without files.
   * @param around the task inside which it runs, whose folder it then shares.
   */
  inFolder(record: OfferRecord, around: OfferRecord | undefined, command: Command): Command
  /** What the command must be able to write: its copy, and the file with the state of its setup. */
  foldersOf(record: OfferRecord): readonly string[]
  /**
   * Keeps what the command has made or changed until its submitter has it. Called when nothing of the command is left.
   * @param signal ends further tries, because the task may run elsewhere.
   * @throws CodedError when a disk stays full, …
   */
  collect(
    record: OfferRecord,
    end: Pick<Outcome, 'cause' | 'exitCode'>,
    signal: AbortSignal,
  ): Promise<Outcome['files']>
  /** The same when nobody wants what the command has made. */
  leave(record: OfferRecord): Promise<void>
}

/** Runs on the worker just before a command starts. @throws CodedError, which fails the attempt */
export type Prestart = (task: {
  readonly execution: ExecutionId
  readonly submitter: PeerId
  readonly resources: Resources
}) => {
  /** These override the variables of the task. */
  readonly env?: Readonly<Record<string, string>>
  /** Folders that a container or a sandbox mounts. */
  readonly folders?: readonly string[]
  /** Called when the command has ended, or has failed to start. */
  readonly cleanUp?: () => void
}

/** For a node without the feature `files`, such as one in a simulation. */
export const NO_FILES: TaskFiles = {
  bring: async () => [],
  inFolder: (_record, _around, command) => command,
  foldersOf: () => [],
  collect: async () => undefined,
  leave: async () => undefined,
}

/** The parts of the node that all attempts share. */
export interface WorkerContext {
  readonly executor: Executor
  /** Absent in a simulation. */
  readonly images?: ContainerImages | undefined
  /** Absent in a simulation, and when the owner has set `PATH`. */
  readonly loginPath?: Pick<LoginPath, 'refresh' | 'markStale'> | undefined
  readonly isGuest?: (submitter: PeerId) => boolean
  /** The last change to a command before it starts. @throws CodedError */
  readonly confine?: (record: OfferRecord, spec: ExecutionSpec) => ExecutionSpec
  readonly functions: FunctionExecutor
  readonly devices: TaskDevices
  readonly reservations: { readonly hasWorkAhead: boolean }
  readonly files: () => TaskFiles
  readonly prestartHooks?: () => readonly Prestart[]
  readonly config: Pick<NodeConfig, 'paths' | 'bindsTasks' | 'commandsEnv' | 'runsNoCommands'>
  readonly groups?: GroupSeats
  readonly authority: AuthorityClient
  readonly journal: OfferJournal
  /** Output of detached attempts, by execution id. */
  readonly outputs: OutputLogs
  readonly transport: Transport
  readonly link: TaskLink
  readonly clock: Clock
  /** The number of this run of the node; higher than in every earlier run. */
  readonly life: number
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly events: EventSources
  /** See `Absences`. */
  readonly sleptMs: () => number | undefined
  readonly driftRatio: number
  readonly stopBudget: StopBudget
  readonly leaseTtlMs: number
  /** How the known admin orders affect this node. */
  readonly adminState: () => AdminState
  /** The running attempt with this execution, if that submitter may enter it. */
  readonly taskAround: (execution: string, submitter: PeerId) => OfferRecord | undefined
  readonly fatal: (error: CodedError) => void
}

/**
 * Time between KILL and the proof that nothing is left. It is enough to read the process table a few times on a busy
 * machine.
 */
export const PROOF_MS = 250
