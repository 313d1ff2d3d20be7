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
  tidy: 'find . -cmin +5',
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
  ['find . -atime +7 -delete', '', ['find . -atime']],
  ['ls -tu', '', ['ls -tu']],
  ['tar -g snar -cf 1.tar data', '', ['tar -g']],
  ['find . -cnewer stamp', '', ['find . -cnewer']],
  ['ls --sort=time --time=atime', '', ['ls --sort=time --time=a']],
  ['python3 -c max(all,key=os.path.getctime)', '', ['getctime']],
  ['make clean', '', ['find . -cmin']],
  ['flock -n lock true', '', ['flock']],
  ['kill -0 1; find . -xdev', '', ['kill -0, -xdev']],
  ['cp -ax a b; python3 -c os.kill(int(n),0)', '', ['cp -ax, kill(int(n),0)']],
  ['chgrp staff a', '', ['chgrp']],
  ['ls -lt; find . -mtime +7; tar czf a-g.tgz b; sort -u', '', []],
  ['node src/main.js', '', []],
  ['echo wait.../done a/../b', '', []],
])('`%s` in "%s" lacks %j', (command, inside, paths) => {
  const warnings = warnAboutMissingInputs(command.split(' '), { path: folder, inside, lacksRepository: true })
  expect(warnings.map((one) => one.split(': ').at(-1))).toEqual(paths)
})
