/**
 * The calls of the C library that the guardian needs and Node does not offer: `pipe2`, `posix_spawn`, `wait4`, `setpriority`,
 * `prctl`, `ioctl` and those that open a terminal.
 *
 * Node starts a process by `fork`, which copies the page tables of the whole guardian. For a short command such as
 * `true` that costs three times as much as the command itself. `posix_spawn` shares the parent's memory until the program is
 * loaded instead. The constants are those of spawn.h, fcntl.h and wait.h on Linux; glibc and musl use the same numbers.
 */
import { getSystemErrorName } from 'node:util'
import koffi from 'koffi'

/** The buffer size for `posix_spawnattr_t` (336 bytes) and `posix_spawn_file_actions_t` (80 bytes), with a margin. */
const OPAQUE_BYTES = 1024
const SETSIGDEF_SETSIGMASK_SETSID = 0x04 | 0x08 | 0x80
const O_CLOEXEC = 0o2000000
const WNOHANG = 1
const ANY_CHILD = -1
const PRIO_PGRP = 1
/** `struct rusage` has 18 longs: seconds and microseconds of user and of system time, the peak of resident KiB, and others. */
const RUSAGE_LONGS = 18
const PR_SET_CHILD_SUBREAPER = 36
const FIONREAD = 0x541b
const TIOCSWINSZ = 0x5414
const O_RDWR = 2
const O_NOCTTY = 0o400
const TERMINAL_PATH_BYTES = 64
const TERMIOS_BYTES = 64
const TCSANOW = 0
const IUTF8 = 0x4000

/** The descriptors of a pipe. Both are close-on-exec, or other commands would inherit them and the reader would never see EOF. */
export interface Pipe {
  readonly readEnd: number
  readonly writeEnd: number
}

interface Program {
  /** Path of the executable file; `PATH` is not searched. */
  readonly path: string
  readonly argv: readonly string[]
  /** The environment variables, each as `NAME=value`. */
  readonly environment: readonly string[]
  readonly cwd: string | undefined
  /** The descriptors that become stdin, stdout and stderr; `undefined` for the terminal. The program inherits no others. */
  readonly stdio: readonly (number | undefined)[]
  /** Path of the terminal that controls the program. */
  readonly terminal?: string | undefined
}

/** How a process ended, as reported by wait(2). */
export interface ProcessExit {
  readonly pid: number
  readonly exitCode?: number
  /** The number of the signal that killed the process. */
  readonly signal?: number
  /** The CPU time of the process and of all descendants that were waited for. */
  readonly cpuMs: number
  /** The highest peak resident memory among the process and those descendants. Before exec, a process counts its parent's memory. */
  readonly peakKib: number
}

type Call = (...args: readonly unknown[]) => number

export class SystemCallError extends Error {
  /** Name of the error, such as `ENOENT`. */
  readonly code: string

  constructor(code: string, message = code) {
    super(message)
    this.code = code
  }
}

export class CLibrary {
  private readonly pipe2: Call
  private readonly posixSpawn: Call
  private readonly wait4: Call
  private readonly setpriority: Call
  private readonly rusage = new BigInt64Array(RUSAGE_LONGS)
  private readonly prctl: Call
  private readonly ioctl: Call
  private isAdopting = false
  private readonly actions: Readonly<Record<'init' | 'open' | 'dup' | 'close' | 'destroy', Call>>
  /** The spawn action that sets the child's working directory. `undefined` before glibc 2.29, which lacks it. */
  private readonly addChdir: Call | undefined
  private readonly terminals: Readonly<
    Record<'open' | 'grant' | 'unlock' | 'name' | 'modes' | 'setModes', Call>
  >
  /** The `posix_spawn` attributes: each child gets its own session, with no signals blocked or ignored. */
  private readonly attributes = Buffer.alloc(OPAQUE_BYTES)

  /** @throws when this system has no FFI. */
  constructor() {
    const library = koffi.load(null)
    const bind = (name: string, ...args: string[]): Call => library.func(name, 'int', args) as Call
    this.pipe2 = bind('pipe2', 'void *', 'int')
    this.posixSpawn = bind('posix_spawn', 'void *', 'str', 'void *', 'void *', 'str *', 'str *')
    this.wait4 = bind('wait4', 'int', 'void *', 'int', 'void *')
    this.setpriority = bind('setpriority', 'int', 'uint', 'int')
    this.prctl = bind('prctl', 'int', 'ulong', 'ulong', 'ulong', 'ulong')
    this.ioctl = bind('ioctl', 'int', 'ulong', 'void *')
    this.actions = {
      init: bind('posix_spawn_file_actions_init', 'void *'),
      open: bind('posix_spawn_file_actions_addopen', 'void *', 'int', 'str', 'int', 'uint'),
      dup: bind('posix_spawn_file_actions_adddup2', 'void *', 'int', 'int'),
      close: bind('posix_spawn_file_actions_addclose', 'void *', 'int'),
      destroy: bind('posix_spawn_file_actions_destroy', 'void *'),
    }
    try {
      this.addChdir = bind('posix_spawn_file_actions_addchdir_np', 'void *', 'str')
    } catch {
      this.addChdir = undefined
    }
    this.terminals = {
      open: bind('posix_openpt', 'int'),
      grant: bind('grantpt', 'int'),
      unlock: bind('unlockpt', 'int'),
      name: bind('ptsname_r', 'int', 'void *', 'ulong'),
      modes: bind('tcgetattr', 'int', 'void *'),
      setModes: bind('tcsetattr', 'int', 'int', 'void *'),
    }
    const everySignal = Buffer.alloc(OPAQUE_BYTES, 0xff)
    succeed(bind('posix_spawnattr_init', 'void *')(this.attributes))
    succeed(bind('posix_spawnattr_setflags', 'void *', 'short')(this.attributes, SETSIGDEF_SETSIGMASK_SETSID))
    succeed(bind('posix_spawnattr_setsigdefault', 'void *', 'void *')(this.attributes, everySignal))
  }

