/**
 * One call of `populi run`, which turns the events of the node into output, messages and an exit code. It requests the next event after
 * the last one was written, so that a slow reader of the output slows the command down.
 */

import {
  CodedError,
  fromWarnings,
  isOutputGapNotice,
  isTakenByTasks,
  LIMITS,
  namesCutOffNode,
  notice,
  type TaskId,
  toCodedError,
  unreachable,
} from '../../base/index.ts'
import type { ExcludedPathView } from '../../node/control/index.ts'
import { type RunEvent, type RunRequest, type TaskView, toJson } from '../../node/control/index.ts'
import { ArrayProgress } from '../array-progress.ts'
import type { Cli } from '../command.ts'
import { EXIT_FAILED, exitCodeOfSignal, exitCodeOfTask } from '../exit-code.ts'
import { findFailureHint, hasOtherEnvironment } from '../failure-hints.ts'
import { TransferProgressLine } from '../files-line.ts'
import { followAdvice } from '../follow-advice.ts'
import { watchForFullDisk } from '../full-disk.ts'
import type { LocalTerminal } from '../home-terminal.ts'
import type { TerminationSignal } from '../io.ts'
import { listUploadNotices } from '../render/file-notices.ts'
import { formatDownloadSummary, formatUploadSummary } from '../render/files.ts'
import { type Colour, createColourizer } from '../render/paint.ts'
import { formatWaitingLine } from '../render/queue.ts'
import {
  findTaskFailureHint,
  formatReasonWithCode,
  formatTaskEndClause,
  listTaskNotices,
  stateColour,
  USUAL_REASONS,
} from '../render/task.ts'
import { printable, printableLines } from '../render/text.ts'
import type { ForwardedStdin } from '../stdin-forwarder.ts'

type StateEvent = Extract<RunEvent, { type: 'state' }>

/** The exit code of errors such as `node.not_running`, which mean that the node is unavailable. */
const EXIT_UNAVAILABLE = 5

/** These states usually last milliseconds, so they are printed only when their reason is unusual. */
const BEFORE_START: ReadonlySet<string> = new Set(['queued', 'placing', 'leasing', 'offered'])

const TAIL_CHARS = 4096
/** After this time, a command with files is worth a look through `populi cp` or `exec`, which need its id. */
const LONG_RUN_MS = 10_000

interface SessionOptions {
  readonly quiet: boolean
  readonly input: ForwardedStdin | undefined
  /** Keystrokes from the local terminal, for a command that has a remote terminal. */
  readonly keys?: AsyncIterable<Uint8Array> | undefined
  readonly terminal?: LocalTerminal | undefined
}

export class RunSession {
  private readonly cli: Cli
  private readonly options: SessionOptions
  /** Abort this to disconnect from the node, which then cancels the task. */
  private readonly leave = new AbortController()
  task: TaskId | undefined
  /** Bytes of the task's output printed so far. */
  shownBytes = 0
  /** The last signal that interrupted this program. */
  private interruptedBy: TerminationSignal | undefined
  /** The end of the command's error output, which may name what it has missed. */
  private errorTail = ''
  private leftOut: readonly ExcludedPathView[] = []
  private readonly pulls = new Set<string>()
  private hasOutputGap = false
  private longRun: NodeJS.Timeout | undefined
  private lastWhy: string | undefined
  /** The reasons that were printed since the task last ran. Those of a wait can alternate for hours. */
  private readonly toldWaits = new Set<string>()
  private readonly filesLine: TransferProgressLine
  private readonly progress: ArrayProgress
  private readonly over = new AbortController()
  private node: string | undefined
  private isRunning = false
  private request: RunRequest | undefined
  /** The node on which the previous attempt was lost, and why. Reported when the task restarts on another node. */
  private givenUp: Pick<StateEvent, 'node' | 'detail'> | undefined
  private result: TaskView | undefined

  constructor(cli: Cli, options: SessionOptions) {
    this.cli = cli
    this.options = options
    this.filesLine = new TransferProgressLine(cli.io)
    this.progress = new ArrayProgress(cli)
  }

