/**
 * The output of one task: a sequence of segment files, each named by the offset of its first byte. Chunks that are
 * appended during a write go into the next write together, with one sync. When the log has reached its limit, or when
 * output is no longer needed, the oldest segment is removed. So no file is ever rewritten.
 *
 * The order of the files is the only index. The log remembers where a reader stopped, so the reader can continue there.
 * A reader that begins elsewhere reads the frame headers of one segment. A valid file ends where the next one begins. A
 * frame that cannot be read costs the rest of its segment, and the reader notices the gap by the offsets of the pieces.
 * After missing output a new segment begins, and its name gives the offset.
 *
 * After a failed write the file is truncated to its last valid frame, if the disk still allows that. A failing or full
 * disk therefore loses only the output that it did not accept, and the log continues in a new segment.
 */

import { CodedError, LIMITS, present } from '../base/index.ts'
import { SerialQueue } from '../os/index.ts'
import type { OutputLog, OutputPiece } from '../task/index.ts'
import type { OutputFiles } from './output-files.ts'
import { encodeFrames, type StreamChunk } from './output-frames.ts'
import { type Segment, SegmentReader } from './segment-reader.ts'

export interface OutputBounds {
  /** How many of the newest bytes each log keeps. */
  readonly logBytesMax: number
  /** The limit on the combined file size of all logs. */
  readonly logsBytesMax: number
  /** A new segment is started when the current one reaches this size. */
  readonly segmentBytes: number
}

interface SegmentedLogInit {
  readonly files: OutputFiles
  readonly bounds: OutputBounds
  readonly nameOf: (begin: number) => string
  /** The log's existing segment files, oldest first. */
  readonly found: Segment[]
  /** Called when the files of this log have grown by this many bytes (negative: shrunk). */
  readonly grown: (bytes: number) => void
  /** Frees disk space before each write. @returns whether there is enough space to write. */
  readonly makeSpace: (bytes: number) => Promise<boolean>
  /** Receives an error when a file could not be read, written or removed. */
  readonly onProblem: (error: unknown) => void
}

/** A chunk of output, or a gap of `missing` bytes that will never arrive. */
type Next = StreamChunk | { readonly missing: number }

type Waiting = Next & { readonly settle: PromiseWithResolvers<boolean> }

export class SegmentedLog implements OutputLog {
  private readonly init: SegmentedLogInit
  private readonly reader: SegmentReader
  /** The log's segment files, oldest first. Empty before the first append. */
  private readonly segments: Segment[]
  /** Offset of the next byte. */
  private next = 0
  /** The output offset at which the newest segment ends. If it is below `next`, the bytes in between were dropped. */
  private written = 0
  private readonly waiting: Waiting[] = []
  private waitingBytes = 0
  private draining: Promise<void> | undefined
  /** The newest segment may have garbage after its last valid frame. */
  private isTorn = false
  private isFailing = false
  private isRemoved = false
  /** A promise chain used as a mutex. It serialises writes and the operations that must not overlap a write. */
  private readonly queue = new SerialQueue()
  private opened: Promise<void> | undefined

  constructor(init: SegmentedLogInit) {
    this.init = init
    this.reader = new SegmentReader(init.files)
    this.segments = init.found
  }

  get begin(): number {
    return this.segments[0]?.begin ?? this.next
  }

  /** The offset after the last byte of output. Appends still in progress are not counted. */
  get end(): number {
    return this.next
  }

  get isEmpty(): boolean {
    return this.segments.length === 0
  }

  /** The size of the oldest segments without which a full segment's worth of output remains. A full disk may cost only these. */
  get spareBytes(): number {
    let [kept, spare] = [0, 0]
    for (const { bytes } of this.segments.toReversed())
      if (kept < this.init.bounds.segmentBytes) kept += bytes
      else spare += bytes
    return spare
  }

  /** Finds the end of the log by reading the newest segment. An incomplete frame that a crash left there is ignored. */
  ready(): Promise<void> {
    this.opened ??= this.findEnd()
    return this.opened
  }

