/**
 * Reports what one process of a node writes and sends about tasks. It stands between the node and its two task
 * journals, and reads the messages about tasks that leave the node.
 */
import { LIMITS, type PeerId, present, type TaskId, taskId, unreachable } from '../../src/base/index.ts'
import type { NodeStores } from '../../src/store/index.ts'
import {
  decodeOfferRecord,
  decodeTaskMessage,
  decodeTaskRecord,
  type JournalStore,
  type JournalWrite,
  type Outcome,
  type OutputLog,
  type OutputLogs,
  readAttemptName,
  type TaskMessage,
} from '../../src/task/index.ts'
import type { ObservedFact } from '../observation.ts'
import { type LeaseOrNone, leaseOrNone, type Printed, type TaskWord } from '../work-facts.ts'
import { digestOf } from './facts.ts'
import { gapOf, readPieces, readPrinted } from './printed.ts'

interface TaskTapInit {
  readonly node: PeerId
  readonly observe: (fact: ObservedFact) => void
  /** The task of each idempotency key that any node of this world has sent. */
  readonly taskOfKey: Map<string, TaskId>
  /** Calls back on the clock of the node's process. */
  readonly after: (delayMs: number, callback: () => void) => void
}

/** Time to read a journal. Peers may connect and send messages meanwhile. */
const READING_MS = 60

export class TaskTap {
  private readonly init: TaskTapInit
  /** The attempts in the submitter's journal, by the key of their log of late output. */
  private readonly attempts = new Map<string, LeaseOrNone>()
  private over = false

  constructor(init: TaskTapInit) {
    this.init = init
  }

  end(): void {
    this.over = true
  }

  stores(stores: NodeStores): Pick<NodeStores, 'submitterJournal' | 'workerJournal' | 'outputs'> {
    const { submitterJournal, workerJournal, outputs } = stores
    return {
      submitterJournal: this.watch('submitter', submitterJournal, (row) => this.taskRecorded(row)),
      workerJournal: this.watch('worker', workerJournal, (row) => this.offerRecorded(row)),
      outputs: { ...outputs, submitter: this.watchOutput(outputs.submitter) },
    }
  }

  /** A message was passed to the network. */
  said(to: PeerId, bytes: Uint8Array): void {
    const message = decodeTaskMessage(bytes)
    const { taskOfKey, node } = this.init
    const { idempotency_key: key } = message
    // A cancel can be the first message of a task, if its offer never left the node. A node that does not know the task sends a dummy id.
    if (
      message.type === 'remote_task_envelope' ||
      (message.type === 'remote_task_cancel' && message.reason !== 'unknown_task')
    )
      taskOfKey.set(key, taskId(String(message.task_id)))
    const task = taskOfKey.get(key)
    if (task === undefined) return
    this.tell({
      type: 'task-said',
      node,
      to,
      task,
      leaseId: leaseOrNone(readAttemptName(message)),
      word: wordOf(message),
    })
  }

  private watch(
    of: 'submitter' | 'worker',
    journal: JournalStore,
    record: (row: JournalWrite) => ObservedFact,
  ): JournalStore {
    return {
      load: async () => {
        const rows = await journal.load()
        await new Promise<void>((resolve) => this.init.after(READING_MS, resolve))
        const { node } = this.init
        this.tell({ type: 'journal-loaded', node, of, keys: rows.map(({ key }) => key) })
        for (const row of rows) this.tell(record(row))
        return rows
      },
      write: async (rows) => {
        await journal.write(rows)
        for (const row of rows) if (row.value !== undefined || of === 'worker') this.tell(record(row))
      },
    }
  }

  private watchOutput(logs: OutputLogs): OutputLogs {
    const watched = new Map<OutputLog, OutputLog>()
    return {
      open: async (key) => {
        const log = await logs.open(key)
        const known = watched.get(log)
        if (known !== undefined) return known
        const [id = '', attempt] = key.split('-')
        const task = taskId(id)
        if (attempt !== undefined)
          return this.watchLog(task, log, present(this.attempts.get(key), 'the attempt of a log'))
        const found = await log.read(log.begin, LIMITS.outputLogBytesMax)
        const twin = this.watchLog(task, log)
        watched.set(log, twin)
        const { begin, end } = log
        const pieces = readPieces(begin, found)
        this.tell({ type: 'output-found', node: this.init.node, task, begin, end, pieces })
        return twin
      },
      remove: (key) => logs.remove(key),
      keys: () => logs.keys(),
    }
  }

