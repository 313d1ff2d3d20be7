/**
 * `bench files`: how long a folder takes to another machine, or to find out that it is there already. The peer is rsync over ssh, which reaches this
 * machine over loopback like our files processes.
 */
import { execFileSync } from 'node:child_process'
import { randomFillSync } from 'node:crypto'
import { closeSync, mkdirSync, openSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as rest } from 'node:timers/promises'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { type FileEnds, PopuliEnds, RsyncEnds } from './file-ends.ts'
import type { FILES_ROWS } from './options.ts'
import { SshServer } from './ssh-server.ts'
import { median, rounded } from './stats.ts'

const GIB = 1024 ** 3
const WRITE_BYTES = 16 * 1024 ** 2
const FILES_IN_FOLDER = 100
/** Source code and texts: 4 KiB on average. */
const SMALL_BYTES_MAX = 8192
/** Files that were changed within the last two seconds are compared by their content, so a change rests for this long. */
export const REST_MS = 2500

interface Case {
  readonly name: (typeof FILES_ROWS)[number]
  readonly what: string
  /** Makes the folder. @param part the part of the usual size, from 0 to 1. */
  readonly make: (folder: string, part: number) => void
  /** What changes before each transfer to a place that has the folder already. Without it, each transfer has a new place. */
  readonly change?: (folder: string) => void
  /** Short transfers get more rounds, because other programs on the machine disturb them more. */
  readonly isShort?: boolean
  readonly way?: 'copy' | 'dataset'
  /** It takes so long that it runs only if `--rows` names it. */
  readonly isOnRequest?: boolean
}

const SHORT_ROUNDS = 5

const CASES: readonly Case[] = [
  {
    name: 'smallFiles',
    what: '10,000 small files',
    make: (folder, part) => writeSmallFiles(folder, 10_000 * part),
  },
  {
    name: 'largeFile',
    what: 'one file of 4 GiB',
    make: (folder, part) => writeLargeFile(folder, 4 * GIB * part),
  },
  {
    name: 'unchanged',
    what: 'nothing changed among 100,000 files',
    make: (folder, part) => writeSmallFiles(folder, 100_000 * part),
    change: () => undefined,
    isShort: true,
  },
  {
    name: 'oneByte',
    what: 'one changed byte in 1 GiB',
    make: (folder, part) => writeLargeFile(folder, GIB * part),
    change: changeByte,
  },
  {
    name: 'copyAgain',
    what: 'cp of 25,000 unchanged files',
    make: (folder, part) => writeSmallFiles(folder, 25_000 * part),
    change: () => undefined,
    way: 'copy',
  },
  ...listDatasetCases('dataset', 100_000),
  ...listDatasetCases('datasetMillion', 1_000_000).map((one) => ({ ...one, isOnRequest: true })),
]

function listDatasetCases(name: 'dataset' | 'datasetMillion', count: number): Case[] {
  const what = `data set of ${count.toLocaleString('en')} files`
  const make: Case['make'] = (folder, part) => writeSmallFiles(folder, count * part)
  return [
    { name, what, make, way: 'dataset' },
    { name: `${name}Again`, what: `unchanged ${what}`, make, way: 'dataset', change: () => undefined },
  ]
}

type Statistics = Record<Case['name'], number>

