/**
 * Everything that this module asks of the operating system besides starting processes: which processes live, in which
 * group, since when, and with which environment. The answers come from `/proc`, so this works on Linux only.
 *
 * A node on macOS runs no commands (ADR 0088), and `assertSupportedSystem` refuses all other
 * systems: without proof of termination a lease cannot be given back, and two nodes could execute the same task.
 *
 * The calls are synchronous. Reading `/proc` never waits for a disk, and a list of all processes has to be as close to
 * one instant as possible. It costs about 5 µs per process.
 */
import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { constants } from 'node:os'
import { CodedError, LIMITS, tryOrUndefined } from '../../base/index.ts'
import { cpuMsOf } from './usage.ts'

/** The unit of `startTicks`. */
export const TICKS_PER_SECOND = 100

/** Identifies a process by pid and start time. The pid alone is not enough, because pids are reused. */
export interface ProcessIdentity {
  readonly pid: number
  /** Field 22 of `/proc/PID/stat`: clock ticks from boot to the start of the process. */
  readonly startTicks: number
}

export interface ProcessInfo extends ProcessIdentity {
  readonly parent: number
  readonly group: number
  readonly session: number
  /** False for a zombie, which holds nothing but its pid: no memory, no file, no device. */
  readonly alive: boolean
}

/** @throws CodedError `exec.unsupported_system` */
export function assertSupportedSystem(): void {
  if (process.platform !== 'linux')
    throw new CodedError('exec.unsupported_system', { system: process.platform })
}

/**
 * Lists every process that existed at one instant after the call, including zombies. One listing is not enough: a
 * process that forks and ends during the listing would leave a child that is in no list. So the listing is repeated
 * until it shows no new pid.
 *
 * @param since pids of processes that were started a moment ago. Only these and the processes started after one of them
 *   are listed.
 *   Linux assigns rising pids and wraps around at the highest, so the range runs from each given pid to the last pid assigned.
 *   The caller has to make sure that the pids have not wrapped around completely in between.
 */
export function listProcesses(since?: readonly number[]): ProcessInfo[] {
  const few = since?.length === 0 ? undefined : since && listFew(since)
  if (few !== undefined) return few
  const seen = new Map<string, ProcessInfo | undefined>()
  for (let listing = 0; listing < LISTINGS_MAX; listing++) {
    let fresh = false
    const names = readdirSync('/proc')
    const last = since === undefined ? 0 : lastPid()
    for (const name of names) {
      if (seen.has(name) || !isPid(name)) continue
      if (since?.some((first) => isBetween(first, Number(name), last)) === false) continue
      fresh = true
      seen.set(name, readProcess(name))
    }
    if (!fresh) break
  }
  return [...seen.values()].filter((info) => info !== undefined)
}

/**
 * After a short command, probing the few pids assigned since its start is faster than listing `/proc`. Pids are read in ascending order,
 * so a child that is still being forked is missed only if its parent is found alive.
 * @returns `undefined` when there are too many pids, or they have wrapped around.
 */
function listFew(since: readonly number[]): ProcessInfo[] | undefined {
  const first = Math.min(...since)
  const found: ProcessInfo[] = []
  let pid = first
  for (let last = lastPid(); last !== pid - 1 || pid === first; last = lastPid()) {
    if (last < Math.max(pid, ...since) || last - first > FEW_PIDS_MAX) return undefined
    for (; pid <= last; pid++) {
      const stat = existsSync(`/proc/${pid}`) ? readProcessFile(pid, 'stat') : undefined
      if (stat !== undefined && !isThread(stat)) found.push(parseProcStat(stat))
    }
  }
  return found
}

const FEW_PIDS_MAX = 32

/** Whether a `stat` text belongs to a thread: field 38, the exit signal, is then -1. `/proc` serves thread ids although it does not list them. */
const isThread = (stat: string): boolean => stat.slice(stat.lastIndexOf(')') + 2).split(' ')[38 - 3] === '-1'

/** The last pid that was assigned: the last field of `/proc/loadavg` (proc(5)). */
function lastPid(): number {
  const text = readFileSync('/proc/loadavg', 'utf8')
  return Number.parseInt(text.slice(text.lastIndexOf(' ')), 10)
}

/** Whether `pid` lies between `first` and `last`, counting upwards and wrapping around at the highest pid. */
function isBetween(first: number, pid: number, last: number): boolean {
  return first <= last ? first <= pid && pid <= last : first <= pid || pid <= last
}

/** How often `listProcesses` repeats its listing if new processes keep appearing. The next call finds any that were missed. */
const LISTINGS_MAX = 20

