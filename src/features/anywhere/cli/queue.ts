import type { Command } from 'commander'
import { CodedError, isErrorWithCode, LIMITS, type TaskId } from '../../../base/index.ts'
import {
  addCommand,
  addTaskSelection,
  type Cli,
  durationOptionParser,
  integerOptionParser,
  listGivenOptions,
  listNamedParts,
  reportError,
  selectTasks,
  type TaskSelection,
} from '../../../cli/index.ts'
import { formatQueueStatus, printable } from '../../../cli/render/index.ts'
import type { SteerRequest, TaskView } from '../../../node/control/index.ts'
import { nameOfTask } from '../listing.ts'
import { changeLimits } from './queue-limits.ts'
import { isWaiting, listQueue, sortInQueueOrder } from './queue-list.ts'

interface QueueOptions extends TaskSelection {
  readonly next?: boolean
  readonly preempt?: boolean
  readonly priority?: number
  readonly hold?: boolean
  readonly release?: boolean
  readonly timeout?: number
  readonly atOnce?: number
}

export function addQueueCommand(cli: Cli, program: Command): void {
  const command = addCommand<QueueOptions>(cli, program, 'queue', {
    group: 'tasks',
    summary: 'list, reorder or hold waiting tasks, or change limits',
    guessedAs: { hold: (args) => [...args, '--hold'], squeue: () => [] },
    description:
      'Without a change, the command lists the waiting tasks of all machines in their order, with the expected start and end; --all and --json list only yours. Only --preempt interrupts running tasks. A change of an array applies to its members that have not started. With --json, each changed task is one line.',
    examples: [
      'populi queue',
      'populi queue --all --hold',
      'populi queue 4711 --next',
      'populi queue --from laptop --release',
      'populi queue train --timeout 9h',
    ],
    run: (options, words) => {
      const request = buildSteerRequest(options)
      const { timeout: timeoutMs, atOnce, next, priority, hold, release } = options
      const [other] = listGivenOptions({
        '--next': next,
        '--priority': priority,
        '--hold': hold,
        '--release': release,
      })
      if ((timeoutMs ?? atOnce) !== undefined)
        return changeLimits(cli, options, words, { timeoutMs, atOnce }, other)
      return request === undefined ? listQueue(cli, options, words) : steerAll(cli, options, words, request)
    },
  })
    .option('--next', 'release the tasks, and give them a higher priority than all that wait')
    .option(
      '--preempt',
      `if no GPU is free, tasks with --checkpoint and a lower priority save and leave; without --priority, the tasks get at least ${LIMITS.taskPriorityUrgent}`,
    )
    .option(
      '--priority <n>',
      `set the priority, from 0 to ${LIMITS.taskPriorityMax}`,
      integerOptionParser('--priority', LIMITS.taskPriorityMax),
    )
    .option('--hold', 'keep the tasks from starting')
    .option('--release', 'let held tasks start')
    .option(
      '--timeout <duration>',
      'set the time limit, also of running tasks; it counts from their start',
      durationOptionParser('--timeout', LIMITS.commandTimeoutMsMax),
    )
    .option(
      '--at-once <n>',
      'set how many members of an array run at the same time; running ones go on',
      integerOptionParser('--at-once', LIMITS.arrayAtOnceMax, 1),
    )
  addTaskSelection(command)
}

function buildSteerRequest({
  next,
  priority,
  hold,
  release,
  preempt,
}: QueueOptions): SteerRequest | undefined {
  if (hold && (release || next))
    throw new CodedError('task.options_clash', { option: '--hold', other: next ? '--next' : '--release' })
  if (next && priority !== undefined)
    throw new CodedError('task.options_clash', { option: '--next', other: '--priority' })
  const urgent = preempt && { preempts: true }
  if (next) return { priority: 'next', isHeld: false, ...urgent }
  return (priority ?? hold ?? release ?? preempt) === undefined
    ? undefined
    : { priority, isHeld: release ? false : hold, ...urgent }
}

async function steerAll(
  cli: Cli,
  options: QueueOptions,
  words: readonly string[],
  request: SteerRequest,
): Promise<void> {
  const selected = (await selectTasks(cli, options, words, 'own'))?.filter(isWaiting)
  if (selected?.length === 0 && !cli.json) await cli.tell('no waiting task was changed')
  const named: TaskView[] = []
  for (const word of selected ? [] : words) {
    const id = await cli.task(word, 'end')
    const open = (await listNamedParts(cli, word, id)).map(({ task }) => task).filter(isWaiting)
    named.push(...(open.length > 0 ? open : [await cli.client.task(id)]))
  }
  // A released task can start at once, so the first in the queue is released first.
  const tasks = options.next && !selected ? named : sortInQueueOrder(selected ?? named)
  const passed = new Set<TaskId>()
  const change = async ({ taskId }: TaskView, asked: SteerRequest): Promise<TaskView | undefined> => {
    try {
      return passed.has(taskId) ? undefined : await cli.client.steer(taskId, asked)
    } catch (thrown) {
      passed.add(taskId)
      // A task that has started meanwhile needs no release.
      if (!(selected && request.isHeld === false && isErrorWithCode(thrown, 'task.not_waiting')))
        cli.exitCode = await reportError(thrown, cli, 'populi queue')
      return undefined
    }
  }
  // Each task passes all others, so the first must move last.
  if (options.next)
    for (const task of tasks.slice(1).reverse()) await change(task, { ...request, isHeld: undefined })
  for (const [at, task] of tasks.entries()) {
    const changed = await change(task, options.next && at > 0 ? { isHeld: false } : request)
    if (changed !== undefined)
      await cli.answer(
        changed,
        () => `Task ${task.taskId} ${printable(`(${nameOfTask(task)}) ${formatQueueStatus(changed)}`)}.\n`,
      )
  }
}
