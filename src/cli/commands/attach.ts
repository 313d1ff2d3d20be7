import type { Command } from 'commander'
import type { TaskId } from '../../base/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { renderTable } from '../render/table.ts'
import { attachTerminal } from '../terminal-session.ts'

export function addAttachCommand(cli: Cli, program: Command): void {
  addCommand(cli, program, 'attach', {
    group: 'tasks',
    summary: 'return to a shell that was left open',
    description:
      'A shell stays open when you leave it with Enter, ~ and d. Without an id, the command lists the open ones. They end after a week in which nobody has opened them.',
    examples: ['populi attach', 'populi attach 4711'],
    run: async (_, [id]) => {
      if (id !== undefined) {
        const task = await cli.task(id, 'read')
        await reachMachineOf(cli, task)
        cli.exitCode = await attachTerminal(cli, task)
        return
      }
      const ofMesh = cli.json
        ? undefined
        : await cli.features.find((one) => one.tasksOfMesh)?.tasksOfMesh?.(cli)
      const open = (ofMesh ?? (await cli.client.tasks())).filter(
        ({ terminal, endedUnixMs }) => terminal === true && endedUnixMs === undefined,
      )
      await cli.answer(open, (all) =>
        all.length === 0 ? 'No shell is open.\n' : renderTable(COLUMNS, all, cli.display),
      )
    },
  }).argument('[id]', 'id of the task')
}

/** Wakes the task's machine, or warns if it is unreachable. Otherwise the user would mistake the stale screen for a live session. */
async function reachMachineOf(cli: Cli, id: TaskId): Promise<void> {
  const [{ node, endedUnixMs }, nodes] = await Promise.all([cli.client.task(id), cli.client.nodes()])
  const machine = nodes.find(({ nodeId }) => nodeId === node)
  if (machine === undefined || endedUnixMs !== undefined) return
  if (machine.isAsleep) await cli.features.find((one) => one.wake)?.wake?.(cli, machine.nodeId)
  else if (machine.status === 'dead')
    await cli.tell(`${node} is out of reach, and gets what you type when it is back`)
}

const COLUMNS = [
  { title: 'TASK', cell: ({ taskId: id }: TaskView) => id },
  { title: 'NODE', cell: ({ node }: TaskView) => node ?? '' },
  { title: 'COMMAND', cell: ({ argv }: TaskView) => argv.join(' ') },
]
