import { type BootMs, bootMs, type ErrorShape, type ExecutionId } from '../base/index.ts'
import type { ProcessIdentity } from '../os/index.ts'
import type { TerminalStart, WindowSize } from './pseudo-terminal.ts'

/**
 * The command to run. It inherits the node's environment without the node's secrets. The machine's own variables
 * (`CommandDefaults`) are added to it, and then `env`.
 */
export interface ExecutionSpec {
  /** Unique among all executions that this node ever runs: 1 to 64 printable ASCII characters without spaces. */
  readonly executionId: ExecutionId
  readonly argv: readonly [string, ...string[]]
  /** `undefined`: the folder that the owner of this machine has chosen for commands, or see `startsAtHome`. */
  readonly cwd: string | undefined
  /** Without any other folder, the command starts in the home folder of the account, instead of that of the node. */
  readonly startsAtHome?: boolean
  readonly env: Readonly<Record<string, string>>
  readonly deadline: ExecutionDeadline
  /** The standard input. Without one, the command reads from `/dev/null`. */
  readonly input?: InputSource | undefined
  readonly terminal?: TerminalStart | undefined
  /** The command gets a control group of its own. Where that is impossible, it does not start. */
  readonly limits?: CommandLimits | undefined
  /** Variables that the command gets only if neither its task, the settings nor the environment of the node have them. */
  readonly defaultEnv?: Readonly<Record<string, string>> | undefined
  /** Absent: the nice value of the node. */
  readonly nice?: number | undefined
  /** What a container or sandbox must show of this machine, at unchanged paths. */
  readonly folders?: readonly TaskFolder[] | undefined
  readonly container?: ContainerSpec | undefined
  /** The command is an engine's client for this container, which it either starts (`isOwn`) or enters. */
  readonly client?: { readonly name: string; readonly isOwn: boolean } | undefined
  /** See `containers/wrappers.ts`. */
  readonly hasWrappers?: boolean | undefined
  /** The command gets only `env` and the marks: no variable of the node or of this machine. */
  readonly isIsolated?: boolean | undefined
}

/** A folder or file that exists. */
export interface TaskFolder {
  readonly path: string
  /** It is one of the owner's `[paths]`. Otherwise the node has made it for the task. */
  readonly isNamedPath: boolean
}

export interface DeviceFile {
  readonly path: string
  /** The id of the group that owns it. */
  readonly group: number
}

export interface ContainerSpec {
  readonly image: string
  /** The name could mean another image by now. */
  readonly imageId?: string | undefined
  /** The command joins the container of this execution. */
  readonly inside?: ExecutionId | undefined
  /** NVIDIA's GPUs by uuid, and the files of AMD's. */
  readonly gpus?: readonly string[] | undefined
  readonly deviceFiles?: readonly DeviceFile[] | undefined
  /** The variables that the engine must not store. */
  readonly secretNames?: readonly string[] | undefined
  /** For a guest: hardly any capabilities, and named paths that are read-only. */
  readonly isConfined?: boolean | undefined
}

export interface CommandUsage {
  readonly cpuMs: number
  readonly peakMemoryMib?: number | undefined
  readonly peakGpuMemoryMib?: number | undefined
}

/** What all processes of a command may use together. */
export interface CommandLimits {
  readonly memoryMib?: number | undefined
  readonly cores?: number | undefined
}

/** Whether the command reached its own limit, or the machine had no memory left before that. */
export type MemoryShortage = 'limit' | 'machine'

/** A command that has started and reads its input. */
export interface StartedReader {
  /** Passes a piece on, in order. `undefined` ends the input. */
  give(piece: Uint8Array | undefined): void
  /** Types keys in the terminal of a command whose standard input comes from elsewhere. */
  type(keys: Uint8Array): void
  /** Tells the size of the window to a command with a terminal. */
  resize(size: WindowSize): void
}

/** Provides the standard input of a command. */
export interface InputSource {
  opened(command: StartedReader): void
  /** The command has read this many bytes in all. It is called before the execution ends, and then tells the final number. */
  read(bytes: number): void
}

/**
 * Times on the boot clock (`SystemClock.now()`), which all processes of a machine share. They are absolute, so time
 * that a command spends waiting in a pipe counts. `termAt` is at or before `killAt`.
 */
