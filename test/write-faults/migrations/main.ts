/** `npm run faults:migrations`: see docs/internals/simulations.md. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { isInside, runInside } from '../../../bootstrap/drill/isolation.ts'
import { becomes, until } from '../../../bootstrap/drill/waiting.ts'
import { compilePreload, DiskCalls } from '../../../bootstrap/testbeds/power/disk-calls.ts'
import { LoopDisk } from '../../../bootstrap/testbeds/power/loop-disk.ts'
import {
  bundleRelease,
  modulesFor,
  unpackProgram,
} from '../../../bootstrap/testbeds/released/released-program.ts'
import { RELEASES, type Release } from '../../../bootstrap/testbeds/released/releases.ts'
import { type Contents, listLost, readFiles, readStores } from './contents.ts'
import { migrate } from './migrate.ts'
import { MACHINES, storeReleasedData } from './released-data.ts'

/** A call `fails` once, or the process is `killed` in it. A `cut` loses all that is not synced, and `names` only the content of files. */
const WAYS = ['fails', 'killed', 'cut', 'names'] as const
type Way = (typeof WAYS)[number]

/** No migration makes this many calls. */
const NEVER = 1_000_000
const RUN_MS_MAX = 120_000

const print = (line: string) => process.stdout.write(`${line}\n`)
const string = { type: 'string' } as const
const { values } = parseArgs({
  options: {
    release: string,
    machine: string,
    way: string,
    at: string,
    every: string,
    seed: string,
    'without-sync': string,
  },
})
const isAsked = (asked: string | undefined, name: string): boolean => asked?.split(',').includes(name) ?? true

const releases = RELEASES.filter(({ version }) => isAsked(values.release, version))

if (!isInside()) {
  // There is no network inside.
  for (const { commit } of releases) await modulesFor(commit)
  process.exit(await runInside())
}
execFileSync('ip', ['link', 'set', 'lo', 'up'])

const folder = mkdtempSync(join(tmpdir(), 'populi-migrations-'))
const image = join(folder, 'image')
const released = join(folder, 'released-image')
const disk = new LoopDisk(image, join(folder, 'disk'))
const preload = {
  library: join(folder, 'disk-calls.so'),
  root: disk.path,
  withoutSync: values['without-sync'],
}
const counts = { runs: 0, failed: 0 }
let turn = Number(values.seed ?? 1)

/** The guardians of killed nodes end a moment later. */
const unmount = () =>
  until('the disk is unmounted', RUN_MS_MAX, () =>
    disk.unmount().then(
      () => true,
      () => false,
    ),
  )

/** Only a copy of the whole disk keeps the inodes and times by which a node knows its files. */
const copyImage = (from: string, to: string) => execFileSync('cp', ['--sparse=always', from, to])

/** Migrates with one fault. After the last call, a power cut still follows. */
async function migrateWithFault(dataDir: string, nowUnixMs: number, way: Way, at: number) {
  const calls = new DiskCalls(join(folder, 'calls'), { ...preload, fails: way === 'fails' })
  calls.holdAt(at)
  const args = ['--no-warnings', join(import.meta.dirname, 'migrate.ts'), dataDir, `${nowUnixMs}`]
  const child = spawn(process.execPath, args, { env: { ...process.env, ...calls.env } })
  const closed = once(child, 'close')
  const errors = text(child.stderr)
  const hasStopped = await becomes(
    () => child.exitCode !== null || (way !== 'fails' && calls.held !== undefined),
    RUN_MS_MAX,
  )
  if (way === 'names') disk.commitJournal()
  if (way === 'names' || way === 'cut') disk.cutPower()
  child.kill('SIGKILL')
  await closed
  if (!hasStopped) throw new Error('the migration is stuck')
  if (calls.held === undefined && child.exitCode !== 0) throw new Error(await errors)
  return { call: calls.held ?? 'after the last call', count: at - calls.left }
}

async function play(machine: string, nowUnixMs: number, way: Way, at: number) {
  const dataDir = join(disk.path, machine)
  copyImage(released, image)
  await disk.mount()
  try {
    const fault = await migrateWithFault(dataDir, nowUnixMs, way, at)
    await unmount()
    await disk.mount()
    const read = async (): Promise<Contents> => {
      const stores = await migrate(dataDir, nowUnixMs)
      const records = await readStores(stores).finally(() => stores.close())
      return new Map([...records, ...readFiles(disk.path)])
    }
    return { ...fault, contents: await read().catch((thrown: unknown) => String(thrown)) }
  } finally {
    await unmount()
  }
}

async function search({ version }: Release, machine: string): Promise<void> {
  const nowUnixMs = Date.now()
  const { count, contents: wanted } = await play(machine, nowUnixMs, 'killed', NEVER)
  if (typeof wanted === 'string') throw new Error(wanted)
  print(`${version} ${machine}: ${count} calls, ${wanted.size} files and records`)
  for (const way of WAYS.filter((one) => isAsked(values.way, one)))
    for (let at = 1; at <= count + 1; at++) {
      if (!isAsked(values.at, `${at}`) || turn++ % Number(values.every ?? 1) !== 0) continue
      const { call, contents } = await play(machine, nowUnixMs, way, at > count ? NEVER : at)
      const lost = typeof contents === 'string' ? [contents] : listLost(wanted, contents)
      counts.runs += 1
      if (lost.length === 0) continue
      counts.failed += 1
      print(`--release ${version} --machine ${machine} --way ${way} --at ${at} (${call}): ${lost.join('; ')}`)
    }
}

try {
  await compilePreload(preload.library)
  for (const release of releases) {
    const sources = join(folder, release.version)
    mkdirSync(sources)
    await unpackProgram(release, sources)
    const program = await bundleRelease(sources)
    rmSync(image, { force: true })
    await disk.create()
    await storeReleasedData(release, program, disk.path)
    await unmount()
    copyImage(image, released)
    for (const machine of MACHINES) if (isAsked(values.machine, machine)) await search(release, machine)
  }
} finally {
  // The disk is still mounted if a release has failed to store its data.
  spawnSync('umount', ['--lazy', disk.path])
  rmSync(folder, { recursive: true, force: true })
}
print(`${counts.runs} runs, ${counts.failed} failed`)
process.exit(counts.runs > 0 && counts.failed === 0 ? 0 : 1)
