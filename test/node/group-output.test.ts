import { expect, it } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { LinePrefixer } from '../../src/node/submitter/group-output.ts'

it('labels each line and each step of a progress bar once, wherever the output is cut', () => {
  const bytes = Buffer.from('größe\r\n\n10%\r20%\nlast')
  for (let cut = 0; cut <= bytes.length; cut++) {
    const lines = new LinePrefixer('> ')
    const parts = [lines.take(bytes.subarray(0, cut)), lines.take(bytes.subarray(cut)), lines.end()]
    expect(parts.map((part) => Buffer.from(part).toString()).join('')).toBe(
      '> größe\r\n> \n> 10%\r> 20%\n> last\n',
    )
  }
})

it('breaks a line that does not end, and keeps bytes that are no text', () => {
  const lines = new LinePrefixer('> ')
  expect(lines.take(Buffer.alloc(LIMITS.groupLineBytesMax, 0xff))).toHaveLength(0)
  const line = Buffer.from(lines.take(Buffer.of(0xff))).toString('latin1')
  expect(line).toBe(`> ${'\xff'.repeat(LIMITS.groupLineBytesMax + 1)}\n`)
})
