/** Runs a command on another machine, attached to the local terminal. */

import { invalidInput, type TaskId, toCodedError } from '../base/index.ts'
import type { LogEvent, RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { RunSession } from './commands/run-session.ts'
import { exitCodeOfTask } from './exit-code.ts'
import type { RawModeTerminal } from './home-terminal.ts'
import { listFileNotices } from './render/file-notices.ts'
import { formatTaskEndClause } from './render/task.ts'
import { type ForwardedStdin, forwardStdinAsStream } from './stdin-forwarder.ts'
import { withoutTerminalQueries } from './terminal-queries.ts'
import { type EscapeAction, interceptEscapeKeys, KeystrokeBuffer } from './typed-keys.ts'

type Asked = Omit<RunRequest, 'cwd' | 'timeoutMs'> & Partial<Pick<RunRequest, 'cwd' | 'timeoutMs'>>

/** How much earlier output is replayed when reattaching. */
const SHOWN_BYTES = 8192
/** Error codes that mean that the local node is stopping or has stopped. */
const IS_AWAY: ReadonlySet<string> = new Set([
  'control.interrupted',
  'net.disconnected',
  'node.not_running',
  'node.stopping',
])
/** Delay between attempts to reach the local node. */
const RETRY_MS = 1000

/** @returns the exit code. @throws CodedError `input.invalid` without a terminal */
export async function runWithRemoteTerminal(cli: Cli, asked: Asked, quiet = false): Promise<number> {
  const { terminal, env: variables } = cli.io
  const { TERM = 'xterm-256color', COLORTERM } = variables
  const env = { TERM, ...(COLORTERM === undefined ? {} : { COLORTERM }), ...asked.env }
  const window = await Window.open(cli)
  const session = new RunSession(cli, { quiet: true, input: window.input, keys: window.keys, terminal })
  const size = { ...terminal.size, streams: [...terminal.streams] }
  const request = { cwd: undefined, timeoutMs: undefined, ...asked, env, input: true, terminal: size }
  void window.escaped.then(async (how) => {
    const { task } = session
    if (task !== undefined && how === 'leave-open') await cli.client.leave(task)
    // The cancel returns only when the worker answers, which may be why the user gives up.
    else if (task !== undefined)
      await Promise.race([cli.client.cancel(task).catch(() => undefined), cli.io.pause(RETRY_MS)])
    session.leaveNow()
  })
  try {
    const exitCode = await session.run(request)
    window.close(session.isCutOff)
    await session.tellResult()
    if (!quiet) await session.tellLeft()
    return window.isLeftOpen && session.task !== undefined ? await tellOpen(cli, session.task) : exitCode
  } catch (thrown) {
    if (!IS_AWAY.has(toCodedError(thrown).code) || session.task === undefined) throw thrown
    // The local node is restarting. The remote terminal survives that, so reattach to it.
    window.keys?.release()
    return await show(cli, session.task, window, session.shownBytes)
  } finally {
    window.close(true)
  }
}

/** Attaches to the terminal of a running task. @returns the exit code. */
export async function attachTerminal(cli: Cli, task: TaskId): Promise<number> {
  const window = await Window.open(cli)
  try {
    return await show(cli, task, window)
  } finally {
    window.close(true)
  }
}

/** Attaches the terminal to a task until it ends. @param shownBytes the output offset to resume at; if set, retries until the local node is back. */
async function show(cli: Cli, task: TaskId, window: Window, shownBytes?: number): Promise<number> {
  const { client, io } = cli
  const left = new AbortController()
  void window.escaped.then(async (how) => {
    if (how === 'end') await client.cancel(task).catch(() => undefined)
    left.abort()
  })
  io.terminal.onResized((size) => void client.window(task, size).catch(() => undefined))
  let from = shownBytes
  const print = async (event: LogEvent): Promise<void> => {
    if (from !== undefined) from += event.type === 'output' ? event.chunk.length : event.bytes
    if (event.type === 'output') await cli.pass(event)
  }
  for (;;) {
    try {
      from ??= await replay(cli, task, left.signal)
      const { columns, rows } = io.terminal.size
      // Resize twice to make full-screen programs redraw.
      await client.window(task, { columns, rows: Math.max(1, rows - 1) })
      await client.window(task, { columns, rows })
      if (window.keys !== undefined) client.keys(task, window.keys).catch(() => undefined)
      await client.logs(task, { follow: true, tail: { from } }, print, left.signal)
      const result = await client.wait(task, left.signal)
      window.close(result.exitCode === undefined)
      if (result.exitCode === undefined || result.mayBeRunning === true || result.reason === 'timed_out')
        await cli.say(`populi: task ${formatTaskEndClause(result)}\n`)
      await cli.notices.print(listFileNotices(result))
      return exitCodeOfTask(result)
    } catch (thrown) {
      if (left.signal.aborted) {
        window.close(true)
        return window.isLeftOpen ? tellOpen(cli, task) : 0
      }
      if (from === undefined || !IS_AWAY.has(toCodedError(thrown).code)) throw thrown
      window.keys?.release()
      await io.pause(RETRY_MS)
    }
  }
}

/** Shows the end of the earlier output. @returns the position after it. */
async function replay(cli: Cli, task: TaskId, signal: AbortSignal): Promise<number> {
  const events: LogEvent[] = []
  const request = { follow: false, tail: { bytes: SHOWN_BYTES }, tellsPosition: true }
  await cli.client.logs(task, request, async (event) => void events.push(event), signal)
  const chunks = events.flatMap((event) => (event.type === 'output' ? [event.chunk] : []))
  await cli.pass({ type: 'output', stream: 'stdout', chunk: withoutTerminalQueries(Buffer.concat(chunks)) })
  const start = (events[0]?.type === 'missing' && events[0].position) || 0
  return events.reduce((at, one) => at + (one.type === 'output' ? one.chunk.length : one.bytes), start)
}

async function tellOpen(cli: Cli, task: TaskId): Promise<number> {
  await cli.tell(`it stays open, and \`populi attach ${task}\` shows it again`)
  return 0
}

/** The local terminal while it is attached to a remote command. */
class Window {
  readonly keys: KeystrokeBuffer | undefined
  /** Piped or redirected standard input; `undefined` if stdin is the terminal. */
  readonly input: ForwardedStdin | undefined
  readonly escaped: Promise<EscapeAction>
  isLeftOpen = false
  private terminal: RawModeTerminal | undefined

  private constructor(given: ForwardedStdin | undefined, isTyped: boolean, terminal: RawModeTerminal) {
    const { promise, resolve } = Promise.withResolvers<EscapeAction>()
    this.escaped = promise
    this.terminal = terminal
    const leave = (how: EscapeAction): void => {
      this.isLeftOpen = how === 'leave-open'
      resolve(how)
    }
    const typed = isTyped ? given?.pieces : terminal.keys
    this.keys = typed && new KeystrokeBuffer(interceptEscapeKeys(typed, leave))
    this.input = isTyped ? undefined : (given ?? forwardStdinAsStream(nothing()))
  }

  /** @throws CodedError `input.invalid` without a terminal */
  static async open({ io }: Cli): Promise<Window> {
    const { streams } = io.terminal
    if (!streams.includes('stdout') && !streams.includes('stderr'))
      throw invalidInput(
        'terminal',
        'output to a file or a pipe',
        'a terminal for standard output or errors; `populi run` without -t needs none',
      )
    return new Window(await io.passedInput(true), streams.includes('stdin'), await io.terminal.pass())
  }

  /** Restores the terminal's settings. Idempotent. */
  close(isCutOff: boolean): void {
    this.terminal?.restore(isCutOff)
    this.terminal = undefined
  }
}

async function* nothing(): AsyncGenerator<Uint8Array> {
  // Yields nothing, so the command reads EOF at once.
}
