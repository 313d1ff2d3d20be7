import { homedir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { parseValueOrThrow } from '../../src/base/values/index.ts'
import { SETTINGS } from '../../src/node/config/index.ts'
import { expandNamedPaths } from '../../src/node/worker/command-spec.ts'

const HERE = { photos: '/my $& photos', file: '/other' }
const read = (given: unknown) => parseValueOrThrow(SETTINGS.paths.kind, 'paths', given)

it.each([
  ['@photos/2026', '/my $& photos/2026'],
  ['--from=@photos', '--from=/my $& photos'],
  ['@photos:/data', '/my $& photos:/data'],
  ...['@file', '@scope/pkg', 'ada@photos', '@photos.txt', '@photos2', 'ls @photos'].map((word) => [
    word,
    word,
  ]),
])('for a task that asks for photos, %s becomes %s', (word, placed) => {
  expect(expandNamedPaths({ argv: [word, word], cwd: word, env: { A: word } }, ['photos'], HERE)).toEqual({
    argv: [placed, placed],
    cwd: placed,
    env: { A: placed, POPULI_PATH_PHOTOS: HERE.photos },
  })
})

it('a command does not start when its path was removed after it was placed', () => {
  expect(() => expandNamedPaths({ argv: ['ls'], env: {} }, ['constructor'], HERE)).toThrow(
    'no path named constructor',
  )
})

it('[paths] takes the home folder, a final slash and a name with its @', () => {
  expect(read({ a: '~/x', '@b': '/srv/b/' })).toEqual({ a: join(homedir(), 'x'), b: '/srv/b' })
})

it.each([
  [{ a: 'x/y' }, 'begins with / or ~/'],
  [{ a: '~bob/y' }, 'begins with / or ~/'],
  [{ 'a b': '/x' }, 'the name "a b"'],
  [{ 'a-b': '/x', A_b: '/y' }, 'would both be $POPULI_PATH_A_B'],
])('[paths] refuses %j', (given, why) => expect(() => read(given)).toThrow(why))
