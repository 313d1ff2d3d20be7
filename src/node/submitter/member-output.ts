/**
 * The output of all members of an array. A node keeps only its newest tasks, so a member's output is copied into its array's logs before
 * the member is dropped. Members end in any order, so an index locates each member's output.
 */

import { CodedError, LIMITS, MiB, present, type TaskId } from '../../base/index.ts'
import { printable } from '../../base/values/index.ts'
import {
  arrayMemberLabelAt,
  arrayMemberPosition,
  deriveMemberTaskId,
  type OutputLog,
  type OutputLogs,
  outputEndOf,
  type TaskRecord,
} from '../../task/index.ts'
import type { LogEvent, LogRequest } from '../control/views/task-view.ts'
import { type Scheduler, sleep } from '../transport/ports.ts'
import { describeTaskState } from './explaining.ts'
import { LinePrefixer } from './group-output.ts'
import type { Submission } from './submission.ts'
import { readNextLogPart } from './task-log-reader.ts'

/** How often a reader polls for an array member that has not been created yet. */
const POLL_MS = 50
/** The size at which array output moves on to a new log (shard). Well below `outputLogBytesMax`, where a log drops its oldest bytes. */
const SHARD_BYTES = LIMITS.outputLogBytesMax / 2

/** An index entry: bytes `begin` to `end` of an array member's output are stored at `offset` in the log `shard`. Saved as five doubles. */
type Entry = readonly [position: number, shard: number, offset: number, begin: number, end: number]
const ENTRY_BYTES = 5 * Float64Array.BYTES_PER_ELEMENT

const indexKey = (array: TaskId): string => `${array}-members`
const shardKey = (array: TaskId, shard: number): string => `${indexKey(array)}-${shard}`

/** The array that an index or shard log belongs to; `undefined` for any other log. */
export const parseArrayIdFromLogKey = (key: string): TaskId | undefined =>
  /^(\d+)-members/.exec(key)?.[1] as TaskId | undefined

/** The line appended to the output of a failed array member. */
function failureNotice(array: TaskRecord, member: TaskRecord): Uint8Array {
  if (member.state !== 'failed') return new Uint8Array()
  const label = arrayMemberLabelAt(
    present(array.array, 'an array'),
    arrayMemberPosition(array.taskId, member.taskId),
  )
  return Buffer.from(`populi: member ${printable(`${label} ${describeTaskState(member).split('\n')[0]}`)}\n`)
}

export const hasMemberOutput = (member: TaskRecord): boolean =>
  outputEndOf(member) > 0 || member.state === 'failed'

type Report = (event: LogEvent) => Promise<void>

export class ArrayMemberOutput {
  private readonly logs: OutputLogs
  private readonly scheduler: Scheduler
  private readonly find: (id: TaskId) => Submission | undefined
  /** The shard that each array is currently writing to, and its end offset. In memory only. A shard's number is the position of its first member. */
  private readonly shards = new Map<TaskId, { readonly shard: number; readonly end: number }>()

  constructor(logs: OutputLogs, scheduler: Scheduler, find: (id: TaskId) => Submission | undefined) {
    this.logs = logs
    this.scheduler = scheduler
    this.find = find
  }

  /** Copies the array members' output into their array's logs, and resolves once it is on disk. Calls must not overlap. */
  async keep(members: readonly Submission[]): Promise<void> {
    try {
      await this.copy(members)
    } catch (thrown) {
      // The cached end offsets may be wrong after a failed write.
      this.shards.clear()
      throw thrown
    }
  }

