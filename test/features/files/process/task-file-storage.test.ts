import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { DAY_MS, LIMITS } from '../../../../src/base/index.ts'
import { CopyBaselines } from '../../../../src/features/files/process/copies/copy-baselines.ts'
import { FolderCopies } from '../../../../src/features/files/process/copies/folder-copies.ts'
import { HeldResults } from '../../../../src/features/files/process/copies/held-results.ts'
import { PrefetchedFiles } from '../../../../src/features/files/process/copies/prefetched-files.ts'
import { TaskFileStorage } from '../../../../src/features/files/process/copies/task-file-storage.ts'

let folder: string
let held: HeldResults
let kept: TaskFileStorage

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'populi-kept-'))
  held = new HeldResults(join(folder, 'held'))
  const copies = new FolderCopies(join(folder, 'workspaces'))
  kept = new TaskFileStorage(
    folder,
    copies,
    held,
    new PrefetchedFiles(join(folder, 'prefetched'), copies, new CopyBaselines(folder), held),
  )
})

afterEach(() => rmSync(folder, { recursive: true }))

function write(path: string, text = 'x'): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true })
  writeFileSync(join(folder, path), text)
}

function makeOld(path: string, ms: number): void {
  const at = (Date.now() - ms) / 1000
  utimesSync(join(folder, path), at, at)
}

function writeRecord(id: string, ...holders: string[]): void {
  const phase = holders.length > 0 ? 'in_use' : 'free'
  write(`workspaces/${id}/.populi/state`, JSON.stringify({ name: 'thesis', phase, holders }))
}

function writeCopy(id: string): void {
  writeRecord(id)
  write(`workspaces/${id}/thesis/notes.md`)
}

const exists = (path: string): boolean => existsSync(join(folder, path))

const NOTHING = {
  executions: [],
  folderIds: [],
  tasks: [],
  copiesMin: 0,
  clockSpans: [{ fromUnixMs: 0, toUnixMs: Date.now() }],
}

it('lists copies and results with their sizes', async () => {
  write('workspaces/desk-1/thesis/a/notes.md', 'x'.repeat(10_000))
  writeRecord('desk-1', '4711-3-key')
  write('held/4712-4-key/manifest')
  write('held/4712-4-key/tree/model.pt')
  const { copies, results, disk, roomBytes } = await kept.list({})
  expect(copies).toMatchObject([{ id: 'desk-1', name: 'thesis', files: 2, isTaken: true }])
  expect(copies[0]?.bytes).toBeGreaterThanOrEqual(10_000)
  expect(results).toMatchObject([{ execution: '4712-4-key', files: 1 }])
  expect(results[0]?.leftMs).toBe(LIMITS.resultsKeptMs)
  expect(roomBytes).toBeGreaterThan(0)
  expect(roomBytes).toBeLessThanOrEqual(disk.totalBytes / 5)
})

it('names the repositories in the copies that it deletes', async () => {
  for (const id of ['desk-1', 'desk-2']) writeCopy(id)
  write('workspaces/desk-1/thesis/wiki/.git/HEAD')
  write('workspaces/desk-2/thesis/used/.git/HEAD')
  const { repositories } = await kept.cleanUp({ ...NOTHING, folderIds: ['desk-2'], copiesMin: 2 })
  expect(repositories).toEqual(['thesis/wiki/.git'])
})

it('a node that never had files keeps nothing', async () => {
  rmSync(folder, { recursive: true })
  expect(await kept.list({})).toMatchObject({ copies: [], results: [] })
})

it('keeps results whose date a full disk has left empty', async () => {
  write('held/1-1-a/manifest')
  write('held/1-1-a/until', '')
  await kept.cleanUp(NOTHING)
  expect(exists('held/1-1-a')).toBe(true)
})

it('deletes results that nobody has fetched in time, and not the others', async () => {
  for (const id of ['1-1-a', '2-2-b', '3-3-c']) {
    write(`held/${id}/manifest`)
    write(`held/${id}/tree/model.pt`)
  }
  makeOld('held/1-1-a/manifest', LIMITS.resultsKeptMs + DAY_MS)
  for (const id of ['2-2-b', '3-3-c']) makeOld(`held/${id}/manifest`, LIMITS.cancelledResultsKeptMs + DAY_MS)
  held.markCancelled('2-2-b')
  expect((await kept.cleanUp(NOTHING)).results.sort()).toEqual(['1-1-a', '2-2-b'])
  expect(['1-1-a', '2-2-b', '3-3-c'].map((id) => exists(`held/${id}`))).toEqual([false, false, true])
  expect(exists('deleted')).toBe(false)
})

it('makes room by the copy that has been unused longest, but not while a command runs in it', async () => {
  for (const id of ['taken', 'half', 'old', 'new']) writeCopy(id)
  for (const id of ['taken', 'lost']) writeRecord(id, id)
  for (const id of ['half', 'old', 'new']) write(`workspaces/${id}/.populi/placed`)
  makeOld('workspaces/old/.populi', 10_000)
  for (const id of ['taken', 'half']) makeOld(`workspaces/${id}/.populi`, 20_000)
  expect(
    await kept.cleanUp({ ...NOTHING, executions: ['taken'], folderIds: ['half'], copiesMin: 1 }),
  ).toMatchObject({ copies: 1 })
  const left = ['taken', 'half', 'old', 'new'].map((id) => exists(`workspaces/${id}`))
  expect(left).toEqual([true, true, false, true])
  // The execution of this copy was lost together with its node, and its results are still in it.
  expect(exists('workspaces/lost')).toBe(true)
})

it('deletes the descriptions of sent folders whose tasks are over', async () => {
  for (const id of ['1', '2', '3']) write(`sent/${id}/manifest`)
  for (const id of ['1', '2']) makeOld(`sent/${id}`, LIMITS.sentFolderUnknownMsMax + DAY_MS)
  await kept.cleanUp({ ...NOTHING, tasks: ['1'] })
  expect(['1', '2', '3'].map((id) => exists(`sent/${id}`))).toEqual([true, false, true])
})

it('deletes nothing that only the wall clock calls old', async () => {
  const paths = ['held/1-1-a/manifest', 'held/2-2-b/manifest', 'sent/1', 'checkpoints/1', 'copies/a']
  for (const path of paths) write(path)
  for (const path of paths) makeOld(path, 3000 * DAY_MS)
  held.markCancelled('2-2-b')
  await kept.cleanUp({ ...NOTHING, clockSpans: [{ fromUnixMs: Date.now() - 60_000, toUnixMs: Date.now() }] })
  expect(paths.filter(exists)).toEqual(paths)
})
