import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  type AtomicFileMover,
  DiskFileMover,
} from '../../../../src/features/files/process/placing/file-mover.ts'
import {
  type PlaceResultsRequest,
  placeDownloadedResults,
} from '../../../../src/features/files/process/placing/placement.ts'
import type { SentEntry } from '../../../../src/features/files/process/placing/versions.ts'
import { walk } from '../../../../src/features/files/process/walk.ts'

let space: string
let rounds = 0

beforeAll(() => {
  space = mkdtempSync(join(tmpdir(), 'populi-home-'))
})
afterAll(() => rmSync(space, { recursive: true }))
afterEach(() => vi.restoreAllMocks())

/** The content of each file by its path. */
type Files = Readonly<Record<string, string>>

interface Versions {
  readonly sent: Files
  readonly here: Files
  readonly back: Files
  readonly deletes: boolean
  /** Whether the hashes of sent files are known, as for fresh ones. */
  readonly isHashed: boolean
}

function write(folder: string, files: Files): void {
  mkdirSync(folder, { recursive: true })
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
}

function read(folder: string): Files {
  const files = walk(folder).filter(({ kind }) => kind === 'file')
  return Object.fromEntries(files.map(({ path }) => [path, readFileSync(join(folder, path), 'utf8')]))
}

const isFolder = (path: string): boolean => existsSync(path) && lstatSync(path).isDirectory()

function remove(folder: string, path: string): void {
  unlinkSync(join(folder, path))
  for (let at = dirname(path); at !== '.' && readdirSync(join(folder, at)).length === 0; at = dirname(at))
    rmdirSync(join(folder, at))
}

/** Sends a folder, changes it, and fills the staging folder with what came back. */
function prepare({ sent, here, back, deletes, isHashed }: Versions): PlaceResultsRequest {
  const folder = join(space, `${rounds}`, 'project')
  const staging = join(space, `${rounds++}`, 'staging')
  write(folder, sent)
  // A scan hashes every file that is so young that an edit could keep its time.
  for (const path of isHashed ? [] : Object.keys(sent)) utimesSync(join(folder, path), 1e9, 1e9)
  const entries = walk(folder).map((entry): SentEntry => {
    if (entry.kind !== 'file') return entry
    const sha256 = createHash('sha256')
      .update(sent[entry.path] ?? '')
      .digest('hex')
    return { ...entry, isFresh: isHashed, ...(isHashed ? { sha256 } : {}) }
  })
  for (const path of Object.keys(sent)) if (!(path in here)) remove(folder, path)
  write(folder, Object.fromEntries(Object.entries(here).filter(([path, text]) => sent[path] !== text)))
  write(staging, Object.fromEntries(Object.entries(back).filter(([path, text]) => sent[path] !== text)))
  return {
    folder,
    staging,
    entries: walk(staging),
    sent: new Map(entries.map((entry) => [entry.path, entry])),
    deleted: Object.keys(sent).filter((path) => !(path in back)),
    deletes,
    label: 'attic-98',
  }
}

/** Runs something before a certain step. */
function before(step: number, act: () => void, disk: AtomicFileMover = new DiskFileMover()): AtomicFileMover {
  let steps = 0
  const call = <Result>(work: () => Result): Result => {
    if (steps++ >= step) act()
    return work()
  }
  return {
    name: (from, to) => call(() => disk.name(from, to)),
    exchange: (a, b) => call(() => disk.exchange(a, b)),
    move: (from, to) => call(() => disk.move(from, to)),
    remove: (path) => call(() => disk.remove(path)),
    makeFolder: (path) => call(() => disk.makeFolder(path)),
  }
}

const interruption = new Error('the process was killed')
function placeInterrupted(request: PlaceResultsRequest, step: number, disk: AtomicFileMover): void {
  const kill = () => {
    throw interruption
  }
  const killed = before(step, kill, disk)
  try {
    placeDownloadedResults(request, killed)
  } catch (thrown) {
    if (thrown !== interruption) throw thrown
  }
}

/** Some disks have no hard links, and some cannot exchange names. */
class PlainDisk extends DiskFileMover {
  constructor() {
    super(() => 'ENOSYS')
  }

  override name(from: string, to: string): 'taken' | 'moved' {
    if (existsSync(to)) return 'taken'
    renameSync(from, to)
    return 'moved'
  }
}

const PATHS = ['log', 'notes.md', 'runs', 'runs/7', 'runs/7/loss.csv']
const text = fc.constantFrom('', 'a', 'ab', 'abc', 'b', 'bc', 'x')
const files = fc
  .dictionary(fc.constantFrom(...PATHS), text, { noNullPrototype: true })
  // A name cannot be a file and a folder in one version, but in two.
  .map((all) => {
    const paths = Object.keys(all)
    return Object.fromEntries(
      Object.entries(all).filter(([path]) => !paths.some((other) => other.startsWith(`${path}/`))),
    )
  })