  /** @returns the exit code. @throws CodedError when the task has no result. */
  async run(asked: RunRequest): Promise<number> {
    this.request = asked
    const isPiped = !this.cli.io.stdout.isTerminal && !this.cli.json
    const request = {
      ...asked,
      ...(this.options.input && { input: true }),
      // The node can add secrets for the addresses of an environment.
      ...((asked.secrets ?? asked.inside ?? asked.environment) !== undefined &&
        isPiped && { unmaskedStdout: true }),
    }
    const release = this.cli.io.onInterrupt((signal) => this.interrupt(signal))
    const left = new Promise<'left'>((settle) => {
      this.leave.signal.addEventListener('abort', () => settle('left'), { once: true })
    })
    try {
      using _watch = watchForFullDisk(this.cli)
      const running = this.cli.client.run(request, (event) => this.report(event), this.leave.signal)
      // On abort, return at once instead of waiting for the remaining output.
      await Promise.race([running, left])
      // A person sees the gap on a terminal, but the next program of a script does not.
      if (this.hasOutputGap && this.exitCode === 0 && !this.cli.io.stdout.isTerminal && !this.cli.json)
        throw new CodedError('task.output_incomplete', { taskId: String(this.result?.taskId) })
      return this.exitCode
    } catch (thrown) {
      if (
        asked.array !== undefined &&
        this.task !== undefined &&
        toCodedError(thrown).exitCode === EXIT_UNAVAILABLE
      )
        throw new CodedError('task.array_goes_on', { taskId: this.task }, { cause: thrown })
      // When the terminal is closed, a write can fail with `output.closed` before the signal handler has aborted the call.
      const isLeaving = this.leave.signal.aborted || toCodedError(thrown).code === 'output.closed'
      if (this.interruptedBy === undefined || !isLeaving) throw thrown
      return this.exitCode
    } finally {
      release()
      clearTimeout(this.longRun)
      this.over.abort()
      await Promise.all([this.filesLine.clear(), this.progress.end()]).catch(() => undefined)
    }
  }

  /** The task's exit code, or the signal's after an interrupt. A task that finished before it could be cancelled keeps its own code. */
  private get exitCode(): number {
    const { result, interruptedBy } = this
    const hasOwnEnd = result !== undefined && result.state !== 'cancelled'
    if (interruptedBy !== undefined && !hasOwnEnd) return exitCodeOfSignal(interruptedBy)
    return result === undefined ? EXIT_FAILED : exitCodeOfTask(result)
  }

  private interrupt(signal: TerminationSignal): void {
    const { task } = this
    const isFirst = this.interruptedBy === undefined
    this.interruptedBy = signal
    // The terminal has printed `^C` on the current line.
    if (signal === 'SIGINT') this.cli.isLineOpen = true
    // The node leaves a terminal open if something runs in it.
    if (signal === 'SIGHUP' && this.options.terminal !== undefined) return this.leave.abort()
    if (!isFirst || task === undefined) {
      if (task !== undefined)
        this.remark(
          `this node is still cancelling the task: \`populi task ${task}\` shows when it has ended`,
          'yellow',
        )
      this.leave.abort()
      return
    }
    // Forward SIGINT only if there is no terminal. With one, Ctrl-C arrives as a keystroke, and an interactive shell would ignore the signal.
    const interrupt = signal === 'SIGINT' && this.options.terminal === undefined
    const graceMs = this.request?.demand?.resources?.grace ?? 0
    const how =
      interrupt && this.isRunning
        ? `: its command gets SIGINT and ${Math.max(LIMITS.execInterruptMsMax, graceMs) / 1000} s to end`
        : ''
    this.remark(`cancelling task ${task}${how}; press Ctrl-C again to return without waiting`, 'yellow')
    this.cli.client
      .cancel(task, interrupt ? { interrupt } : undefined)
      .catch((thrown: unknown) => this.cancelFailed(toCodedError(thrown)))
  }

  private cancelFailed(error: CodedError): void {
    // Not an error: the task finished just before the cancel request, and its result is still on the way.
    if (error.code === 'task.ended') return
    this.remark(printable(error.message), 'red', error.code === 'task.cancel_pending')
    this.leave.abort()
  }

  /** Prints one permanent line for an image pull. On a terminal, a progress line follows below it. */
  private async tellPull({ image, engine, line, node }: Extract<RunEvent, { type: 'pull' }>): Promise<void> {
    const text = `${node ?? this.node ?? 'the worker'} is fetching ${image} with ${engine}`
    if (!this.pulls.has(text)) {
      this.pulls.add(text)
      await this.tell(printable(text), 'cyan')
    }
    if (line !== '') await this.filesLine.replace(line)
  }

