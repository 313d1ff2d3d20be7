/** Writes spans and log records as OTLP JSON: ids are hexadecimal, enums are numbers, and 64-bit integers are strings. */

import { LIMITS } from '../../../base/index.ts'
import type { NodeEvent } from '../../../node/control/index.ts'

/** OpenTelemetry attributes. Numbers must be integers, because they are sent as `intValue`. */
export type Attributes = Readonly<Record<string, string | number | boolean | undefined>>

export type OtlpSignal = keyof typeof FIELDS

export interface Span {
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId: string | undefined
  readonly name: string
  readonly kind: keyof typeof KINDS
  readonly startUnixMs: number
  readonly endUnixMs: number
  readonly attributes: Attributes
  /** The error code, if the span has failed. */
  readonly failure?: string | undefined
}

const FIELDS = {
  traces: ['resourceSpans', 'scopeSpans', 'spans'],
  logs: ['resourceLogs', 'scopeLogs', 'logRecords'],
} as const
const KINDS = { internal: 1, server: 2, client: 3 } as const
const STATUS_ERROR = 2
const INFO = { severityNumber: 9, severityText: 'INFO' }
const WARN = { severityNumber: 13, severityText: 'WARN' }
const CONTROL_EVENT = 'populi_control_event'

export function encodeOtlpSpan(span: Span): string {
  const { traceId, spanId, parentSpanId, startUnixMs, endUnixMs, failure } = span
  return JSON.stringify({
    traceId,
    spanId,
    parentSpanId,
    name: cut(span.name),
    kind: KINDS[span.kind],
    startTimeUnixNano: nanos(startUnixMs),
    // The wall clock may have been set back during the span.
    endTimeUnixNano: nanos(Math.max(startUnixMs, endUnixMs)),
    attributes: listOf(
      failure === undefined ? span.attributes : { ...span.attributes, 'error.type': failure },
    ),
    status: failure === undefined ? undefined : { code: STATUS_ERROR, message: failure },
  })
}

/** Encodes an audit log entry as an OTLP log record. @param event an event of the kind `control`. */
export function buildAuditRecordJson({ atUnixMs, sequence, reason, detail }: NodeEvent): string {
  return JSON.stringify({
    timeUnixNano: nanos(atUnixMs),
    observedTimeUnixNano: nanos(atUnixMs),
    ...(reason === undefined ? INFO : WARN),
    eventName: CONTROL_EVENT,
    // Repeat the event name as the body, because many log backends show only the body.
    body: { stringValue: CONTROL_EVENT },
    attributes: listOf({
      'populi.who': detail['who'],
      'populi.action': detail['action'],
      'populi.subject': detail['subject'],
      'populi.outcome': reason ?? 'done',
      'populi.sequence': sequence,
    }),
  })
}

/** The body of a request. @param items from `encodeOtlpSpan` or `buildAuditRecordJson`. */
export function buildOtlpRequestJson(
  signal: OtlpSignal,
  resource: Attributes,
  items: readonly string[],
): string {
  const [resources, scopes, list] = FIELDS[signal]
  const scope = `{"scope":{"name":"populi"},"${list}":[${items.join()}]}`
  return `{"${resources}":[{"resource":${JSON.stringify({ attributes: listOf(resource) })},"${scopes}":[${scope}]}]}`
}

function listOf(attributes: Attributes): readonly object[] {
  const list: object[] = []
  for (const key in attributes) {
    const value = attributes[key]
    if (typeof value === 'string') list.push({ key, value: { stringValue: cut(value) } })
    else if (typeof value === 'number') list.push({ key, value: { intValue: String(value) } })
    else if (value !== undefined) list.push({ key, value: { boolValue: value } })
  }
  return list
}

const nanos = (unixMs: number): string => `${Math.round(unixMs)}000000`

/** A strict collector rejects the whole request if truncation leaves a lone surrogate. */
const cut = (text: string): string => text.slice(0, LIMITS.eventTextCharsMax).toWellFormed()
