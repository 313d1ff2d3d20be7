import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { ROOT } from './repository.ts'

/** The lines in which the linter finds something by the rules of this repository, for a file of this text at `path`. */
function linesFound(path: string, text: string): readonly number[] {
  const folder = mkdtempSync(join(tmpdir(), 'populi-lint-'))
  try {
    for (const file of ['biome.json', 'test/tidy/pure-core.grit'])
      cpSync(join(ROOT, file), join(folder, file))
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
    const rules = ['style/noRestrictedGlobals', 'style/noRestrictedImports', 'plugin']
    const { stdout } = spawnSync(
      join(ROOT, 'node_modules/.bin/biome'),
      ['lint', '--vcs-enabled=false', '--reporter=github', ...rules.map((rule) => `--only=${rule}`), path],
      { cwd: folder, encoding: 'utf8' },
    )
    const lines = [...stdout.matchAll(/^::error .*?,line=(\d+)/gm)].map((match) => Number(match[1]))
    return [...new Set(lines)].sort((a, b) => a - b)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

const linesOf = (texts: readonly string[]): number[] => texts.map((_, index) => index + 1)

const IMPURE = [
  'setTimeout(f, 1)',
  'const timers = { setTimeout }',
  'const p = Promise.resolve(1)',
  'let q: Promise<void>',
  'export async function g() {}',
  'class A { private async f() {} }',
  'const h = async () => 1',
  'const x = await y',
  'for await (const z of y) f(z)',
  'const now = Date.now()',
  'export interface B { at: Date }',
  'const random = Math.random()',
  'const id = crypto.randomUUID()',
  "const late = globalThis['Date']",
]

test('the linter finds clocks, randomness, promises and globals in each pure room, and nowhere else', () => {
  for (const module of ['base', 'raft', 'membership', 'authority', 'task', 'placement'])
    expect(linesFound(`src/${module}/sub/x.ts`, IMPURE.join('\n')), module).toEqual(linesOf(IMPURE))
  expect(linesFound('src/net/x.ts', IMPURE.join('\n'))).toEqual([])
})

test('the linter lets pass members and texts of the same names in a pure room', () => {
  const text = [
    'export interface A { process: number; fetch(): void }',
    "export const a = { Date: 1, text: 'Promise and Date' }",
    'export const b = (it: A) => it.process + Math.floor(1) // not Date.now()',
  ]
  expect(linesFound('src/raft/x.ts', text.join('\n'))).toEqual([])
})

test('the linter finds tests that sleep', () => {
  const sleeps = ['setTimeout(f, 1)', "import { setTimeout as sleep } from 'node:timers/promises'"]
  expect(linesFound('test/raft/x.test.ts', sleeps.join('\n'))).toEqual(linesOf(sleeps))
})
