import { describe, expect, test } from 'vitest'
import {
  type Entry,
  type FileEntry,
  type FileStamps,
  linkStaysInside,
} from '../../../../src/features/files/core/index.ts'

describe('a symbolic link stays inside its tree', () => {
  test.each([
    ['link', 'file'],
    ['a/b/link', '../../file'],
    ['a/link', '..'],
    ['a/link', './../b/./c'],
    ['link', '.'],
    ['link', 'no-such-file'],
  ])('%s -> %s', (path, target) => {
    expect(linkStaysInside(path, target)).toBe(true)
  })
})

describe('a symbolic link may lead out of its tree', () => {
  test.each([
    ['link', '/etc/hosts'],
    ['link', '..'],
    ['a/link', '../../file'],
    // `up` may be a link to a folder further up.
    ['a/b/link', 'up/../file'],
    ['link', ''],
  ])('%s -> %s', (path, target) => {
    expect(linkStaysInside(path, target)).toBe(false)
  })
})

test('an entry for a file has its stamps', () => {
  const stamps: FileStamps = { size: 1, mtimeMs: 2, ctimeMs: 3, ino: 4 }
  const file: FileEntry = { kind: 'file', path: 'a', isExecutable: false, isFresh: false, ...stamps }
  const entry: Entry = file
  expect(entry).toMatchObject(stamps)
})
