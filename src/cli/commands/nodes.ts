import type { Command } from 'commander'
import type { NodeView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { isTroubled, linkText, ordersOf } from '../render/node.ts'
import type { Colour } from '../render/paint.ts'
import { isUsual, roleText } from '../render/role.ts'
import { type Column, renderTable } from '../render/table.ts'
import { ago, clockText } from '../render/time.ts'

export function addNodes(cli: Cli, program: Command): void {
  addCommand(
    cli,
    program,
    'nodes',
    {
      summary:
        'list the nodes of the mesh and their state; ! marks a connection that has become worse or fails',
      examples: ['populi nodes'],
    },
    async () => cli.answer(await cli.client.nodes(), (nodes) => renderTable(columns(nodes), nodes, cli.look)),
  )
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

/** Columns that are shown only when one of the nodes has a value for them. */
const SELDOM: readonly Column<NodeView>[] = [
  { title: 'ROLE', cell: roleOf },
  { title: 'FLEET', cell: ({ fleetRole }) => fleetRole },
  { title: 'DISK', cell: ({ disk }) => disk && DISKS[disk], colour: () => 'red' },
  { title: 'UPDATE', cell: updateOf, colour: ({ update }) => (update?.isNeeded ? 'red' : 'yellow') },
  { title: 'LABELS', cell: ({ labels }) => (labels.length === 0 ? undefined : labels.join(',')) },
  { title: 'PATHS', cell: ({ paths }) => paths?.join(',') },
  { title: 'ORDERS', cell: ordersOf, colour: () => 'yellow' },
  { title: 'GPUS', cell: gpusOf, colour: () => 'yellow' },
  { title: 'CLOCK', cell: clockOf, colour: () => 'yellow' },
]

function columns(nodes: readonly NodeView[]): readonly Column<NodeView>[] {
  const needed = SELDOM.filter(({ cell }) => nodes.some((node) => cell(node) !== undefined))
  return COLUMNS.flatMap((column) => (column.title === 'REMOTE' ? [column, ...needed] : [column]))
}

/** Such as `worker until 2026-12-27 08:00 UTC`. */
function roleOf({ role, untilUnixMs }: NodeView): string | undefined {
  const membership = { role: role ?? 'admin', untilUnixMs } as const
  return isUsual(membership) ? undefined : roleText(membership)
}

/** Such as `1 withheld (gpu_not_quiet)`. `populi status` on that node shows which GPU it is. */
function gpusOf({ gpusWithheld }: NodeView): string | undefined {
  if (gpusWithheld.length === 0) return undefined
  const reasons = new Set(gpusWithheld.map(({ reason }) => reason))
  if (reasons.has('gpu_driver_updated')) return 'restart needed: the GPU driver was updated'
  return `${gpusWithheld.length} withheld (${[...reasons].join(', ')})`
}

/** Features that the mesh or the node cannot use until populi is updated on the node. */
function updateOf({ update }: NodeView): string | undefined {
  if (update === undefined) return undefined
  const names = update.features.join(', ')
  return update.isNeeded ? `needed: the mesh uses ${names}` : `would allow ${names}`
}

function clockOf({ clockAheadMs }: NodeView): string | undefined {
  return clockAheadMs === undefined ? undefined : clockText(clockAheadMs)
}

const COLUMNS: readonly Column<NodeView>[] = [
  { title: 'NODE', cell: (node) => (node.self ? `${node.nodeId} (here)` : node.nodeId) },
  { title: 'STATUS', cell: (node) => node.status, colour: (node) => STATUS_COLOURS[node.status] },
  { title: 'SEEN', cell: (node) => (node.lastSeenAgoMs === undefined ? 'never' : ago(node.lastSeenAgoMs)) },
  { title: 'AUTHORITY', cell: (node) => (node.authority === 'none' ? undefined : node.authority) },
  { title: 'REMOTE', cell: (node) => (node.remoteExecute ? 'on' : 'off') },
  { title: 'RUNNING', align: 'right', cell: (node) => node.runningTasks },
  { title: 'LINK', cell: linkText, colour: (node) => (isTroubled(node) ? 'yellow' : undefined) },
  { title: 'VERSION', cell: (node) => node.version },
  {
    title: 'ADDRESSES',
    cell: ({ addresses, link }) => (addresses.length === 0 ? link?.remoteAddress : addresses.join(' ')),
  },
]
