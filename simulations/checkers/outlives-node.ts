/**
 * A crash or restart of a node ends no detached command (P13). The command keeps the rest of its lease, and its time limit holds while no
 * node runs. If it ends by itself, its worker reports that, with all of its output.
 */
import type { PeerId, ScopeKey } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import { GAP_MARK } from '../world/printed.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import { keyOfTask } from './terminated-at-end.ts'

/** The reasons for the end of a command that a restart alone can cause. */
const RESTART_REASONS: ReadonlySet<string> = new Set(['guardian-lost', 'node-stopping', 'released'])
/** More than a poll of the guardian, the grace time and the death of a process. */
const STOP_MS_MAX = 300

interface Command extends Observed<'command-spawned'> {
  hasLostNode?: true
  printedBytes?: number
}

export class OutlivesNode implements Checker {
  readonly name = 'outlives-node'
  private readonly sink: Sink
  /** The number of starts of each detached task. */
  private readonly starts = new RecentMap<ScopeKey, number>(REMEMBERED_ENDED_MAX)
  /** The newest command of each detached task, until it is killed or its result is acknowledged. */
  private readonly commands = new Map<ScopeKey, Command>()
  private readonly endedMs = new Map<PeerId, number>()
  private readonly beganMs = new Map<PeerId, number>()

  constructor(sink: Sink) {
    this.sink = sink
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'task-recorded': {
        const key = keyOfTask(observation.task)
        if (!observation.attached) this.starts.set(key, this.starts.get(key) ?? 0)
        return
      }
      case 'command-spawned':
        return this.spawned(observation)
      case 'node-leaving':
        return this.leaves(observation)
      case 'life-ended':
        return void this.endedMs.set(observation.node, observation.atMs)
      case 'life-began':
        return void this.beganMs.set(observation.node, observation.atMs)
      case 'command-gone':
        return this.gone(observation)
      case 'command-exited': {
        const command = this.commands.get(observation.key)
        if (command?.leaseId === observation.leaseId) command.printedBytes = observation.printedBytes
        return
      }
      case 'task-said':
        return this.said(observation)
      case 'output-logged':
        return this.logged(observation)
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private spawned(command: Command): void {
    const starts = this.starts.get(command.key)
    if (starts === undefined) return
    this.starts.set(command.key, starts + 1)
    this.commands.set(command.key, { ...command })
  }

  private leaves({ node, keepsTasks }: Observed<'node-leaving'>): void {
    for (const command of this.commands.values()) {
      if (command.node !== node) continue
      if (keepsTasks) command.hasLostNode = true
      else this.commands.delete(command.key)
    }
  }

  private gone(end: Observed<'command-gone'>): void {
    const { key, node, reason, leaseLeftMs, overdueMs, atMs } = end
    const command = this.commands.get(key)
    if (command?.leaseId !== end.leaseId) return
    if (reason !== 'exited') this.commands.delete(key)
    if (RESTART_REASONS.has(reason)) this.report(command, `is ended: ${reason}`, atMs)
    if (end.isLeaseOver && leaseLeftMs > STOP_MS_MAX)
      this.report(command, `is ended ${Math.round(leaseLeftMs)} ms before its lease`, atMs)
    // Only the time without a node counts, because a node that stands still ends a command late.
    const [downFromMs = 0, beganMs = 0] = [this.endedMs.get(node), this.beganMs.get(node)]
    const downUntilMs = beganMs >= downFromMs ? beganMs : atMs
    if (downUntilMs - Math.max(downFromMs, atMs - overdueMs) > STOP_MS_MAX)
      this.report(command, `exceeds its time limit by ${Math.round(overdueMs)} ms`, atMs)
  }

  private said({ task, leaseId, word, atMs }: Observed<'task-said'>): void {
    const command = this.commands.get(keyOfTask(task))
    if (command?.leaseId !== leaseId) return
    if (word.kind === 'result-ack') this.commands.delete(command.key)
    if (word.kind === 'refuse') this.report(command, 'is unknown to the next one', atMs)
    if (word.kind !== 'result') return
    const { cause, outputBytes } = word
    const { printedBytes } = command
    if (cause !== 'exited') this.report(command, `is reported as ${cause}`, atMs)
    else if (printedBytes !== 0 && outputBytes !== printedBytes)
      this.report(command, `is reported with ${outputBytes} of its ${printedBytes} bytes`, atMs)
  }

  /** A gap does not name its command, so only tasks with one start are judged. */
  private logged({ task, mark, to, earlier, atMs }: Observed<'output-logged'>): void {
    const command = this.commands.get(keyOfTask(task))
    if (
      command !== undefined &&
      mark === GAP_MARK &&
      earlier === undefined &&
      this.starts.get(command.key) === 1
    )
      this.report(command, `loses ${to} bytes of output`, atMs)
  }

  private report({ key, node, hasLostNode }: Command, what: string, atMs: number): void {
    const message = `the command of ${key} has lost its node, and ${what}`
    if (hasLostNode) this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
