/** Renders the screen of `populi top` as a pure function of the overview and the UI state. */
import { formatDuration as duration } from '../../../base/values/index.ts'
import { type Colour, shortenGpuName } from '../../../cli/render/index.ts'
import type { ProblemView } from '../../../node/control/index.ts'
import { formatCountWithNoun, listShortReasons, summarizeOverview } from '../render/overview.ts'
import { renderDetailPane } from './details.ts'
import { renderListedTask, renderModelPane, renderSchedulePane, renderWrappedNotice } from './list-rows.ts'
import { renderMachineRows } from './machine-rows.ts'
import { type Display, type Line, renderSpanLine, wrapAtWords } from './spans.ts'
import {
  arrangeOverview,
  currentViewTime,
  findTaskByKey,
  INITIAL_TOP_STATE,
  isViewStale,
  machineSelectionKey,
  type TopScreenData,
  type TopState,
  type TopView,
  taskSelectionKey,
} from './state.ts'
import { renderEndedTaskRow, renderReasonRows, renderTaskRow } from './task-rows.ts'

/** A line on the screen. `key` identifies the selectable machine or task that it belongs to. */
interface Row {
  readonly key?: string
  readonly line: Line
}

const KEYS = 'Enter open  l output  c stop  t tasks  s schedules  m models  ? keys  q quit'
const LIST_KEYS = 'arrows select  Enter opens  l output  c stop  / search  Escape goes back'

/** Renders everything without scrolling, for `--once` or a pipe. */
export function renderTopSnapshot(what: TopScreenData, display: Display): readonly string[] {
  const rows = [...bannerRows(what, display, Number.POSITIVE_INFINITY), ...meshRows(what, '', display)]
  const { schedules, models } = what.view
  return [
    title(what),
    ...rows.map(({ line }) => line),
    ...(schedules?.length ? paneLines(what, { ...INITIAL_TOP_STATE, pane: 'schedules' }, display) : []),
    ...(models?.models.length ? paneLines(what, { ...INITIAL_TOP_STATE, pane: 'models' }, display) : []),
  ].map((line) => renderSpanLine(line, display))
}

export type Screen = Display & { readonly rows: number }

/** The rows between the title and the footer. */
const bodyHeight = ({ rows }: Screen): number => Math.max(1, rows - 2)

/** Limits the scroll offset to the open pane's length, so that the next key scrolls from the position that the user sees. */
export function clampScrollOffset(what: TopScreenData, state: TopState, screen: Screen): TopState {
  if (state.scrolled === 0) return state
  const hidden = Math.max(0, paneLines(what, state, screen).length - bodyHeight(screen))
  return { ...state, scrolled: Math.min(state.scrolled, hidden) }
}

/** Renders the screen, with at most as many lines as the terminal has. */
export function renderTopScreen(what: TopScreenData, state: TopState, display: Screen): readonly string[] {
  const height = bodyHeight(display)
  const body =
    state.pane === 'mesh' ? meshBody(what, state, display, height) : paneBody(what, state, display, height)
  const lines = [title(what), ...body, ...Array.from({ length: height - body.length }, (): Line => [])]
  const all = display.rows < 3 ? lines.slice(0, display.rows) : [...lines, footer(what.view, state)]
  const text = all.map((line) => renderSpanLine(line, display))
  return isViewStale(what) ? text.map((line, at) => (at === 0 ? line : display.paint('dim', line))) : text
}

function title(what: TopScreenData): Line {
  const { view, now, heardAt } = what
  const state: Line = isViewStale(what)
    ? [['red', `not live: ${duration(Math.max(0, now - heardAt))} old`]]
    : [['green', 'live']]
  return [['bold', `Populi on ${view.node}`], '  ', ...state, `  ${summarizeOverview(view).join(' · ')}`]
}

type ShownBanner = Pick<ProblemView, 'fault'> & Partial<ProblemView>

