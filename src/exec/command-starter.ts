/**
 * Starts processes for the guardian: through the C library (`os/native`), or through Node where the library cannot
 * be called. Node takes three times as long and connects the command by socket pairs, which cannot be opened by name:
 * `echo x > /dev/stderr` fails with ENXIO. Commands that do not open their output by name work the same either way.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import { Readable, type Writable } from 'node:stream'
import { KiB, present } from '../base/index.ts'
import { readOomScoreAdj, setOomScoreAdj } from '../os/index.ts'
import { CLibrary, type Pipe, type ProcessExit, SystemCallError } from '../os/native/index.ts'
import type { CommandUsage, OutputStream } from './execution.ts'
import { PseudoTerminal, type PseudoTerminalOptions } from './pseudo-terminal.ts'

interface ProgramStart {
  readonly path: string
  readonly argv: readonly [string, ...string[]]
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string | undefined
  /** Whether the command's stdin is a pipe. Otherwise it is `/dev/null`. */
  readonly fed: boolean
  readonly terminal?: PseudoTerminalOptions | undefined
  readonly nice?: number | undefined
  readonly oomScoreAdj?: number | undefined
}

interface CommandExit {
  readonly exitCode?: number
  /** Name of the signal, such as `SIGTERM`. */
  readonly signal?: string
  readonly usage?: CommandUsage
}

/** The standard input of a command, seen from the guardian. */
export interface CommandInput {
  readonly pipe: Writable
  /** Whether the input is keystrokes for a terminal. */
  readonly isTyped: boolean
  /** Bytes that are in the pipe and that the command has not read. */
  unread(): number
  /** Releases the pipe. Call only after all of the command's processes have exited. */
  close(): void
}

export interface StartedCommand {
  readonly pid: number
  readonly output: Readonly<Record<OutputStream, Readable>>
  readonly input: CommandInput | undefined
  readonly terminal?: PseudoTerminal | undefined
  /** Resolves when the process has been reaped. Its pid cannot be reused earlier. */
  readonly exited: Promise<CommandExit>
}

/**
 * Starts a program as the leader of a new session and process group. @throws Error with the system's error name as
 * `code`.
 */
export type CommandStarter = (program: ProgramStart) => StartedCommand

/** @param warn called on a fallback to Node's `spawn`, with a description of the limitations. */
export function createCommandStarter(
  warn: (message: string) => void,
  openLibrary = (): CLibrary => new CLibrary(),
): CommandStarter {
  try {
    const starter = new LibraryStarter(openLibrary())
    return withOomScore(withUmask((program) => starter.start(program)))
  } catch (thrown) {
    const reason = thrown instanceof Error ? thrown.message : String(thrown)
    warn(`commands start slowly, and cannot open /dev/stdout or /dev/stderr: ${reason}`)
    return withOomScore(withUmask(startByNode))
  }
}

/** Gives a command the umask in its variable `POPULI_UMASK`. A process inherits it, and the start is synchronous. */
const withUmask =
  (start: CommandStarter): CommandStarter =>
  (program) => {
    const wanted = program.env['POPULI_UMASK'] ?? ''
    if (!/^0?0[0-7]{2}$/.test(wanted)) return start(program)
    const own = process.umask(wanted)
    try {
      return start(program)
    } finally {
      process.umask(own)
    }
  }

/** Lets a command inherit its `oom_score_adj`. Setting it after the start would miss the first children. */
function withOomScore(start: CommandStarter): CommandStarter {
  const own = readOomScoreAdj('self')
  return (program) => {
    if (program.oomScoreAdj === undefined) return start(program)
    setOomScoreAdj('self', program.oomScoreAdj)
    try {
      return start(program)
    } finally {
      setOomScoreAdj('self', own)
    }
  }
}

class LibraryStarter {
  private readonly library: CLibrary
  private readonly devNull = openSync('/dev/null', 'r')
  private readonly running = new Map<number, (exit: CommandExit) => void>()

  constructor(library: CLibrary) {
    this.library = library
    process.on('SIGCHLD', () => this.poll())
  }

  start({ path, argv, env, cwd, fed, nice, terminal: wanted }: ProgramStart): StartedCommand {
    const pipes: Pipe[] = []
    const newPipe = (): Pipe => {
      const pipe = this.library.pipe()
      pipes.push(pipe)
      return pipe
    }
    const terminal = wanted && new PseudoTerminal(this.library, wanted)
    const isOnTerminal = (name: 'stdin' | 'stdout' | 'stderr'): boolean =>
      wanted?.streams.includes(name) === true
    try {
      const [stdout, stderr] = (['stdout', 'stderr'] as const).map((name) =>
        isOnTerminal(name) ? undefined : newPipe(),
      )
      const stdin = fed && !isOnTerminal('stdin') ? newPipe() : undefined
      const source = isOnTerminal('stdin') ? undefined : (stdin?.readEnd ?? this.devNull)
      const stdio = [source, stdout?.writeEnd, stderr?.writeEnd]
      const environment = Object.entries(env).flatMap(([name, value]) =>
        value === undefined ? [] : [`${name}=${value}`],
      )
      const pid = this.startFile({ path, argv, environment, cwd, stdio, terminal: terminal?.path })
      if (nice !== undefined) this.library.setNice(pid, nice)
      // Close the guardian's copies of the write ends, or the pipes would never reach EOF. The command has its own copies.
      for (const end of [stdout?.writeEnd, stderr?.writeEnd]) if (end !== undefined) closeSync(end)
      const input = stdin === undefined ? keysOf(terminal) : this.inputOf(stdin)
      const exited = new Promise<CommandExit>((resolve) => this.running.set(pid, resolve))
      if (stdin !== undefined) void exited.then(() => input?.pipe.destroy())
      return { pid, output: outputOf(stdout, stderr, terminal), input, terminal, exited }
    } catch (thrown) {
      for (const end of pipes.flatMap(({ readEnd, writeEnd }) => [readEnd, writeEnd])) closeSync(end)
      terminal?.close()
      throw thrown
    }
  }

