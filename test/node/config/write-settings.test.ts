import {
  chmodSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { loadConfig, updateLendSetting } from '../../../src/node/config/index.ts'
import { setTomlValue } from '../../../src/node/config/toml-edit.ts'

let dataDir: string
let path: string
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'populi-write-'))
  path = join(dataDir, 'populi.toml')
})
afterEach(() => rmSync(dataDir, { recursive: true, force: true }))

const lend = (on: boolean) =>
  updateLendSetting(dataDir, on, () => loadConfig({ features: FEATURES, dataDir, env: {}, flags: {} }))

test.each([
  ['an empty file', '', 'remote.lend = true\n'],
  ['no table', '# mine\npeer.port = 1', '# mine\npeer.port = 1\nremote.lend = true\n'],
  ['another table', '# mine\n[peer]\nport = 1\n', 'remote.lend = true\n# mine\n[peer]\nport = 1\n'],
  [
    'the table, with a comment',
    '[remote] # work\nlending = "last"\n',
    '[remote] # work\nlend = true\nlending = "last"\n',
  ],
  ['the table in the last line', '[remote]', '[remote]\nlend = true'],
  [
    'the key in its table',
    '[remote]\nlend = false # not yet\n[peer]\nport = 1\n',
    '[remote]\nlend = true # not yet\n[peer]\nport = 1\n',
  ],
  ['a dotted key', 'remote.lend=false\n', 'remote.lend=true\n'],
  ['a key in quotes', '"remote"."lend" = "off"\n', '"remote"."lend" = true\n'],
  ['a table in braces', 'remote = { execute = true }\n', 'remote = { lend = true, execute = true }\n'],
  ['an empty table in braces', 'remote = {}\n', 'remote = { lend = true}\n'],
  [
    'the same words in a comment and in a text',
    '# lend = false\nnode.provider = """\nlend = false\n[remote]\n"""\nremote.lend = false\n',
    '# lend = false\nnode.provider = """\nlend = false\n[remote]\n"""\nremote.lend = true\n',
  ],
  ['CRLF', '[remote]\r\nlending = "last"\r\n', '[remote]\r\nlend = true\r\nlending = "last"\r\n'],
])('%s: one line changes', (_, before, after) => {
  expect(setTomlValue(before, 'remote.lend', true)).toBe(after)
  expect(setTomlValue(after, 'remote.lend', true)).toBe(after)
})

test('any file of known settings: all other lines stay, and off after on gives back the value', async () => {
  const line = fc.constantFrom(
    ...['# lend = true', '', 'peer.port = 1', 'log.level = "warn"', 'remote.lending = "last"'],
    'remote.lend = false # no',
  )
  const tables = fc.constantFrom('', '[remote]\n', '[lease]\nttlMs = 9000\n', '[remote]\nlend = false\n')
  await fc.assert(
    fc.property(fc.uniqueArray(line), tables, fc.constantFrom('\n', '\r\n'), (lines, table, eol) => {
      const text = `${lines.join('\n')}\n${table}`.replaceAll('\n', eol)
      let on: string | undefined
      try {
        on = setTomlValue(text, 'remote.lend', true)
      } catch {
        return // not TOML
      }
      expect(on).toBeDefined()
      const left = (on ?? '').split(eol)
      for (const old of text.split(eol)) if (!/^(remote\.)?lend /.test(old)) expect(left).toContain(old)
      expect(setTomlValue(on ?? '', 'remote.lend', false)).toBe(
        on?.replace(/^((remote\.)?lend =) true/m, '$1 false'),
      )
    }),
  )
})

test.each([
  ['UTF-8 with a mark', Buffer.from('\uFEFF# ä\r\npeer.port = 1\r\n')],
  ['UTF-16, little end first', Buffer.from('\uFEFF# ä\r\npeer.port = 1\r\n', 'utf16le')],
  ['UTF-16, big end first', Buffer.from('\uFEFF# ä\r\npeer.port = 1\r\n', 'utf16le').swap16()],
])('%s: the old bytes stay, and the new ones have the same encoding', (_, bytes) => {
  writeFileSync(path, bytes)
  expect(lend(true).lends).toBe(true)
  expect(readFileSync(path).subarray(0, bytes.length)).toEqual(bytes)
  expect(loadConfig({ features: FEATURES, dataDir, env: {}, flags: {} }).peerPort).toBe(1)
  expect(lend(false).lends).toBe(false)
})

test('without a file, a private one is made, and nothing else', () => {
  expect(lend(true).lends).toBe(true)
  expect(readdirSync(dataDir)).toEqual(['populi.toml'])
  expect(statSync(path).mode & 0o777).toBe(0o600)
})

test('a link stays a link, and its file keeps its mode', () => {
  const real = join(dataDir, 'dotfile')
  writeFileSync(real, '# mine\n')
  chmodSync(real, 0o644)
  symlinkSync(real, path)
  lend(true)
  expect(lstatSync(path).isSymbolicLink()).toBe(true)
  expect(readFileSync(real, 'utf8')).toBe('# mine\nremote.lend = true\n')
  expect(statSync(real).mode & 0o777).toBe(0o644)
})

test('where the file cannot be replaced, the line to write is named and nothing changes', () => {
  writeFileSync(path, '# mine\n')
  // A folder in the way of the draft fails for every account, root included.
  symlinkSync(join(dataDir, 'missing', 'file'), `${path}.new-${process.pid}`)
  expect(() => lend(true)).toThrow(
    expect.objectContaining({
      code: 'config.not_written',
      hint: expect.stringContaining('write `remote.lend = true` into it'),
    }),
  )
  expect(readFileSync(path, 'utf8')).toBe('# mine\n')
})

test('a witness: the file does not change', () => {
  writeFileSync(path, 'authority.witness = true\n')
  expect(lend(true).lends).toBe(false)
  expect(readFileSync(path, 'utf8')).toBe('authority.witness = true\n')
})
