import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { PeekingStdinForwarder } from '../../src/cli/stdin-forwarder.ts'
import type { PeekableInput } from '../../src/os/linux/waiting-input.ts'

class FakeInput implements PeekableInput {
  text: string
  hasEnded: boolean

  constructor(text: string, hasEnded = true) {
    this.text = text
    this.hasEnded = hasEnded
  }

  peek(max: number): Uint8Array | undefined {
    return this.text === '' && !this.hasEnded ? undefined : Buffer.from(this.text.slice(0, max))
  }

  isAll(bytes: number): boolean {
    return this.hasEnded && bytes === this.text.length
  }

  take(bytes: number): void {
    this.text = this.text.slice(bytes)
  }
}

function passed(waiting: FakeInput, pause = async (): Promise<void> => undefined) {
  async function* rest(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(waiting.text)
    waiting.text = ''
  }
  const input = new PeekingStdinForwarder({ waiting, rest, pause })
  return { input, pieces: input.pieces[Symbol.asyncIterator]() }
}

test('what the command does not read stays; small input ends at once', async () => {
  const waiting = new FakeInput('one\ntwo\n')
  const { input, pieces } = passed(waiting)
  expect(String((await pieces.next()).value)).toBe('one\ntwo\n')
  expect((await pieces.next()).done).toBe(true)
  input.read(4)
  expect(waiting.text).toBe('two\n')
  input.read(4)
  expect(waiting.text).toBe('two\n')
})

test('input that arrives slowly follows when the command has read the first part', async () => {
  const waiting = new FakeInput('', false)
  const { input, pieces } = passed(waiting, async () => {
    waiting.text = 'late'
  })
  expect(String((await pieces.next()).value)).toBe('late')
  const next = pieces.next()
  waiting.text += ' more'
  input.read(4)
  expect(String((await next).value)).toBe(' more')
})

test('a command that has read 16 KiB gets the rest as a stream', async () => {
  const waiting = new FakeInput('x'.repeat(20_000))
  const { input, pieces } = passed(waiting)
  expect((await pieces.next()).value).toHaveLength(16_384)
  input.read(16_384)
  expect((await pieces.next()).value).toHaveLength(20_000 - 16_384)
})

/** Peeks at its input, takes four bytes, and leaves the rest to the next program. */
const TAKE_FOUR = `
  import { openPeekableInput } from '${new URL('../../src/os/linux/waiting-input.ts', import.meta.url).href}'
  const input = await openPeekableInput(0)
  const seen = input.peek(100)
  console.log(String(seen).trim().replaceAll('\\n', ','), input.isAll(seen.length))
  input.take(4)
`

test.each([
  ['a file', '{ "$0" --input-type=module -e "$1"; cat; } < "$2"'],
  ['a pipe', 'cat "$2" | { "$0" --input-type=module -e "$1"; cat; }'],
])('%s loses only what is taken', (_, script) => {
  const folder = mkdtempSync(join(tmpdir(), 'populi-input-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const list = join(folder, 'list')
  writeFileSync(list, 'one\ntwo\nthree\n')
  const { stdout, stderr } = spawnSync('sh', ['-c', script, process.execPath, TAKE_FOUR, list], {
    encoding: 'utf8',
  })
  expect([stdout, stderr]).toEqual(['one,two,three true\ntwo\nthree\n', ''])
})