export async function reportFiles({ options, folder, say, started }: Bench): Promise<Report> {
  const ours = await started(new PopuliEnds(join(folder, 'populi')))
  const version = options.peer === undefined ? undefined : rsyncVersion()
  const ssh = version === undefined ? undefined : await started(new SshServer(folder))
  const peers = ssh
    ? [new RsyncEnds(join(folder, 'rsync'), ssh), new RsyncEnds(join(folder, 'fsync'), ssh, '--fsync')]
    : []
  const [own, plain, fsync] = [{} as Statistics, {} as Statistics, {} as Statistics]
  const cases = CASES.filter(({ name, isOnRequest }) => options.rows?.includes(name) ?? !isOnRequest)
  for (const one of cases) {
    const source = join(folder, one.name)
    mkdirSync(source)
    one.make(source, options.percent / 100)
    const rounds = options.rounds * (one.isShort === true ? SHORT_ROUNDS : 1)
    // Syncing each file of a data set would take hours.
    const times = await measure(one, source, [ours, ...peers.slice(0, one.way === 'dataset' ? 1 : 2)], rounds)
    const [ownMs = 0, plainMs = 0, fsyncMs] = times.map((all) => rounded(median(all), 0))
    own[one.name] = ownMs
    plain[one.name] = plainMs
    if (fsyncMs !== undefined) fsync[one.name] = fsyncMs
    say(
      `${one.what.padEnd(40)} populi ${ownMs} ms${ssh ? `   rsync ${plainMs} ms` : ''}${fsyncMs ? `   rsync --fsync ${fsyncMs} ms` : ''}`,
    )
  }
  if (ssh === undefined) return { ours: own, peer: null, ratio: null }
  const ratioTo = (peer: Statistics) =>
    Object.fromEntries(
      cases.flatMap(({ name }) => (name in peer ? [[name, rounded(own[name] / peer[name])]] : [])),
    )
  return {
    ours: own,
    peer: { name: 'rsync', version, ...plain, fsync },
    ratio: { ...ratioTo(plain), toFsync: ratioTo(fsync) },
  }
}

/** @returns the times of each contestant in milliseconds. The first round does not count: it fills the caches and compiles the programs. */
async function measure(
  { name, change, way }: Case,
  source: string,
  contestants: readonly FileEnds[],
  rounds: number,
): Promise<readonly (readonly number[])[]> {
  const times = contestants.map((): number[] => [])
  for (let round = 0; round <= rounds; round += 1) {
    const place = change === undefined ? `${name}-${round}` : name
    if (round > 0) change?.(source)
    await rest(REST_MS)
    // The one that comes after the rest changes, too.
    const order = [...contestants.entries()]
    if (round % 2 === 1) order.reverse()
    for (const [index, contestant] of order) {
      // Nobody pays for what another one has written.
      syncFileSystem(source)
      const from = performance.now()
      await contestant[way ?? 'transfer'](source, place)
      if (round > 0) times[index]?.push(performance.now() - from)
      if (change === undefined || round === rounds) await contestant.remove(place)
    }
  }
  return times
}

/** Writes back what the file system of `folder` has in the page cache. */
export const syncFileSystem = (folder: string): void => void execFileSync('sync', ['--file-system', folder])

export function writeSmallFiles(folder: string, count: number): void {
  const content = randomFillSync(Buffer.allocUnsafe(2 * SMALL_BYTES_MAX))
  for (let index = 0; index < count; index += 1) {
    const inside = join(folder, `folder-${Math.floor(index / FILES_IN_FOLDER)}`)
    if (index % FILES_IN_FOLDER === 0) mkdirSync(inside)
    // A prime number spreads the sizes and the contents.
    const at = (index * 7919) % SMALL_BYTES_MAX
    writeFileSync(join(inside, `file-${index}.txt`), content.subarray(at, 2 * at + 1))
  }
}

const writeLargeFile = (folder: string, bytes: number): void => appendRandom(join(folder, 'large.bin'), bytes)

export function appendRandom(path: string, bytes: number): void {
  const file = openSync(path, 'a')
  const content = Buffer.allocUnsafe(WRITE_BYTES)
  for (let left = Math.round(bytes); left > 0; left -= WRITE_BYTES)
    writeSync(file, randomFillSync(content), 0, Math.min(left, WRITE_BYTES))
  closeSync(file)
}

let changes = 0

function changeByte(folder: string): void {
  const file = openSync(join(folder, 'large.bin'), 'r+')
  changes += 1
  writeSync(file, Buffer.of(changes), 0, 1, changes * 4096)
  closeSync(file)
}

export function rsyncVersion(): string {
  try {
    const told = execFileSync('rsync', ['--version'], { encoding: 'utf8' })
    return /version (\S+)/.exec(told)?.[1] ?? 'unknown'
  } catch {
    throw new BenchFailure('rsync is not installed; on Debian, it is in the package rsync')
  }
}
