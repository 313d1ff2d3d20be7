import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { decodeRecord, encodeRecord } from '../../src/task/record-codec.ts'

const schema = z.object({ name: z.string(), count: z.number().optional() })
const read = (bytes: Uint8Array) => decodeRecord(schema, bytes, 'a record')

describe('records of the journals', () => {
  it('are the same after encoding and decoding, without undefined fields', () => {
    expect(read(encodeRecord({ name: 'ä\u0000 "\ud83d\ude00', count: undefined }))).toEqual({
      name: 'ä\u0000 "\ud83d\ude00',
    })
  })

  it.each([
    ['text that ends too soon', encodeRecord({ name: 'a' }).slice(0, -1), 'not JSON'],
    ['bytes that are no text', Uint8Array.of(0x7b, 0xff), 'not JSON'],
    ['a record of another shape', encodeRecord({ name: 1 }), 'name'],
    ['nothing', new Uint8Array(), 'not JSON'],
  ])('%s is refused, with what is wrong', (_, bytes, reason) => {
    expect(() => read(bytes)).toThrow(expect.objectContaining({ code: 'wire.malformed' }))
    expect(() => read(bytes)).toThrow(reason)
  })
})
