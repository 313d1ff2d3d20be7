/** Promise P12 against its oracle. `HISTORIES=500` draws more, `FIRST_SEED` others, and `DISK=exfat` puts the projects there. */
import { join } from 'node:path'
import { it, onTestFinished } from 'vitest'
import { Random } from '../../src/base/index.ts'
import { untilConnected } from './support/conditions.ts'
import { FolderHistory } from './support/folder-history.ts'
import { type DiskKind, ForeignDisk } from './support/foreign-disks.ts'
import { TestMesh } from './support/mesh.ts'

const HISTORIES = Number(process.env['HISTORIES'] ?? 8)
const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
/** The histories of a round have a folder each, and share the mesh with its sleeps and reboots. */
const AT_ONCE = Math.min(HISTORIES, 20)
const ROUNDS = Array.from({ length: Math.ceil(HISTORIES / AT_ONCE) }, (_, at) => FIRST_SEED + at * AT_ONCE)
const DISK = process.env['DISK'] as DiskKind | undefined
const MACHINES = ['nas', 'desk', 'laptop']

it.each(ROUNDS)(
  '3 real nodes, seeds from %i: every command sees what the model says, and no result is lost or renamed in silence',
  async (first) => {
    const mesh = await TestMesh.form(MACHINES, { POPULI_LEASE_TTL_MS: '120000' })
    onTestFinished(() => mesh.end())
    const disk = DISK && new ForeignDisk(DISK, join(mesh.folder, 'disk'))
    onTestFinished(() => disk?.unmount())
    const histories = Array.from(
      { length: AT_ONCE },
      (_, at) => new FolderHistory(mesh, first + at, disk?.path),
    )
    const each = (step: (history: FolderHistory, seed: number) => Promise<void>) =>
      Promise.all(
        histories.map((history, at) =>
          step(history, first + at).catch((error: Error) => {
            error.message += `\nseed ${first + at}:\n${history.steps.join('\n')}`
            throw error
          }),
        ),
      )
    const reboot = async (name: string) => {
      await mesh.get(name).end('SIGKILL')
      await mesh.get(name).up()
      await untilConnected(mesh.nodes)
      await each((history) => history.rebooted(name))
    }
    const sleep = async () => {
      mesh.get('laptop').signal('SIGSTOP')
      await each((history) => history.whileAsleep())
      mesh.get('laptop').signal('SIGCONT')
      await untilConnected(mesh.nodes)
      await each((history) => history.settle())
    }
    const random = new Random(first)
    const faults = [
      sleep,
      () => each((history) => history.fail()),
      ...MACHINES.map((name) => () => reboot(name)),
    ]
    await each((history) => history.workInTurns())
    await each((history) => history.work(4))
    while (faults.length > 0) {
      await faults.splice(random.integer(0, faults.length - 1), 1)[0]?.()
      disk?.unmount()
      disk?.mount()
      await each(async (history, seed) => {
        await history.work(3)
        // Each history has two of the episodes, and the default seeds have all.
        for (const second of [0, 1])
          if ((seed + 2 * second) % 5 === faults.length) await history.episode(seed + 3 * second)
      })
    }
    await each((history) => history.end())
  },
  900_000,
)
