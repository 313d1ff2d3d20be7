/**
 * The record of a copy. Each version is appended as a line of JSON, and the last whole one counts. So a failed write or a power cut leaves
 * an earlier version, where a rename without a sync could leave none.
 */
import { appendFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { LIMITS, tryOrUndefined, validateDecoded } from '../../../../base/index.ts'
import { makeFolderSync, replaceFileSync } from '../../../../os/index.ts'
import { type CopyState, copyStateSchema } from '../../core/index.ts'
import { readNonEmptyText, statIfExists } from '../disk.ts'

/** @returns `undefined` if the copy has never had a record. @throws if it has one that cannot be read. */
export function readCopyState(file: string): CopyState | undefined {
  if (statIfExists(file) === undefined) return undefined
  const parse = (line = ''): unknown => tryOrUndefined(() => JSON.parse(line))
  const last = readNonEmptyText(file)?.split('\n').findLast(parse)
  return validateDecoded(copyStateSchema, parse(last), `record of a copy (${file})`)
}

/** Syncs only the first version in the file. */
export function writeCopyState(file: string, state: CopyState): void {
  const [line, size] = [`\n${JSON.stringify(state)}\n`, statIfExists(file)?.size]
  if (size !== undefined && size < LIMITS.copyStateFileBytesMax) return appendFileSync(file, line)
  makeFolderSync(dirname(file))
  replaceFileSync(file, line)
}
