import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { readUntil } from '../../../src/features/ssh/cli/connection.ts'

test('the packets that gather during a pause go as one piece', async () => {
  const input = new PassThrough()
  const pieces = readUntil(input, new AbortController().signal)
  for (const packet of ['a', 'b', 'c']) input.write(packet)
  expect(`${(await pieces.next()).value}`).toBe('abc')
  input.end('d')
  expect((await Array.fromAsync(pieces)).map(String)).toEqual(['d'])
})