  /** @param earlier the attempt, if this is the log of its late output. */
  private watchLog(task: TaskId, log: OutputLog, earlier?: LeaseOrNone): OutputLog {
    const { node } = this.init
    if (earlier !== undefined)
      this.tell({ type: 'late-output-found', node, task, leaseId: earlier, end: log.end })
    const logged = (piece: Printed): void =>
      this.tell({ type: 'output-logged', node, task, ...piece, earlier })
    return {
      get begin() {
        return log.begin
      },
      get end() {
        return log.end
      },
      append: async (stream, chunk) => {
        const isKept = await log.append(stream, chunk)
        for (const piece of isKept ? readPrinted(chunk) : [gapOf(chunk.length)]) logged(piece)
        return isKept
      },
      skip: async (bytes) => {
        await log.skip(bytes)
        logged(gapOf(bytes))
      },
      read: (from, bytesMax) => log.read(from, bytesMax),
      trim: (before) => log.trim(before),
    }
  }

  private taskRecorded({ value }: JournalWrite): ObservedFact {
    const {
      taskId: task,
      state,
      attached,
      attempt,
      earlier = [],
    } = decodeTaskRecord(value ?? new Uint8Array())
    for (const one of [...earlier, attempt])
      if (one?.number !== undefined) this.attempts.set(`${task}-${one.number}`, leaseOrNone(one))
    const leaseId = leaseOrNone(attempt)
    const bound = attempt?.bound !== undefined && { isBound: true }
    const { node } = this.init
    return { type: 'task-recorded', node, task, state, attached, worker: attempt?.peer, leaseId, ...bound }
  }

  private offerRecorded({ key, value }: JournalWrite): ObservedFact {
    const { node } = this.init
    if (value === undefined) return { type: 'offer-forgotten', node, key }
    const record = decodeOfferRecord(value)
    const { taskId: number, submitter, state, outcome } = record
    return {
      type: 'offer-recorded',
      node,
      key,
      task: taskId(String(number)),
      submitter,
      leaseId: leaseOrNone(record),
      state,
      outcome: outcome === undefined ? undefined : outcomeDigest(outcome),
    }
  }

  private tell(fact: ObservedFact): void {
    if (!this.over) this.init.observe(fact)
  }
}

const outcomeDigest = ({ cause, exitCode, signal, quiet, outputBytes }: Outcome): string =>
  digestOf(Buffer.from(JSON.stringify([cause, exitCode ?? null, signal ?? null, quiet, outputBytes])))

function wordOf(message: TaskMessage): TaskWord {
  switch (message.type) {
    case 'remote_task_envelope':
      return {
        kind: 'offer',
        attachedTtlMs: message.attached_ttl_ms,
        readingMs: message.lease_start?.clockMs,
        ...(message.bound && { isBound: true }),
      }
    case 'remote_task_ack':
      return { kind: message.accepted ? 'accept' : 'refuse' }
    case 'remote_task_started':
      return { kind: 'started' }
    case 'remote_task_bind':
      return { kind: 'bind' }
    case 'remote_task_cancel':
      return { kind: 'cancel' }
    case 'remote_task_result_ack':
      return { kind: 'result-ack' }
    case 'remote_task_renew':
      return { kind: 'renew', sequence: message.sequence }
    case 'remote_task_renewed':
      return { kind: 'renewed', sequence: message.sequence }
    case 'remote_task_output':
      return { kind: 'output', from: message.offset, to: message.offset + message.chunk.length }
    case 'remote_task_output_ack':
      return { kind: 'output-ack', bytes: message.bytes }
    case 'remote_task_input':
      return { kind: 'input', from: message.offset, to: message.offset + message.chunk.length }
    case 'remote_task_keys':
    case 'remote_task_window':
      return { kind: 'window' }
    case 'remote_task_files':
      return { kind: 'files' }
    case 'remote_task_input_read':
      return { kind: 'input-read', bytes: message.bytes }
    case 'remote_task_result': {
      const { cause, outputBytes } = message.outcome
      return { kind: 'result', outcome: outcomeDigest(message.outcome), cause, outputBytes }
    }
    default:
      return unreachable(message)
  }
}
