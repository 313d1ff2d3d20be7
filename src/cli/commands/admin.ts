import { type Command, Option } from 'commander'
import { invalidInput, LIMITS, MINUTE_MS } from '../../base/index.ts'
import { onOffKind } from '../../base/values/index.ts'
import type { OrderRequest, OrderView } from '../../node/control/index.ts'
import { addCommand, addParentCommand, type Cli } from '../command.ts'
import {
  createOptionParser,
  durationOptionParser,
  futureTimeOptionParser,
  integerOptionParser,
  parseReasonOption,
} from '../options.ts'
import { formatAdminOrder } from '../render/order.ts'
import { type Column, renderTable } from '../render/table.ts'
import { joinWithAnd, printable } from '../render/text.ts'
import { ago, moment } from '../render/time.ts'
import { revokeLease } from './revoke.ts'

interface OrderOptions {
  readonly off?: boolean
  readonly reason?: string
  /** The options of the legacy server's program. */
  readonly node?: string
  readonly state?: boolean
}

interface MaintenanceOptions extends OrderOptions {
  readonly until?: number
  readonly for?: number
  readonly deadline?: number
  readonly untilUnixMs?: number
  readonly forMinutes?: number
}

export function addAdminCommand(cli: Cli, program: Command): void {
  const admin = addParentCommand(program, 'admin', 'machines', 'give orders to the nodes of the mesh')
  addQuarantine(cli, admin)
  addMaintenance(cli, admin)
  addFreeze(cli, admin)
  addRetire(cli, admin)
  addOrders(cli, admin)
  addLegacyRevoke(cli, admin)
}

const REACH =
  'This node signs the order, and its credential must have the role admin or mesh. The order takes effect at once on every node that can be reached, even if the lease authority has no leader, and on the other nodes when they are back.'

function addQuarantine(cli: Cli, admin: Command): void {
  const command = addCommand<OrderOptions>(cli, admin, 'quarantine', {
    summary: 'give a node no new tasks, and let its leases expire',
    description: `${REACH}\n\nThe leases of the node are not renewed, so its running tasks end when their leases expire.`,
    examples: [
      'populi admin quarantine attic --reason "smells of smoke"',
      'populi admin quarantine attic --off',
    ],
    run: async (options, [node = '']) => sendOrder(cli, { ...orderOf(node, options), field: 'quarantine' }),
  })
  legacyOrderOptions(orderOptions(command))
}

function addMaintenance(cli: Cli, admin: Command): void {
  const command = addCommand<MaintenanceOptions>(cli, admin, 'maintenance', {
    summary: 'give a node no new tasks, and let its running tasks finish',
    guessedAs: { undrain: (args) => [...args, '--off'] },
    description: `${REACH}\n\nTasks that still run at the deadline get the signal TERM, and KILL after their grace period. \`populi drain\` gives the same order and can wait until the node is drained.`,
    examples: [
      'populi admin maintenance attic --for 2h --deadline 30m',
      'populi admin maintenance attic --off',
    ],
    run: async (options, [node = '']) => {
      const { until = options.untilUnixMs, deadline, forMinutes } = options
      const inMs = forMinutes === undefined ? options.for : forMinutes * MINUTE_MS
      const order = orderOf(node, options)
      if (!order.on && [until, inMs, deadline].some((value) => value !== undefined))
        throw invalidInput(
          '--off',
          'with --until, --for or --deadline',
          '--off alone, because it lifts the order at once',
        )
      const end = until !== undefined ? { atUnixMs: until } : inMs !== undefined ? { inMs } : undefined
      await sendOrder(cli, { ...order, field: 'maintenance', until: end, drainMs: deadline })
    },
  })
  const span = LIMITS.orderSpanMsMax
  legacyOrderOptions(orderOptions(command))
    .addOption(
      new Option('--until-unix-ms <ms>')
        .argParser((text) => integerOptionParser('--until-unix-ms', cli.io.now() + span, cli.io.now())(text))
        .conflicts(['until', 'for', 'forMinutes'])
        .hideHelp(),
    )
    .addOption(
      new Option('--for-minutes <n>')
        .argParser(integerOptionParser('--for-minutes', Math.floor(span / MINUTE_MS), 1))
        .conflicts(['until', 'for'])
        .hideHelp(),
    )
    .addOption(
      new Option('--until <time>', 'end the maintenance at this time, such as 17:30 or 2026-11-22 08:00')
        .argParser(futureTimeOptionParser('--until', cli.io))
        .conflicts('for'),
    )
    .option(
      '--for <duration>',
      'end the maintenance after this time, such as 2h',
      durationOptionParser('--for', span),
    )
    .option(
      '--deadline <duration>',
      'end the tasks that still run after this time, such as 30m (default: let them finish)',
      durationOptionParser('--deadline', span),
    )
}

function addFreeze(cli: Cli, admin: Command): void {
  const command = addCommand<OrderOptions>(cli, admin, 'freeze', {
    summary: 'give a node only the new tasks that name it',
    description: `${REACH}\n\nThe node keeps its running tasks, its vote, and the schedules that no other node takes. \`populi depends\` shows what still needs it.`,
    examples: ['populi admin freeze attic --reason "to be sold"', 'populi admin freeze attic --off'],
    run: async (options, [node = '']) => {
      const order = await cli.client.order({ ...orderOf(node, options), field: 'freeze' })
      const nodes = order.on ? [] : await cli.client.nodes()
      const text = nodes.some(({ nodeId, fleetRole }) => nodeId === order.node && fleetRole === 'legacy')
        ? `The order is lifted, but ${order.node} stays frozen while its setting \`node.role\` is legacy`
        : formatAdminOrder(order)
      await cli.answer(order, () => `${text}.\n`)
    },
  })
  orderOptions(command)
}