  private async copy(members: readonly Submission[]): Promise<void> {
    const writes: Promise<unknown>[] = []
    for (const member of members) {
      const { record } = member.task
      const array = record.partOf && this.find(record.partOf)?.task.record
      if (array?.array === undefined) continue
      await member.ended
      const from = await member.log(undefined)
      const { begin, end } = from
      const position = arrayMemberPosition(array.taskId, record.taskId)
      const notice = failureNotice(array, record)
      const { shard, offset } = await this.placeFor(array.taskId, position, end - begin + notice.length)
      const to = await this.logs.open(shardKey(array.taskId, shard))
      for (let at = begin; at < end;) {
        at = await readNextLogPart(from, at, end, async (event) => {
          writes.push(event.type === 'output' ? to.append(event.stream, event.chunk) : to.skip(event.bytes))
        })
        if (at - begin > MiB) await Promise.all(writes.splice(0))
      }
      if (notice.length > 0) writes.push(to.append('stderr', notice))
      const entry: Entry = [position, shard, offset, begin, end + notice.length]
      const index = await this.logs.open(indexKey(array.taskId))
      writes.push(index.append('stdout', new Uint8Array(Float64Array.from(entry).buffer)))
    }
    await Promise.all(writes)
  }

  async remove(array: TaskId): Promise<void> {
    this.shards.delete(array)
    const keys = (await this.logs.keys()).filter((key) => parseArrayIdFromLogKey(key) === array)
    await Promise.all([...new Set([indexKey(array), ...keys])].map((key) => this.logs.remove(key)))
  }

  /**
   * Reports the output of one member after the other. With `follow` it waits for each to end.
   * @throws CodedError `node.stopping` when `signal` aborted before the end
   */
  async read(
    whole: Submission,
    { follow, labels, tail }: Pick<LogRequest, 'follow' | 'labels'> & Partial<Pick<LogRequest, 'tail'>>,
    reader: Report,
    signal: AbortSignal,
  ): Promise<void> {
    const report = skipping(tail !== undefined && 'from' in tail ? tail.from : 0, reader)
    const { taskId } = whole.task
    const index = new IndexReader(await this.logs.open(indexKey(taskId)))
    for (let position = 0; ; position++) {
      const arrayNow = () => present(whole.task.record.array, 'an array')
      const isToCome = (): boolean =>
        position >= arrayNow().next ||
        (this.find(deriveMemberTaskId(taskId, position)) === undefined && arrayNow().open.includes(position))
      while (follow && !whole.isEnded && isToCome() && !signal.aborted) await sleep(this.scheduler, POLL_MS)
      if (signal.aborted) throw new CodedError('node.stopping')
      if (position >= arrayNow().next) return
      const hasLabels = labels === true || arrayNow().machines !== undefined
      const lines = hasLabels ? labelled(arrayMemberLabelAt(arrayNow(), position), report) : undefined
      const at = await this.readKnown(whole, position, follow, lines?.report ?? report, signal)
      const entry = at === undefined ? undefined : await index.find(position)
      if (at !== undefined && entry !== undefined)
        await this.readCopy(taskId, entry, at, lines?.report ?? report)
      await lines?.end()
    }
  }

  /** Returns a reader for the output of members that have left the journal. It takes rising positions, and tells whether it has found one. */
  async openCopies(
    array: TaskId,
  ): Promise<(position: number, from: number, report: Report) => Promise<boolean>> {
    const index = new IndexReader(await this.logs.open(indexKey(array)))
    return async (position, from, report) => {
      const entry = await index.find(position)
      if (entry !== undefined) await this.readCopy(array, entry, from, report)
      return entry !== undefined
    }
  }

  /** Streams an array member's own log. @returns the offset at which to continue in the array's copy if the member was evicted, else `undefined`. */
  private async readKnown(
    whole: Submission,
    position: number,
    follow: boolean,
    report: Report,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const id = deriveMemberTaskId(whole.task.taskId, position)
    let at = 0
    for (let member = this.find(id); member !== undefined; member = this.find(id)) {
      const nextChange = member.nextChange()
      const { isSettled, task } = member
      const log =
        outputEndOf(task.record) > 0 || task.record.attempts > 1 ? await member.log(undefined) : undefined
      const end = log?.end ?? 0
      while (log !== undefined && at < end && this.find(id) !== undefined)
        at = await readNextLogPart(log, at, end, report)
      if (at < end) break
      if (isSettled || !follow || signal.aborted) {
        const chunk = failureNotice(whole.task.record, task.record)
        if (chunk.length > 0) await report({ type: 'output', stream: 'stderr', chunk })
        return undefined
      }
      await untilAborted(nextChange, signal)
    }
    return at
  }

