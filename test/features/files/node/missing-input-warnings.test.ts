import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { warnAboutMissingInputs } from '../../../../src/features/files/node/missing-input-warnings.ts'
import { write } from '../process/support.ts'

const folder = mkdtempSync(join(tmpdir(), 'populi-above-'))
write(folder, {
  'up.py': 'Path(__file__).parents[1]',
  'src/up.py': 'Path(__file__).parents[1]',
  'meta.py': 'run(["git", "rev-parse"])',
  'train.py': 'import numpy\nfrom meta import commit',
  'load.py': 'import load\nopen("c.yaml")',
  Makefile: 'clean:\n\t./tidy',
  tidy: 'rm -r ../old',
  'c.yaml': 'dir: ../data',
  'report.py': 'glob("../*.csv")',
  'src/main.js': 'import "../lib.js"',
})
afterAll(() => rmSync(folder, { recursive: true }))

it.each([
  ['python3 report.py', '', ['../*.csv']],
  ['cat ../out/a.csv', '', ['../out/a.csv']],
  ['cat ../out/a.csv', 'src', []],
  ['python3 up.py', '', ['__file__).parents[1]']],
  ['python3 -c dirname(os.path.dirname(__file__))', '', ['dirname(os.path.dirname(__file__']],
  ['python3 -c Path.cwd().parent', '', ['cwd().parent']],
  ['python3 -c join("..",x);print("a")', '', ['".."']],
  ['python3 src/up.py', '', []],
  ['python3 meta.py', '', ['git rev-parse']],
  ['python3 -m train', '', ['git rev-parse']],
  ['python3 load.py', '', ['../data']],
  ['make clean', '', ['../old']],
  ['node src/main.js', '', []],
  ['echo wait.../done a/../b', '', []],
])('`%s` in "%s" lacks %j', (command, inside, paths) => {
  const warnings = warnAboutMissingInputs(command.split(' '), { path: folder, inside, lacksRepository: true })
  expect(warnings.map((one) => one.split(': ').at(-1))).toEqual(paths)
})
