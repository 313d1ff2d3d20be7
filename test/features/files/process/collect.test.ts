import fs, {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import type { FileStamps } from '../../../../src/features/files/core/index.ts'
import { collectResults, findCopyChanges } from '../../../../src/features/files/process/copies/changes.ts'
import { walk } from '../../../../src/features/files/process/walk.ts'

let space: string
let folder: string
let into: string

beforeEach(() => {
  space = mkdtempSync(join(tmpdir(), 'populi-collect-'))
  folder = join(space, 'project')
  into = join(space, 'held')
  mkdirSync(folder)
})
afterEach(() => rmSync(space, { recursive: true }))

const write = (path: string, text = path): void => {
  mkdirSync(join(folder, path, '..'), { recursive: true })
  writeFileSync(join(folder, path), text)
}
const placed = (): Map<string, FileStamps> =>
  new Map(walk(folder).flatMap((entry) => (entry.kind === 'file' ? [[entry.path, entry]] : [])))
const paths = (entries: readonly { path: string }[]): string[] => entries.map(({ path }) => path)

test('new and changed files are moved out of the copy, and the others stay', () => {
  for (const path of ['train.py', 'notes.md', 'old.csv']) write(path)
  const before = placed()
  write('notes.md', 'changed')
  write('runs/7/model.pt')
  mkdirSync(join(folder, 'runs/empty'))
  rmSync(join(folder, 'old.csv'))
  const results = collectResults(folder, before, into)
  expect(paths(results.entries)).toEqual(['notes.md', 'runs', 'runs/7', 'runs/7/model.pt', 'runs/empty'])
  expect(results.deleted).toEqual(['old.csv'])
  expect(readFileSync(join(into, 'notes.md'), 'utf8')).toBe('changed')
  expect(existsSync(join(folder, 'train.py'))).toBe(true)
  // The node may have been killed before it had the answer.
  expect(collectResults(folder, before, into)).toEqual({ ...results, folderTimes: expect.any(Array) })
})

test('what belongs to the machine, and links that lead out, are no results', () => {
  write('.venv/pyvenv.cfg')
  write('src/__pycache__/a.pyc')
  write('runs/8/loss.csv')
  symlinkSync('/etc', join(folder, 'out'))
  symlinkSync(join(folder, 'runs/8'), join(folder, 'runs/latest'))
  const { entries } = collectResults(folder, new Map(), into)
  expect(paths(entries)).toEqual(['runs', 'runs/8', 'runs/8/loss.csv', 'runs/latest'])
  expect(entries.at(3)).toMatchObject({ target: '8' })
})

test('results that a command has locked, or named in another encoding, are collected too', () => {
  write('closed/model.pt')
  writeFileSync(Buffer.concat([Buffer.from(`${folder}/caf`), Buffer.from([0xe9])]), '')
  chmodSync(join(folder, 'closed/model.pt'), 0)
  chmodSync(join(folder, 'closed'), 0o500)
  const { entries } = collectResults(folder, new Map(), into)
  expect(paths(entries)).toEqual(['caf%E9', 'closed', 'closed/model.pt'])
  expect(lstatSync(join(into, 'closed/model.pt')).mode & 0o777).toBe(0o400)
})

test('a file that another member deletes during the scan of a shared copy is no error', () => {
  writeFileSync(join(folder, 'made'), '')
  const focus = { paths: ['gone', 'made'], namesIn: () => ['gone', 'made'] }
  expect(findCopyChanges(folder, { placed: new Map(), focus }, {}).entries).toMatchObject([{ path: 'made' }])
})

test('results in a folder of another account are copied, and the folder is named', () => {
  for (const path of ['out/model.pt', 'out/rows.csv', 'z.txt']) write(path)
  const { renameSync } = fs
  const rename = vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
    if (String(from).startsWith(`${folder}/out/`))
      throw Object.assign(new Error('denied'), { code: 'EACCES' })
    renameSync(from, to)
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    rename.mockRestore()
    syncBuiltinESMExports()
  })
  const { entries, stays } = collectResults(folder, new Map(), into)
  expect(paths(entries)).toEqual(['out', 'out/model.pt', 'out/rows.csv', 'z.txt'])
  expect(readFileSync(join(into, 'out/model.pt'), 'utf8')).toBe('out/model.pt')
  expect(stays).toEqual([{ path: 'out', because: 'foreign' }])
})