  /** @throws SystemCallError */
  pipe(): Pipe {
    const ends = new Int32Array(2)
    if (this.pipe2(ends, O_CLOEXEC) !== 0) succeed(koffi.errno())
    const [readEnd = -1, writeEnd = -1] = ends
    return { readEnd, writeEnd }
  }

  /** Opens a pseudo-terminal in UTF-8 mode, so that backspace erases a whole multi-byte character. @throws SystemCallError */
  openTerminal(): { readonly master: number; readonly path: string } {
    const { open, grant, unlock, name, modes, setModes } = this.terminals
    const master = open(O_RDWR | O_NOCTTY | O_CLOEXEC)
    const path = Buffer.alloc(TERMINAL_PATH_BYTES)
    if (master < 0 || grant(master) !== 0 || unlock(master) !== 0) succeed(koffi.errno())
    succeed(name(master, path, path.length))
    const settings = Buffer.alloc(TERMIOS_BYTES)
    modes(master, settings)
    settings.writeUInt32LE(settings.readUInt32LE(0) | IUTF8, 0)
    setModes(master, TCSANOW, settings)
    return { master, path: path.toString('latin1', 0, path.indexOf(0)) }
  }

  resize(terminal: number, columns: number, rows: number): void {
    this.ioctl(terminal, TIOCSWINSZ, new Uint16Array([rows, columns, 0, 0]))
  }

  /** Returns the number of unread bytes in a pipe. Works on either end. */
  waitingIn(descriptor: number): number {
    const bytes = new Int32Array(1)
    return this.ioctl(descriptor, FIONREAD, bytes) === 0 ? (bytes[0] ?? 0) : 0
  }

  /**
   * Starts the program as the leader of a new session and process group.
   *
   * @returns its pid. The system does not reuse the pid until `endsOf` has reported the end of the process.
   * @throws SystemCallError also when the program cannot be loaded.
   */
  start({ path, argv, environment, cwd, stdio, terminal }: Program): number {
    const { init, open, dup, close, destroy } = this.actions
    // Without `addChdir`, we change our own directory for the child to inherit. That is safe because this method is synchronous.
    const back = cwd !== undefined && this.addChdir === undefined ? process.cwd() : undefined
    const actions = Buffer.alloc(OPAQUE_BYTES)
    const pid = new Int32Array(1)
    succeed(init(actions))
    try {
      // The terminal is opened as `spare`, above every descriptor that `dup` uses. The first terminal that a session leader opens becomes its controlling terminal.
      const spare = Math.max(stdio.length, ...stdio.map((source = 0) => source + 1))
      if (terminal !== undefined) succeed(open(actions, spare, terminal, O_RDWR, 0))
      for (const [target, source = spare] of stdio.entries()) succeed(dup(actions, source, target))
      if (terminal !== undefined) succeed(close(actions, spare))
      if (cwd !== undefined && this.addChdir !== undefined) succeed(this.addChdir(actions, cwd))
      else if (cwd !== undefined) process.chdir(cwd)
      succeed(this.posixSpawn(pid, path, actions, this.attributes, [...argv, null], [...environment, null]))
    } finally {
      destroy(actions)
      if (back !== undefined) process.chdir(back)
    }
    return pid[0] ?? -1
  }

  /** Sets the nice value of all processes of a group, so that a child that was forked at once gets it too. */
  setNice(group: number, nice: number): void {
    this.setpriority(PRIO_PGRP, group, nice)
  }

  /**
   * Makes this process the subreaper of its descendants (prctl(2)): a descendant whose parent ends becomes a child of
   * this process instead of process 1, so no process escapes by letting its parent end. `endsOf` then waits for any
   * child, so nothing else in this program may start children.
   */
  adoptOrphans(): void {
    this.isAdopting = this.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) === 0
  }

  /** Reaps any of `pids`, and any adopted orphans, that have exited, and returns their exit status. Their pids may be reused afterwards. */
  endsOf(pids: Iterable<number>): readonly ProcessExit[] {
    if (!this.isAdopting) return [...pids].flatMap((pid) => this.endOf(pid) ?? [])
    const ends: ProcessExit[] = []
    for (let end = this.endOf(ANY_CHILD); end !== undefined; end = this.endOf(ANY_CHILD)) ends.push(end)
    return ends
  }

  private endOf(child: number): ProcessExit | undefined {
    const status = new Int32Array(1)
    const pid = this.wait4(child, status, WNOHANG, this.rusage)
    if (pid <= 0) return undefined
    const [word = 0] = status
    const signal = word & 0x7f
    const long = (at: number): number => Number(this.rusage[at])
    const usage = { cpuMs: (long(0) + long(2)) * 1000 + (long(1) + long(3)) / 1000, peakKib: long(4) }
    return signal === 0 ? { pid, exitCode: (word >> 8) & 0xff, ...usage } : { pid, signal, ...usage }
  }
}

/** Throws if the error number is not 0. The spawn.h functions return this number instead of setting `errno`. */
function succeed(errno: number): void {
  if (errno !== 0) throw new SystemCallError(getSystemErrorName(-errno))
}
