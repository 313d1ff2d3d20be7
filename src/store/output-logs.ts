/**
 * The output of all tasks at one end (submitter or worker), in one folder. The files are named `<key>.<offset of the
 * first byte>.out`; characters of the key that a file system might not accept are escaped. A log without output has no
 * file, so a command that prints nothing costs no sync.
 *
 * Rejected: a folder per log, which costs two more syncs for the first byte of each; one file for all logs, which would
 * share syncs but could only be removed when no task needs it; and the database, which would write every byte twice,
 * compact data that is soon thrown away, and refuse all work of the node when the output has filled the disk.
 */
import { assert, LIMITS } from '../base/index.ts'
import type { OutputLog, OutputLogs } from '../task/index.ts'
import type { DiskBudget } from './disk-budget.ts'
import type { OutputFiles } from './output-files.ts'
import { type OutputBounds, SegmentedLog } from './output-log.ts'
import type { Segment } from './segment-reader.ts'

interface OutputLogsInit {
  readonly files: OutputFiles
  readonly bounds?: Partial<OutputBounds>
  /** Manages the free space of the disk that holds `files`, which is shared with the database. */
  readonly space?: DiskBudget
  /** Receives an error when a file could not be read, written or removed. */
  readonly onProblem?: ((error: unknown) => void) | undefined
}

const BOUNDS: OutputBounds = {
  logBytesMax: LIMITS.outputLogBytesMax,
  logsBytesMax: LIMITS.outputLogsBytesMax,
  segmentBytes: LIMITS.outputSegmentBytesMax,
}
/** The maximum length of an escaped log key. Leaves space for the offset suffix within the file name limit of 255 characters. */
const NAME_CHARS_MAX = 220
/** Offsets in file names are zero-padded to this many digits, so that the names sort numerically. */
const OFFSET_DIGITS = 16
const NAME = /^(.+)\.(\d{16})\.out$/

export class SegmentedLogs implements OutputLogs {
  private readonly files: OutputFiles
  private readonly bounds: OutputBounds
  private readonly space: DiskBudget | undefined
  private readonly onProblem: (error: unknown) => void
  /** The logs by key, least recently written first, which is the eviction order. */
  private readonly logs = new Map<string, SegmentedLog>()
  private readonly removing = new Map<string, Promise<void>>()
  private bytes = 0
  private reclaiming: Promise<void> | undefined

  private constructor({ files, bounds, space, onProblem }: OutputLogsInit) {
    this.files = files
    this.space = space
    this.bounds = { ...BOUNDS, ...bounds }
    this.onProblem = onProblem ?? (() => undefined)
  }

  /** Reads only the names and sizes of the files. @throws CodedError `store.unreadable` */
  static async open(init: OutputLogsInit): Promise<SegmentedLogs> {
    const logs = new SegmentedLogs(init)
    await logs.find()
    init.space?.add(logs)
    return logs
  }

  async open(key: string): Promise<OutputLog> {
    // Wait for a pending removal of this key, because the new log would reuse the same file names.
    await this.removing.get(key)
    const log = this.logs.get(key) ?? this.add(key, [])
    await log.ready()
    return log
  }

  async remove(key: string): Promise<void> {
    const log = this.logs.get(key)
    if (log === undefined) return this.removing.get(key)
    this.logs.delete(key)
    const removing = log.remove().finally(() => this.removing.delete(key))
    this.removing.set(key, removing)
    await removing
  }

  async keys(): Promise<readonly string[]> {
    return [...this.logs].filter(([, log]) => !log.isEmpty).map(([key]) => key)
  }

  get spareBytes(): number {
    return [...this.logs.values()].reduce((sum, log) => sum + log.spareBytes, 0)
  }

  async freeSpare(): Promise<number> {
    const oldest = [...this.logs.values()].find((log) => log.spareBytes > 0)
    return (await oldest?.free()) ?? 0
  }

  /** Resolves when all appended output is written and the files are closed. */
  async close(): Promise<void> {
    await Promise.all([...this.logs.values()].map((log) => log.settled()))
    await this.reclaiming
    await this.files.close()
  }

  private async find(): Promise<void> {
    const found = new Map<string, Segment[]>()
    for (const { name, bytes } of await this.files.list()) {
      const [, fileName, offset] = NAME.exec(name) ?? []
      if (fileName === undefined) continue
      const key = unescaped(fileName)
      const segments = found.get(key) ?? []
      segments.push({ name, begin: Number(offset), bytes })
      // Re-insert the key, so that the logs end up ordered by their last write, like the file listing.
      found.delete(key)
      found.set(key, segments)
      this.bytes += bytes
    }
    for (const [key, segments] of found)
      this.add(
        key,
        segments.sort((a, b) => a.begin - b.begin),
      )
  }

  private add(key: string, found: Segment[]): SegmentedLog {
    const { files, bounds, onProblem } = this
    const fileName = escaped(key)
    assert(fileName.length <= NAME_CHARS_MAX, 'the key of an output log fits a file name')
    const log = new SegmentedLog({
      files,
      bounds,
      found,
      onProblem,
      nameOf: (begin) => `${fileName}.${String(begin).padStart(OFFSET_DIGITS, '0')}.out`,
      grown: (bytes) => this.grown(key, log, bytes),
      makeSpace: async (bytes) => (await this.space?.admit(bytes)) ?? true,
    })
    this.logs.set(key, log)
    return log
  }

  /** Updates the total size, and marks a log that has grown as the most recently written. */
  private grown(key: string, log: SegmentedLog, bytes: number): void {
    this.bytes += bytes
    if (bytes <= 0) return
    if (this.logs.get(key) !== log) return
    this.logs.delete(key)
    this.logs.set(key, log)
    // Evict old output in the background. That affects other logs, so the current append need not wait for it.
    if (this.bytes > this.bounds.logsBytesMax)
      this.reclaiming ??= this.reclaim()
        .catch(this.onProblem)
        .then(() => {
          this.reclaiming = undefined
        })
  }

  private async reclaim(): Promise<void> {
    while (this.bytes > this.bounds.logsBytesMax) if ((await this.free()) === 0) return
  }

  /** Evicts the oldest output of the least recently written log. @returns the bytes freed; 0 when all logs are empty */
  private async free(): Promise<number> {
    for (const log of [...this.logs.values()]) {
      const freed = await log.free()
      if (freed > 0) return freed
    }
    return 0
  }
}

/** Percent-encodes a log key for use as a file name. Encodes upper-case letters too, because some file systems ignore case. */
function escaped(key: string): string {
  return Array.from(Buffer.from(key), (byte) => {
    const character = String.fromCharCode(byte)
    return /[a-z0-9_-]/.test(character) ? character : `%${byte.toString(16).padStart(2, '0')}`
  }).join('')
}

function unescaped(name: string): string {
  const bytes = name.replace(/%([0-9a-f]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
  return Buffer.from(bytes, 'latin1').toString()
}
