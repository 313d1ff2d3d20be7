import type { Command } from 'commander'
import { formatMemory, MiB } from '../../base/index.ts'
import type { NodeGpusView, NodeView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { formatActiveOrders, formatLinkStatus, hasLinkProblem, shortenGpuName } from '../render/node.ts'
import type { Colour } from '../render/paint.ts'
import { formatRoleWithExpiry, isPermanentAdmin } from '../render/role.ts'
import { type Column, renderTable } from '../render/table.ts'
import { printable, truncateToWidth } from '../render/text.ts'
import { ago, formatClockSkew } from '../render/time.ts'
import { awaitBestEffort } from '../unless-slow.ts'

export function addNodesCommand(cli: Cli, program: Command): void {
  addCommand<{ readonly wide?: boolean }>(cli, program, 'nodes', {
    group: 'mesh',
    summary: 'list your machines: state, cores, memory, GPUs and what runs',
    description:
      'More columns appear when a machine has something to report. In the column LINK, ! marks a connection that has become worse or fails.',
    examples: ['populi nodes', 'populi nodes --wide'],
    guessedAs: { ls: () => [], list: () => [] },
    run: async ({ wide = false }) => {
      const nodes = await cli.client.nodes()
      const rows = cli.json ? [] : await rowsOf(cli, nodes)
      const display = wide ? { ...cli.display, width: undefined } : cli.display
      const advice = nodes.flatMap(({ update }) => (update?.advice ? `${printable(update.advice)}.\n` : []))
      await cli.answer(nodes, () => renderTable(columns(rows, wide), rows, display) + advice.join(''))
    },
  }).option('--wide', 'also show votes, connections, versions and addresses')
}

interface Row extends NodeView {
  readonly gpus: NodeGpusView | undefined
  readonly taskNames: readonly string[]
}

async function rowsOf(cli: Cli, nodes: readonly NodeView[]): Promise<readonly Row[]> {
  const askAll = () => Promise.all(cli.features.map((feature) => feature.runningTasks?.(cli) ?? []))
  // Task names are best effort: they are fetched from the other machines.
  const [gpus, told] = await Promise.all([
    cli.client.gpus().catch(() => []),
    nodes.some(({ runningTasks }) => runningTasks > 0) ? awaitBestEffort(askAll()) : undefined,
  ])
  const running = told?.flat() ?? []
  return nodes.map((node) => ({
    ...node,
    gpus: gpus.find(({ nodeId }) => nodeId === node.nodeId),
    taskNames: running
      .filter((task) => task.node === node.nodeId && node.status !== 'dead')
      .map(({ name }) => name),
  }))
}

const STATUS_COLOURS: Readonly<Record<NodeView['status'], Colour>> = {
  alive: 'green',
  suspect: 'yellow',
  dead: 'red',
  left: 'dim',
  unseen: 'dim',
  legacy: 'dim',
}

const DISKS: Readonly<Record<NonNullable<NodeView['disk']>, string>> = {
  older: 'replaced by an older copy: no vote',
  lost: 'lost its log: no vote',
  doubled: 'on two machines',
}

interface NodeColumn extends Column<Row> {
  /** Without `--wide`, the column is shown only if `isNeeded` is true for at least one machine. */
  readonly isNeeded?: (node: Row) => boolean
}

/** Columns that are shown only when one of the nodes has a value for them. */
const OPTIONAL_COLUMNS: readonly Column<Row>[] = [
  { title: 'ROLE', cell: roleOf },
  { title: 'FLEET', cell: ({ fleetRole }) => fleetRole },
  { title: 'DISK', cell: ({ disk }) => disk && DISKS[disk], colour: () => 'red' },
  { title: 'UPDATE', cell: updateOf, colour: () => 'red' },
  { title: 'LABELS', cell: ({ labels }) => (labels.length === 0 ? undefined : labels.join(',')) },
  { title: 'PATHS', cell: ({ paths }) => paths?.join(',') },
  { title: 'ORDERS', cell: formatActiveOrders, colour: () => 'yellow' },
  { title: 'GPU TROUBLE', cell: gpuProblemOf, colour: () => 'yellow' },
  { title: 'CLOCK', cell: clockOf, colour: () => 'yellow' },
]

function columns(nodes: readonly Row[], isWide: boolean): readonly Column<Row>[] {
  const needed = OPTIONAL_COLUMNS.filter(({ cell }) => nodes.some((node) => cell(node) !== undefined))
  return COLUMNS.filter(({ isNeeded }) => isWide || isNeeded === undefined || nodes.some(isNeeded)).flatMap(
    (column) => (column.title === 'REMOTE' ? [column, ...needed] : [column]),
  )
}

/** Summarizes a node's GPUs, such as `2x RTX 4090, 1 unusable`. `populi gpus` has the details. */
function gpusOf(node: Row): string | undefined {
  const { gpus = [], others = [] } = node.gpus ?? {}
  const kinds = [...Map.groupBy(gpus, ({ name }) => shortenGpuName(name))]
  const usable = kinds.map(([name, { length }]) => (length === 1 ? name : `${length}x ${name}`))
  return [...usable, ...(others.length === 0 ? [] : [`${others.length} unusable`])].join(', ') || undefined
}

/** Such as `worker until 2026-12-27 08:00 UTC`. */
function roleOf({ role, untilUnixMs }: NodeView): string | undefined {
  const membership = { role: role ?? 'admin', untilUnixMs } as const
  return isPermanentAdmin(membership) ? undefined : formatRoleWithExpiry(membership)
}

/** Summarizes the GPUs that get no tasks, such as `1 withheld (gpu_not_quiet)`. `populi status` on that node names them. */
function gpuProblemOf({ gpusWithheld }: NodeView): string | undefined {
  if (gpusWithheld.length === 0) return undefined
  const reasons = new Set(gpusWithheld.map(({ reason }) => reason))
  if (reasons.has('gpu_driver_updated')) return 'restart needed: the GPU driver was updated'
  return `${gpusWithheld.length} withheld (${[...reasons].join(', ')})`
}

function updateOf({ update }: NodeView): string | undefined {
  return update && (update.isNeeded ? 'needed' : 'needed here')
}

function clockOf({ clockAheadMs, unreliableClock }: NodeView): string | undefined {
  const notices = [
    ...(clockAheadMs === undefined ? [] : [formatClockSkew(clockAheadMs)]),
    ...(unreliableClock === undefined
      ? []
      : [unreliableClock === 'wsl' ? 'unreliable (WSL2)' : 'unreliable']),
  ]
  return notices.length === 0 ? undefined : notices.join(', ')
}

const TASKS_WIDTH = 24

const never = (): boolean => false

const COLUMNS: readonly NodeColumn[] = [
  { title: 'NODE', cell: (node) => (node.self ? `${node.nodeId} (here)` : node.nodeId) },
  {
    title: 'STATUS',
    cell: (node) => (node.isAsleep ? 'asleep' : node.update ? 'cut off' : node.status),
    colour: (node) => (node.isAsleep ? 'dim' : STATUS_COLOURS[node.status]),
  },
  {
    title: 'SEEN',
    cell: (node) => (node.lastSeenAgoMs === undefined ? 'never' : ago(node.lastSeenAgoMs)),
    isNeeded: ({ status }) => status !== 'alive',
  },
  { title: 'CORES', align: 'right', cell: ({ cores, givenCores = cores }) => givenCores },
  {
    title: 'RESERVED',
    align: 'right',
    cell: ({ reservedCores }) => reservedCores && Number(reservedCores.toFixed(2)),
    isNeeded: ({ reservedCores = 0 }) => reservedCores > 0,
  },
  {
    title: 'FREE RAM',
    align: 'right',
    cell: ({ freeMemoryBytes: bytes }) => bytes && formatMemory(Math.round(bytes / MiB)),
  },
  { title: 'GPUS', cell: gpusOf },
  {
    title: 'AUTHORITY',
    cell: (node) => (node.authority === 'none' ? undefined : node.authority),
    isNeeded: never,
  },
  {
    title: 'REMOTE',
    cell: (node) => (node.runsNoCommands ? 'no commands' : node.remoteExecute ? 'on' : 'off'),
  },
  { title: 'RUNNING', align: 'right', cell: (node) => node.runningTasks },
  {
    title: 'LINK',
    cell: formatLinkStatus,
    colour: (node) => (hasLinkProblem(node) ? 'yellow' : undefined),
    isNeeded: hasLinkProblem,
  },
  {
    title: 'TASKS',
    cell: ({ taskNames }) => truncateToWidth(taskNames.join(', '), TASKS_WIDTH) || undefined,
    isNeeded: ({ taskNames }) => taskNames.length > 0,
  },
  { title: 'VERSION', cell: (node) => node.version, isNeeded: ({ update }) => update !== undefined },
  {
    title: 'ADDRESSES',
    cell: ({ addresses, link }) => (addresses.length === 0 ? link?.remoteAddress : addresses.join(' ')),
    isNeeded: never,
  },
]
