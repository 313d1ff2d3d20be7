/** The migration of `files`, on folders in the formats of past versions. It dies at each of its writes in turn, and runs again. */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { EMPTY_RECEIPT, encode, rangesOfTask, silentLogger, taskId } from '../../src/base/index.ts'
import { DatasetStore } from '../../src/features/datasets/node/store.ts'
import { encodeManifest, stampsToNumbers } from '../../src/features/files/core/index.ts'
import { FolderCopies } from '../../src/features/files/process/copies/folder-copies.ts'
import { HeldResults } from '../../src/features/files/process/copies/held-results.ts'
import { summarizeDataset } from '../../src/features/files/process/datasets/source.ts'
import { FolderSnapshotStore } from '../../src/features/files/process/store/store.ts'
import { TransferredTreeRecord } from '../../src/features/files/process/transfer/tree-record.ts'
import { walk } from '../../src/features/files/process/walk.ts'
import { migrateFiles } from '../../src/features/migrations/node/files/index.ts'
import { decodeJournalTasks, encodeTaskRows } from '../../src/task/array-list.ts'
import type { JournalRecord, JournalWrite } from '../../src/task/journal-store.ts'
import { Household } from '../features/files/process/household.ts'
import { write } from '../features/files/process/support.ts'
import { newRecord } from '../task/support.ts'
import { type DiskCall, diskUser } from './disk-calls.ts'

let journal: readonly JournalWrite[]
const submitterJournal = {
  load: async () => journal as readonly JournalRecord[],
  write: async (rows: readonly JournalWrite[]) => {
    diskUser.getStore()?.beforeCall({ name: 'journal', kind: 'grow', target: '' })
    journal = rows
  },
}
const doubles = (...numbers: number[]) => new Uint8Array(Float64Array.from(numbers).buffer)
const read = (...names: string[]) => readFileSync(join(...names), 'utf8')

/** A snapshot of version 0.3 of a folder with one file, whose content lies in the middle of a pack. */
function writePackedSnapshot(root: string, folder: string, text: string) {
  const manifest = encodeManifest(walk(folder).filter(({ path }) => path === 'config'))
  write(root, {
    'sent/7/manifest': encode({ folder, manifest, deleted: [], hashes: [] }),
    'snapshots/of/7/index': encode({ manifest, packs: [['pack', text.length + 3]], places: doubles(1, 2) }),
    'snapshots/of/7/pack': `..${text}.`,
  })
}

interface Scene {
  readonly machine: 'desk' | 'attic' | 'nas'
  /** Writes the old data. @returns a check of the migrated data. */
  arrange(mesh: Household, root: string): () => Promise<void> | void
}

