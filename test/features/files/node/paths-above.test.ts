import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { warnAboutPathsAbove } from '../../../../src/features/files/node/paths-above.ts'
import { write } from '../process/support.ts'

const folder = mkdtempSync(join(tmpdir(), 'populi-above-'))
write(folder, { 'report.py': 'glob("../*.csv")', 'src/main.js': 'import "../lib.js"' })
afterAll(() => rmSync(folder, { recursive: true }))

it.each([
  ['python3 report.py', '', ['../*.csv']],
  ['cat ../out/a.csv', '', ['../out/a.csv']],
  ['cat ../out/a.csv', 'src', []],
  ['node src/main.js', '', []],
  ['echo wait.../done a/../b', '', []],
])('`%s` in "%s" names %j above the folder', (command, inside, paths) => {
  const warnings = warnAboutPathsAbove(command.split(' '), folder, inside)
  expect(warnings.map((one) => one.split(': ').at(-1))).toEqual(paths)
})