/** @param height the number of lines available. Only banners that fit completely are shown, but always at least the first. */
function bannerRows({ view, problem }: TopScreenData, { columns }: Display, height: number): readonly Row[] {
  const own = problem === undefined ? [] : [{ fault: problem, node: undefined }]
  const all = [...own, ...view.banners].map(({ node, subject, fault, remedy }: ShownBanner) => {
    const about = [node, subject && shortenGpuName(subject)].filter((part) => part !== undefined).join(', ')
    const words = `${about === '' ? '' : `${about}: `}${fault}${remedy === undefined ? '' : `. Remedy: ${remedy}`}`
    return wrapAtWords(words, columns - BANNER_MARK.length).map((part, at): Row => {
      return { line: [['yellow', at === 0 ? BANNER_MARK : '   '], part] }
    })
  })
  const kept = all.filter((_, at) => at === 0 || all.slice(0, at + 1).flat().length <= height)
  const more = all.length - kept.length
  return [
    ...kept.flat(),
    ...(more === 0 ? [] : [text('yellow', `   and ${more} more: \`populi top --once\` shows all`)]),
  ]
}

const BANNER_MARK = ' ! '

function meshRows(what: TopScreenData, filter: string, { columns }: Display): readonly Row[] {
  const { view } = what
  const { machines, running, waiting, others, ended } = arrangeOverview(view, filter)
  const width = columns - MARK.length
  const time = currentViewTime(what)
  const more = [...machines, ...others].reduce((sum, { moreTasks }) => sum + moreTasks, 0)
  const marked = (key: string, line: Line): Row => ({ key, line: [MARK, ...line] })
  const machineRows = (listed: typeof machines): readonly Row[] =>
    renderMachineRows(view, listed, width).map(({ machine, line }) =>
      marked(machineSelectionKey(machine), line),
    )
  const reasons = waiting.map((task) => listShortReasons(task, view))
  // Tasks in a row that wait for the same have their reason once, below the last of them.
  const reasonRows = (at: number): readonly Line[] =>
    `${reasons[at]}` === `${reasons[at + 1]}` ? [] : renderReasonRows(reasons[at] ?? [], width)
  return [
    text('bold', 'MACHINES'),
    ...machineRows(machines),
    ...(view.tasks.length + view.banners.length === 0
      ? [text('dim', 'Nothing runs and nothing waits.')]
      : []),
    ...(running.length === 0 ? [] : [text('bold', 'RUNNING')]),
    ...running.map((task) => marked(taskSelectionKey(task), renderTaskRow(task, view, time))),
    ...(waiting.length === 0 ? [] : [text('bold', 'WAITING, AND WHY')]),
    ...waiting.flatMap((task, at) =>
      [renderTaskRow(task, view, time), ...reasonRows(at)].map((line) =>
        marked(taskSelectionKey(task), line),
      ),
    ),
    ...(more === 0 ? [] : [text('dim', `and ${formatCountWithNoun(more, 'task')} more`)]),
    ...(others.length === 0 ? [] : [text('bold', 'MACHINES WITHOUT GPUS'), ...machineRows(others)]),
    ...(ended.length === 0 ? [] : [text('bold', 'ENDED')]),
    ...ended.map((task) => marked(taskSelectionKey(task), renderEndedTaskRow(task, time))),
  ]
}

function listRows(what: TopScreenData, { partOf }: TopState, { columns }: Display): readonly Row[] {
  const { found = { tasks: [], notices: [LOADING] }, node } = what.view
  return [
    text('bold', partOf === undefined ? 'ALL TASKS' : `MEMBERS OF TASK ${partOf}`),
    ...found.notices.flatMap((notice) => renderWrappedNotice(notice, columns)).map((line) => ({ line })),
    ...found.tasks.map((task) => ({
      key: taskSelectionKey(task),
      line: [MARK, ...renderListedTask(task, node, currentViewTime(what))],
    })),
  ]
}

const LOADING = 'One moment…'

const text = (colour: Colour, words: string): Row => ({ line: [[colour, words]] })
const MARK = '  '
const SELECTED_MARK: Line = [['bold', '> ']]

