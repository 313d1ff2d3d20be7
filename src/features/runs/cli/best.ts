import type { Command } from 'commander'
import { CodedError, LIMITS, quoteForShell, toCodedError } from '../../../base/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { type Column, renderTable, stateColour } from '../../../cli/render/index.ts'
import { CORE_CALLS, type TaskView } from '../../../node/control/index.ts'
import { readSweep } from '../../anywhere/index.ts'
import { ANYWHERE_CALLS, nameOfTask } from '../../anywhere/spec.ts'
import { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { chooseMetric, readTaskCurves } from '../task-metrics.ts'

const HIGHER_IS_BETTER =
  /acc|auc|f1|score|reward|return|precision|recall|bleu|rouge|iou|psnr|(^|[\W_])map($|[\W_\d])/

interface Ranked extends Pick<TaskView, 'taskId' | 'state' | 'argv'> {
  readonly name: string
  /** The last value. Absent if there is none, or if it is not finite. */
  readonly value: number | undefined
  readonly remark: string | undefined
}

export function addBest(cli: Cli, program: Command): void {
  addCommand<{ readonly by?: string; readonly reverse?: boolean }>(cli, program, 'best', {
    group: 'tasks',
    summary: 'sort the members of a sweep by a number that they have printed',
    description:
      'It takes the last value from lines such as `step 10 loss 0.31`, or from a CSV or JSONL file in `$POPULI_ARTIFACTS`. The lowest comes first, or the highest for names such as accuracy and score. Tasks that have not completed come after the others.',
    examples: [
      'populi best sweep',
      'populi best 4711 4712 --by val_loss',
      "populi best sweep --json | jq -r '.tasks[0].taskId'",
    ],
    run: async ({ by, reverse = false }, typed) => {
      const tasks = (await Promise.all(typed.map((word) => listMembers(cli, word)))).flat()
      const read = await readAll(cli, [...new Map(tasks.map((task) => [task.taskId, task])).values()])
      const metrics = [...new Set(read.flatMap(({ curves }) => [...curves.keys()]))]
      const metric = by?.toLowerCase() ?? chooseMetric(metrics)
      if (metric === undefined || !metrics.includes(metric)) {
        const found = metrics.join(', ') || read.find(({ notice }) => notice)?.notice || 'none'
        throw new CodedError('task.no_metric', { metric: by ?? 'loss', found })
      }
      const sign = HIGHER_IS_BETTER.test(metric) === reverse ? 1 : -1
      const rankOf = ({ value, state }: Ranked): number =>
        value === undefined ? 2 : Number(state !== 'completed')
      const ranked = read
        .map(({ task, curves, notice }): Ranked => {
          const { last, nanSince } = curves.get(metric) ?? {}
          const remark = nanSince ? `not finite since ${nanSince}` : last === undefined ? notice : undefined
          const { taskId, state, argv } = task
          return { taskId, name: nameOfTask(task), state, argv, value: nanSince ? undefined : last, remark }
        })
        .sort((one, other) => rankOf(one) - rankOf(other) || sign * ((one.value ?? 0) - (other.value ?? 0)))
      const columns: Column<Ranked>[] = [
        { title: metric.toUpperCase(), align: 'right', cell: ({ value, remark }) => value ?? remark },
        { title: 'TASK', align: 'right', cell: ({ taskId }) => taskId },
        { title: 'NAME', cell: ({ name }) => name },
        { title: 'STATE', cell: ({ state }) => state, colour: ({ state }) => stateColour(state) },
        { title: 'COMMAND', cell: ({ argv }) => quoteForShell(argv) },
      ]
      await cli.answer({ metric, metrics, tasks: ranked }, () => renderTable(columns, ranked, cli.display))
    },
  })
    .argument('<tasks...>', 'ids or names of arrays or tasks')
    .option('--by <name>', 'the number to sort by (default: loss)')
    .option('--reverse', 'sort the other way')
}

async function listMembers(cli: Cli, typed: string): Promise<readonly TaskView[]> {
  const task = await cli.client.task(await cli.task(typed))
  if (task.array === undefined) return [task]
  return (await readSweep(cli.clientOf({ ...CORE_CALLS, ...ANYWHERE_CALLS }), task)).members
}

async function readAll(cli: Cli, tasks: readonly TaskView[]) {
  const control = cli.clientOf({ ...CORE_CALLS, ...ARTIFACT_CALLS })
  const read = async (task: TaskView) => {
    const failed = (thrown: unknown) => ({ curves: new Map(), notice: toCodedError(thrown).message })
    return { task, ...(await readTaskCurves(control, task.taskId, { valuesMin: 1 }).catch(failed)) }
  }
  const all: Awaited<ReturnType<typeof read>>[] = []
  for (let at = 0; at < tasks.length; at += LIMITS.selectedTasksAtOnceMax)
    all.push(...(await Promise.all(tasks.slice(at, at + LIMITS.selectedTasksAtOnceMax).map(read))))
  return all
}