/** Reads a process's ids and state. Returns `undefined` if the process does not exist, not even as a zombie. */
export function readProcess(pid: number | string): ProcessInfo | undefined {
  // Read as text, which is twice as fast as bytes in Node and matters across all processes. A non-UTF-8 name is garbled, but no caller uses it.
  const stat = readProcessFile(pid, 'stat')
  return stat === undefined ? undefined : parseProcStat(stat)
}

/** Whether this process is alive, and its pid was not reused for another. */
export function isAlive({ pid, startTicks }: ProcessIdentity): boolean {
  const now = readProcess(pid)
  return now?.startTicks === startTicks && now.alive
}

/** The name of the program, and whether it has a handler for INT. `undefined` when the process has ended. */
export function readProcessStatus(
  pid: number,
): { readonly name: string; readonly handlesInterrupt: boolean } | undefined {
  const status = readProcessFile(pid, 'status')
  if (status === undefined) return undefined
  return {
    name: /^Name:\t(.*)$/m.exec(status)?.[1] ?? '',
    handlesInterrupt: hasSignal(status, 'SigCgt', constants.signals.SIGINT),
  }
}

export interface SignalFacts {
  readonly handlesTerm: boolean
  /** Its only thread waits for a child or a signal, as a shell or `timeout` does. False where the kernel does not tell. */
  readonly onlyWaits: boolean
  /** `undefined` for a process of another account. */
  readonly executable: string | undefined
  readonly ignoresQuit: boolean
  /** Those of its standard streams that are pipes, such as `pipe:[4711]`. */
  readonly pipes: Readonly<Record<'stdin' | 'stdout' | 'stderr', string | undefined>>
  /** It has not called `exec`. */
  readonly isFork: boolean
}

/** `PF_FORKNOEXEC`, in field 9 of `stat`. */
const FORK_FLAG = 0x40

export function readSignalFacts(pid: number): SignalFacts {
  const status = readProcessFile(pid, 'status') ?? ''
  const stat = readProcessFile(pid, 'stat') ?? ''
  const readPipe = (descriptor: number): string | undefined =>
    tryOrUndefined(() => /^pipe:.*/.exec(readlinkSync(`/proc/${pid}/fd/${descriptor}`))?.[0])
  return {
    handlesTerm: hasSignal(status, 'SigCgt', constants.signals.SIGTERM),
    onlyWaits:
      /^Threads:\t1$/m.test(status) && /^do_wait$|sigsuspend/.test(readProcessFile(pid, 'wchan') ?? ''),
    executable: tryOrUndefined(() => readlinkSync(`/proc/${pid}/exe`)),
    ignoresQuit: hasSignal(status, 'SigIgn', constants.signals.SIGQUIT),
    pipes: { stdin: readPipe(0), stdout: readPipe(1), stderr: readPipe(2) },
    isFork: (Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[9 - 3]) & FORK_FLAG) !== 0,
  }
}

export interface ActivityFacts {
  /** With the CPU time of the children that it has waited for. */
  readonly cpuMs: number
  /** It computes, or waits for a core or a disk. */
  readonly isRunnable: boolean
  /** As after `nohup`. */
  readonly ignoresHangUp: boolean
}

export function readActivityFacts(pid: number): ActivityFacts {
  const status = readProcessFile(pid, 'status') ?? ''
  return {
    cpuMs: cpuMsOf(pid),
    isRunnable: /^State:\t[RD]/m.test(status),
    ignoresHangUp: hasSignal(status, 'SigIgn', constants.signals.SIGHUP),
  }
}

/** The mask is hexadecimal, and its lowest bit stands for signal 1. */
const hasSignal = (status: string, mask: 'SigCgt' | 'SigIgn', signal: number): boolean =>
  ((BigInt(`0x${new RegExp(`^${mask}:\\t(\\w+)$`, 'm').exec(status)?.[1] ?? 0}`) >> BigInt(signal - 1)) &
    1n) ===
  1n

/** Where systemd mounts the control groups. */
export const CGROUPS_FOLDER = '/sys/fs/cgroup'

/** The control group (version 2) of a process, such as `/system.slice/populi.service`; `undefined` when it has ended. */
export function controlGroupOf(pid: number): string | undefined {
  return /^0::(.*)$/m.exec(readProcessFile(pid, 'cgroup') ?? '')?.[1]
}

/** Whether the process has mapped a shared library whose file name begins like this. */
export const hasLoadedLibrary = (pid: number, name: string): boolean =>
  readProcessFile(pid, 'maps')?.includes(`/${name}`) === true

/** The paths of the shared libraries that the process has mapped. */
export const listLoadedLibraries = (pid: number): readonly string[] => [
  ...new Set(readProcessFile(pid, 'maps')?.match(/(?<= )\/.*\.so[.\d]*$/gm)),
]