const SCENES: Record<string, Scene> = {
  'a queued task of 0.3 gets its snapshot': {
    machine: 'desk',
    arrange(mesh, root) {
      write(mesh.folder, { config: 'submitted' })
      writePackedSnapshot(root, mesh.folder, 'submitted')
      write(mesh.folder, { config: 'edited' })
      return async () => {
        expect(read((await mesh.begin('attic', { task: '7' })).folder, 'config')).toBe('submitted')
        expect(existsSync(join(root, 'snapshots'))).toBe(false)
      }
    },
  },
  'the ignored results that 0.2 and 0.3 have placed are uploaded': {
    machine: 'desk',
    arrange(mesh, root) {
      const { folder } = mesh
      write(folder, { '.gitignore': 'runs', 'runs/a': 'a', 'runs/b': 'b', 'runs/mine': 'mine' })
      const numbers = doubles(...stampsToNumbers(lstatSync(join(folder, 'runs/b'))), 0, 0, 0, 0, 5, 0)
      write(root, {
        'results/a': encode({ folder, results: walk(folder).filter(({ path }) => path === 'runs/a') }),
        'results/b': encode({ folder, paths: 'runs/b', numbers, nodes: ['attic'] }),
      })
      return async () => {
        await mesh.run('attic', (copy) => expect(readdirSync(join(copy, 'runs'))).toEqual(['a', 'b']))
        expect(await mesh.call('desk', 'findMaker', { path: join(folder, 'runs/b') })).toMatchObject({
          task: '5',
        })
      }
    },
  },
  'the request of a past task of 0.7 keeps its options': {
    machine: 'desk',
    arrange(mesh, root) {
      const { submissions, database } = new FolderSnapshotStore(root)
      const request = { argv: ['true'], demand: { resources: { extra: { live: ['log'] } } } }
      const tree = { folder: mesh.folder, entries: [], manifest: encodeManifest([]), deleted: [] }
      submissions.add('7', 0, JSON.stringify(request), tree)
      database.close()
      return async () => {
        const stored = await mesh.call('desk', 'readSubmission', { task: '7' })
        expect(JSON.parse(stored?.request ?? '')).toEqual({
          ...request,
          demand: { resources: { live: ['log'] } },
        })
      }
    },
  },
  'a keeper of 0.3 delivers its gathered results, and serves its snapshot': {
    machine: 'nas',
    arrange(mesh, root) {
      const copy = join(root, 'keeping/copy/tree/project')
      const uploaded = { config: 'submitted', 'runs/model': 'old', 'runs/gone': 'old', notes: 'old' }
      for (const folder of [mesh.folder, copy]) {
        write(folder, uploaded)
        for (const path of Object.keys(uploaded)) utimesSync(join(folder, path), 5000, 5000)
      }
      const agreed = walk(copy).map((one) => {
        const numbers = one.kind === 'file' ? [one.size, one.mtimeMs, ...stampsToNumbers(one)] : [0, 0]
        return [one.path, false, numbers, '']
      })
      write(root, { 'keeping/copy/base': encode({ name: 'project', agreed, uploaded: [] }) })
      writePackedSnapshot(root, copy, 'submitted')
      write(copy, { 'runs/model': 'trained', 'runs/new/loss': '0.1', notes: 'theirs' })
      rmSync(join(copy, 'runs/gone'))
      write(mesh.folder, { notes: 'ours' })
      const folder = { path: copy, deletes: false, home: { ...EMPTY_RECEIPT, state: 'home' } } as const
      journal = ['5', '6'].flatMap((id) => encodeTaskRows(newRecord({ taskId: taskId(id), folder }), true))
      const kept = join(root, 'kept-for/copy/project')
      return async () => {
        const download = (after?: string) =>
          mesh.served('nas', { kind: 'pending', copy: 'copy', after }, (from) =>
            mesh.call('desk', 'downloadPendingResult', {
              task: '7',
              folder: mesh.folder,
              from,
              label: 'nas',
              node: 'nas',
            }),
          )
        const fill = (task: string) =>
          mesh.served('nas', { kind: 'sent', task }, (from) =>
            mesh.call('attic', 'fill', { folderId: 'copy', name: 'project', execution: task, from }),
          )
        const records = decodeJournalTasks(await submitterJournal.load(), () => undefined)
        expect(records.map((one) => one.folder?.path)).toEqual([kept, kept])
        const first = await download()
        expect(await download((await download(first?.id))?.id)).toBeNull()
        for (const record of records)
          expect(
            await mesh.call('desk', 'readReceipt', {
              folder: mesh.folder,
              tasks: rangesOfTask({ taskId: record.taskId }),
            }),
          ).not.toBeNull()
        const files = walk(mesh.folder).filter(({ kind }) => kind === 'file')
        expect(Object.fromEntries(files.map(({ path }) => [path, read(mesh.folder, path)]))).toEqual({
          config: 'submitted',
          notes: 'ours',
          'notes.from-nas': 'theirs',
          // A size and a time are too little proof for a deletion.
          'runs/gone': 'old',
          'runs/model': 'trained',
          'runs/new/loss': '0.1',
        })
        expect(read((await fill('7')).folder, 'config')).toBe('submitted')
        await mesh.call('nas', 'scan', {
          kind: 'rescan',
          task: '8',
          folder: kept,
          also: [],
        })
        expect(read((await fill('8')).folder, 'runs/model')).toBe('trained')
        expect(existsSync(copy)).toBe(false)
      }
    },
  },
  'the copies of 0.5 and 0.6 keep their holders, and only a free one loses its link to a data set': {
    machine: 'attic',
    arrange(_, root) {
      const at = (id: string, path: string) => join(root, 'workspaces', id, path)
      for (const id of ['held', 'free']) {
        write(at(id, '.populi'), { name: 'thesis', filled: '', kept: 'set\0\0' })
        mkdirSync(at(id, 'thesis'))
        symlinkSync('/data/files/datasets/key.1/tree', at(id, 'thesis/set'))
      }
      write(at('held', '.populi'), { execution: 'first\nsecond' })
      const filledMs = lstatSync(at('held', '.populi/filled')).mtimeMs
      return () => {
        const { state } = new FolderCopies(join(root, 'workspaces')).get('second')
        expect(state).toEqual({ name: 'thesis', phase: 'in_use', holders: ['first', 'second'], filledMs })
        expect(readdirSync(at('held', '.populi'))).not.toContain('execution')
        expect(['held', 'free'].map((id) => readdirSync(at(id, 'thesis')))).toEqual([['set'], []])
      }
    },
  },
  'waiting results of 0.2 delete nothing in `.git`, and a file without blocks counts as damaged': {
    machine: 'attic',
    arrange(_, root) {
      const folder = join(root, 'held/7/tree')
      write(folder, { lost: '', zeros: Buffer.alloc(100_000) })
      truncateSync(join(folder, 'lost'), 100_000)
      const manifest = encodeManifest(walk(folder))
      write(root, {
        'held/7/manifest': encode({ folder, manifest, deleted: ['.git/HEAD', 'old'], hashes: [] }),
      })
      return () =>
        expect(new HeldResults(join(root, 'held')).get('7')).toMatchObject({
          deleted: ['old'],
          damaged: ['lost'],
        })
    },
  },
  'a data set of 0.6 gets its whole state': {
    machine: 'attic',
    arrange(_, root) {
      const version = join(root, 'datasets/key.1')
      write(version, { 'tree/rows': 'row' })
      const entries = walk(join(version, 'tree'))
      const summary = summarizeDataset(entries, join(version, 'tree'))
      write(version, {
        placed: TransferredTreeRecord.of('0'.repeat(64), encodeManifest(entries)).encode(),
        about: JSON.stringify({
          title: 'set',
          summary: { ...summary, state: summary.state.replace(/-.*/, '') },
        }),
      })
      return () => expect(new DatasetStore(join(root, 'datasets')).find('key')?.summary).toEqual(summary)
    },
  },
}

