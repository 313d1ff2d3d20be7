/**
 * Reads the output of a task for `populi logs`: from its log on disk at the reader's speed, and then, with `follow`,
 * whatever the task prints next. A reader holds nothing but a position in the log, so slow readers and many readers do
 * not slow the task. Output that was removed before a reader reached it is reported as a gap.
 */

import { CodedError, LIMITS, present } from '../../base/index.ts'

import type { LogEvent, LogRequest } from '../control/views/task-view.ts'
import type { ReadableLog } from './late-output.ts'

/** The task whose output is read. */
export interface FollowableTask {
  /** True once the task has ended and all of its output is in the log. */
  readonly isSettled: boolean
  /** Resolves when the log has grown or the task has changed. */
  nextChange(): Promise<void>
}

const LINE_FEED = 0x0a
/** How many bytes from the end of the log to search first for the last lines. Doubled until enough lines are found. */
const TAIL_SEARCH_BYTES = 64 * 1024

/**
 * Streams a task's log to `report`. Without `follow`, stops at the end that the log had when the call began.
 * @throws CodedError `node.stopping` if `signal` aborts first
 */
export async function readTaskLog(
  log: ReadableLog,
  task: FollowableTask,
  { follow, tail, tellsPosition }: LogRequest,
  report: (event: LogEvent) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  // Use a new promise for each wait. Racing against one long-lived abort promise would leak a callback per wait.
  let wake: (() => void) | undefined
  signal.addEventListener('abort', () => wake?.(), { once: true })
  const moment = log.end
  let at = await findTailOffset(log, moment, tail)
  if (tellsPosition) await report({ type: 'missing', bytes: 0, position: at })
  while (!signal.aborted) {
    // Subscribe before reading `log.end`, so that no output appended in between is missed.
    const nextChange = task.nextChange()
    const { isSettled } = task
    const end = follow ? log.end : moment
    if (at < end) at = await readNextLogPart(log, at, end, report)
    else if (isSettled || !follow) return
    else
      await new Promise<void>((resolve, reject) => {
        wake = resolve
        nextChange.then(resolve, reject)
      })
  }
  throw new CodedError('node.stopping')
}

/** Reports a part of the output between `at` and `end`. @returns the position after that part */
export async function readNextLogPart(
  log: ReadableLog,
  at: number,
  end: number,
  report: (event: LogEvent) => Promise<void>,
): Promise<number> {
  let next = at
  const skipTo = async (offset: number): Promise<void> => {
    if (offset > next) await report({ type: 'missing', bytes: offset - next })
    next = Math.max(next, offset)
  }
  const pieces = await log.read(at, LIMITS.outputReadBytesMax)
  for (const { stream, offset, chunk } of pieces) {
    await skipTo(Math.min(offset, end))
    const wanted = chunk.subarray(0, end - next)
    if (wanted.length > 0) await report({ type: 'output', stream, chunk: wanted })
    next += wanted.length
  }
  if (pieces.length === 0) await skipTo(end)
  return next
}

/** Finds the log offset at which `tail` starts. The offset may precede the oldest retained byte, so that the reader is told about the missing output. */
export async function findTailOffset(
  log: ReadableLog,
  end: number,
  tail: LogRequest['tail'],
): Promise<number> {
  if (tail === undefined) return 0
  if ('from' in tail) return tail.from
  if ('bytes' in tail) return Math.max(0, end - tail.bytes)
  for (let back = TAIL_SEARCH_BYTES; ; back *= 2) {
    const { begin } = log
    const from = Math.max(begin, end - back)
    const starts = await lineStarts(log, from, end, tail.lines)
    if (starts.length >= tail.lines) return tail.lines === 0 ? end : present(starts.at(-tail.lines), 'line')
    // The log keeps fewer lines than were asked for.
    if (from === begin) return 0
  }
}

/** Returns the start offsets of the last `count` lines between `from` and `end`. A trailing line feed does not start a new line. */
async function lineStarts(log: ReadableLog, from: number, end: number, count: number): Promise<number[]> {
  const starts = from === 0 ? [0] : []
  for (let at = from; at < end;) {
    const pieces = await log.read(at, LIMITS.outputReadBytesMax)
    for (const { offset, chunk } of pieces) {
      for (let place = chunk.indexOf(LINE_FEED); place !== -1; place = chunk.indexOf(LINE_FEED, place + 1))
        if (offset + place + 1 < end) starts.push(offset + place + 1)
      at = offset + chunk.length
    }
    if (starts.length > count) starts.splice(0, starts.length - count)
    if (pieces.length === 0) break
  }
  return starts
}