/** Renders the main list, scrolled so that the selection is visible. */
function meshBody(what: TopScreenData, state: TopState, display: Display, height: number): readonly Line[] {
  // Cap the height of the warning banners, so that a small window still shows the machines.
  const kept = bannerRows(what, display, height / 3).slice(0, height / 2)
  const rows = state.listsAll ? listRows(what, state, display) : meshRows(what, state.filter, display)
  const size = height - kept.length
  const last = rows.findLastIndex(({ key }) => key !== undefined && key === state.selected)
  const from = Math.max(0, Math.min(last + 2 - size, rows.length - size))
  const marked = rows.map(({ key, line }, at): Line => {
    if (key === undefined || key !== state.selected) return line
    return rows[at - 1]?.key === key ? line : [...SELECTED_MARK, ...line.slice(1)]
  })
  return [...kept.map(({ line }) => line), ...marked.slice(from, from + size)]
}

function paneLines(what: TopScreenData, state: TopState, display: Display): readonly Line[] {
  const { schedules, models } = what.view
  const loading = renderWrappedNotice(LOADING, display.columns)
  switch (state.pane) {
    case 'help':
      return HELP
    case 'schedules':
      return [
        [['bold', 'SCHEDULES']],
        ...(schedules ? renderSchedulePane(schedules, display.columns) : loading),
      ]
    case 'models':
      return [[['bold', 'MODELS']], ...(models ? renderModelPane(models, display.columns) : loading)]
    default:
      return renderDetailPane(what, state, display)
  }
}

function paneBody(what: TopScreenData, state: TopState, display: Display, height: number): readonly Line[] {
  const lines = paneLines(what, state, display)
  const hidden = Math.max(0, lines.length - height)
  const scrolled = Math.min(state.scrolled, hidden)
  const from = state.pane === 'output' ? hidden - scrolled : scrolled
  return lines.slice(from, from + height)
}

function footer(view: TopView, state: TopState): Line {
  const { asksToStop, isTyping, filter, notice, pane } = state
  if (asksToStop !== undefined) {
    const {
      name,
      node,
      submitter = view.node,
      typedOn = submitter,
    } = findTaskByKey(view, `task ${asksToStop}`) ?? { name: asksToStop }
    const where = node === undefined ? '' : ` on ${node}`
    const whose = typedOn === view.node ? '' : ` Typed on ${typedOn}.`
    return [['bold', `Stop "${name}"${where}?${whose} y stops it, any other key does not`]]
  }
  if (isTyping)
    return [
      ['bold', `Show only: ${filter}_`],
      ['dim', '  Enter keeps the filter, Escape ends it'],
    ]
  if (notice !== undefined) return [['bold', notice]]
  if (pane !== 'mesh') return [['dim', 'arrows scroll  Escape goes back  c stop  ? keys']]
  return filter === ''
    ? [['dim', state.listsAll ? LIST_KEYS : KEYS]]
    : [
        ['bold', `only "${filter}"  `],
        ['dim', 'Escape shows all'],
      ]
}

const HELP: readonly Line[] = [
  [['bold', 'KEYS']],
  ['  arrows, j, k     select a machine or a task; scroll a text'],
  ['  Enter            open what is selected'],
  ['  l                show the output of the selected task, as it comes'],
  ['  c                stop the selected task, after a question'],
  ['  d                give the selected machine no new tasks; again: give it some'],
  ['  t                list the tasks of all machines, with those that ended long ago'],
  ['  s, m             list the schedules; list the models'],
  ['  /                show only machines, tasks and array members with a text'],
  ['  Escape           go back; show everything again'],
  ['  Ctrl-L           draw the screen again'],
  ['  q                leave'],
  [],
  [['bold', 'WHAT YOU SEE']],
  ['  The bars are the load of a GPU in the last hour, the newest on the right.'],
  ['  Yellow lines with ! say what is wrong and what helps. They go when it is over.'],
  ['  `populi explain TASK` says more about a task that waits.'],
]
