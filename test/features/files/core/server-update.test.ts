import { expect, test } from 'vitest'
import { type Entry, planServerUpdate } from '../../../../src/features/files/core/index.ts'

const file = (path: string, mtimeMs: number): Entry => ({
  kind: 'file',
  path,
  size: 1,
  mtimeMs,
  ctimeMs: 0,
  ino: 2,
  isExecutable: false,
  isFresh: false,
})
const folder = (path: string): Entry => ({ kind: 'folder', path })

function plan(wanted: Entry[], uploaded: Entry[], found: Entry[], written: string[]) {
  const at = (entries: Entry[]) => (path: string) => entries.find((one) => one.path === path)
  const dropped = found.map(({ path }) => path).filter((path) => !at(wanted)(path))
  const decisions = planServerUpdate(wanted, dropped, {
    keep: ['kept'],
    uploaded: at(uploaded),
    found: at(found),
    isWritten: (path) => written.includes(path),
    isDatabase: (path) => path === 'db',
    downloaded: () => [{ size: 1, mtimeMs: 30 }],
    isRestored: (entry) => entry.kind === 'file' && entry.mtimeMs === 50,
    wasData: () => false,
  })
  return Array.from(decisions.values(), ({ action, notices }) => notices[0] ?? action)
}

test.each([
  ['only the user has edited', 20, 10, false, 'take'],
  ['only the server has written', 10, 40, true, 'skip'],
  ['the user has an older download', 30, 40, true, 'skip'],
  ['git has put back an old version', 50, 40, true, 'restored'],
  ['git has put back old code', 50, 10, false, 'take'],
  ['both have changed', 20, 40, true, 'displace'],
  ['the server has deleted', 10, undefined, true, 'skip'],
  ['the server has deleted, and the user edited', 20, undefined, true, 'take'],
])('%s', (_, wanted, found, isWritten, decision) => {
  expect(
    plan([file('a', wanted)], [file('a', 10)], found ? [file('a', found)] : [], isWritten ? ['a'] : []),
  ).toEqual([decision])
})

test("the server's database takes neither the user's version nor his journal", () => {
  expect(plan([file('db', 20), file('db-wal', 20)], [file('db', 10)], [file('db', 40)], ['db'])).toEqual([
    'refused',
    'skip',
  ])
})

test('nothing is written through a link with which the server has replaced a folder', () => {
  const tree = [folder('models'), folder('models/small'), file('models/small/a', 20)]
  const link: Entry = { kind: 'link', path: 'models', target: '/data' }
  expect(plan(tree, [folder('models')], [link], ['models'])).toEqual(['skip', 'skip', 'skip'])
  expect(plan(tree, [], [link], ['models'])).toEqual(['displace', 'take', 'take'])
})

test('a file that has left the upload is deleted, unless the server has written it or keeps it', () => {
  const files = ['code', 'data', 'kept'].map((path) => file(path, 10))
  expect(plan([], files, files, ['data'])).toEqual(['take', 'skip', 'skip'])
})