export interface ExecutionDeadline {
  /** The command is told to end (TERM). */
  readonly termAt: BootMs
  /** Everything left of the command gets KILL. The time to prove termination comes after this. */
  readonly killAt: BootMs
}

/** For an execution that may run until it is told to end. */
export const NO_DEADLINE: ExecutionDeadline = {
  termAt: bootMs(Number.MAX_SAFE_INTEGER),
  killAt: bootMs(Number.MAX_SAFE_INTEGER),
}

/**
 * - `exited`: the main process ended by itself, whatever its exit code or signal.
 * - `killed-on-order`: `end` or `interrupt` was called, or the reader of the output failed.
 * - `deadline`: `termAt` passed.
 * - `guardian-lost`: the guardian process ended, and the node ended the commands that it had started.
 * - `spawn-failed`: nothing ran; `error` says why.
 */
type ExitCause = 'exited' | 'killed-on-order' | 'deadline' | 'guardian-lost' | 'spawn-failed'

export interface ExecutionEnd {
  /** `undefined` when a signal ended the main process, when nothing ran, or when the exit code could not be read. */
  readonly exitCode: number | undefined
  readonly signal: string | undefined
  readonly cause: ExitCause
  /** True only when it is proven that no process of the execution is left. */
  readonly quiet: boolean
  /**
   * Processes that are known to have belonged to the execution, the main process first. The GPU driver is asked whether
   * it still works for them.
   */
  readonly processes?: readonly ProcessIdentity[]
  /** With `exited`: what the command had left running, and what was ended for this reason. */
  readonly left?: readonly LeftProcess[]
  /** When it is not terminated: the processes that could not be ended, if they are known. */
  readonly remaining?: readonly RemainingProcess[]
  /**
   * With `spawn-failed`: `exec.not_found`, `exec.spawn_failed`, `function.not_loaded`; with `guardian-lost`: `exec.guardian_lost`;
   * with `exited`, when a function failed: `function.failed`, `function.host_lost`, `limit.exceeded`.
   */
  readonly error?: ErrorShape
  /** The kernel killed a process for lack of memory. This is known only of commands with limits. */
  readonly shortage?: MemoryShortage
  readonly usage?: CommandUsage
  /** The guardian has seen processes of the container, so it would also see one that is left. */
  readonly sawContainer?: boolean
  /** Return value of a function, as JSON text. */
  readonly valueJson?: string
}

export interface LeftProcess {
  readonly pid: number
  /** The program and its arguments, cut to `leftCommandCharsMax`. */
  readonly command: string
}

export interface RemainingProcess extends LeftProcess {
  /** It runs with the rights of another account, such as root, so that this account may not end it. */
  readonly isProtected: boolean
}

export type OutputStream = 'stdout' | 'stderr'

/**
 * Takes one piece of output, in order within each stream. The next piece comes when the promise settles, so a slow
 * reader makes the command wait. A rejection ends the execution.
 */
export type OutputReader = (stream: OutputStream, chunk: Uint8Array) => Promise<void>

export interface Execution {
  readonly executionId: ExecutionId
  /** Rejects with a `CodedError` when nothing was started. A rejection that nothing handles is harmless. */
  readonly started: Promise<{ readonly pid: number }>
  /** Never rejects. Settles when all output was taken and the execution is terminated, or when a limit has passed. */
  readonly ended: Promise<ExecutionEnd>
  /** Replaces the deadline. Has no effect once the command was told to end. */
  extend(deadline: ExecutionDeadline): void
  /**
   * Sends TERM to the process group, and KILL to everything that is left after the grace time. `reason` goes to the
   * log.
   */
  end(reason: string): void
  /**
   * Sends INT to the process group, and gives the command `execInterruptMsMax` to end by itself before `end` follows.
   * Until then its deadline applies and can be extended. Function calls cannot be interrupted.
   */
  interrupt?(): void
}

/** An execution whose input the node writes. */
export interface FedExecution extends Execution {
  /**
   * Writes to the command's input under a new deadline: both reach the command or neither does. Call it only after the
   * command has started. It has no effect once the command was told to end.
   */
  feed(bytes: Uint8Array, deadline: ExecutionDeadline): void
}
