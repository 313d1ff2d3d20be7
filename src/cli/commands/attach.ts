import type { Command } from 'commander'
import type { TaskView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { renderTable } from '../render/table.ts'
import { attachTerminal } from '../terminal-session.ts'

export function addAttach(cli: Cli, program: Command): void {
  addCommand(cli, program, 'attach', {
    group: 'tasks',
    summary: 'return to a shell that was left open',
    description:
      'A shell stays open when you leave it with Enter, ~ and d. Without an id, the command lists the open ones. They end after a week in which nobody has opened them.',
    examples: ['populi attach', 'populi attach 4711'],
    run: async (_, [id]) => {
      if (id !== undefined) {
        cli.exitCode = await attachTerminal(cli, await cli.task(id))
        return
      }
      const ofMesh = cli.json
        ? undefined
        : await cli.features.find((one) => one.tasksOfMesh)?.tasksOfMesh?.(cli)
      const open = (ofMesh ?? (await cli.client.tasks())).filter(
        ({ terminal, endedUnixMs }) => terminal === true && endedUnixMs === undefined,
      )
      await cli.answer(open, (all) =>
        all.length === 0 ? 'No shell is open.\n' : renderTable(COLUMNS, all, cli.look),
      )
    },
  }).argument('[id]', 'id of the task')
}

const COLUMNS = [
  { title: 'TASK', cell: ({ taskId: id }: TaskView) => id },
  { title: 'NODE', cell: ({ node }: TaskView) => node ?? '' },
  { title: 'COMMAND', cell: ({ argv }: TaskView) => argv.join(' ') },
]
