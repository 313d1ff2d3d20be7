import type { StopBudget } from '../../authority/index.ts'
import {
  type Clock,
  type CodedError,
  type ExecutionId,
  type Logger,
  type PeerId,
  present,
  type Reason,
} from '../../base/index.ts'
import type {
  DeviceFile,
  Execution,
  ExecutionSpec,
  FunctionSpec,
  ImageBuild,
  ImageRequest,
  LoginShellPathCache,
  OutputReader,
  ResolvedImage,
  SurvivingCommandControl,
} from '../../exec/index.ts'
import type { AdminState } from '../../membership/index.ts'
import type { PlacementGpu } from '../../placement/index.ts'
import type {
  GpuShortage,
  ImagePullProgress,
  InterruptionExplainer,
  OfferRecord,
  Outcome,
  OutputLogs,
  StopCause,
  WorkerTask,
} from '../../task/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventRecorder } from '../events/event-sources.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import type { TaskMessageChannel } from '../transport/task-link.ts'
import type { OfferJournal } from './offer-journal.ts'
import type { WorkerRankRegistry } from './rank-registry.ts'
import type { AttemptStep, StepInit } from './steps/step.ts'

/** Runs commands: the guardian, or its replacement in a simulation. */
export interface Executor {
  run(spec: ExecutionSpec, onOutput: OutputReader): Execution
}

/** The images of this machine's container engine. */
export interface ContainerImages {
  /** The name of this node, for the commands in hints. */
  readonly node: string
  /** Pulls the image if it is missing. @throws CodedError `container.*` */
  fetch(
    request: ImageRequest,
    report: (pull: ImagePullProgress) => void,
    signal: AbortSignal,
  ): Promise<ResolvedImage>
  findBuild(image: string, engine?: ResolvedImage['engine']): Promise<ImageBuild | undefined>
  /** @returns warning lines about the named paths to mount. @throws CodedError `container.no_path` */
  checkPaths(paths: readonly string[]): Promise<string>
  /** @returns a warning line if the command cannot run as the user of the image. @throws CodedError `container.engine_failed` */
  checkUser(image: ResolvedImage, isGuest: boolean, signal: AbortSignal): Promise<string>
  /** Whether a container with one NVIDIA GPU also sees the others, as under WSL. */
  showsAllGpus(): boolean
}

export interface ContainerVolumes {
  /** @param key see `ContainerSpec.volumeKey`. @throws CodedError `container.*` */
  removeVolumes(key: string): Promise<void>
}

/** Runs the functions that the embedding program has registered at this node. */
export interface FunctionExecutor {
  readonly names: readonly string[]
  /** @param spec names one of `names`. @throws CodedError `limit.exceeded` */
  run(spec: FunctionSpec, onOutput: OutputReader): Execution
}

/** An executor without functions, for a node that is not embedded in a program. */
export const NO_FUNCTIONS: FunctionExecutor = {
  names: [],
  run: ({ name }) => present<Execution>(undefined, `function ${name}`),
}

/** Assigns the GPUs of this machine to attempts. */
export interface TaskGpuAllocator {
  /** Settles when the GPU state that `take` reads is up to date; `undefined` if there is nothing to wait for. */
  renewFor?(record: OfferRecord): Promise<void> | undefined
  list(): readonly PlacementGpu[]
  /** Assigns devices to the attempt until `giveBack`. @returns the reason if they are unavailable, otherwise `undefined`. */
  take(record: OfferRecord, among: readonly PlacementGpu[]): Reason | undefined
  /** Releases the attempt's GPUs. Each then becomes free, unless it has to be withheld from other tasks. */
  giveBack(execution: ExecutionId): void
  uuidsOf?(execution: ExecutionId): readonly string[]
  namesOf?(execution: ExecutionId): string[]
  hasLostGpu?(execution: ExecutionId): boolean
  /** The cards of a command that has run out of their memory. */
  describeShortage?(execution: ExecutionId): GpuShortage | undefined
  /** Assigns the devices that the attempt had before this node restarted. */
  resume?(record: OfferRecord, uuids: readonly string[]): void
  /** Variables that restrict the command to its own devices. @param asked the variables that the command would otherwise get. */
  environmentOf(
    execution: ExecutionId,
    asked?: Readonly<Record<string, string>>,
  ): Readonly<Record<string, string>>
  /** The device files of the execution's AMD GPUs, which a container or a sandbox must expose. */
  deviceFilesOf?(execution: ExecutionId): readonly DeviceFile[]
}

