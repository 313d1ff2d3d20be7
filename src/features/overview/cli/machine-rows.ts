/** The machine rows of `populi top`: one for each GPU or for a machine without any, and one for CPU, memory and disk. */
import { type Colour, formatLinkStatus, hasLinkProblem, shortenGpuName } from '../../../cli/render/index.ts'
import {
  describeGpuWork,
  describeMachineWork,
  formatGpuMemory,
  formatNoGpuLabel,
  formatOfflineStatus,
  type Gpu,
  isMachineOnline,
  machineStatusLabels,
} from '../render/overview.ts'
import { buildUsageMeters } from '../render/usage.ts'
import type { MeshMachineView, OverviewView } from '../spec.ts'
import { type Line, measureLineWidth, renderSparkline } from './spans.ts'

interface Row {
  readonly machine: MeshMachineView
  readonly gpu: Gpu | undefined
  /** Whether this is the machine's first row, which shows its name. */
  readonly isFirst: boolean
}

interface Column {
  /** Columns with the highest rank are dropped first when the terminal is too narrow. */
  readonly rank: number
  readonly isRight?: boolean
  readonly cell: (row: Row) => Line
}

const cell = (text: string | undefined, colour?: Colour): Line =>
  text === undefined || text === '' ? [] : [colour === undefined ? text : [colour, text]]

function columnsOf(view: OverviewView, chartWidth: number): readonly Column[] {
  return [
    { rank: 0, cell: ({ machine, isFirst }) => cell(isFirst ? machine.nodeId : undefined, 'bold') },
    {
      rank: 3,
      cell: ({ machine, isFirst }) =>
        isFirst ? cell(placeOf(machine), hasLinkProblem(machine) ? 'yellow' : undefined) : [],
    },
    {
      rank: 1,
      cell: ({ machine, gpu }) =>
        cell(gpu === undefined ? formatNoGpuLabel(machine) : shortenGpuName(gpu.name)),
    },
    {
      rank: 4,
      cell: ({ gpu }) => cell(gpu?.hour && renderSparkline(gpu.hour.gpuPercent, chartWidth), 'cyan'),
    },
    { rank: 1, isRight: true, cell: ({ gpu }) => cell(unit(gpu?.now?.gpuPercent, ' %')) },
    { rank: 5, isRight: true, cell: ({ gpu }) => cell(unit(gpu?.now?.temperatureC, ' °C')) },
    { rank: 6, isRight: true, cell: ({ gpu }) => cell(gpu && formatGpuMemory(gpu)) },
    { rank: 2, cell: (row) => workOf(row, view) },
  ]
}

const unit = (value: number | undefined, text: string): string | undefined =>
  value === undefined ? undefined : `${value}${text}`

function placeOf(machine: MeshMachineView): string | undefined {
  if (machine.self) return 'this machine'
  return isMachineOnline(machine) ? formatLinkStatus(machine) : undefined
}

/** The status cell of a row: why the machine or GPU gets no tasks, or else the tasks that it runs. */
function workOf({ machine, gpu, isFirst }: Row, view: OverviewView): Line {
  const work = gpu === undefined ? describeMachineWork(machine, view) : describeGpuWork(gpu, view)
  const spans = [...(isFirst ? machineStatusLabels(machine) : []), ...work]
  return spans.flatMap((span, at) => (at === 0 ? [span] : [', ', span]))
}

const GAP = 2
const GAP_TEXT = ' '.repeat(GAP)

/** @param width the width available for a row. Less important columns are dropped until the rest fit. */
export function renderMachineRows(
  view: OverviewView,
  machines: readonly MeshMachineView[],
  width: number,
): readonly { readonly machine: MeshMachineView; readonly line: Line }[] {
  const rows = machines.filter(isMachineOnline).flatMap((machine) =>
    (machine.gpus.length === 0 ? [undefined] : machine.gpus).map((gpu, at) => ({
      machine,
      gpu,
      isFirst: at === 0,
    })),
  )
  const all = columnsOf(view, width >= WIDE ? 20 : 6)
  let columns = all.map(({ cell: draw, ...column }) => {
    const cells = rows.map(draw)
    return { ...column, cells, width: Math.max(0, ...cells.map(measureLineWidth)) }
  })
  columns = columns.filter((column) => column.width > 0)
  // The last column can be truncated, so it needs at most `LAST_WIDTH_MIN`.
  const needed = (): number =>
    columns.reduce((sum, column, at) => {
      return sum + GAP + (at < columns.length - 1 ? column.width : Math.min(column.width, LAST_WIDTH_MIN))
    }, -GAP)
  while (needed() > width && columns.some(({ rank }) => rank > 2)) {
    const last = Math.max(...columns.map(({ rank }) => rank))
    columns = columns.filter(({ rank }) => rank !== last)
  }
  const lines = rows.flatMap(({ machine }, at) => {
    const line = columns.flatMap(({ cells, width: columnWidth, isRight }, place) => {
      const drawnCell = cells[at] ?? []
      if (place === columns.length - 1) return drawnCell
      const missing = ' '.repeat(columnWidth - measureLineWidth(drawnCell))
      return isRight === true ? [missing, ...drawnCell, GAP_TEXT] : [...drawnCell, missing, GAP_TEXT]
    })
    const usage = rows[at + 1]?.machine === machine ? [] : usageLine(machine)
    const indent = ' '.repeat(
      Math.min((columns[0]?.width ?? 0) + GAP, Math.max(GAP, width - measureLineWidth(usage))),
    )
    return [{ machine, line }, ...(usage.length === 0 ? [] : [{ machine, line: [indent, ...usage] }])]
  })
  const away = machines
    .filter((machine) => !isMachineOnline(machine))
    .map((machine) => ({ machine, line: awayLine(machine) }))
  return [...lines, ...away]
}

const usageLine = (machine: MeshMachineView): Line =>
  buildUsageMeters(machine).map(({ name, text, isLow }, at) => [
    isLow === true ? 'yellow' : 'dim',
    `${at === 0 ? '' : GAP_TEXT}${name} ${text}`,
  ])

const WIDE = 120
const LAST_WIDTH_MIN = 20

const awayLine = (machine: MeshMachineView): Line => [
  ['dim', `${machine.nodeId}  ${formatOfflineStatus(machine)}`],
]
