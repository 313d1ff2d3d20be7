import { describe, expect, test } from 'vitest'
import {
  compareFolder,
  type Entry,
  type FileEntry,
  type TransferredFileStamps,
} from '../../../../src/features/files/core/index.ts'

const source = { size: 3, mtimeMs: 100, ctimeMs: 200, ino: 7 }
const local = { size: 3, mtimeMs: 100, ctimeMs: 5000, ino: 9 }
const file = (path: string, stamps = source): FileEntry => ({
  kind: 'file',
  path,
  isExecutable: false,
  isFresh: false,
  ...stamps,
})
const placed: TransferredFileStamps = { source, local, isSettled: true }

describe('a file travels', () => {
  test.each<[string, FileEntry, FileEntry[], TransferredFileStamps | undefined]>([
    ['that is not here', file('a'), [], undefined],
    ['that another program has put here', file('a'), [file('a', local)], undefined],
    ['that was changed at the source', file('a', { ...source, ctimeMs: 201 }), [file('a', local)], placed],
    ['that was replaced here', file('a'), [file('a', { ...local, ino: 10 })], placed],
    ['that may have changed without a trace', file('a'), [file('a', local)], { ...placed, isSettled: false }],
  ])('%s', (_, wanted, found, before) => {
    const { files, unchanged } = compareFolder([wanted], found, () => before)
    expect(files).toEqual([{ index: 0, entry: wanted, present: found[0] }])
    expect(unchanged).toEqual([])
  })
})

test('a file that is as it was placed does not travel', () => {
  const found = [file('a', local)]
  const { files, unchanged, remove } = compareFolder([file('a')], found, () => placed)
  expect({ files, unchanged, remove }).toEqual({
    files: [],
    unchanged: [{ index: 0, present: found[0] }],
    remove: [],
  })
})

test('what is not wanted goes, content before its folder, and also what has the name of something else', () => {
  const link = (path: string, target: string) => ({ kind: 'link', path, target }) as const
  const folder = (path: string) => ({ kind: 'folder', path }) as const
  const found: Entry[] = [
    folder('a'),
    folder('a/b'),
    file('a/b/c'),
    link('d', 'x'),
    file('e'),
    link('f', 'same'),
  ]
  const wanted: Entry[] = [file('a'), link('d', 'y'), folder('e'), link('f', 'same')]
  const { remove, links, folders } = compareFolder(wanted, found, () => undefined)
  const order = remove.map(({ path }) => path)
  expect(order.toSorted()).toEqual(['a', 'a/b', 'a/b/c', 'd', 'e'])
  expect(order.filter((path) => path.startsWith('a'))).toEqual(['a/b/c', 'a/b', 'a'])
  expect({ links, folders }).toEqual({ links: [link('d', 'y')], folders: [{ kind: 'folder', path: 'e' }] })
})
