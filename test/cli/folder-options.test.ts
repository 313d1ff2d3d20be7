import { join } from 'node:path'
import { expect, test } from 'vitest'
import { buildFolderRequest } from '../../src/cli/folder-options.ts'
import { temporaryFolder, write } from '../features/files/process/support.ts'

test.each([
  ['p/tests', '../lua all.lua', {}, 'p'],
  ['p/tests', 'train --out=../runs/7', {}, 'p'],
  ['p/build', 'make', {}, 'p'],
  ['p/tests', 'pytest', {}, 'p/tests'],
  ['p/tests', 'cat ../../notes/a', {}, 'p/tests'],
  ['p/tests', 'serve ../site', { restart: 'always' }, 'p/tests'],
  ['notes', 'cat ../p/a', {}, 'notes'],
])('in %s, `%s` with %j uploads %s', (cwd, line, options, expected) => {
  const HOME = temporaryFolder()
  write(HOME, {
    '.git/HEAD': '',
    'p/.git/HEAD': '',
    'p/tests/a': '',
    'p/build/CMakeCache.txt': '',
    'notes/a': '',
  })
  const io = { cwd: join(HOME, cwd), env: { HOME } }
  const { folder } = buildFolderRequest(io, { files: true, ...options }, line.split(' '))
  expect([folder?.path, join(`${folder?.path}`, folder?.inside ?? '')]).toEqual([
    join(HOME, expected),
    io.cwd,
  ])
})
