import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { buildTools } from '../../../src/features/mcp/cli/tools.ts'
import { buildToolJsonSchema, parseToolArguments } from '../../../src/features/mcp/core/arguments.ts'
import {
  decodeOutputPage,
  truncateAgentList,
  truncateAgentText,
} from '../../../src/features/mcp/core/results.ts'
import { sanitizeAgentName } from '../../../src/node/control/index.ts'
import { allTaskOptions } from '../../../src/node/task-options/index.ts'

const TOOLS = buildTools(allTaskOptions([]))
const WORK = TOOLS['submit']?.input ?? {}

test('pages of any size give the whole text', async () => {
  const texts = fc.string({ unit: fc.constantFrom('a', '\n', 'é', '€', '😀', '\ufeff') })
  await fc.assert(
    fc.property(texts, fc.integer({ min: 4, max: 9 }), (text, size) => {
      const bytes = Buffer.from(text)
      let read = ''
      for (let from = 0; from < bytes.length;) {
        const page = decodeOutputPage(bytes.subarray(from, from + size), from, from + size >= bytes.length)
        read += page.text
        from = page.next
      }
      expect(read).toBe(text)
    }),
  )
})

test('a page skips half a character at its start, and holds one back only while more can follow', () => {
  const bytes = Buffer.from('€a€').subarray(1, -1)
  expect(decodeOutputPage(bytes, 1, false)).toStrictEqual({ text: 'a', from: 3, next: 4 })
  expect(decodeOutputPage(bytes, 1, true)).toStrictEqual({ text: 'a\ufffd', from: 3, next: 6, binary: true })
})

test('colours are left out', () => {
  expect(decodeOutputPage(Buffer.from('\x1b[1;31mred\x1b[0m\r\n'), 0, true).text).toBe('red\r\n')
})

test('long lists and texts are cut', () => {
  const entry = 'x'.repeat(LIMITS.agentListCharsMax / 2 - 2)
  expect(truncateAgentList([entry, entry, entry, entry])).toStrictEqual([entry, entry, '2 more are left out'])
  expect(truncateAgentText(entry)).toHaveLength(LIMITS.agentTextCharsMax + 1)
})

test.each([
  [{ command: ['echo', 'a b'] }, { command: "echo 'a b'" }],
  [{ command: '["echo", 1]' }, { command: 'echo 1' }],
  [{ command: ['ls | wc'] }, { command: 'ls | wc' }],
  [{ command: '[ -f a ] && ls' }, { command: '[ -f a ] && ls' }],
  [
    { gpus: '2', files: 'False', timeout: 90 },
    { gpus: 2, files: false, timeout: '90' },
  ],
  [{ on: null, image: '', secret: null }, {}],
  [
    { env: { A: 1 }, with: 'data' },
    { env: ['A=1'], with: ['data'] },
  ],
  [{ env: '["A=1"]' }, { env: ['A=1'] }],
])('arguments as models send them: %j', (given, meant) => {
  expect(parseToolArguments(WORK, { command: 'ls', ...given })).toStrictEqual({ command: 'ls', ...meant })
})

test('a wrong argument is named with what it accepts', () => {
  expect(() => parseToolArguments(WORK, { cmd: 'ls' })).toThrow(
    'invalid argument "cmd": expected command, files',
  )
  expect(() => parseToolArguments(WORK, { command: 'ls', gpus: 'all' })).toThrow(
    'gpus "all": expected a number',
  )
})

test('an image needs no command', () => {
  expect(parseToolArguments(WORK, { image: 'app', command: '' })).toEqual({ image: 'app' })
})

test('the schemas have only what every client accepts', () => {
  for (const { input } of Object.values(TOOLS))
    expect(JSON.stringify(buildToolJsonSchema(input))).not.toMatch(
      /"(\$schema|anyOf|additionalProperties|minLength)"/,
    )
  expect(buildToolJsonSchema(WORK)).toMatchObject({
    properties: { gpus: { type: 'number' }, env: { type: 'array', items: { type: 'string' } } },
  })
})

test('the name of a client is safe in a header and a log', () => {
  expect(['Claude Code\n\x1b', '编码', 'x'.repeat(99)].map(sanitizeAgentName)).toStrictEqual([
    'Claude-Code',
    'unnamed',
    'x'.repeat(LIMITS.agentNameCharsMax),
  ])
})

test('a page has only the last state of a progress bar, and keeps the line ends of Windows', () => {
  const output = new TextEncoder().encode('a\r\n 1%\r 2%\r99%\r\ndone')
  expect(decodeOutputPage(output, 0, true)).toMatchObject({ text: 'a\r\n99%\r\ndone', next: output.length })
})
