/**
 * Reads LevelDB's manifest: a log of edits that together name the live tables and the oldest write-ahead log that is
 * still needed. A table in the folder that the manifest does not name is left over from an interrupted write, and
 * LevelDB deletes it. So only the named tables have to be checked.
 *
 * Layout (db/version_edit.cc of LevelDB): an edit is a sequence of fields. Each field is a tag followed by its values.
 */
import { LevelDbByteReader } from './level-bytes.ts'

export interface Manifest {
  /** The size of each live table in bytes, by file number. */
  readonly tables: ReadonlyMap<number, number>
  /** Number of the oldest write-ahead log that is still needed; 0 before the first. */
  readonly logNumber: number
}

/** @returns `undefined` when there is no edit or one cannot be read. */
export function readManifest(edits: readonly Buffer[]): Manifest | undefined {
  const tables = new Map<number, number>()
  let logNumber: number | undefined
  for (const edit of edits) {
    const bytes = new LevelDbByteReader(edit)
    while (!bytes.atEnd) {
      const field = readField(bytes)
      if (field === undefined) return undefined
      if (field.kind === 'log') logNumber = field.number
      if (field.kind === 'added') tables.set(field.number, field.bytes)
      if (field.kind === 'deleted') tables.delete(field.number)
    }
  }
  return logNumber === undefined ? undefined : { tables, logNumber }
}

type Field =
  | { readonly kind: 'log'; readonly number: number }
  | { readonly kind: 'added'; readonly number: number; readonly bytes: number }
  | { readonly kind: 'deleted'; readonly number: number }
  | { readonly kind: 'other' }

function readField(bytes: LevelDbByteReader): Field | undefined {
  switch (bytes.varint()) {
    case 1: // name of the comparator
      return bytes.text() && { kind: 'other' }
    case 2: {
      const number = bytes.varint()
      return number === undefined ? undefined : { kind: 'log', number }
    }
    case 3: // next file number
    case 4: // last sequence number
    case 9: // an older write-ahead log, which versions since 2011 leave at 0
      return bytes.varint() === undefined ? undefined : { kind: 'other' }
    case 5: // compaction pointer: level, key
      bytes.varint()
      return bytes.text() && { kind: 'other' }
    case 6: {
      bytes.varint() // level
      const number = bytes.varint()
      return number === undefined ? undefined : { kind: 'deleted', number }
    }
    case 7: {
      bytes.varint() // level
      const number = bytes.varint()
      const size = bytes.varint()
      const keys = bytes.text() && bytes.text() // smallest and largest
      if (number === undefined || size === undefined || keys === undefined) return undefined
      return { kind: 'added', number, bytes: size }
    }
    default:
      return undefined
  }
}
