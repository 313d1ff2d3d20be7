import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { CodedError, LIMITS, unixMs } from '../../../src/base/index.ts'
import { FEATURES } from '../../../src/features/index.ts'
import { readLegacyHubFiles } from '../../../src/features/legacy/node/hub-files.ts'
import { loadConfig, loadSecrets } from '../../../src/node/config/index.ts'
import { parseToml, readTextFile } from '../../../src/node/text-files/index.ts'

let folder: string
let path: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'populi-text-'))
  path = join(folder, 'file')
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

const TEXT = 'first\r\nbüro 🖥\r\n'
const utf16be = (text: string) => Buffer.from(text, 'utf16le').swap16()

const read = (bytes: Uint8Array): string => {
  writeFileSync(path, bytes)
  return readTextFile(path, LIMITS.writtenFileBytesMax)
}

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16 LE with its mark', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
  ['UTF-16 BE with its mark', utf16be(`\ufeff${TEXT}`)],
])('%s is read', (_, bytes) => {
  expect(read(bytes)).toBe(TEXT)
})

test.each([
  [
    'Windows-1252',
    Buffer.from(TEXT.replace(' 🖥', ''), 'latin1'),
    'line 2 is in another encoding, such as Windows-1252',
  ],
  ['UTF-16 without a mark', Buffer.from(TEXT, 'utf16le'), 'looks like UTF-16'],
  [
    'UTF-16 that was cut off',
    Buffer.from('\ufeffab', 'utf16le').subarray(0, 5),
    'begins with a UTF-16 byte-order mark, but',
  ],
  [
    'UTF-16 to which a shell has appended UTF-8',
    Buffer.concat([Buffer.from('\ufeffa\r\n', 'utf16le'), Buffer.from('private\n')]),
    'begins with a UTF-16 byte-order mark, but',
  ],
  ['UTF-32', Buffer.from('fffe000061000000', 'hex'), 'begins with a UTF-16 byte-order mark, but'],
  ['a file that a power cut left', Buffer.from('a\n\0\0\0\0'), 'line 2 contains a NUL'],
])('%s is named with file and place', (_, bytes, why) => {
  expect(() => read(bytes)).toThrow(
    expect.objectContaining({ code: 'input.not_text', message: expect.stringContaining(`${path} is not`) }),
  )
  expect(() => read(bytes)).toThrow(why)
})

test('a file that is far too long for something written by hand is another file', () => {
  expect(() => read(Buffer.alloc(LIMITS.writtenFileBytesMax + 1, 'a'))).toThrow(
    expect.objectContaining({ code: 'limit.exceeded' }),
  )
})

test('settings, secrets and the stores of a hub are read alike', async () => {
  const bytesOf = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')
  writeFileSync(join(folder, 'populi.toml'), bytesOf('node.labels = ["büro"]\r\n'))
  expect(loadConfig({ features: FEATURES, dataDir: folder, env: {}, flags: {} }).labels).toEqual(['büro'])
  writeFileSync(path, bytesOf('s3cret\r\n\r\n'))
  expect(loadSecrets({ VOX_MESH_TOKEN_FILE: path }).tokens.mesh).toBe('s3cret')
  writeFileSync(join(folder, 'a2a-store.json'), bytesOf('[]\r\n'))
  expect(await readLegacyHubFiles(folder, unixMs(0))).toEqual({ items: [], leftOut: [] })
  writeFileSync(join(folder, 'a2a-store.json'), Buffer.from('["ü"]', 'latin1'))
  await expect(readLegacyHubFiles(folder, unixMs(0))).rejects.toMatchObject({ code: 'input.not_text' })
})

test('a file that tells no size, such as a pipe, has the same limit', () => {
  expect(() => readTextFile('/dev/zero', 1000)).toThrow('more than 1000 bytes')
})

test.each([
  ['a no-break space', 'cron\u00a0= "@daily"\n'],
  ['CR alone', 'a = 1\rb = 2\r'],
  ['the fence of Markdown', '```toml\na = 1\n```\n'],
  ['at most 32 levels', `[remote${'.a'.repeat(200_000)}]\n`],
])('the error of a TOML file names the cause: %s', (cause, text) => {
  expect(() =>
    parseToml(text, ({ expected }) => new CodedError('apply.invalid', { where: 'f', flaw: `${expected}` })),
  ).toThrow(cause)
})