  private async report(event: RunEvent): Promise<void> {
    if (event.type === 'state') this.begin(event.taskId)
    if (event.type === 'input') return this.options.input?.read(event.readBytes)
    if (event.type === 'output' && event.stream === 'stderr')
      this.hasOutputGap ||= isOutputGapNotice(event.chunk)
    if (event.type === 'result') this.result = event.task
    if (this.cli.json) {
      const shown = event.type === 'output' ? encodeOutputEvent(event) : event
      return this.cli.io.stdout.write(`${toJson(shown)}\n`)
    }
    if (event.type === 'files') return this.filesLine.show(event, event.node ?? this.node)
    if (event.type === 'pull') return this.tellPull(event)
    await this.filesLine.clear()
    await (event.type === 'result' ? this.progress.end() : this.progress.clear())
    switch (event.type) {
      case 'folder':
        this.leftOut = event.leftOut
        if (this.cli.notices.isVerbose)
          await this.tell(formatUploadSummary(event, this.request?.folder?.inside), 'cyan')
        return this.cli.notices.print(
          this.options.quiet
            ? fromWarnings(event)
            : listUploadNotices(event, this.request?.folder?.inside, this.cli.inputs),
        )
      case 'output':
        this.shownBytes += event.chunk.length
        if (event.stream === 'stderr' || this.options.terminal)
          this.errorTail = (this.errorTail + Buffer.from(event.chunk.subarray(-TAIL_CHARS)).toString()).slice(
            -TAIL_CHARS,
          )
        // A worker writes its notices into the output, and the task's record has them too.
        if (event.stream === 'stderr')
          for (const [, text = ''] of this.errorTail.matchAll(/^populi: (.*)$/gm))
            this.cli.notices.seen.add(text)
        return this.cli.pass(event)
      case 'state':
        return this.tellState(event)
      case 'result':
        // With a terminal, the result is printed later, after the local terminal has been restored.
        return this.options.terminal === undefined ? this.tellResult() : undefined
      default:
        return unreachable(event)
    }
  }

  private begin(task: TaskId): void {
    if (this.task !== undefined) return
    this.task = task
    const { client } = this.cli
    const { quiet, input, keys, terminal } = this.options
    const hasProgress = this.request?.array !== undefined && !quiet
    if (hasProgress) void this.progress.follow([task])
    followAdvice(
      this.cli,
      [task],
      this.over.signal,
      () => this.progress.clear().then(() => this.filesLine.clear()),
      !hasProgress,
    )
    if (input !== undefined) void this.reportInputFailure(client.input(task, input.pieces))
    if (keys !== undefined) void this.reportInputFailure(client.keys(task, keys))
    terminal?.onResized((size) => void client.window(task, size).catch(() => undefined))
  }

  /** Disconnects from a command that does not answer, or is to stay open. */
  leaveNow(): void {
    this.interruptedBy = 'SIGHUP'
    this.leave.abort()
  }

  /** Whether the command ended without a chance to restore its terminal modes. */
  get isCutOff(): boolean {
    return this.interruptedBy !== undefined || this.result?.exitCode === undefined
  }

  private async reportInputFailure(sent: Promise<void>): Promise<void> {
    try {
      await sent
    } catch (thrown) {
      const error = toCodedError(thrown)
      // No error is shown for a terminal, because forwarding of keys resumes when the node is back.
      if (this.options.terminal !== undefined) return
      if (this.options.input?.isUnasked) return
      const hint =
        this.request?.folder !== undefined
          ? `\n  hint: the command may wait for the rest of it; \`populi cancel ${this.task}\` ends it`
          : ''
      this.remark(`standard input was not passed on: ${printable(error.message)}${hint}`, 'red', true)
    }
  }

  private async tellState(event: StateEvent): Promise<void> {
    // `tellResult` prints these states together with the result.
    if (event.state === 'completed' || event.state === 'failed' || event.state === 'cancelled') return
    // Progress lines stand for these.
    if (event.reason === 'array_at_work' || event.reason === 'preparing') return
    this.node = event.node
    this.isRunning = event.state === 'running'
    // A notice is printed also with `--quiet`, as for `exec`.
    if (namesCutOffNode(event.detail))
      return this.cli.notices.print(notice('task.advice', { advice: event.detail }))
    const { reason } = event
    const why =
      event.detail ??
      (reason === undefined || USUAL_REASONS.has(reason) ? undefined : formatReasonWithCode(reason))
    if (!BEFORE_START.has(event.state)) this.toldWaits.clear()
    else if (why === undefined || (await this.showWait(event, why)) || why === this.lastWhy) return
    const where = event.node === undefined ? '' : ` on ${event.node}`
    const lease = event.leaseId !== undefined && this.cli.notices.isVerbose ? `, lease ${event.leaseId}` : ''
    // Several states in a row can have the same reason, which is printed only once.
    const because = why === undefined || why === this.lastWhy ? '' : `: ${printableLines(why)}`
    this.lastWhy = why
    const text = `task ${event.taskId} ${event.state}${where}${lease}`
    const loss = this.lossBefore(event)
    if (loss === undefined) {
      if (!this.isRunning || because !== '') return this.tell(`${text}${because}`, stateColour(event.state))
      return this.tellStart(event, text)
    }
    // Printed even with `--quiet`, because the task restarts on another machine, with that machine's files, and may repeat work.
    const from = this.request?.folder?.checkpoint !== undefined ? 'its last checkpoint' : 'the beginning'
    await this.tell(`${text}, starting again from ${from}: ${printableLines(loss)}`, 'yellow', true)
  }

