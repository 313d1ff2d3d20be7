/**
 * A bounded ring of lines in two files beside the database. The newest lines are appended to the current file. When it
 * is full, it replaces the old one. So the disk holds between `linesMax` and twice as many lines, and no line is ever
 * rewritten.
 *
 *     <name>.log       8 hexadecimal digits (CRC-32 of the text), a space, the text, a line feed
 *     <name>.old.log
 *
 * It serves for information on which no promise depends, such as the log of events, and is deliberately not part of the
 * store. Appending delays no batch of consensus. A damaged line costs only that line and never makes
 * a store `corrupt`. When a store has to be rebuilt, the events that led to it are still there. A killed process loses
 * only the lines that it had not yet handed to the system; a power cut also loses the last seconds that the system had
 * not written, unless the ring `isSynced`. People can read the files without a node.
 *
 * Rejected: a section of the database. Its batches are synced, or join synced ones, so events of an idle node would
 * wait in memory for hours. They would count in the ledger, so one damaged event would keep a voter from starting. And
 * LevelDB would compact data that is soon thrown away.
 */
import { type FileHandle, open, readFile, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'
import { CodedError } from '../base/index.ts'
import { makeFolder, syncPath } from '../os/index.ts'

const CHECK_CHARS = 8
/** Only the owner may read the events of a node. */
const FILE_MODE = 0o600
const FOLDER_MODE = 0o700

interface LineRingInit {
  /** The folder that holds the log files. Created if missing. */
  readonly folder: string
  readonly name: string
  /** The minimum number of lines that are kept. */
  readonly linesMax: number
  /** Syncs each append. For a ring with few lines. */
  readonly isSynced?: boolean
  /** Called with a description of each unreadable file, and of damaged lines. */
  readonly onDamage: (what: string) => void
}

interface Found {
  readonly lines: readonly string[]
  /** The number of lines in the file, damaged ones included. */
  readonly count: number
  /** True if the file's last line is incomplete, as after an interrupted write. */
  readonly isTorn: boolean
}

const NOTHING: Found = { lines: [], count: 0, isTorn: false }

export class RotatingLineLog {
  /** The lines read from disk when the ring was opened, oldest first. Limited to the newest `linesMax`. */
  readonly found: readonly string[]
  private readonly current: string
  private readonly old: string
  private readonly linesMax: number
  private readonly isSynced: boolean
  private count: number
  private isTorn: boolean
  private file: FileHandle | undefined

  private constructor(
    paths: { current: string; old: string },
    { linesMax, isSynced = false }: LineRingInit,
    old: Found,
    current: Found,
  ) {
    this.current = paths.current
    this.old = paths.old
    this.linesMax = linesMax
    this.isSynced = isSynced
    this.found = [...old.lines, ...current.lines].slice(-linesMax)
    this.count = current.count
    this.isTorn = current.isTorn
  }

  /** Opens the ring and reads its lines. Never throws: unreadable parts are reported to `onDamage` and skipped. */
  static async open(init: LineRingInit): Promise<RotatingLineLog> {
    const { folder, name, onDamage } = init
    try {
      await makeFolder(folder, FOLDER_MODE)
    } catch (cause) {
      onDamage(`${folder}: ${reasonOf(cause)}`)
    }
    const paths = { current: join(folder, `${name}.log`), old: join(folder, `${name}.old.log`) }
    const old = await readLines(paths.old, onDamage)
    return new RotatingLineLog(paths, init, old, await readLines(paths.current, onDamage))
  }

  /**
   * Appends lines. They must not contain line feeds, and calls must not overlap.
   * @throws CodedError `store.write_failed`; some lines may have been written, and the next call tries the file again.
   */
  async append(lines: readonly string[]): Promise<void> {
    const text = lines.map((line) => `${checkOf(line)} ${line}\n`).join('')
    try {
      if (this.count >= this.linesMax) await this.turn()
      this.file ??= await open(this.current, 'a', FILE_MODE)
      await this.file.appendFile(this.isTorn ? `\n${text}` : text)
      this.isTorn = false
      this.count += lines.length
      if (this.isSynced) await Promise.all([this.file.datasync(), syncPath(dirname(this.current))])
    } catch (cause) {
      this.isTorn = true
      throw new CodedError('store.write_failed', { path: this.current, reason: reasonOf(cause) }, { cause })
    }
  }

  async close(): Promise<void> {
    await this.file?.close()
    this.file = undefined
  }

  private async turn(): Promise<void> {
    await this.close()
    await rename(this.current, this.old)
    this.count = 0
    this.isTorn = false
  }
}

async function readLines(path: string, onDamage: (what: string) => void): Promise<Found> {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (cause) {
    const reason = reasonOf(cause)
    if (reason !== 'ENOENT') onDamage(`${path}: ${reason}`)
    return NOTHING
  }
  const written = text.split('\n').filter((line) => line !== '')
  const lines = written.filter(isSound).map((line) => line.slice(CHECK_CHARS + 1))
  const damaged = written.length - lines.length
  if (damaged > 0) onDamage(`${path}: ${damaged} of ${written.length} lines are damaged`)
  return { lines, count: written.length, isTorn: text !== '' && !text.endsWith('\n') }
}

const isSound = (line: string): boolean =>
  line[CHECK_CHARS] === ' ' && line.slice(0, CHECK_CHARS) === checkOf(line.slice(CHECK_CHARS + 1))

const checkOf = (line: string): string => crc32(line).toString(16).padStart(CHECK_CHARS, '0')

function reasonOf(cause: unknown): string {
  if (cause instanceof Error && 'code' in cause && typeof cause.code === 'string') return cause.code
  return cause instanceof Error ? cause.message : String(cause)
}
