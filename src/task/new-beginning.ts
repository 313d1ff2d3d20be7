/**
 * The notice in the output of a task that begins again, or that runs on another machine than the requested one. It is
 * part of the log itself, on standard error. Without it, the output of two attempts would look like that of one, and a
 * script that names its machine would mislead the reader.
 */
import { LIMITS, type NodeId } from '../base/index.ts'
import type { TaskRecord } from './task-record.ts'

/**
 * @param nodeId where the new attempt has started.
 * @returns `undefined` for a first attempt on the requested machine.
 */
export function buildAttemptStartNotice(
  { history, starts }: TaskRecord,
  nodeId: NodeId,
): Uint8Array | undefined {
  const asked = history.find(({ reason }) => reason === 'requested_node')?.node
  const isElsewhere = asked !== undefined && asked !== nodeId
  if (starts === 0 && !isElsewhere) return undefined
  const what =
    starts > 0 ? `the task begins again on ${nodeId}` : `the task runs on ${nodeId}, not on ${asked}`
  // The first detail after the last run is the root cause. Later entries (waiting for a lease, choosing another node) follow from it.
  const ranUntil = history.findLastIndex(({ state }) => state === 'running')
  const why = history.slice(ranUntil + 1).find(({ detail }) => detail !== undefined)?.detail
  return new TextEncoder().encode(`\n[populi: ${what}${why === undefined ? '' : `: ${oneLine(why)}`}]\n`)
}

/** Collapses text to one line of limited length, because a worker's error message may span several lines. */
function oneLine(text: string): string {
  return text.replaceAll(/\p{Cc}+/gu, ' ').slice(0, LIMITS.noticeCharsMax)
}