  /** Wraps the command's stdin pipe. The read end is kept open, so that unread bytes can be counted even after the write end closes. */
  private inputOf({ readEnd, writeEnd }: Pipe): CommandInput {
    return {
      pipe: new Socket({ fd: writeEnd, readable: false, writable: true }),
      isTyped: false,
      unread: () => this.library.waitingIn(readEnd),
      close: () => closeSync(readEnd),
    }
  }

  /** Like execvp(3), runs a file without a `#!` line with the shell. */
  private startFile(program: Parameters<CLibrary['start']>[0]): number {
    try {
      return this.library.start(program)
    } catch (thrown) {
      if (!(thrown instanceof SystemCallError) || thrown.code !== 'ENOEXEC') throw thrown
      const argv = ['/bin/sh', program.path, ...program.argv.slice(1)]
      return this.library.start({ ...program, path: '/bin/sh', argv })
    }
  }

  /** Reaps all children that have exited. One SIGCHLD can stand for several exits, because the kernel merges them. */
  private poll(): void {
    for (const end of this.library.endsOf(this.running.keys())) {
      this.running.get(end.pid)?.({ ...nameSignal(end), usage: usageOf(end) })
      this.running.delete(end.pid)
    }
  }
}

const readerOf = ({ readEnd }: Pipe): Readable => new Socket({ fd: readEnd, readable: true, writable: false })

/** Terminal output is reported as stdout, or as stderr if stdout is not connected to the terminal. */
function outputOf(
  stdout: Pipe | undefined,
  stderr: Pipe | undefined,
  terminal: PseudoTerminal | undefined,
): StartedCommand['output'] {
  const shown = terminal?.output ?? Readable.from([])
  const out = stdout === undefined ? shown : readerOf(stdout)
  if (stderr !== undefined) return { stdout: out, stderr: readerOf(stderr) }
  return { stdout: out, stderr: out === shown ? Readable.from([]) : shown }
}

/** Uses the terminal as the command's input. Keystrokes count as read as soon as they are written to it. */
function keysOf(terminal: PseudoTerminal | undefined): CommandInput | undefined {
  return terminal && { pipe: terminal.keys, isTyped: true, unread: () => 0, close: () => undefined }
}

/** A command's CPU time and peak memory. A peak no higher than the guardian's is omitted, because it may be inherited from the guardian. */
function usageOf({ cpuMs, peakKib }: ProcessExit): CommandUsage {
  const isOwn = peakKib > process.resourceUsage().maxRSS + KiB
  return { cpuMs: Math.round(cpuMs), ...(isOwn && { peakMemoryMib: Math.ceil(peakKib / KiB) }) }
}

function nameSignal({ exitCode, signal }: ProcessExit): CommandExit {
  if (signal === undefined) return exitCode === undefined ? {} : { exitCode }
  const [name = String(signal)] =
    Object.entries(constants.signals).find(([, number]) => number === signal) ?? []
  return { signal: name }
}

function startByNode({ path, argv: [name, ...args], env, cwd, fed, terminal }: ProgramStart): StartedCommand {
  if (terminal !== undefined)
    throw new SystemCallError(
      'ENOTSUP',
      'this machine cannot open terminals, because populi cannot call its C library',
    )
  const child = spawn(path, args, {
    argv0: name,
    env,
    cwd,
    detached: true,
    stdio: [fed ? 'pipe' : 'ignore', 'pipe', 'pipe'],
  })
  // Ignored: a failed spawn is detected below by the missing pid. The only other source of this event is `child.kill`, which the guardian does not use.
  child.on('error', () => undefined)
  if (child.pid === undefined)
    throw new SystemCallError('ENOEXEC', 'the system cannot load it, or has no room for it')
  // Unread bytes in a socket cannot be measured from the writing end, so they count as read.
  const input =
    child.stdin === null
      ? undefined
      : { pipe: child.stdin, isTyped: false, unread: () => 0, close: () => undefined }
  const output = { stdout: present(child.stdout, 'its stdout'), stderr: present(child.stderr, 'its stderr') }
  return { pid: child.pid, output, input, exited: endOf(child) }
}

function endOf(child: ChildProcess): Promise<CommandExit> {
  return new Promise((resolve) => {
    child.on('exit', (exitCode, signal) =>
      resolve({ ...(exitCode !== null && { exitCode }), ...(signal !== null && { signal }) }),
    )
  })
}
