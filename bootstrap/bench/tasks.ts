/**
 * `bench tasks`: measures work that is submitted to another node, compared with an HTTP request that starts the same
 * command. Tasks run one at a time, which shows the latency of every step, and many at once, which shows the cost of
 * each task. Rounds alternate, and each result is the median of its rounds. The first round does not count, because
 * programs are still being compiled.
 */
import { median, rounded } from './stats.ts'
import type { MeasuredTasks } from './task-load.ts'
import type { Giver } from './task-process.ts'
import type { Work } from './task-service.ts'

const WARM_UP_MS_MAX = 500

/** Ends at once with success, and prints nothing. */
export const COMMAND: Work = { kind: 'command', argv: ['true'] }
/** Offered by every node of the bench; returns at once. */
export const FUNCTION: Work = { kind: 'function', name: 'noop' }

interface Statistics extends MeasuredTasks {
  readonly rounds: number
}

export interface TaskStatistics {
  /** One task at a time. */
  readonly alone: Statistics
  /** As many tasks at once as there are clients. */
  readonly together: Statistics
}

interface TaskOptions {
  readonly rounds: number
  readonly seconds: number
  readonly clients: number
  readonly say: (line: string) => void
}

interface Entrant {
  readonly label: string
  readonly giver: Giver
  readonly work: Work
}

/** Measures the entrants in turns. @returns the results of each, under its name. */
export async function benchTasks<Name extends string>(
  named: Readonly<Record<Name, Entrant>>,
  options: TaskOptions,
): Promise<Record<Name, TaskStatistics>> {
  const entrants = Object.entries<Entrant>(named).map(([name, entrant]) => ({
    ...entrant,
    name,
    alone: [] as MeasuredTasks[],
    together: [] as MeasuredTasks[],
  }))
  for (let round = 0; round <= options.rounds; round += 1) {
    for (const { label, giver, work, alone, together } of entrants) {
      const measureMs = options.seconds * 1000
      const measure = { work, warmUpMs: Math.min(WARM_UP_MS_MAX, measureMs), measureMs }
      const one = await giver.measure({ ...measure, clients: 1 })
      const many = await giver.measure({ ...measure, clients: options.clients })
      options.say(`round ${round}  ${label.padEnd(17)} ${lineOf(one, many)}`)
      if (round === 0) continue
      alone.push(one)
      together.push(many)
    }
  }
  const statistics = entrants.map(({ name, alone, together }) => [
    name,
    { alone: statisticsOf(alone), together: statisticsOf(together) },
  ])
  return Object.fromEntries(statistics)
}

/** Medians of the rounds, except that `samples` is their sum and `maxMs` the maximum of all. */
export function statisticsOf(rounds: readonly MeasuredTasks[]): Statistics {
  const of = (key: keyof MeasuredTasks): number => rounded(median(rounds.map((one) => one[key])), 3)
  return {
    rounds: rounds.length,
    samples: rounds.reduce((sum, { samples }) => sum + samples, 0),
    tasksPerSecond: of('tasksPerSecond'),
    startP50Ms: of('startP50Ms'),
    p50Ms: of('p50Ms'),
    p95Ms: of('p95Ms'),
    p99Ms: of('p99Ms'),
    maxMs: Math.max(...rounds.map(({ maxMs }) => maxMs)),
  }
}

const lineOf = (alone: MeasuredTasks, together: MeasuredTasks): string =>
  `alone: started after ${alone.startP50Ms.toFixed(2)} ms, ended after ${alone.p50Ms.toFixed(2)} ms (p99 ${alone.p99Ms.toFixed(2)})   together: ${together.tasksPerSecond.toFixed(0)} tasks/s, p50 ${together.p50Ms.toFixed(1)} ms`

export const taskLine = ({ alone, together }: TaskStatistics): string => lineOf(alone, together)
