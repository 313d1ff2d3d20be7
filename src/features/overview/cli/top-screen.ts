/** The interactive `populi top` polls the node, reads keys, and draws. It restores the terminal when it ends. */

import { CodedError, type TaskId, toCodedError } from '../../../base/index.ts'
import { type Cli, exitCodeOfSignal } from '../../../cli/index.ts'
import { formatAdminOrder } from '../../../cli/render/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import { TaskOutputLineBuffer } from '../output-lines.ts'
import { findOnlineRemoteSubmitter, formatRemoteTaskHint } from '../render/overview.ts'
import { OVERVIEW_CALLS, type OverviewView } from '../spec.ts'
import { KeyReader } from './keys.ts'
import { clampScrollOffset, renderTopScreen, type Screen } from './picture.ts'
import { readModels, readSchedules, readTasks } from './read-lists.ts'
import { hasUnicode } from './spans.ts'
import {
  applyKeyPress,
  findTaskByKey,
  INITIAL_TOP_STATE,
  type OpenTaskContent,
  type TopAction,
  type TopLists,
  type TopScreenData,
  type TopState,
} from './state.ts'

const POLL_MS = 2000
/** Models are polled rarely, because each poll queries every model server. */
const MODELS_POLL_MS = 10_000
const PAUSE_MS_MIN = 500
const DRAW_MS = 1000
/** Switches to the alternate screen, hides the cursor, and disables line wrapping. */
const OPEN = '\u001b[?1049h\u001b[?25l\u001b[?7l'
const CLOSE = '\u001b[?7h\u001b[?25h\u001b[?1049l'
const CLEAR = '\u001b[2J'
const SHOWN_BYTES = 65_536

export class InteractiveTopScreen {
  private readonly cli: Cli
  private readonly left = Promise.withResolvers<void>()
  private isOver = false
  private state: TopState = INITIAL_TOP_STATE
  private view: OverviewView
  private lists: TopLists = {}
  /** The latest fetch of the task, schedule or model list: which list, when it started, and whether it is still in flight. */
  private listing = { key: '', at: 0, isOpen: false }
  private heardAt: number
  private problem: string | undefined
  private task: OpenTaskContent | undefined
  private output: AbortController | undefined
  /** The lines on the screen, so that only changed ones are written. */
  private drawn: readonly string[] = []

  constructor(cli: Cli, view: OverviewView) {
    this.cli = cli
    this.view = view
    this.heardAt = cli.io.now()
  }

  /** Resolves when the user quits, or a signal ends the program. */
  async run(): Promise<void> {
    const { io } = this.cli
    const ignore = io.onInterrupt((signal) => {
      this.cli.exitCode = exitCodeOfSignal(signal)
      this.leave()
    })
    const passed = await io.terminal.pass()
    try {
      await io.stdout.write(OPEN + CLEAR)
      io.terminal.onResized(() => this.redraw())
      this.redraw()
      for (const work of [this.readKeys(passed.keys ?? io.stdin), this.ask(), this.tick()])
        work.catch((thrown: unknown) => this.left.reject(thrown))
      await this.left.promise
    } finally {
      this.isOver = true
      this.output?.abort()
      ignore()
      // The write fails if the terminal has been closed.
      await io.stdout.write(CLOSE).catch(() => undefined)
      passed.restore(false)
    }
  }

  private leave(): void {
    this.left.resolve()
  }

  private async readKeys(pieces: AsyncIterable<Uint8Array>): Promise<void> {
    const reader = new KeyReader()
    for await (const piece of pieces) {
      for (const key of reader.read(piece)) {
        const pageRows = Math.max(1, this.cli.io.terminal.size.rows - 3)
        const data = this.screenData()
        const shown = clampScrollOffset(data, this.state, this.screen())
        const { state, action } = applyKeyPress(shown, key, data.view, pageRows)
        this.state = state
        if (state.pane !== 'output') this.output?.abort()
        if (action !== undefined) this.perform(action)
      }
      if (this.isOver) return
      this.readList()
      this.draw()
    }
    this.leave()
  }

  private async ask(): Promise<void> {
    const { io } = this.cli
    while (!this.isOver) {
      const from = io.now()
      try {
        this.view = await this.cli.clientOf(OVERVIEW_CALLS).overview()
        this.heardAt = this.cli.io.now()
        this.problem = undefined
      } catch (thrown) {
        this.problem = messageOf(thrown)
      }
      this.draw()
      // Subtracts the request's duration, because a request in a mesh without a leader can take as long as the poll interval.
      await io.pause(Math.max(PAUSE_MS_MIN, POLL_MS - (io.now() - from)))
    }
  }

  /** Redraws every second, so that the ages on the screen advance even when no response comes. */
  private async tick(): Promise<void> {
    while (!this.isOver) {
      await this.cli.io.pause(DRAW_MS)
      this.readList()
      this.draw()
    }
  }

  private screenData(): TopScreenData {
    const { view, lists, heardAt, problem, task } = this
    return { view: { ...view, ...lists }, heardAt, now: this.cli.io.now(), problem, task }
  }

  private screen(): Screen {
    const { io, display } = this.cli
    const { columns, rows } = io.terminal.size
    return { columns: columns || 80, rows: rows || 24, paint: display.paint, isUnicode: hasUnicode(io) }
  }

