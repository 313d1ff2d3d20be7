import { expect, test } from 'vitest'
import { largestFolder } from '../../../../src/features/files/core/entry.ts'
import {
  conflictName,
  findCollision,
  isConflictName,
  toPortableFileName,
} from '../../../../src/features/files/core/names.ts'

test.each([
  ['notes.md', 1, 'notes.from-attic-98.md'],
  ['notes.md', 2, 'notes.from-attic-98~2.md'],
  ['Makefile', 1, 'Makefile.from-attic-98'],
  ['.env', 1, '.env.from-attic-98'],
  ['a.tar.gz', 1, 'a.tar.from-attic-98.gz'],
])('a result beside %s (%d) is called %s', (name, count, expected) => {
  expect(conflictName(name, 'attic-98', count)).toBe(expected)
  expect(isConflictName(expected)).toBe(true)
  expect(isConflictName(name)).toBe(false)
})

test('the second version from an attempt without a lease is recognised too', () => {
  expect(isConflictName(conflictName('model.pt', 'attic-n1', 1))).toBe(true)
})

test('the name of a conflict is cut between characters, so that a disk accepts it', () => {
  const name = conflictName(`${'é'.repeat(126)}.md`, 'attic-98', 1)
  expect(name).toMatch(/^é+\.from-attic-98\.md$/)
  expect(Buffer.byteLength(name)).toBeLessThanOrEqual(255)
  expect(Buffer.byteLength(name)).toBeGreaterThan(252)
})

test('two names that differ in case or in their Unicode form are one on a disk that does not tell them apart', () => {
  const paths = ['a/Readme', 'a/é', 'a/README', 'a/e\u0301']
  expect(findCollision(paths, { hasCases: true, hasForms: true })).toBeUndefined()
  expect(findCollision(paths, { hasCases: false, hasForms: true })).toEqual(['a/Readme', 'a/README'])
  expect(findCollision(paths, { hasCases: true, hasForms: false })).toEqual(['a/é', 'a/e\u0301'])
  expect(findCollision(['a/x', 'b/x'], { hasCases: false, hasForms: false })).toBeUndefined()
})

test('an escaped name has no character that Windows forbids', () => {
  expect(toPortableFileName('loss 12:30?.csv')).toBe('loss 12%3A30%3F.csv')
  expect(toPortableFileName('end.')).toBe('end%2E')
  expect(Buffer.byteLength(toPortableFileName('x'.repeat(250)))).toBe(140)
})

test('the folder that has most of the files is found, however deep it lies', () => {
  const images = Array.from({ length: 10 }, (_, index) => `data/images/${index}`)
  expect(largestFolder(['src/a', 'src/b', 'data/readme', ...images])).toBe('data/images')
  expect(largestFolder(['a', 'b'])).toBe('.')
})
