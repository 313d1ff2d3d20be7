/**
 * Checks the weaker form of P1 with one wrong clock ("Where P1 ends"): two executions of a task overlap for a limited time, and not at
 * all if the earlier one began after the mesh had time to notice the clock.
 */
import type { PeerId, ScopeKey } from '../../src/base/index.ts'
import { CLIENT_KEY_PREFIX, type Observation, type Observed } from '../observation.ts'
import type { Checker, Sink } from './checker.ts'

export interface OverlapLimits {
  readonly overlapMsMax: number
  readonly noticedByMs: number
}

/** One command. It is not executing while its machine sleeps. */
interface Command {
  readonly node: PeerId
  readonly spawnedAtMs: number
  isExecuting: boolean
  overlapMs: number
}

type Name = Pick<Observed<'command-spawned'>, 'node' | 'key' | 'leaseId'>

const nameOf = ({ node, key, leaseId }: Name): string => `${node} ${key} ${leaseId}`

export class BoundedOverlap implements Checker {
  readonly name = 'bounded-overlap'
  private readonly sink: Sink
  private readonly limits: OverlapLimits
  /** For each task: its commands by name, the earliest first, and when one of them last began or stopped executing. */
  private readonly tasks = new Map<ScopeKey, { commands: Map<string, Command>; changedAtMs: number }>()
  private readonly executions = new Map<string, Name>()

  constructor(sink: Sink, limits: OverlapLimits) {
    this.sink = sink
    this.limits = limits
  }

  observe(observation: Observation): void {
    const { atMs } = observation
    if (observation.type === 'command-spawned') {
      const { key, node } = observation
      const task = this.tasks.get(key) ?? { commands: new Map(), changedAtMs: atMs }
      this.tasks.set(key, task)
      task.commands.set(nameOf(observation), { node, spawnedAtMs: atMs, isExecuting: false, overlapMs: 0 })
    } else if (observation.type === 'execution-started') {
      this.executions.set(observation.execution, observation)
      this.change(observation, true, atMs)
    } else if (observation.type === 'execution-ended') {
      const name = this.executions.get(observation.execution)
      this.executions.delete(observation.execution)
      if (name !== undefined) this.change(name, false, atMs)
    } else if (observation.type === 'command-gone') {
      const { commands } = this.tasks.get(observation.key) ?? {}
      commands?.delete(nameOf(observation))
      if (commands?.size === 0) this.tasks.delete(observation.key)
    }
  }

  finish(): void {
    // Every execution has ended when the run is at rest.
  }

  private change(name: Name, isExecuting: boolean, atMs: number): void {
    const task = this.tasks.get(name.key)
    const command = task?.commands.get(nameOf(name))
    if (task === undefined || command === undefined) return
    const [earlier, later] = [...task.commands.values()].filter((one) => one.isExecuting)
    if (earlier !== undefined && later !== undefined) {
      earlier.overlapMs += atMs - task.changedAtMs
      const { overlapMsMax, noticedByMs } = this.limits
      // Placement keeps tasks away from a clock that was noticed. The workload's lease clients start their commands without it.
      const isPlaced = !name.key.startsWith(CLIENT_KEY_PREFIX)
      const allowedMs = isPlaced && earlier.spawnedAtMs >= noticedByMs ? 0 : overlapMsMax
      const message = `executes ${name.key} beside ${later.node} for ${Math.round(earlier.overlapMs)} ms, and ${allowedMs} ms are allowed`
      if (earlier.overlapMs > allowedMs)
        this.sink.violation({ checker: this.name, message, node: earlier.node, atMs })
    }
    command.isExecuting = isExecuting
    task.changedAtMs = atMs
  }
}
