import { appendFileSync, statSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import { FolderCopies } from '../../../../src/features/files/process/copies/folder-copies.ts'
import { temporaryFolder } from './support.ts'

const take = (root: string, execution: string) =>
  new FolderCopies(root).take({ folderId: 'desk-thesis', name: 'thesis', execution })

test.each([
  ['half a line', '\n{"name":"thesis","phase":"free","holders":[]'],
  ['NUL bytes', '\0'.repeat(80)],
])('a record that ends in %s has its earlier version, and takes a later one', (_, rest) => {
  const root = temporaryFolder()
  appendFileSync(take(root, 'first').stateFile('state'), rest)
  new FolderCopies(root).get('first').apply({ type: 'start', execution: 'first' })
  expect(new FolderCopies(root).get('first').state.phase).toBe('in_use')
})

test('a copy with a damaged record is not given away, and its results are not called absent', () => {
  const root = temporaryFolder()
  const { folder, stateFile } = take(root, 'first')
  writeFileSync(stateFile('state'), '')
  expect(take(root, 'second').folder).not.toBe(folder)
  expect(() => new FolderCopies(root).get('first')).toThrow(stateFile('state'))
})

test('the file of a record does not grow with the restarts of a command', () => {
  const root = temporaryFolder()
  const copy = take(root, 'first')
  copy.apply({ type: 'start', execution: 'first' })
  for (let count = 0; count <= 2000; count++) copy.apply({ type: 'reenter', execution: 'first' })
  expect(statSync(copy.stateFile('state')).size).toBeLessThan(LIMITS.copyStateFileBytesMax + 200)
  expect(new FolderCopies(root).get('first').state.phase).toBe('in_use')
})
