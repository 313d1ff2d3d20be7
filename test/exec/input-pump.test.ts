import { Writable } from 'node:stream'
import { expect, test } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { InputPump } from '../../src/exec/input-pump.ts'

test('the first input and a full piece are reported at once, and small writes by the next poll', async () => {
  const pipe = new Writable({ write: (_chunk, _encoding, done) => done() })
  const reports: number[] = []
  const pump = new InputPump({ pipe, isTyped: false, unread: () => 0, close: () => undefined }, (bytes) =>
    reports.push(bytes),
  )
  const write = async (bytes: number) => {
    pump.write(new Uint8Array(bytes))
    await new Promise((resolve) => setImmediate(resolve))
    return reports.splice(0)
  }
  const [peeked, full] = [2 * LIMITS.inputPeekBytesMax, LIMITS.inputPieceBytesMax]

  expect(await write(1)).toEqual([1])
  expect(await write(peeked - 1)).toEqual([peeked])
  expect(await write(full - 1)).toEqual([])
  expect(await write(1)).toEqual([peeked + full])
  expect(await write(36)).toEqual([])
  pump.poll()
  expect(reports).toEqual([peeked + full + 36])
})