export const readProcessFolder = (pid: number): string | undefined =>
  tryOrUndefined(() => realpathSync(`/proc/${pid}/cwd`))

/** Whether the process has a file open below `folder`, which must be a real path. */
export const hasOpenFileBelow = (pid: number, folder: string): boolean =>
  (tryOrUndefined(() => readdirSync(`/proc/${pid}/fd`)) ?? []).some((fd) =>
    tryOrUndefined(() => readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith(`${folder}/`)),
  )

export const readProcessArguments = (pid: number): readonly string[] =>
  readProcessFile(pid, 'cmdline')?.split('\0') ?? []

/** The command line, for display. Empty when the process has ended. */
export function commandLineOf(pid: number): string {
  const words = readProcessFile(pid, 'cmdline') ?? ''
  return words.replaceAll('\0', ' ').trim().slice(0, LIMITS.leftCommandCharsMax).toWellFormed()
}

/**
 * Returns the variables that begin with `prefix`, as `NAME=value`, from the environment that the process was started
 * with or inherited. `undefined`: the process has ended, or this account may not read its environment.
 */
export function readProcessVariables(pid: number, prefix: string): readonly string[] | undefined {
  const environment = tryReadProcFile(() => readFileSync(`/proc/${pid}/environ`))
  if (environment === undefined) return undefined
  // Most processes have none of these variables, so searching the bytes first avoids splitting the text.
  if (!environment.includes(prefix)) return []
  return environment
    .toString()
    .split('\0')
    .filter((variable) => variable.startsWith(prefix))
}

/** Whether this process's main thread has running or unreaped children. Assumes true on kernels built without `CONFIG_PROC_CHILDREN`. */
export function hasChildProcesses(): boolean {
  const children = tryReadProcFile(() => readFileSync(`/proc/self/task/${process.pid}/children`))
  return children === undefined || children.length > 0
}

/** Returns an id that changes with every boot. A saved pid and start time are valid only under the same boot id. */
export function bootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
}

/**
 * Parses `/proc/PID/stat` (proc(5)). The program name in field 2 may contain spaces and parentheses, so fields are
 * counted after it.
 */
export function parseProcStat(stat: string): ProcessInfo {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const field = (number: number): number => Number(fields[number - 3])
  const state = fields[0] ?? ''
  // When the main thread ends before the other threads, the process looks like a zombie although it is alive.
  const otherThreads = field(20) > 1
  return {
    pid: Number.parseInt(stat, 10),
    parent: field(4),
    group: field(5),
    session: field(6),
    startTicks: field(22),
    alive: !'ZXx'.includes(state) || otherThreads,
  }
}

/**
 * @param target a pid, or minus the pid of a group's leader.
 * @returns false when no such process exists, or this user may not signal it.
 */
export function sendSignal(target: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(target, signal)
  } catch {
    return false
  }
}

/**
 * Sets the nice value of a process's session (autogroup). Most desktop kernels share the CPU equally among sessions, so a process's own
 * value counts only within its session (sched(7)).
 * @returns false if the caller must retry: an account may do this ten times a second.
 */
export function setSessionNice(pid: number, nice: number): boolean {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice), { flag: 'r+' })
    return true
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code !== 'EAGAIN'
  }
}

/** Whether the process runs with the rights of another account, such as root, so that this account may not signal it. */
export function isSignalForbidden(pid: number): boolean {
  try {
    return !process.kill(pid, 0)
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** Identifies a folder by device and inode. Unlike a path, this also works across containers that share processes but not files. */
export function readFolderInodeId(path: string): string {
  const { dev, ino } = statSync(path)
  return `${dev}:${ino}`
}

function isPid(name: string): boolean {
  const first = name.charCodeAt(0)
  return first >= 0x31 && first <= 0x39
}

/**
 * Returns `undefined` when the process has ended or belongs to another user. Any other failure (for example, no file
 * descriptor left) is thrown: treating it as an absent process would give a false proof of termination.
 */
export function tryReadProcFile<Text>(read: () => Text): Text | undefined {
  try {
    return read()
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? ''
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(code)) return undefined
    throw error
  }
}

/** The text of `/proc/PID/NAME`, with the error handling of `tryReadProcFile`. */
export const readProcessFile = (pid: number | string, name: string): string | undefined =>
  tryReadProcFile(() => readFileSync(`/proc/${pid}/${name}`, 'utf8'))

/** A shell script that prints one line with the pids of the processes whose environment contains `$0`. */
export const LIST_MARKED_PROCESSES_SCRIPT = 'grep -ls "$0" /proc/[0-9]*/environ | cut -d/ -f3 | xargs echo'
