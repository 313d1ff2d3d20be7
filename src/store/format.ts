/**
 * The format of a data directory: of the database, the records in it, and the files beside it (ADR 0157). The database has the number
 * in its first record. A file beside it repeats the number, because opening a LevelDB changes its files, and data of a newer version
 * must stay as it is. So a version with a higher format has to raise the number in that file before it changes anything else.
 */
import { readFileSync } from 'node:fs'
import { CodedError, tryOrUndefined } from '../base/index.ts'
import { replaceFileSync } from '../os/index.ts'
import { writeFailedError } from './file-errors.ts'

/** The number before it marks a directory whose migration has begun, so that no earlier program opens that. */
export const DATA_FORMAT = 4
/** The lowest format that the migrations convert. It has no format file. */
export const OLDEST_DATA_FORMAT = 2

const formatPath = (path: string): string => `${path}.format`

/**
 * Reads the format file of the database in the folder `path`, and changes nothing.
 * @returns `undefined` if the file is missing or damaged; then the record in the database decides.
 * @throws CodedError `store.version` for the data of a newer version
 */
export function checkFormatFile(path: string): number | undefined {
  const text = tryOrUndefined(() => readFileSync(formatPath(path), 'utf8')) ?? ''
  if (!/^\d+\n$/.test(text)) return undefined
  const format = Number(text)
  if (format > DATA_FORMAT) throw new CodedError('store.version', { path, got: format, max: DATA_FORMAT })
  return format
}

/** @throws CodedError `store.write_failed` */
export function writeFormatFile(path: string): void {
  try {
    replaceFileSync(formatPath(path), `${DATA_FORMAT}\n`, 0o600)
  } catch (cause) {
    throw writeFailedError(formatPath(path), cause)
  }
}
