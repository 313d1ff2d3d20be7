/** The interface of the steps of an attempt (ADR 0126). */

import { addAbortListener } from 'node:events'
import type { ExecutionEnd, ResolvedImage, TaskMountPath } from '../../../exec/index.ts'
import type {
  Command,
  OfferRecord,
  Outcome,
  ReattachState,
  StepProgress,
  StopCause,
  WorkerTask,
} from '../../../task/index.ts'

/** The order of the steps. Within a phase, those of the core come first, and then those of the features, in the order of their list. */
export const STEP_PHASES = [
  // Slow work that needs no copy: the image, the login `PATH`, data sets, the build of an environment.
  'fetch',
  // The copy of the task's folder is filled this late, so that it has the newest results (promise P12).
  'copy',
  // Work that needs the copy: the folders of data sets, the activation of an environment.
  'install',
  // A rank waits until all ranks of its group are ready.
  'group',
  // Quick work that is needed only if the command starts: the folder for artifacts.
  'launch',
] as const

/** The attempt or preparation that the steps serve. In a preparation the task still waits: only its setup may run, and it has neither GPUs nor results. */
export type StepSubject =
  | { readonly purpose: 'attempt'; readonly record: OfferRecord }
  | { readonly purpose: 'preparation'; readonly record: WorkerTask }

export type StepInit = StepSubject & {
  /** Absent for the call of a function, which takes nothing from its steps. */
  readonly command: Command | undefined
  /** The running task inside which the command runs, as with `populi exec`. */
  readonly around: WorkerTask | undefined
  /** Aborted when the attempt is stopped, or left to the next node. */
  readonly signal: AbortSignal
  readonly report: (progress: StepProgress) => void
  /** Ends the commands that a guest runs inside this one, and admits no more. They could swap a folder for a symlink while it is read. */
  readonly endGuestCommands: () => Promise<void>
}

/** The worker's copy of the task's folder. */
export interface TaskCopy {
  readonly folder: string
  /** Mounts a folder read-only at a path of the copy. @returns the mounts of a container, or `undefined` if this machine cannot. */
  mountReadOnly(source: string, path: string): Promise<StepOutput['mounts']>
}

/** A step's additions to the command. */
export interface StepOutput {
  /** Lines for the user, which precede the output of the command. */
  readonly notices?: string
  /** Variables that the task's own override. */
  readonly defaultEnv?: Readonly<Record<string, string>> | undefined
  /** Variables that override the task's own. */
  readonly env?: Readonly<Record<string, string>>
  /** The mounts of a container or a sandbox. */
  readonly mounts?: readonly Omit<TaskMountPath, 'isNamedPath'>[]
  /** Replaces paths of the user's machine in the command as it was typed, and in that of the task around it. It precedes all wrappers. */
  readonly translate?: (command: Command) => Command
  /** Changes the command's words, variables or working folder. The wrapper of an earlier step encloses those of later ones. */
  readonly wrap?: (command: Command) => Command
  /** Whether `wrap` hides the NVIDIA cards of others. It is asked after all steps, because a later one may add the mount. */
  readonly hidesOtherCards?: () => boolean
  /** Root in a container obeys the permissions of files. */
  readonly dropsDacOverride?: boolean
  readonly image?: ResolvedImage
  readonly copy?: TaskCopy | undefined
  /** Given to `resume` after a restart of the node. Each step has its own field. */
  readonly saved?: Omit<ReattachState, 'record' | 'startedAt' | 'gpus' | 'hasFixedLimit' | 'notices'>
}

/** The outputs of earlier steps that a step gets. */
export type EarlierOutput = Pick<StepOutput, 'copy'>

/** Methods return no promise when there is nothing to wait for, and their promises settle soon after the signal. */
export interface AttemptStep {
  readonly phase: (typeof STEP_PHASES)[number]
  /** Warms what the machine keeps anyway, for a task that still waits. It has no lease, and no other method follows. A setup that runs ahead has new steps. @throws CodedError */
  prepare?(): Promise<unknown> | undefined
  /** Runs after the earlier steps, whether or not the task was prepared. @throws CodedError, StepFailure */
  start(earlier: EarlierOutput): Promise<StepOutput> | StepOutput
  /** Called instead of `start` for a command that kept running while the node restarted. An error is only logged. */
  resume?(state: ReattachState, earlier: EarlierOutput): EarlierOutput | undefined
  /** Called for each stop, also after the command's end. */
  stop?(cause: StopCause | 'stopped'): void
  /** Called once, from the last step to the first, also if the step has not started. It never rejects. @param end absent if no command ran. @returns changes to the outcome. */
  cleanUp?(outcome: Outcome, end: ExecutionEnd | undefined): Promise<Partial<Outcome>> | undefined
  /** Other machines must hear of the command's end at once. */
  readonly isWatched?: boolean
  /** When the command has last saved its work. */
  readonly savedUnixMs?: number | undefined
}

/** A failed start with another cause than `spawn-failed`, or with a code that the submitter acts on. */
export class StepFailure extends Error {
  readonly outcome: Outcome

  constructor(cause: Outcome['cause'], error: string, errorCode?: string) {
    super(error)
    this.outcome = { cause, quiet: true, outputBytes: 0, error, errorCode }
  }
}

/** Awaits work that cannot be cancelled, but rejects as soon as `signal` aborts. */
export async function untilAborted<Value>(work: Promise<Value>, signal: AbortSignal): Promise<Value> {
  const aborted = Promise.withResolvers<never>()
  using _listener = addAbortListener(signal, () => aborted.reject(signal.reason))
  return await Promise.race([work, aborted.promise])
}