  private async readCopy(array: TaskId, entry: Entry, from: number, report: Report): Promise<void> {
    const [, shard, offset, begin, end] = entry
    if (from < begin) await report({ type: 'missing', bytes: begin - from })
    const log = await this.logs.open(shardKey(array, shard))
    const last = offset + end - begin
    for (let at = offset + Math.max(0, from - begin); at < last;)
      at = await readNextLogPart(log, at, last, report)
  }

  /** Allocates space in a shard for an array member's output. Tracks end offsets here, because a log's `end` only advances once a write is on disk. */
  private async placeFor(
    array: TaskId,
    position: number,
    bytes: number,
  ): Promise<{ shard: number; offset: number }> {
    const open = this.shards.get(array)
    const { shard, end } =
      open !== undefined && open.end + bytes <= SHARD_BYTES
        ? open
        : { shard: position, end: (await this.logs.open(shardKey(array, position))).end }
    this.shards.set(array, { shard, end: end + bytes })
    return { shard, offset: end }
  }
}

/** Reads the index as it grows, and keeps the entries that have not been asked for yet. */
class IndexReader {
  private readonly log: OutputLog
  private readonly entries = new Map<number, Entry>()
  private at = 0

  constructor(log: OutputLog) {
    this.log = log
  }

  async find(position: number): Promise<Entry | undefined> {
    let rest = Buffer.alloc(0)
    for (let at = this.at; at < this.log.end;) {
      const pieces = await this.log.read(at, LIMITS.outputReadBytesMax)
      if (pieces.length === 0) break
      for (const { offset, chunk } of pieces) {
        // After a gap, reading goes on with the next whole entry.
        const skipped = offset === at ? 0 : (ENTRY_BYTES - (offset % ENTRY_BYTES)) % ENTRY_BYTES
        rest = Buffer.concat([offset === at ? rest : new Uint8Array(), chunk.subarray(skipped)])
        at = offset + chunk.length
        for (; rest.length >= ENTRY_BYTES; rest = rest.subarray(ENTRY_BYTES)) {
          const entry = [
            ...new Float64Array(Uint8Array.from(rest.subarray(0, ENTRY_BYTES)).buffer),
          ] as unknown as Entry
          if (entry[0] >= position) this.entries.set(entry[0], entry)
        }
      }
      this.at = at - rest.length
    }
    const entry = this.entries.get(position)
    this.entries.delete(position)
    return entry
  }
}

/** Skips the first `bytes` bytes, for a reader that resumes after an interruption. */
function skipping(bytes: number, report: Report): Report {
  let left = bytes
  return async (event) => {
    const size = event.type === 'output' ? event.chunk.length : event.bytes
    const skipped = Math.min(left, size)
    left -= skipped
    if (skipped === size) return
    await report(
      event.type === 'output'
        ? { ...event, chunk: event.chunk.subarray(skipped) }
        : { ...event, bytes: size - skipped },
    )
  }
}

function labelled(label: string, report: Report): { readonly report: Report; end(): Promise<void> } {
  // Convert the label to Latin-1, because the lines are processed in that encoding to preserve every byte.
  const start = Buffer.from(`[${printable(label)}] `).toString('latin1')
  const lines = { stdout: new LinePrefixer(start), stderr: new LinePrefixer(start) }
  const pass = async (stream: 'stdout' | 'stderr', chunk: Uint8Array): Promise<void> => {
    if (chunk.length > 0) await report({ type: 'output', stream, chunk })
  }
  return {
    report: (event) =>
      event.type === 'output' ? pass(event.stream, lines[event.stream].take(event.chunk)) : report(event),
    end: async () => {
      for (const stream of ['stdout', 'stderr'] as const) await pass(stream, lines[stream].end())
    },
  }
}

async function untilAborted(nextChange: Promise<void>, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const abort = (): void => resolve()
  signal.addEventListener('abort', abort)
  await Promise.race([nextChange, promise])
  signal.removeEventListener('abort', abort)
}