  /** On a terminal, a wait for other tasks is one line that changes. @returns false if the reason needs a lasting line. */
  private async showWait({ taskId, state, reason = '' }: StateEvent, why: string): Promise<boolean> {
    const { io, notices } = this.cli
    if (notices.isVerbose || this.options.quiet) return false
    const wasTold = this.toldWaits.has(why)
    this.toldWaits.add(why)
    if (state !== 'queued' || !io.stderr.isTerminal || !(wasTold || isTakenByTasks(reason))) return wasTold
    // The line would overwrite the unfinished output of an earlier attempt.
    if (this.cli.isLineOpen) await this.cli.say('')
    await this.filesLine.drawWrapped(formatWaitingLine(taskId, why))
    return true
  }

  private async tellStart({ taskId, node }: StateEvent, text: string): Promise<void> {
    const { cli, request } = this
    if (cli.notices.isVerbose) return this.tell(text, 'cyan')
    if (request?.folder !== undefined)
      this.longRun ??= setTimeout(() => this.remark(`this is task ${taskId}`, 'cyan'), LONG_RUN_MS)
    if (request?.on === undefined && node !== undefined) await this.tell(`running on ${node}`, 'cyan')
  }

  /** If this event restarts the task on a different machine, returns why the previous machine lost it. */
  private lossBefore(event: StateEvent): string | undefined {
    if (event.state === 'fallback') this.givenUp ??= event
    if (event.state !== 'running') return undefined
    const { givenUp } = this
    this.givenUp = undefined
    return givenUp === undefined || givenUp.node === event.node
      ? undefined
      : (givenUp.detail ?? 'the other node lost the task')
  }

  async tellResult(): Promise<void> {
    const task = this.result
    if (task === undefined) return
    const ran = task.exitCode !== undefined || task.signal !== undefined
    const { cli, request, options } = this
    const missed =
      (task.exitCode || task.signal === 'SIGABRT') && request
        ? ((await cli.inputs?.findHint(this.errorTail)) ??
          findFailureHint(cli.io, request, this.errorTail, this.leftOut, task))
        : undefined
    const hint = findTaskFailureHint(task, cli.words.includes('run') ? cli.words : undefined)
    const lines = [hint && `hint: ${hint}`, !ran && cli.project && `project: ${cli.project}`]
    const more = lines.map((line) => (line ? `\n  ${printable(line)}` : '')).join('')
    const isImportant =
      (!ran && task.state !== 'completed') ||
      task.mayBeRunning === true ||
      task.reason === 'out_of_memory' ||
      (task.reason === 'timed_out' && options.terminal !== undefined)
    // An exit code speaks for itself, as with ssh.
    const isPlain =
      (task.error ?? task.signal) === undefined && task.state !== 'cancelled' && !isImportant && more === ''
    if (!isPlain || cli.notices.isVerbose)
      await this.tell(`task ${formatTaskEndClause(task)}${more}`, stateColour(task.state), isImportant)
    const home = formatDownloadSummary(task)
    if (home !== undefined) await this.tell(home, 'green', options.terminal !== undefined)
    if (missed !== undefined) await this.tell(`hint: ${printable(missed)}`, 'yellow')
    // A quiet command leaves the leftovers to `tellLeft`.
    if (!cli.json)
      await cli.notices.print(
        listTaskNotices({
          ...task,
          ...(options.quiet && { left: undefined }),
          // The worker has said these in the command's output.
          ...((task.advice === 'gpu_hidden' || hasOtherEnvironment(task)) && { advice: undefined }),
        }),
      )
  }

  /** Tells the user which background processes were killed when the command exited. */
  async tellLeft(): Promise<void> {
    if (this.result && !this.cli.json)
      await this.cli.notices.print(listTaskNotices({ ...this.result, advice: undefined }))
  }

  /** Prints a status message without awaiting the write, which could block after the terminal has hung up. */
  private remark(text: string, colour: Colour, evenQuiet = false): void {
    this.tell(text, colour, evenQuiet).catch(() => undefined)
  }

  /** Prints a `populi:` status message to stderr, unless `--json` or `--quiet` suppresses it. */
  private async tell(text: string, colour: Colour, evenQuiet = false): Promise<void> {
    if (this.cli.json || (this.options.quiet && !evenQuiet)) return
    const { io } = this.cli
    await this.filesLine.clear()
    await this.cli.say(`${createColourizer(io, io.stderr)(colour, 'populi:')} ${text}\n`)
  }
}

/** JSON has no bytes, so output is encoded as base64. */
export function encodeOutputEvent({ type, stream, chunk }: Extract<RunEvent, { type: 'output' }>): unknown {
  return { type, stream, base64: Buffer.from(chunk).toString('base64') }
}