const versions: fc.Arbitrary<Versions> = fc.record({
  sent: files,
  here: files,
  back: files,
  deletes: fc.boolean(),
  isHashed: fc.boolean(),
})

/** Texts that are neither the content of a file, nor its beginning. */
const lost = (texts: readonly string[], folder: string): string[] => {
  const there = Object.values(read(folder))
  return texts.filter((text) => !there.some((content) => content.startsWith(text)))
}

/** Each run makes some real folders. */
const RUNS = { numRuns: 60 }

describe('whatever the three versions of the files are', () => {
  const realNow = Date.now
  /** To the product, files of this test are fresh, or old. */
  const age = (isOld: boolean): void => {
    vi.spyOn(Date, 'now').mockImplementation(() => realNow() + (isOld ? 10_000 : 0))
  }

  test('nothing that was here is lost, and no result', async () => {
    await fc.assert(
      fc.property(versions, fc.boolean(), (versions, isOld) => {
        age(isOld)
        const request = prepare(versions)
        placeDownloadedResults(request)
        vi.restoreAllMocks()
        const { sent, here, back } = versions
        const own = Object.entries(here).filter(([path, text]) => sent[path] !== text)
        const results = Object.entries(back).filter(([path, text]) => sent[path] !== text)
        expect(
          lost(
            [...own, ...results].map(([, text]) => text),
            request.folder,
          ),
        ).toEqual([])
      }),
      RUNS,
    )
  })

  test('placing twice is placing once, also after an interruption at any step', async () => {
    await fc.assert(
      fc.property(
        versions,
        fc.nat(12),
        fc.boolean(),
        fc.boolean(),
        (versions, step, isFetchedAgain, isPlain) => {
          const disk = isPlain ? new PlainDisk() : new DiskFileMover()
          const whole = prepare(versions)
          // A repetition cannot tell that a file was missing before the first try.
          const place = (request: PlaceResultsRequest) => ({
            ...placeDownloadedResults(request, disk),
            recreated: [],
          })
          const home = place(whole)
          const files = read(whole.folder)
          const broken = prepare(versions)
          const staged = read(broken.staging)
          placeInterrupted(broken, step, disk)
          if (isFetchedAgain) write(broken.staging, staged)
          expect(place(broken)).toEqual(home)
          expect(read(broken.folder)).toEqual(files)
          expect(place(broken)).toEqual(home)
          expect(read(broken.folder)).toEqual(files)
        },
      ),
      RUNS,
    )
  })

  test('a file that is saved in that very moment is not lost', async () => {
    const saves = fc.constantFrom<(path: string) => void>(
      (path) => writeFileSync(path, 'saved'),
      (path) => {
        writeFileSync(`${path}~`, 'saved')
        renameSync(`${path}~`, path)
      },
    )
    await fc.assert(
      fc.property(
        versions,
        fc.nat(12),
        fc.constantFrom(...PATHS),
        saves,
        fc.boolean(),
        (versions, step, path, save, isOld) => {
          age(isOld)
          const request = prepare(versions)
          let isSaved = false
          const moves = before(step, () => {
            if (
              isSaved ||
              !isFolder(dirname(join(request.folder, path))) ||
              isFolder(join(request.folder, path))
            )
              return
            save(join(request.folder, path))
            isSaved = true
          })
          placeDownloadedResults(request, moves)
          vi.restoreAllMocks()
          expect(lost(isSaved ? ['saved'] : [], request.folder)).toEqual([])
        },
      ),
      RUNS,
    )
  })
})

