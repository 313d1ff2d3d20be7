/**
 * No byte of acknowledged output is lost, repeated or out of place, and a gap is recorded where output is missing.
 * Output that a submitter has acknowledged is in its log, also after a restart. The log has the output of each command
 * in order, each byte once. If a command ended at a worker that stayed alive, its output is complete.
 *
 * Output that a full disk refuses is acknowledged as a gap, because a result must not wait for free space
 * (`task-output.ts`). The result of an earlier attempt also follows its output, so gaps count in its log too.
 */
import type { PeerId, ScopeKey, TaskId } from '../../src/base/index.ts'
import { isFinal, type TaskRecord } from '../../src/task/index.ts'
import type { Observation, Observed } from '../observation.ts'
import type { LeaseOrNone, Printed } from '../work-facts.ts'
import { GAP_MARK } from '../world/printed.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import { keyOfTask } from './terminated-at-end.ts'

interface Log {
  readonly node: PeerId
  readonly sinceMs: number
  /** End of the logged output of each command, in bytes. */
  readonly ends: Map<string, number>
  /** Number of bytes that are recorded as missing before the next output. */
  gapBytes: number
}

export class OutputKept implements Checker {
  readonly name = 'output-kept'
  private readonly sink: Sink
  private readonly logs = new RecentMap<TaskId, Log>(REMEMBERED_ENDED_MAX)
  /** By key and lease. */
  private readonly marks = new RecentMap<string, string>(REMEMBERED_ENDED_MAX)
  private readonly exited = new RecentMap<string, Observed<'command-exited'>>(REMEMBERED_ENDED_MAX)
  /** End of the log of each earlier attempt, with its gaps, by key and lease. */
  private readonly lateEnds = new RecentMap<string, number>(REMEMBERED_ENDED_MAX)
  /** When the last process of a node ended. What it had in memory is lost. */
  private readonly diedMs = new Map<PeerId, number>()
  /** When a node lost its disk. What was on it is not expected afterwards. */
  private readonly lostMs = new Map<PeerId, number>()
  /** Whether the journal has the task's result. */
  private readonly hasResult = new RecentMap<TaskId, boolean>(REMEMBERED_ENDED_MAX)

  constructor(sink: Sink) {
    this.sink = sink
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'command-spawned':
        this.marks.set(attempt(observation.key, observation.leaseId), observation.mark)
        return
      case 'command-exited':
        this.exited.set(attempt(observation.key, observation.leaseId), observation)
        return
      case 'life-ended':
        this.diedMs.set(observation.node, observation.atMs)
        return
      case 'output-found':
        return this.found(observation)
      case 'late-output-found':
        this.lateEnds.set(attempt(keyOfTask(observation.task), observation.leaseId), observation.end)
        return
      case 'output-logged':
        return this.logged(observation)
      case 'journal-lost':
        this.lostMs.set(observation.node, observation.atMs)
        return
      case 'task-recorded':
        this.hasResult.set(observation.task, isFinal(observation.state as TaskRecord['state']))
        return
      case 'task-said':
        return this.said(observation)
      case 'task-settled':
        return this.settled(observation)
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private found({ node, task, begin, pieces, atMs }: Observed<'output-found'>): void {
    // The journal may be an older copy.
    this.hasResult.set(task, false)
    const before = this.logOf(task)
    const log: Log = { node, sinceMs: atMs, ends: new Map(), gapBytes: 0 }
    this.logs.set(task, log)
    for (const piece of pieces) this.take(log, piece, task, begin > 0, atMs)
    if (before === undefined) return
    for (const [mark, end] of before.ends) {
      const now = log.ends.get(mark) ?? 0
      if (now < end)
        this.report(
          `only ${now} of ${end} bytes of the output of ${mark} for task ${task} are left`,
          node,
          atMs,
        )
    }
  }

  private logged(piece: Observed<'output-logged'>): void {
    const { task, node, atMs } = piece
    if (piece.earlier !== undefined) return this.loggedLate(piece, attempt(keyOfTask(task), piece.earlier))
    // A crash between the two writes would lose this output, because no worker is asked for it again.
    if (this.hasResult.get(task) === true && piece.mark !== GAP_MARK)
      this.report(`task ${task} has its result on disk before the output of ${piece.mark}`, node, atMs)
    const log = this.logOf(task) ?? { node, sinceMs: atMs, ends: new Map(), gapBytes: 0 }
    this.logs.set(task, log)
    this.take(log, piece, task, false, atMs)
  }

  private loggedLate({ task, mark, from, to, node, atMs }: Observed<'output-logged'>, name: string): void {
    const end = this.lateEnds.get(name) ?? 0
    if (mark !== GAP_MARK && from !== end)
      this.report(`task ${task}: late output of ${mark} from byte ${from} follows byte ${end}`, node, atMs)
    this.lateEnds.set(name, end + to - from)
  }

  /** @param mayLack the beginning of the log may have been dropped. */
  private take(log: Log, { mark, from, to }: Printed, task: TaskId, mayLack: boolean, atMs: number): void {
    if (mark === GAP_MARK) {
      log.gapBytes += to
      return
    }
    const gapBytes = log.gapBytes
    log.gapBytes = 0
    const known = log.ends.get(mark)
    const end = known ?? 0
    log.ends.set(mark, Math.max(end, to))
    // Bytes missing before the first output of an attempt may belong to the end of the previous one.
    const isInPlace = from === end + gapBytes || (known === undefined && from === 0)
    if (isInPlace || (mayLack && from > end)) return
    this.report(
      `task ${task}: output of ${mark} from byte ${from} follows byte ${end} in the log`,
      log.node,
      atMs,
    )
  }

  private said({ node, task, leaseId, word, atMs }: Observed<'task-said'>): void {
    if (word.kind !== 'output-ack') return
    const kept = this.keptOf(task, leaseId)
    const told = this.logOf(task)?.gapBytes ?? 0
    if (kept !== undefined && kept + told < word.bytes)
      this.report(
        `acknowledges ${word.bytes} bytes of output of task ${task}; ${kept} are on disk`,
        node,
        atMs,
      )
  }

  private settled({ node, task, leaseId, cause, atMs }: Observed<'task-settled'>): void {
    if (cause !== 'exited') return
    const end = this.exited.get(attempt(keyOfTask(task), leaseId))
    const kept = this.keptOf(task, leaseId)
    if (end === undefined || kept === undefined) return
    const told = this.logOf(task)?.gapBytes ?? 0
    // The worker of an attached attempt keeps its output in memory until it is acknowledged. If the worker dies, the
    // loss is recorded a moment later.
    if (kept + told < end.printedBytes && (this.diedMs.get(end.node) ?? 0) < end.atMs)
      this.report(
        `task ${task} has its result; ${kept} of ${end.printedBytes} bytes of its output are on disk, and ${told} are recorded as missing`,
        node,
        atMs,
      )
  }

  private logOf(task: TaskId): Log | undefined {
    const log = this.logs.get(task)
    if (log === undefined || log.sinceMs < (this.lostMs.get(log.node) ?? 0)) return undefined
    return log
  }

  /** `undefined` when no such log is known. */
  private keptOf(task: TaskId, leaseId: LeaseOrNone): number | undefined {
    const log = this.logOf(task)
    const name = attempt(keyOfTask(task), leaseId)
    const mark = this.marks.get(name)
    if (log === undefined || mark === undefined) return undefined
    return Math.max(log.ends.get(mark) ?? 0, this.lateEnds.get(name) ?? 0)
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}

const attempt = (key: ScopeKey, leaseId: LeaseOrNone): string => `${key} ${leaseId}`
