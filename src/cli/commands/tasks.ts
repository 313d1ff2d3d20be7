import type { Command } from 'commander'
import { commandLine } from '../../base/index.ts'
import { TASK_STATES, type TaskState, type TaskView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { choiceOption, repeated } from '../options.ts'
import { type Column, renderTable } from '../render/table.ts'
import { awayText, outcome, stateColour } from '../render/task.ts'
import { ago } from '../render/time.ts'

/** Ended tasks that are listed by default: the list should fit on a screen. */
const ENDED_LISTED = 20

interface TasksOptions {
  readonly all?: boolean
  readonly state?: readonly TaskState[]
}

export function addTasks(cli: Cli, program: Command): void {
  addCommand<TasksOptions>(cli, program, 'tasks', {
    group: 'run',
    summary: 'list the tasks that were submitted on this node',
    guessedAs: {
      ps: (args) => (args.some((word) => /^-*a/.test(word)) ? ['--all'] : []),
      ls: () => [],
      list: () => [],
    },
    description: `The list starts with the oldest task. It contains all unfinished tasks and the ${ENDED_LISTED} newest of those that have ended.`,
    examples: ['populi tasks', 'populi tasks --state running --state offered', 'populi tasks --all --json'],
    run: async (options) => {
      const tasks = await cli.client.tasks()
      const listed = filtered(tasks, options)
      await cli.answer(listed, () =>
        listed.length === 0 ? 'No tasks.\n' : renderTable(columns(cli.io.now()), listed, cli.look),
      )
      const older = tasks.length - listed.length
      if (older > 0 && options.state === undefined && !cli.json)
        await cli.say(`populi: ${older} older tasks are not listed; --all lists them\n`)
    },
  })
    .option('--all', 'also list older tasks that have ended, as long as the node remembers them')
    .option(
      '--state <state>',
      `list only tasks in this state (${TASK_STATES.join(', ')}); can be repeated`,
      repeated(choiceOption('--state', TASK_STATES)),
    )
}

function filtered(tasks: readonly TaskView[], { all, state }: TasksOptions): readonly TaskView[] {
  if (state !== undefined) return tasks.filter((task) => state.includes(task.state))
  if (all === true) return tasks
  const ended = tasks.filter((task) => task.endedUnixMs !== undefined)
  const newest = new Set(ended.slice(-ENDED_LISTED))
  return tasks.filter((task) => task.endedUnixMs === undefined || newest.has(task))
}

const columns = (now: number): readonly Column<TaskView>[] => [
  { title: 'TASK', align: 'right', cell: (task) => task.taskId },
  { title: 'STATE', cell: (task) => task.state, colour: (task) => stateColour(task.state) },
  { title: 'NODE', cell: (task) => task.members?.map(({ node }) => node).join(',') || task.node },
  { title: 'LEASE', align: 'right', cell: (task) => task.leaseId },
  { title: 'CREATED', cell: (task) => ago(now - task.createdUnixMs) },
  // Only the first line fits into a table. `populi task` shows all of them.
  {
    title: 'OUTCOME',
    shrinks: true,
    cell: (task) => task.waits ?? awayText(task) ?? outcome(task)?.split('\n')[0],
  },
  {
    title: 'COMMAND',
    cell: ({ name, argv }) => `${name === undefined ? '' : `${name}: `}${commandLine(argv)}`,
  },
]