/** @returns whether it has made all its calls. */
async function migrateUntil(dataDir: string, callsMax: number): Promise<boolean> {
  let calls = 0
  const beforeCall = ({ kind }: DiskCall) => {
    if (kind === 'grow' || kind === 'change') calls += 1
    if (calls > callsMax) throw Object.assign(new Error('injected'), { code: 'EIO' })
  }
  const user = { beforeCall, isDiskFull: () => false, untilSynced: async () => undefined }
  await diskUser
    .run(user, () => migrateFiles({ dataDir, logger: silentLogger, stores: { submitterJournal } }))
    .catch((thrown: unknown) => {
      if (calls <= callsMax) throw thrown
    })
  return calls <= callsMax
}

test.each(Object.entries(SCENES))(
  '%s, wherever the migration has died',
  async (_, { machine, arrange }) => {
    for (let callsMax = 0, isWhole = false; !isWhole; callsMax++) {
      const mesh = new Household()
      const root = join(mesh.root, 'files')
      const check = arrange(mesh, root)
      isWhole = await migrateUntil(mesh.root, callsMax)
      expect(isWhole && callsMax === 0).toBe(false)
      await migrateUntil(mesh.root, Number.POSITIVE_INFINITY)
      mesh.restart(machine, root)
      await check()
    }
  },
  300_000,
)