function addRetire(cli: Cli, admin: Command): void {
  const command = addCommand<OrderOptions & { readonly yes?: boolean }>(cli, admin, 'retire', {
    summary: 'take a node out of service for good',
    guessedAs: { remove: (args) => args, rm: (args) => args },
    description: `${REACH}\n\nThe node is treated as in quarantine and also loses its vote. A new machine can join with its node id. \`--off\` takes the order back.`,
    examples: ['populi admin retire attic --yes', 'populi admin retire attic --off'],
    run: async (options, [node = '']) => {
      if (options.off !== true && options.yes !== true)
        throw invalidInput(
          'order to retire',
          node,
          '--yes as well, because the node stops working and loses its vote',
        )
      await sendOrder(cli, { ...orderOf(node, options), field: 'retire' })
    },
  })
  orderOptions(command).option('--yes', 'confirm that the node is to be retired')
}

function addOrders(cli: Cli, admin: Command): void {
  addCommand(cli, admin, 'orders', {
    summary: 'list the orders that this node knows',
    description:
      'Shows the newest order of each kind for each node, including orders that took an earlier one back.',
    examples: ['populi admin orders'],
    run: async () =>
      cli.answer(await cli.client.orders(), (orders) =>
        orders.length === 0 ? 'No orders.\n' : renderTable(columns(cli.io.now()), orders, cli.display),
      ),
  })
}

function orderOptions(command: Command): Command {
  return command
    .argument('<node>', 'as `populi nodes` lists it')
    .option('--off', 'lift the order')
    .option('--reason <text>', 'for the people who will ask why', parseReasonOption)
}

/** The legacy server's program takes `--node ID --state on|off`. */
function legacyOrderOptions(command: Command): Command {
  const state = new Option('--state <on|off>').argParser(createOptionParser('--state', onOffKind))
  return command
    .addOption(new Option('--node <node>').hideHelp())
    .addOption(state.conflicts('off').hideHelp())
    .on('option:node', () => command.registeredArguments[0]?.argOptional())
}

function addLegacyRevoke(cli: Cli, admin: Command): void {
  addCommand<{ readonly leaseId?: string }>(cli, admin, 'exec-lease-revoke', {
    isHidden: true,
    summary: "the legacy server's name for `populi revoke`",
    examples: ['populi revoke 4711'],
    run: ({ leaseId }, [id = '']) => revokeLease(cli, leaseId ?? id, false),
  })
    .argument('[id]', 'id of the lease, from `populi leases`')
    .option('--lease-id <id>', 'the same')
}

function orderOf(argument: string, options: OrderOptions): Omit<OrderRequest, 'field'> {
  const { node = argument, off, state: on = off !== true, reason } = options
  if (argument !== '' && node !== argument) throw invalidInput('--node', node, 'one node')
  return { node, on, reason, until: undefined, drainMs: undefined }
}

async function sendOrder(cli: Cli, request: OrderRequest): Promise<void> {
  const endsTasks = request.on && request.field !== 'maintenance'
  // The search starts first, because shells end at once, but the order does not wait for it.
  const [running = [], order] = await Promise.all([
    endsTasks && !cli.json ? cli.features.find((one) => one.tasksOfMesh)?.tasksOfMesh?.(cli) : [],
    cli.client.order(request),
  ])
  const names = running
    .filter(({ node }) => node === order.node)
    .map(({ taskId, terminal, name, argv }) => `${taskId} (${terminal ? 'shell' : (name ?? argv[0])})`)
  const ends = names.length === 0 ? '' : `This ends ${printable(joinWithAnd(names))} on ${order.node}.\n`
  await cli.answer(order, () => `${formatAdminOrder(order)}.\n${ends}`)
}

const columns = (now: number): readonly Column<OrderView>[] => [
  { title: 'NODE', cell: (order) => order.node },
  { title: 'ORDER', cell: (order) => order.field },
  {
    title: 'STATE',
    cell: (order) => stateOf(order, now),
    colour: (order) => (stateOf(order, now) === 'on' ? 'yellow' : 'dim'),
  },
  {
    title: 'UNTIL',
    cell: (order) => (order.untilUnixMs === undefined ? undefined : moment(order.untilUnixMs)),
  },
  {
    title: 'DEADLINE',
    cell: (order) =>
      order.drainDeadlineUnixMs === undefined ? undefined : moment(order.drainDeadlineUnixMs),
  },
  { title: 'BY', cell: (order) => order.issuer },
  { title: 'GIVEN', cell: (order) => ago(now - order.givenUnixMs) },
  { title: 'REASON', cell: (order) => (order.reason === undefined ? undefined : printable(order.reason)) },
]

function stateOf({ on, untilUnixMs }: OrderView, now: number): string {
  if (!on) return 'lifted'
  return untilUnixMs !== undefined && now >= untilUnixMs ? 'over' : 'on'
}
