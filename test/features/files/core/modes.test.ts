import { expect, test } from 'vitest'
import {
  type Entry,
  hasChangedMode,
  modeOf,
  withUploadedMode,
} from '../../../../src/features/files/core/index.ts'

const file = (fields: object): Entry =>
  Object({ kind: 'file', path: 'a', isExecutable: false, size: 1, ...fields })

/** `bindfs --chmod-ignore --perms=a+rwX` shows every file as 0666, and every folder as 0777. */
test.each<[string, Entry, Entry]>([
  ['a private file', file({ mode: 0o666 }), file({ isPrivate: true })],
  ['a script of a group', file({ mode: 0o666 }), file({ isExecutable: true, mode: 0o750 })],
  [
    'a private folder',
    { kind: 'folder', path: 'a', mode: 0o777 },
    { kind: 'folder', path: 'a', isPrivate: true },
  ],
])('a volume that ignores chmod does not change the mode of %s', (_, result, uploaded) => {
  expect(hasChangedMode(result, uploaded)).toBe(true)
  expect(hasChangedMode(withUploadedMode(result, uploaded), uploaded)).toBe(false)
})

test('a new file from such a volume gets the default mode', () => {
  expect(modeOf(Object(withUploadedMode(file({ mode: 0o666 }), undefined)))).toBe(0o644)
})
