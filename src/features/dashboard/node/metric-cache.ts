/** Remembers the metrics of tasks, so that the output of an ended task is read only once. */

import { LIMITS, toCodedError } from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { hasEnded } from '../../overview/render/index.ts'
import { readTaskCurves } from '../../runs/index.ts'

type Control = Parameters<typeof readTaskCurves>[0]

export type Reading = Awaited<ReturnType<typeof readTaskCurves>> & { readonly hasFailed: boolean }

interface Entry extends Reading {
  readonly isFinal: boolean
  /** Orders the entries by the time at which they were read. */
  readonly serial: number
}

/** A browser without the right `output` must not get what was read for one that has it. */
const keyOf = ({ taskId }: TaskView, readsOutput: boolean): string => `${taskId} ${readsOutput}`

export class MetricCache {
  private readonly init: { readonly tasksMax: number; readonly keepsPoints: boolean }
  private readonly entries = new Map<string, Entry>()
  private serial = 0

  constructor(init: MetricCache['init']) {
    this.init = init
  }

  peek(task: TaskView, readsOutput: boolean): Entry | undefined {
    return this.entries.get(keyOf(task, readsOutput))
  }

  /** Never rejects, so that one unreachable machine does not hide the metrics of other tasks. */
  async read(control: Control, task: TaskView, readsOutput: boolean): Promise<Reading> {
    const known = this.peek(task, readsOutput)
    const entry = known?.isFinal ? known : await this.fetch(control, task, readsOutput)
    const key = keyOf(task, readsOutput)
    this.entries.delete(key)
    this.entries.set(key, entry)
    const [oldest = key] = this.entries.keys()
    if (this.entries.size > this.init.tasksMax) this.entries.delete(oldest)
    return entry
  }

  private async fetch(control: Control, task: TaskView, readsOutput: boolean): Promise<Entry> {
    const { keepsPoints } = this.init
    const serial = ++this.serial
    try {
      const { curves, notice, tableFlaw } = await readTaskCurves(control, task.taskId, {
        readsOutput,
        valuesMin: keepsPoints ? 2 : 1,
      })
      return {
        curves: keepsPoints
          ? curves
          : new Map([...curves].map(([name, curve]) => [name, { ...curve, points: [] }])),
        notice,
        tableFlaw,
        serial,
        hasFailed: false,
        // A notice without metrics may name a machine that comes back.
        isFinal: hasEnded(task) && (curves.size > 0 || notice === undefined),
      }
    } catch (thrown) {
      return {
        curves: new Map(),
        notice: toCodedError(thrown).message,
        serial,
        hasFailed: true,
        isFinal: false,
      }
    }
  }
}

/** The curves of a task can take a megabyte, so the many members of a table keep only their last values. */
export const createMetricCaches = () => ({
  curves: new MetricCache({ tasksMax: 2 * LIMITS.pageCurvesMax, keepsPoints: true }),
  results: new MetricCache({ tasksMax: 3 * LIMITS.pageSweepMembersMax, keepsPoints: false }),
})
export type MetricCaches = ReturnType<typeof createMetricCaches>
