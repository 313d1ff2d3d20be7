import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { LEGACY_ROUTES, object } from '../../src/contract/index.ts'
import { parseLegacyJson } from '../../src/http/json-reader.ts'

const inbox = LEGACY_ROUTES.inbox.request
const deliver = LEGACY_ROUTES.deliver.request
const node = LEGACY_ROUTES.join.request
const anything = object('Anything', {})

const kindOf = (text: string, shape: Parameters<typeof parseLegacyJson>[0] = inbox) => {
  const read = parseLegacyJson(shape, text)
  return 'fault' in read ? read.fault.kind : 'fits'
}

const isJson = (text: string): boolean => {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

describe('what is JSON', () => {
  test('is what the runtime accepts as JSON', async () => {
    await fc.assert(
      fc.property(fc.json(), (text) => {
        expect(kindOf(text, anything)).toBe(text.trim().startsWith('{') ? 'fits' : 'wrongShape')
      }),
    )
  })

  test('and nothing else is, wherever a text was damaged', async () => {
    const damaged = fc
      .tuple(
        fc.json(),
        fc.nat(),
        fc.nat({ max: 3 }),
        fc.constantFrom('', ',', '"', '\\', '}', ']', '{', '0', '-', '.', 'e', '\n', 't'),
      )
      .map(([text, at, length, instead]) => {
        const start = at % (text.length + 1)
        return text.slice(0, start) + instead + text.slice(start + length)
      })
    await fc.assert(
      fc.property(damaged, (text) => {
        // Excludes two cases that the runtime accepts, but the old server did not.
        fc.pre(!/\\u[dD][89a-fA-F]/.test(text) && !/\d[eE]\+?\d{3}|\d{300}/.test(text))
        expect(kindOf(text, anything) !== 'notJson').toBe(isJson(text))
      }),
      { numRuns: 2000 },
    )
  })

  test.each([
    ['nothing', ''],
    ['a number beyond all numbers', '{"max_messages":1e999}'],
    ['half a surrogate pair', '{"receiver_agent_id":"\\udc00"}'],
    ['a second value', '{"receiver_agent_id":"1"} 2'],
    ['a comma too many', '{"receiver_agent_id":"1",}'],
    ['more lists in each other than can be counted', '['.repeat(100_000)],
    ['one list too many', `{"x":${'['.repeat(LIMITS.jsonDepthMax)}${']'.repeat(LIMITS.jsonDepthMax)}}`],
  ])('not %s', (_, text) => {
    expect(kindOf(text)).toBe('notJson')
  })

  test('is checked before its shape', () => {
    expect(kindOf('{"receiver_agent_id":7}')).toBe('wrongShape')
    expect(kindOf('{"receiver_agent_id":7')).toBe('notJson')
  })

  test('may be as deep as the old server allowed', () => {
    const depth = LIMITS.jsonDepthMax - 1
    expect(kindOf(`{"receiver_agent_id":"1","x":${'['.repeat(depth)}${']'.repeat(depth)}}`)).toBe('fits')
  })
})

describe('a field', () => {
  test.each([
    ['{"receiver_agent_id":"1","max_messages":0}'],
    ['{"receiver_agent_id":"1","max_messages":18446744073709551615}'],
    ['{"receiver_agent_id":"1","max_messages":null,"claimer_node_id":null}'],
    ['{"receiver_agent_id":"1","unknown":{"max_messages":-1.5},"unknown":2}'],
    ['{"\\u0072eceiver_agent_id":"1"}'],
  ])('fits in %s', (text) => {
    expect(kindOf(text)).toBe('fits')
  })

  test.each([
    ['{}'],
    ['[]'],
    ['["1"]'],
    ['null'],
    ['{"receiver_agent_id":null}'],
    ['{"receiver_agent_id":7}'],
    ['{"receiver_agent_id":"1","receiver_agent_id":"1"}'],
    ['{"receiver_agent_id":"1","max_messages":null,"max_messages":1}'],
    ['{"receiver_agent_id":"1","max_messages":1.0}'],
    ['{"receiver_agent_id":"1","max_messages":1e3}'],
    ['{"receiver_agent_id":"1","max_messages":-1}'],
    ['{"receiver_agent_id":"1","max_messages":-0}'],
    ['{"receiver_agent_id":"1","max_messages":"1"}'],
    ['{"receiver_agent_id":"1","max_messages":true}'],
    ['{"receiver_agent_id":"1","max_messages":18446744073709551616}'],
  ])('does not fit in %s', (text) => {
    expect(kindOf(text)).toBe('wrongShape')
  })

  test('with a default may be absent and may not be null; a byte has 256 values', () => {
    const message = { sender_agent_id: '1', receiver_agent_id: '2', message_type: 't', payload: 'x' }
    const read = parseLegacyJson(deliver, JSON.stringify(message))
    expect(read).toEqual({ value: { ...message, priority: 128 } })
    for (const priority of [null, 256, -1, 1.5])
      expect(kindOf(JSON.stringify({ ...message, priority }), deliver)).toBe('wrongShape')
    expect(kindOf(JSON.stringify({ ...message, priority: 255 }), deliver)).toBe('fits')
  })

  test('that is unknown is dropped, at any depth, and names of prototypes are such fields', () => {
    const text =
      '{"__proto__":{"id":"x"},"constructor":1,"id":"a","capabilities":{"zzz":1,"labels":["b"]},"version":"v","last_seen_unix_ms":1}'
    const read = parseLegacyJson(node, text)
    if (!('value' in read)) return expect.fail(read.fault.detail)
    expect(Object.keys(read.value)).toEqual(['id', 'capabilities', 'version', 'last_seen_unix_ms'])
    expect(Object.keys(read.value.capabilities)).not.toContain('zzz')
    expect(read.value.capabilities.labels).toEqual(['b'])
  })

  test('that does not fit is reported with its path, line and column, but without its content', () => {
    const text = '{"id":"a",\n "capabilities":{"gpu_cuda":"SECRET"}}'
    expect(parseLegacyJson(node, text)).toEqual({
      fault: {
        kind: 'wrongShape',
        detail: 'capabilities.gpu_cuda: invalid type: a string, expected a boolean at line 2 column 37',
      },
    })
  })
})