/**
 * CUDA numbers only the cards whose device files it can open, so where the others are hidden, `3,1` becomes `1,0`. A container engine
 * still sees all cards, so its variable gets the uuids, which mean the same to both.
 */
export function renumberCudaDevices(
  env: Readonly<Record<string, string>>,
  uuids: readonly string[],
): Readonly<Record<string, string>> {
  const given = env['CUDA_VISIBLE_DEVICES'] ?? ''
  if (!/^\d+(,\d+)*$/.test(given)) return env
  const indices = given.split(',').map(Number)
  const ranks = indices.map((index) => indices.filter((other) => other < index).length)
  return { ...env, CUDA_VISIBLE_DEVICES: ranks.join(), NVIDIA_VISIBLE_DEVICES: uuids.join() }
}

/** ROCm numbers only the GPUs whose device files it finds, so in a container or a sandbox the task's GPUs start at index 0. */
export function renumberRocmDevices(env: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const positions = env['HIP_VISIBLE_DEVICES']
  return positions && env['ROCR_VISIBLE_DEVICES'] ? { ...env, ROCR_VISIBLE_DEVICES: positions } : env
}

/** For a machine without GPUs. */
export const NO_GPU_ALLOCATOR: TaskGpuAllocator = {
  list: () => [],
  take: ({ resources }) => ((resources?.gpus ?? 0) > 0 ? 'gpu_missing' : undefined),
  giveBack: () => undefined,
  environmentOf: () => ({}),
}

/** The copies of uploaded folders that no step looks after, because their attempts are over. */
export interface IdleCopies {
  /** Stores the files of a command that has terminated while no node ran. Never rejects. */
  recover(record: OfferRecord): Promise<Outcome['files']>
  /** Collects the results of a task with `--restart always` that has ended, and frees its copy. */
  release(task: Pick<OfferRecord, 'taskId' | 'idempotencyKey'>): Promise<void>
}

/** The parts of the node that all attempts share. */
export interface WorkerContext {
  readonly executor: Executor
  /** Lets commands keep running across a node restart. If absent, every command ends when the node stops. */
  readonly survivors?: SurvivingCommandControl | undefined
  /** Pulls container images. Absent in a simulation. */
  readonly images?: ContainerImages | undefined
  /** Provides the `PATH` of the owner's login shell. Absent in a simulation, or if the owner has configured `PATH`. */
  readonly loginPath?: Pick<LoginShellPathCache, 'refresh' | 'markStale'> | undefined
  readonly isGuest?: (submitter: PeerId) => boolean
  /** Confines a command, as the last step before it starts. @throws CodedError */
  readonly confine?: (record: WorkerTask, spec: ExecutionSpec) => ExecutionSpec
  readonly functions: FunctionExecutor
  readonly devices: TaskGpuAllocator
  readonly reservations: { readonly hasWorkAhead: boolean }
  readonly idleCopies: () => IdleCopies | undefined
  readonly listFeatureSteps: (init: StepInit) => readonly AttemptStep[]
  readonly config: NodeConfig
  readonly groups?: WorkerRankRegistry
  readonly authority: AuthorityClient
  readonly journal: OfferJournal
  /** Output of detached attempts, by execution id. */
  readonly outputs: OutputLogs
  readonly transport: Transport
  readonly link: TaskMessageChannel
  readonly clock: Clock
  /** The node's incarnation number, which rises with every restart. */
  readonly life: number
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly events: EventRecorder
  /** Absent in a simulation. */
  readonly explainInterruption?: InterruptionExplainer | undefined
  /** How long this machine was recently suspended, if at all (see `SuspendDetector.recentMs`). */
  readonly sleptMs: () => number | undefined
  readonly stopBudget: StopBudget
  /** How the known admin orders affect this node. */
  readonly adminState: () => AdminState
  /** Finds the running attempt with this execution id, if `submitter` may run commands inside it. */
  readonly taskAround: (execution: string, submitter: PeerId) => OfferRecord | undefined
  readonly endGuestCommands: (around: WorkerTask) => Promise<void>
  readonly fatal: (error: CodedError) => void
}

/** Only the steps of the core get these. */
export interface CoreStepParts {
  readonly context: WorkerContext
  readonly stop: (cause: StopCause) => void
  /** Why the attempt may no longer start, if so. */
  readonly findLostLease: () => Outcome['cause'] | undefined
}

export type WorkerStepInit = StepInit & CoreStepParts

/** Time allowed after KILL to prove that no process is left: enough for a few reads of the process table on a busy machine. */
export const TERMINATION_PROOF_MS = 250
