/**
 * W3C Trace Context (https://www.w3.org/TR/trace-context/, §3.2): `00-<trace id>-<span id>-<flags>`. The trace id stays
 * the same on every hop, and span ids are computed from the task, so that submitter and worker agree on them without a message.
 */
import type { LeaseId, Random } from '../base/index.ts'

const TRACEPARENT =
  /^(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(?:-.*)?$/
const TRACE_ID_WORDS = 4
const SPAN_ID_WORDS = 2

/** Extracts the trace id from a W3C `traceparent`. Returns `undefined` if the text is missing or invalid. */
export function parseTraceId(traceparent: string | undefined): string | undefined {
  return parseTraceparent(traceparent)?.traceId
}

/** Starts a new trace. It is always sampled, because tasks are few. */
export function newTraceparent(random: Random): string {
  return `00-${randomHex(TRACE_ID_WORDS, random)}-${randomHex(SPAN_ID_WORDS, random)}-01`
}

export interface TraceContext {
  readonly traceId: string
  readonly spanId: string
  readonly isSampled: boolean
}

/** Returns `undefined` when the text is no valid traceparent. */
export function parseTraceparent(traceparent: string | undefined): TraceContext | undefined {
  const [, traceId, spanId = '', flags = ''] = TRACEPARENT.exec(traceparent ?? '') ?? []
  return traceId === undefined
    ? undefined
    : { traceId, spanId, isSampled: Number.parseInt(flags, 16) % 2 === 1 }
}

/**
 * The id of one span of a task: two 32-bit hashes in the manner of FNV-1a. Submitter and worker compute the same id.
 */
export function deriveSpanId(taskId: string | number, stage: string): string {
  const text = `${stage} ${taskId}`
  let [high, low] = [0x811c9dc5, 0x811c9dc5]
  for (let at = 0; at < text.length; at += 1) {
    high = Math.imul(high ^ text.charCodeAt(at), 0x01000193)
    low = Math.imul(low ^ (high >>> 13), 0x9e3779b1)
  }
  // An id of only zeros is invalid.
  return hexOf(high) + hexOf(low || 1)
}

/** The id of the span of one attempt. */
export const deriveAttemptSpanId = (taskId: string | number, leaseId: LeaseId | undefined): string =>
  deriveSpanId(taskId, `run ${leaseId ?? 'local'}`)

/** The traceparent that the command of an attempt gets, or `undefined` when the task has no valid one. */
export function buildAttemptTraceparent(attempt: {
  readonly traceparent?: string | undefined
  readonly taskId: number
  readonly leaseId?: LeaseId | undefined
}): string | undefined {
  const match = TRACEPARENT.exec(attempt.traceparent ?? '')
  return match === null
    ? undefined
    : `00-${match[1]}-${deriveAttemptSpanId(attempt.taskId, attempt.leaseId)}-${match[3]}`
}

const hexOf = (word: number): string => (word >>> 0).toString(16).padStart(8, '0')

/** Generates a random hex id of `words` 32-bit words. Retries on all zeros, which is not a valid trace or span id. */
function randomHex(words: number, random: Random): string {
  const text = Array.from({ length: words }, () => hexOf(random.nextUint32())).join('')
  return /^0+$/.test(text) ? randomHex(words, random) : text
}
