import { describe, expect, it } from 'vitest'
import type { LeaseId } from '../../src/base/index.ts'
import { buildAttemptTraceparent, deriveSpanId, parseTraceId } from '../../src/task/index.ts'

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736'
const PARENT = `00-${TRACE}-00f067aa0ba902b7-01`

describe('W3C Trace Context', () => {
  it('keeps the trace id and its flags over a hop, and gives the hop a span id of its own', () => {
    const [one, other] = [1, 2].map((lease) =>
      buildAttemptTraceparent({ traceparent: PARENT, taskId: 7, leaseId: lease as LeaseId }),
    )
    expect(one).toMatch(new RegExp(`^00-${TRACE}-[0-9a-f]{16}-01$`))
    expect(new Set([PARENT, one, other]).size).toBe(3)
    expect(parseTraceId(one)).toBe(TRACE)
  })

  it('gives 20,000 similar spans different ids', () => {
    const ids = Array.from({ length: 20_000 }, (_, at) =>
      deriveSpanId(at % 1000, `run ${Math.floor(at / 1000)}`),
    )
    expect(new Set(ids).size).toBe(ids.length)
  })

  it('reads a later version as far as this one goes', () => {
    expect(parseTraceId(`01-${TRACE}-00f067aa0ba902b7-01-more`)).toBe(TRACE)
  })

  it.each([
    undefined,
    '',
    'x',
    `ff-${TRACE}-00f067aa0ba902b7-01`,
    `00-${'0'.repeat(32)}-00f067aa0ba902b7-01`,
    `00-${TRACE}-${'0'.repeat(16)}-01`,
    `00-${TRACE.toUpperCase()}-00f067aa0ba902b7-01`,
  ])('%s is no trace', (text) => {
    expect(parseTraceId(text)).toBeUndefined()
    expect(buildAttemptTraceparent({ traceparent: text, taskId: 7 })).toBeUndefined()
  })
})
