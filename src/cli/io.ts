/** The parts of the process that commands may use. They are passed in, so that tests can run commands without a process. */

import { basename, isAbsolute, resolve } from 'node:path'
import type { Writable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { CodedError, describeFileError } from '../base/index.ts'
import { type OwnInterface, ownInterfaces } from '../net/interfaces/index.ts'
import { hasBattery, readRawCommandLine } from '../os/index.ts'
import { exitCodeOfSignal } from './exit-code.ts'
import { createLocalTerminal, type LocalTerminal } from './home-terminal.ts'
import { hasUnreadInput, openForwardedStdin } from './process-input.ts'
import type { ForwardedStdin } from './stdin-forwarder.ts'

export interface CliIo {
  readonly env: Readonly<Record<string, string | undefined>>
  /** The current folder, which is needed only for relative paths. @throws CodedError `input.no_folder` when it was deleted. */
  readonly cwd: string
  /** The effective user id of this process; `undefined` on systems without user ids. */
  readonly account: number | undefined
  readonly umask?: number
  /** The raw command line of this process, with a NUL after each word. */
  commandLine(): Buffer | undefined
  readonly stdin: AsyncIterable<Uint8Array>
  readonly terminal: LocalTerminal
  /** Opens standard input for forwarding to a remote command. In scripts and background jobs, a terminal needs `isTyped` (`--interactive`). */
  passedInput(isTyped: boolean): Promise<ForwardedStdin | undefined>
  /** Whether piped or redirected data is waiting on standard input. The data is not consumed. */
  hasUnreadInput(): Promise<boolean>
  /** Whether a person can type answers on standard input. */
  readonly isStdinTerminal: boolean
  readonly stdout: OutputSink
  readonly stderr: OutputSink
  interfaces(): readonly OwnInterface[]
  hasBattery(): boolean
  /** @returns whether a browser seems to have opened the link. */
  openInBrowser(link: string): Promise<boolean>
  /** Replaces this process with the program at `path`, which so gets its signals and gives its exit code. */
  exec(path: string, args: readonly string[]): void
  /** Wall clock, milliseconds since 1970. */
  now(): number
  /** Resolves when `ms` have passed. */
  pause(ms: number): Promise<void>
  /** Calls `handler` for SIGINT, SIGTERM and SIGHUP instead of ending the process. The returned function removes the handler. */
  onInterrupt(handler: (signal: TerminationSignal) => void): () => void
}

const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
/** Signals for Ctrl-C, for a normal request to end, and for a closed terminal. */
export type TerminationSignal = (typeof ENDING_SIGNALS)[number]

/** The same signal is ignored if it repeats within this time. One Ctrl-C can arrive twice: from the terminal, and forwarded by `npm run`. */
const REPETITION_MS = 300

export interface OutputSink {
  readonly isTerminal: boolean
  /** The width of the terminal; `undefined` when the output is not a terminal. */
  readonly columns: number | undefined
  /**
   * Resolves when the bytes have left the process, so that a slow reader slows the writer down.
   * @throws CodedError `output.closed` when the reader has closed the output, `store.write_failed` when the disk is full.
   */
  write(data: string | Uint8Array): Promise<void>
}

interface ProcessIo extends CliIo {
  /** Exits the process. If the exit code stems from a caught signal, re-raises it: a shell aborts a loop only if Ctrl-C really killed the program. */
  end(exitCode: number): never
}

export function createProcessIo(): ProcessIo {
  let caught: { readonly signal: TerminationSignal; readonly at: number } | undefined
  return {
    env: restoreFunctions(process.env),
    get cwd() {
      return currentFolder()
    },
    account: process.geteuid?.(),
    umask: process.umask(),
    commandLine: () => readRawCommandLine(),
    // Lazy, because the first access to `process.stdin` changes the modes of a descriptor that other programs may share.
    get stdin() {
      return process.stdin
    },
    hasUnreadInput,
    isStdinTerminal: isatty(0),
    terminal: createLocalTerminal(),
    passedInput: openForwardedStdin,
    interfaces: ownInterfaces,
    hasBattery,
    openInBrowser: async (link) => (await import('./browser.ts')).openInBrowser(link),
    exec: (path, args) => process.execve?.(path, [basename(path), ...args]),
    stdout: createStreamSink(process.stdout, 'standard output'),
    stderr: createStreamSink(process.stderr, 'standard error'),
    now: () => Date.now(),
    pause: (ms) => setTimeout(ms),
    onInterrupt: (handler) => {
      const take = (signal: TerminationSignal): void => {
        if (signal === 'SIGHUP' && isNohup()) return
        const at = performance.now()
        if (caught?.signal === signal && at - caught.at < REPETITION_MS) return
        caught = { signal, at }
        handler(signal)
      }
      for (const signal of ENDING_SIGNALS) process.on(signal, take)
      return () => {
        for (const signal of ENDING_SIGNALS) process.off(signal, take)
      }
    },
    end: (exitCode) => {
      if (caught !== undefined && exitCode === exitCodeOfSignal(caught.signal))
        process.kill(process.pid, caught.signal)
      // Also reached after the kill when running as PID 1 in a container, where the signal is ignored.
      process.exit(exitCode)
    },
  }
}

/** Whether the program was started with `nohup`. Node.js resets the ignored SIGHUP, so check `$_`, where the shell stores the program's name. */
const isNohup = (): boolean => basename(process.env['_'] ?? '') === 'nohup'

/** Resolves a relative path against the current folder. @throws CodedError `input.no_folder` */
export function absolutePath(io: Pick<CliIo, 'cwd'>, path: string): string {
  return isAbsolute(path) ? resolve(path) : resolve(io.cwd, path)
}

function currentFolder(): string {
  try {
    return process.cwd()
  } catch (cause) {
    throw new CodedError('input.no_folder', {}, { cause })
  }
}

export function createStreamSink(
  stream: Writable & { readonly isTTY?: boolean; readonly columns?: number },
  name: string,
): OutputSink {
  // Each write reports its own failure. An unhandled `error` event would end the process.
  if (!stream.listeners('error').includes(ignoreError)) stream.on('error', ignoreError)
  return {
    isTerminal: stream.isTTY === true,
    columns: stream.isTTY === true ? stream.columns : undefined,
    write: (data) =>
      new Promise((resolve, reject) => {
        stream.write(data, (cause) =>
          cause ? reject(writeError(cause, name, stream.isTTY === true)) : resolve(),
        )
      }),
  }
}

function writeError(cause: NodeJS.ErrnoException, name: string, isTerminal: boolean): CodedError {
  // EIO means a disk failure, except on a terminal, where it means that the terminal was closed.
  if (cause.code === 'ENOSPC' || (cause.code === 'EIO' && !isTerminal))
    return new CodedError('store.write_failed', { path: name, reason: describeFileError(cause) }, { cause })
  return new CodedError('output.closed', {}, { cause })
}

/** One function for all callers, so that a stream of the process gets it once. */
const ignoreError = (): undefined => undefined

/** The launcher of the packages passes the exported functions of bash in one variable, each after a record separator. */
function restoreFunctions(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  for (const text of env['POPULI_FUNCTIONS']?.split('\x1e').slice(1) ?? []) {
    const at = text.indexOf('=')
    if (at > 0) env[text.slice(0, at)] = text.slice(at + 1)
  }
  delete env['POPULI_FUNCTIONS']
  return env
}