  append(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<boolean> {
    const bytes = this.waitingBytes + chunk.length
    // Drop the chunk and record a gap if the write queue is full, because the command prints much faster than the disk can write.
    if (bytes > LIMITS.storeQueueBytesMax) return this.skip(chunk.length).then(() => false)
    this.waitingBytes = bytes
    return this.enqueue({ stream, chunk })
  }

  async skip(bytes: number): Promise<void> {
    await this.enqueue({ missing: bytes })
  }

  async read(from: number, bytesMax: number): Promise<readonly OutputPiece[]> {
    const pieces: OutputPiece[] = []
    let at = Math.max(from, this.begin)
    let space = bytesMax
    while (space > 0 && at < this.written) {
      const next = this.segments.findIndex(({ begin }) => begin > at)
      const segment = this.segments.at(next === -1 ? -1 : next - 1)
      // The segment containing `at` was evicted during this read, so skip to the new start of the log.
      if (segment === undefined || segment.begin > at) {
        at = Math.max(at, this.begin)
        continue
      }
      const end = next === -1 ? this.written : present(this.segments[next], 'next segment').begin
      const found = await this.reader.read(segment, at, end, space)
      for (const piece of found) space -= piece.chunk.length
      pieces.push(...found)
      const last = found.at(-1)
      if (last !== undefined) at = last.offset + last.chunk.length
      else if (next !== -1 || !this.segments.includes(segment)) at = end
      else throw new CodedError('store.corrupt', { path: this.init.files.path, what: segment.name })
    }
    return pieces
  }

  async trim(before: number): Promise<void> {
    while (this.segments.length > 1 && present(this.segments[1], 'second segment').begin <= before)
      await this.dropOldest()
  }

  /**
   * Removes the oldest output. When only one segment is left, it is replaced by an empty one, which preserves the
   * offset where the log ends.
   * @returns the number of freed bytes; 0 when nothing is left
   */
  async free(): Promise<number> {
    for (let freed = 0; this.segments.length > 1;) {
      freed = await this.dropOldest()
      if (freed > 0) return freed
    }
    await this.ready()
    return await this.exclusively(async () => {
      if (this.segments.length !== 1 || this.segments[0]?.bytes === 0) return 0
      // Add an empty segment to preserve the end offset. Ignore failure: on a completely full disk, freeing space matters more.
      await this.addSegment()
        .then(({ name }) => this.init.files.write(name, 0, []))
        .catch(() => undefined)
      return await this.dropOldest()
    })
  }

  /** Removes the whole log. Output that still waits to be written is refused. */
  async remove(): Promise<void> {
    this.isRemoved = true
    for (const { settle } of this.waiting.splice(0)) settle.reject(removed())
    await this.exclusively(async () => {
      while (this.segments.length > 0) await this.dropOldest()
    })
  }

  /** Resolves when no write is under way or waiting. */
  async settled(): Promise<void> {
    while (this.draining !== undefined) await this.draining
    await this.queue.settled
  }

  private enqueue(next: Next): Promise<boolean> {
    const settle = Promise.withResolvers<boolean>()
    if (this.isRemoved) settle.reject(removed())
    else {
      this.waiting.push({ ...next, settle })
      this.draining ??= this.drain()
    }
    return settle.promise
  }

  private async drain(): Promise<void> {
    // Yield once, so that chunks appended in the same event loop iteration share one write.
    await Promise.resolve()
    while (this.waiting.length > 0) {
      // Must run outside `exclusively`: freeing space may evict output of this log, which takes the same lock.
      const hasSpace = await this.init.makeSpace(this.waitingBytes)
      await this.exclusively(() => this.writeGroup(hasSpace))
    }
    this.draining = undefined
  }

  private async writeGroup(hasSpace: boolean): Promise<void> {
    await this.ready()
    const first = this.waiting[0]
    if (first !== undefined && 'missing' in first) {
      this.waiting.shift()
      this.next += first.missing
      return first.settle.resolve(true)
    }
    const group = this.takeGroup()
    const isKept = hasSpace && (await this.keep(group))
    for (const { chunk } of group) this.next += chunk.length
    if (isKept) this.written = this.next
    for (const { settle } of group) settle.resolve(isKept)
  }

  private takeGroup(): (Waiting & StreamChunk)[] {
    const group: (Waiting & StreamChunk)[] = []
    let bytes = 0
    for (const one of this.waiting) {
      if ('missing' in one || (group.length > 0 && bytes + one.chunk.length > LIMITS.outputWriteBytesMax))
        break
      bytes += one.chunk.length
      group.push(one)
    }
    this.waitingBytes -= bytes
    this.waiting.splice(0, group.length)
    return group
  }

  /** Writes the chunks, reporting only the first of consecutive failures. @returns whether the write succeeded. */
  private async keep(group: readonly StreamChunk[]): Promise<boolean> {
    try {
      await this.write(group)
      this.isFailing = false
    } catch (thrown) {
      if (!this.isFailing) this.init.onProblem(thrown)
      this.isFailing = true
    }
    return !this.isFailing
  }

  private async write(group: readonly StreamChunk[]): Promise<void> {
    const parts = encodeFrames(group)
    const fileBytes = parts.reduce((sum, part) => sum + part.length, 0)
    if (fileBytes === 0) return
    const { files, bounds, grown } = this.init
    let segment = this.segments.at(-1)
    if (segment === undefined || segment.bytes >= bounds.segmentBytes || this.written < this.next)
      segment = await this.addSegment()
    else if (this.isTorn) await files.truncate(segment.name, segment.bytes)
    this.isTorn = false
    try {
      await files.write(segment.name, segment.bytes, parts)
    } catch (thrown) {
      // Truncate the partial write. It would otherwise use space that no limit counts, and be read as output after a restart.
      await files.truncate(segment.name, segment.bytes).catch(() => undefined)
      throw thrown
    }
    segment.bytes += fileBytes
    grown(fileBytes)
    const end = group.reduce((sum, { chunk }) => sum + chunk.length, this.next)
    await this.trim(end - bounds.logBytesMax)
    while (this.segments.length > LIMITS.outputLogSegmentsMax) await this.dropOldest()
  }

  /** Starts a new segment file, replacing an empty one left by a failed write. The file becomes durable with its first write. */
  private async addSegment(): Promise<Segment> {
    const segment: Segment = { name: this.init.nameOf(this.next), begin: this.next, bytes: 0 }
    await this.init.files.create(segment.name)
    const isInPlace = this.segments.at(-1)?.bytes === 0
    const [empty] = this.segments.splice(isInPlace ? -1 : this.segments.length, 1, segment)
    this.written = this.next
    if (empty !== undefined) await this.removeFile(empty)
    return segment
  }

  private async dropOldest(): Promise<number> {
    const oldest = this.segments.shift()
    if (oldest === undefined) return 0
    await this.removeFile(oldest)
    return oldest.bytes
  }

  private async removeFile({ name, bytes }: Segment): Promise<void> {
    this.init.grown(-bytes)
    // If this fails, the file takes up space until the next start finds it again.
    await this.init.files.remove(name).catch(this.init.onProblem)
  }

  private exclusively<Value>(work: () => Promise<Value>): Promise<Value> {
    return this.queue.run(work)
  }

  private async findEnd(): Promise<void> {
    const segment = this.segments.at(-1)
    if (segment === undefined) return
    this.next = segment.begin
    try {
      const { fileBytes, outputBytes } = await this.reader.measure(segment)
      this.init.grown(fileBytes - segment.bytes)
      segment.bytes = fileBytes
      this.next += outputBytes
      this.isTorn = true
    } catch (thrown) {
      // Skip the unreadable segment but keep its file, in case it can be read after the next restart.
      this.segments.pop()
      this.init.onProblem(thrown)
    }
    this.written = this.next
  }
}

const removed = (): CodedError => new CodedError('operation.cancelled', { what: 'writing the output' })
