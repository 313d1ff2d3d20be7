/**
 * A task that is handed over enters at most one journal, once, also after that journal has dropped it. A record says `kept` only when
 * the keeper's journal has the task. In the end every acknowledged task has ended in its journal, and no record is open. Only a task
 * that was withdrawn, or that may have no other keeper, can end without a journal.
 */
import type { PeerId, TaskId } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import { type Checker, REMEMBERED_ENDED_MAX, type Sink } from './checker.ts'

const FINAL: ReadonlySet<string> = new Set(['completed', 'failed', 'cancelled'])

interface Handed {
  readonly laptop: PeerId
  /** `undefined` when the laptop's disk has no record. */
  entry: Observed<'hand-over-noted'>['state'] | undefined
  journal?: { readonly node: PeerId; readonly state: string }
  begun?: Observed<'hand-over-begun'>
  isWithdrawn?: true
}

export class HandedOnce implements Checker {
  readonly name = 'handed-once'
  private readonly sink: Sink
  /** The first `REMEMBERED_ENDED_MAX` tasks, from their first record on. */
  private readonly tasks = new Map<TaskId, Handed>()

  constructor(sink: Sink) {
    this.sink = sink
  }

  observe(observation: Observation): void {
    if (observation.type === 'hand-over-noted') this.noted(observation)
    else if (observation.type === 'task-recorded') this.recorded(observation)
    else if (observation.type === 'hand-over-begun') this.update(observation.task, { begun: observation })
    else if (observation.type === 'life-began') this.restarted(observation.node)
    else if (observation.type === 'phase' && observation.phase === 'end') this.ends(observation.atMs)
  }

  finish(): void {
    // If the run did not reach its end, the reason was reported elsewhere.
  }

  private update(task: TaskId, change: Partial<Handed>): void {
    const handed = this.tasks.get(task)
    if (handed !== undefined) Object.assign(handed, change)
  }

  /** The new process reports the records that it finds. */
  private restarted(node: PeerId): void {
    for (const handed of this.tasks.values()) if (handed.laptop === node) handed.entry = undefined
  }

  private noted({ node, task, state, atMs }: Observed<'hand-over-noted'>): void {
    if (!this.tasks.has(task) && this.tasks.size >= REMEMBERED_ENDED_MAX) return
    const handed = this.tasks.get(task) ?? { laptop: node, entry: state }
    this.tasks.set(task, handed)
    handed.entry = state === 'removed' ? undefined : state
    // Only a user's cancel writes this state. It takes effect once it is on disk, even if a crash keeps the answer from the user.
    if (state === 'withdrawn') handed.isWithdrawn = true
    if (state === 'kept' && (handed.journal?.node ?? node) === node)
      this.report(`task ${task} counts as kept, but no keeper has it in its journal`, node, atMs)
  }

  private recorded({ node, task, state, atMs }: Observed<'task-recorded'>): void {
    const before = this.tasks.get(task)?.journal
    if (before !== undefined && before.node !== node)
      this.report(`task ${task} enters a second journal; it was in that of ${before.node}`, node, atMs)
    else if (before !== undefined && FINAL.has(before.state) && !FINAL.has(state))
      this.report(`task ${task} begins again after its end`, node, atMs)
    this.update(task, { journal: { node, state } })
  }

  private ends(atMs: number): void {
    for (const [task, handed] of this.tasks) {
      const fault = faultAtEnd(handed)
      if (fault !== undefined) this.report(`task ${task} ${fault}`, handed.laptop, atMs)
    }
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}

function faultAtEnd({ laptop, entry, journal, begun, isWithdrawn }: Handed): string | undefined {
  if (journal !== undefined && !FINAL.has(journal.state))
    return `${isWithdrawn ? 'was withdrawn, but ' : ''}is still ${journal.state}`
  if (entry !== undefined && entry !== 'over') return `has a note that is still ${entry}`
  if (begun === undefined || journal?.node === laptop) return undefined
  if (entry === undefined) return 'is not known any more where it was typed'
  return journal !== undefined || isWithdrawn || begun.isKeeperRequired ? undefined : 'was in no journal'
}
