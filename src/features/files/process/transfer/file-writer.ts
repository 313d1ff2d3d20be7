import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  fchmodSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  openSync,
  readFileSync,
  type Stats,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { crc32 } from 'node:zlib'
import { KiB } from '../../../../base/index.ts'
import { type FileEntry, isReadOnly, modeOf, type WantedFile } from '../../core/index.ts'
import { toWriteError } from '../disk.ts'
import type { IncomingContent } from './incoming-content.ts'
import { malformedTransferError, TRANSFER_MESSAGE } from './wire.ts'

const { COPYFILE_FICLONE, O_CREAT, O_EXCL, O_NOFOLLOW, O_WRONLY } = constants
/** Files up to this size are written in a single call if they are fully buffered. */
const SMALL_BYTES = 256 * KiB
const ZEROS = Buffer.alloc(64 * KiB)

/** Chooses the modification time of a received file. @param hasChanged whether its content differs from the existing local file. */
export type MtimeChooser = (file: WantedFile, hasChanged: boolean) => number

/** The modes of received files, whatever the umask is: those of their source, or read-only for all. */
export type ReceivedModes = 'copied' | 'read-only'

interface ReceivedFileWriterInit {
  readonly folder: string
  readonly mtimeOf: MtimeChooser | undefined
  readonly modes: ReceivedModes | undefined
  /** Progress callback. Also counts bytes that needed no transfer, such as unchanged blocks. */
  readonly onBytes: (bytes: number) => void
}

/** Writes received files into a folder. The caller syncs them as one batch. */
export class ReceivedFileWriter {
  /** The number of bytes that were reused from existing local files (`WantedFile.basis`) instead of being transferred. */
  basisBytes = 0
  private readonly init: ReceivedFileWriterInit
  /** Whether the last file differs from what was there. */
  hasChanged = false
  /** The CRC-32 of the last file, if it is read-only for all and every byte of it has arrived. */
  checksum: number | undefined
  private file: number | undefined

  constructor(init: ReceivedFileWriterInit) {
    this.init = init
  }

  /** Receives and writes one file. @param keepsOld reuse blocks of the existing file. @returns `undefined` if it equals its `basis` and was not written. */
  async place(
    wanted: WantedFile,
    keepsOld: boolean,
    content: Uint8Array | IncomingContent,
  ): Promise<Stats | undefined> {
    const { entry, present, basis } = wanted
    const { mtimeOf, modes } = this.init
    this.hasChanged = !keepsOld || present?.size !== entry.size
    this.checksum = modes === 'read-only' && !keepsOld ? 0 : undefined
    try {
      const isSmall = entry.size <= SMALL_BYTES && !keepsOld
      const from = (isSmall && !(content instanceof Uint8Array) && content.takeWhole(entry.size)) || content
      if (from instanceof Uint8Array) this.writeWhole(wanted, keepsOld, from)
      else await this.receive(wanted, keepsOld, from)
      if (basis !== undefined && !this.hasChanged) return undefined
      const file = this.open(wanted, keepsOld)
      if (keepsOld || !(from instanceof Uint8Array)) ftruncateSync(file, entry.size)
      const nowMs = Date.now()
      // Modification times in the future confuse `make` and other tools.
      const mtimeMs = Math.min(mtimeOf?.(wanted, this.hasChanged) ?? entry.mtimeMs, nowMs)
      futimesSync(file, nowMs / 1000, mtimeMs / 1000)
      const stats = fstatSync(file)
      const mode = modes === 'read-only' ? readOnlyModeOf(entry) : modeOf(entry)
      if (modes === undefined || (stats.mode & 0o7777) === mode) return stats
      fchmodSync(file, mode)
      return fstatSync(file)
    } catch (cause) {
      throw toWriteError(cause, entry.path)
    } finally {
      if (this.file !== undefined) closeSync(this.file)
      this.file = undefined
    }
  }

  private writeWhole(wanted: WantedFile, keepsOld: boolean, bytes: Uint8Array): void {
    const { folder, onBytes } = this.init
    this.hasChanged ||= !readFileSync(wanted.basis ?? `${folder}/${wanted.entry.path}`).equals(bytes)
    if (this.hasChanged) this.write(this.open(wanted, keepsOld), bytes, 0)
    else onBytes(bytes.length)
  }

  private async receive(wanted: WantedFile, keepsOld: boolean, content: IncomingContent): Promise<void> {
    const { onBytes } = this.init
    const { size } = wanted.entry
    for (let position = 0; position < size;) {
      const part = await content.next(size - position)
      if (part.kind === TRANSFER_MESSAGE.data) {
        this.hasChanged = true
        this.write(this.open(wanted, keepsOld), part.bytes, position)
        position += part.bytes.length
        continue
      }
      this.checksum = undefined
      if (part.kind === TRANSFER_MESSAGE.same && !keepsOld)
        throw malformedTransferError('there is no older version of a file')
      if (part.kind === TRANSFER_MESSAGE.same && wanted.basis !== undefined) this.basisBytes += part.length
      if (part.kind === TRANSFER_MESSAGE.zeros && keepsOld) {
        this.hasChanged = true
        writeZeros(this.open(wanted, true), position, part.length)
      }
      position += part.length
      onBytes(part.length)
    }
  }

  /** Opens the destination on first use, so that the `basis` file is copied only if a difference arrives. */
  private open({ entry, present, basis }: WantedFile, keepsOld: boolean): number {
    if (this.file !== undefined) return this.file
    const location = `${this.init.folder}/${entry.path}`
    if (!keepsOld) {
      if (present !== undefined && basis === undefined) unlinkSync(location)
      const mode =
        this.init.modes === 'read-only'
          ? readOnlyModeOf(entry)
          : (entry.isExecutable ? 0o777 : 0o666) & (entry.isPrivate ? 0o700 : 0o777)
      this.file = openSync(location, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode)
      return this.file
    }
    if (basis !== undefined) {
      copyFileSync(basis, location, COPYFILE_FICLONE)
      chmodSync(location, 0o600)
    } else if (present !== undefined && isReadOnly(modeOf(present)))
      chmodSync(location, modeOf(present) | 0o200)
    this.file = openSync(location, O_WRONLY | O_NOFOLLOW)
    const { mode } = fstatSync(this.file)
    if (chooseFileMode(entry, mode) !== (mode & 0o777)) fchmodSync(this.file, chooseFileMode(entry, mode))
    return this.file
  }

  private write(file: number, bytes: Uint8Array, position: number): void {
    writeAll(file, bytes, position)
    if (this.checksum !== undefined) this.checksum = crc32(bytes, this.checksum)
    this.init.onBytes(bytes.length)
  }
}

const readOnlyModeOf = ({ isExecutable }: FileEntry): number => (isExecutable ? 0o555 : 0o444)

/** The mode for a replacement file: the old file's read and write bits, plus execute for each reader if executable. Private files are owner-only. */
export function chooseFileMode(
  { isExecutable, isPrivate }: Pick<FileEntry, 'isExecutable' | 'isPrivate'>,
  before: number,
): number {
  const mode = (before & 0o666) | (isExecutable ? (before & 0o444) >> 2 : 0)
  return isPrivate ? mode & 0o700 : mode
}

function writeAll(file: number, bytes: Uint8Array, position: number): void {
  for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at, bytes.length - at, position + at)
}

function writeZeros(file: number, position: number, length: number): void {
  for (let at = 0; at < length; at += ZEROS.length)
    writeAll(file, ZEROS.subarray(0, Math.min(ZEROS.length, length - at)), position + at)
}
