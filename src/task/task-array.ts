/**
 * An array is a task that executes nothing itself. Its record says which members are to exist, and its output has a line for each
 * one that has ended. Members are named by their position, which counts from 0.
 */
import { present, type TaskId, taskId } from '../base/index.ts'
import { numbersOf, type Ranges, rangesText, sizeOfRanges } from '../base/values/index.ts'
import type { RecordKeeper } from './record-keeper.ts'
import type { SubmitterEvent } from './submitter-events.ts'
import { addHomes } from './task-folder.ts'
import type { ComeHome, TaskRecord } from './task-record.ts'

type TaskArray = NonNullable<TaskRecord['array']>

/** A longer list of scattered numbers would fill the screen. */
const RANGES_SHOWN_CHARS_MAX = 200

export function newArray(indices: Ranges, atOnce: number): TaskArray {
  const next = Math.min(atOnce, sizeOfRanges(indices))
  return { indices, atOnce, next, open: Array.from({ length: next }, (_, position) => position), failed: [] }
}

/** From then on the array ends only with its last member. */
export const isArrayAtWork = ({ state, reason }: TaskRecord): boolean =>
  state === 'queued' && reason === 'array_at_work'

/** The id follows from that of the array, so that a restarted node finds a member again and does not make a second one. */
export const memberId = (array: TaskId, position: number): TaskId =>
  taskId(String(Number(array) + 1 + position))

export function indexAt({ indices }: TaskArray, position: number): number {
  let left = position
  for (const [first, last] of indices) {
    if (first + left <= last) return first + left
    left -= last - first + 1
  }
  return present<number>(undefined, `member ${position} of an array`)
}

/** The numbers of the members that ended without success, are unfinished, or were never made. */
export const notCompleted = (array: TaskArray): readonly number[] => [
  ...array.failed,
  ...array.open.map((position) => indexAt(array, position)),
  ...numbersOf(array.indices).slice(array.next),
]

export function progressText({ indices, next, open, failed }: TaskArray): string {
  const failures = failed.length === 0 ? '' : `, and ${failed.length} without success`
  return `has ${next - open.length - failed.length} of ${sizeOfRanges(indices)} members completed${failures}`
}

export function memberEnded(
  book: RecordKeeper,
  { position, isCompleted, how, home }: Extract<SubmitterEvent, { type: 'member-ended' }>,
): void {
  const { array: before, cancelRequested, deadlineUnixMs = Number.POSITIVE_INFINITY } = book.record
  if (before?.open.includes(position) !== true) return
  const { indices, next } = before
  const index = indexAt(before, position)
  const isLate = book.now.wall >= deadlineUnixMs
  const made = next < sizeOfRanges(indices) && !cancelRequested && !isLate ? [next] : []
  const open = [...before.open.filter((one) => one !== position), ...made]
  const failed = isCompleted ? before.failed : [...before.failed, index]
  const array = { ...before, next: next + made.length, open, failed }
  const { folder } = book.record
  book.update({ array })
  if (folder !== undefined && home?.state === 'home')
    book.update({
      folder: { ...folder, home: folder.home === undefined ? home : addHomes(folder.home, home) },
    })
  book.mustWrite()
  print(book, `${index}: ${how}${besideText(home)}`)
  if (open.length > 0) return
  const missing = notCompleted(array)
  if (missing.length === 0) return book.finish('completed', { reason: 'array_ended' })
  const ranges = rangesText(missing)
  const byHand =
    ranges.length > RANGES_SHOWN_CHARS_MAX ? '' : `, or submit another command with --array ${ranges}`
  print(
    book,
    `To repeat the members that did not complete, run \`populi retry --failed ${book.record.taskId}\`${byHand}`,
  )
  const error = `${missing.length} of ${sizeOfRanges(indices)} members did not complete; \`populi logs ${book.record.taskId}\` names them`
  if (cancelRequested) book.cancelled(error)
  else book.finish('failed', { reason: isLate ? 'timed_out' : 'array_ended', error })
}

function besideText(home: ComeHome | undefined): string {
  const [first, ...others] = home?.beside ?? []
  if (first === undefined) return ''
  return `; its ${first.path} was saved as ${first.as}${others.length === 0 ? '' : `, with ${others.length} more conflicts`}`
}

function print(book: RecordKeeper, line: string): void {
  const chunk = new TextEncoder().encode(`${line}\n`)
  book.do({ type: 'output', stream: 'stdout', chunk, acknowledgement: undefined })
}