describe('a file that comes home', () => {
  const place = (versions: Partial<Versions>, moves?: AtomicFileMover) => {
    const request = prepare({ sent: {}, here: {}, back: {}, deletes: false, isHashed: false, ...versions })
    return { ...request, home: placeDownloadedResults(request, moves) }
  }

  test('lies beside the one that was changed here, under a name that tells where it comes from', () => {
    const { folder, home } = place({
      sent: { 'notes.md': 'a' },
      here: { 'notes.md': 'my notes' },
      back: { 'notes.md': 'its notes' },
    })
    expect(read(folder)).toEqual({ 'notes.md': 'my notes', 'notes.from-attic-98.md': 'its notes' })
    expect(home).toMatchObject({
      files: 1,
      bytes: 9,
      names: ['notes.from-attic-98.md'],
      beside: [{ path: 'notes.md', as: 'notes.from-attic-98.md' }],
    })
  })

  test('is named before smaller ones', () => {
    const { home } = place({ back: { 'a.log': '1', 'b.log': '', 'runs/model.pt': 'weights' } })
    expect(home.names).toEqual(['runs/model.pt', 'a.log', 'b.log'])
  })

  test('that was deleted by the command stays, unless deletions were asked for', () => {
    const versions = { sent: { 'old/a': '1', b: '1' }, here: { 'old/a': '1', b: 'changed' } }
    const kept = place(versions)
    expect(read(kept.folder)).toEqual(versions.here)
    expect(kept.home.stayed).toEqual(['old/a', 'b'])
    const { folder, home } = place({ ...versions, deletes: true })
    expect(read(folder)).toEqual({ b: 'changed' })
    expect(existsSync(join(folder, 'old'))).toBe(false)
    expect(home.stayed).toEqual(['b'])
  })

  test('keeps the permissions of the file that it replaces, and can be made executable', () => {
    const request = prepare({
      sent: { run: '1' },
      here: { run: '1' },
      back: { run: '2' },
      deletes: false,
      isHashed: true,
    })
    chmodSync(join(request.folder, 'run'), 0o600)
    chmodSync(join(request.staging, 'run'), 0o755)
    placeDownloadedResults(request)
    expect(lstatSync(join(request.folder, 'run')).mode & 0o777).toBe(0o700)
  })

  test('goes to another disk when the user has linked a folder there', () => {
    const request = prepare({
      sent: {},
      here: {},
      back: { 'runs/a': 'new', 'runs/b': 'new' },
      deletes: false,
      isHashed: false,
    })
    const other = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'populi-other-'))
    onTestFinished(() => rmSync(other, { recursive: true }))
    write(other, { b: 'new' })
    symlinkSync(other, join(request.folder, 'runs'))
    expect(placeDownloadedResults(request)).toMatchObject({ files: 2, beside: [] })
    expect(read(other)).toEqual({ a: 'new', b: 'new' })
    expect(readdirSync(other)).toEqual(['a', 'b'])
    expect(read(request.staging)).toEqual({})
  })

  test('lies in a folder with another name when a file here has that of its folder', () => {
    const { folder, home } = place({ here: { runs: 'mine' }, back: { 'runs/7/a': '1' } })
    expect(read(folder)).toEqual({ runs: 'mine', 'runs.from-attic-98/7/a': '1' })
    expect(home.beside).toEqual([{ path: 'runs', as: 'runs.from-attic-98', because: 'unseen' }])
  })

  const failing = (code: string, isFailing: (path: string) => boolean): AtomicFileMover => {
    const disk = new DiskFileMover()
    const name = (from: string, to: string) => {
      if (isFailing(to)) throw Object.assign(new Error(code), { code })
      return disk.name(from, to)
    }
    return Object.assign(Object.create(disk), { name })
  }

  test('gets an escaped name on a disk that does not accept its own', () => {
    const { folder, home } = place(
      { back: { 'loss 12:30.csv': '1' } },
      failing('EINVAL', (path) => path.includes(':')),
    )
    expect(read(folder)).toEqual({ 'loss 12%3A30.csv': '1' })
    expect(home.beside).toEqual([{ path: 'loss 12:30.csv', as: 'loss 12%3A30.csv' }])
  })

  test('stays where it is when the disk is full, and the others are placed', () => {
    const request = prepare({
      sent: {},
      here: {},
      back: { a: '1', b: '2', c: '3' },
      deletes: false,
      isHashed: false,
    })
    const full = failing('ENOSPC', (path) => path.endsWith('/b'))
    expect(() => placeDownloadedResults(request, full)).toThrow(
      `cannot place ${request.folder}/b: the disk is full`,
    )
    expect([read(request.folder), read(request.staging)]).toEqual([{ a: '1', c: '3' }, { b: '2' }])
    expect(placeDownloadedResults(request).files).toBe(3)
    expect(read(request.folder)).toEqual({ a: '1', b: '2', c: '3' })
  })
})

describe('a folder that is empty here', () => {
  /** The results in `out` are made `agoMs` before now. */
  function prepareEmpty(agoMs: number, renew: (request: PlaceResultsRequest) => void): PlaceResultsRequest {
    const versions = { sent: { 'out/old': 'old' }, here: {}, back: { 'out/old': 'old', 'out/new': 'new' } }
    const request = prepare({ ...versions, deletes: false, isHashed: false })
    renew(request)
    return { ...request, entries: request.entries.map((one) => ({ ...one, ctimeMs: Date.now() - agoMs })) }
  }
  const byUser = ({ folder }: PlaceResultsRequest) => mkdirSync(join(folder, 'out'))
  const byEarlierResult = (request: PlaceResultsRequest) =>
    placeDownloadedResults({ ...request, entries: request.entries.filter(({ kind }) => kind === 'folder') })

  test.each([
    ['the user made it after the results', 60_000, byUser, 'out.from-attic-98/new'],
    ['the user made it before the results', -60_000, byUser, 'out/new'],
    ['an earlier result made it', 60_000, byEarlierResult, 'out/new'],
  ])('%s', (_, agoMs, renew, path) => {
    const request = prepareEmpty(agoMs, renew)
    placeDownloadedResults(request)
    expect(read(request.folder)).toEqual({ [path]: 'new' })
  })

  test('the old one was not uploaded, as when git ignores it', () => {
    const request = prepareEmpty(60_000, byUser)
    placeDownloadedResults({ ...request, sent: new Map() })
    expect(read(request.folder)).toEqual({ 'out.from-attic-98/new': 'new' })
  })
})