  /** Fetches the displayed list when the user has switched lists, or when it is stale. */
  private readList(): void {
    const { cli, state, view } = this
    const { pane, listsAll, partOf, filter } = state
    const key = listsAll ? `tasks ${partOf} ${filter}` : pane
    const isSame = key === this.listing.key
    const isFresh = cli.io.now() - this.listing.at < (pane === 'models' ? MODELS_POLL_MS : POLL_MS)
    // Do not refresh the task list while a task's pane is open, or that task could drop out of the list.
    if (this.isOver || (isSame && (this.listing.isOpen || isFresh || (listsAll && pane !== 'mesh')))) return
    if (!isSame) this.lists = {}
    const read = listsAll
      ? readTasks
      : pane === 'schedules'
        ? readSchedules
        : pane === 'models'
          ? readModels
          : undefined
    const listing = { key, at: cli.io.now(), isOpen: true }
    this.listing = listing
    if (read === undefined) return
    const keep = (lists: TopLists): undefined => {
      if (this.listing === listing) this.lists = lists
    }
    this.report(
      read(cli, state, view)
        .then(keep)
        .finally(() => {
          listing.isOpen = false
        }),
    )
  }

  private perform(action: TopAction): void {
    const client = this.cli.clientOf({ ...CORE_CALLS, ...OVERVIEW_CALLS })
    switch (action.type) {
      case 'leave':
        return this.leave()
      case 'redraw':
        return this.redraw()
      case 'stop': {
        const { taskId, name } = action.task
        const node = findOnlineRemoteSubmitter(action.task, this.view)
        const stopped = node === undefined ? client.cancel(taskId) : client.cancelAt({ taskId, node })
        return this.report(
          stopped.then(() => `"${name}" ${node === undefined ? 'was stopped' : 'is being stopped'}`),
        )
      }
      case 'drain': {
        const { node, on } = action
        const order = {
          node,
          field: 'maintenance',
          on,
          reason: undefined,
          until: undefined,
          drainMs: undefined,
        } as const
        return this.report(
          client.order(order).then((given) => `${formatAdminOrder(given)}${on ? '; d takes it back' : ''}`),
        )
      }
      case 'details':
        this.task = { taskId: action.taskId, lines: [] }
        return this.report(this.opening(action.taskId, this.readDetails(action.taskId)))
      case 'output':
        return this.report(this.opening(action.taskId, this.follow(action.taskId)))
    }
  }

  /** Shows the message that `work` resolves to, or its error, in the footer. */
  private report(work: Promise<string | undefined>): void {
    const show = (notice: string | undefined): void => {
      if (notice !== undefined) this.state = { ...this.state, notice }
      this.draw()
    }
    work.then(show, (thrown: unknown) => show(messageOf(thrown)))
  }

  /** Turns a failure to open a task into a message. For a listed task, "no such task" becomes a hint that names its submitter. */
  private opening(taskId: TaskId, work: Promise<undefined>): Promise<string | undefined> {
    return work.catch((thrown: unknown) => {
      const task = findTaskByKey(this.view, `task ${taskId}`)
      return (task && formatRemoteTaskHint(task, toCodedError(thrown).code)) ?? messageOf(thrown)
    })
  }

  private async readDetails(taskId: TaskId): Promise<undefined> {
    const detail = await this.cli.client.task(taskId)
    if (this.task?.taskId === taskId) this.task = { ...this.task, detail }
  }

  private async follow(taskId: TaskId): Promise<undefined> {
    this.output?.abort()
    const reader = new AbortController()
    this.output = reader
    const output = new TaskOutputLineBuffer()
    this.task = { taskId, lines: [] }
    try {
      await this.cli.client.logs(
        taskId,
        { follow: true, tail: { bytes: SHOWN_BYTES } },
        async (event) => {
          if (event.type !== 'output' || reader.signal.aborted) return
          output.add(event.chunk)
          this.task = { taskId, lines: output.lines }
          this.draw()
        },
        reader.signal,
      )
    } catch (thrown) {
      if (!reader.signal.aborted) throw thrown
    }
  }

  private redraw(): void {
    this.drawn = []
    this.write(CLEAR)
    this.draw()
  }

  /** Draws the screen. Errors are passed to `run`, so that the terminal is restored before the program exits. */
  private draw(): void {
    try {
      if (!this.isOver) this.drawLines()
    } catch (thrown) {
      this.left.reject(thrown)
    }
  }

  private drawLines(): void {
    const lines = renderTopScreen(this.screenData(), this.state, this.screen())
    const changed = lines.flatMap((line, at) =>
      line === this.drawn[at] ? [] : [`\u001b[${at + 1};1H\u001b[K${line}`],
    )
    this.drawn = lines
    if (changed.length > 0) this.write(changed.join(''))
  }

  private write(text: string): void {
    this.cli.io.stdout.write(text).catch(() => this.leave())
  }
}

/** Formats an error and its hint as one line. */
function messageOf(thrown: unknown): string {
  const { message, hint } = toCodedError(thrown)
  return thrown instanceof CodedError ? `${message} (${hint})` : message
}
