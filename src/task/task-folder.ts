/** What the record of a task says about its folder. */
import { LIMITS } from '../base/index.ts'
import type { RecordKeeper } from './record-keeper.ts'
import type { ComeHome, TaskRecord } from './task-record.ts'

export function noteFolder(book: RecordKeeper, change: Partial<NonNullable<TaskRecord['folder']>>): void {
  const { folder } = book.record
  if (folder === undefined) return
  book.update({ folder: { ...folder, ...change } })
  book.mustWrite()
}

/** The files of two members of a group or array together. */
export function addHomes(one: ComeHome, other: ComeHome): ComeHome {
  const beside = [...one.beside, ...other.beside]
  const more =
    (one.moreBeside ?? 0) + (other.moreBeside ?? 0) + Math.max(0, beside.length - LIMITS.namedPathsMax)
  const refused = [...(one.refused ?? []), ...(other.refused ?? [])].slice(0, LIMITS.namedPathsMax)
  return {
    ...other,
    files: one.files + other.files - other.names.filter((name) => one.names.includes(name)).length,
    bytes: one.bytes + other.bytes,
    names: [...new Set([...one.names, ...other.names])].slice(0, LIMITS.placedNamesMax),
    beside: beside.slice(0, LIMITS.namedPathsMax),
    stayed: [...new Set([...one.stayed, ...other.stayed])].slice(0, LIMITS.namedPathsMax),
    ...(more > 0 && { moreBeside: more }),
    ...(refused.length > 0 && { refused }),
  }
}
