/** A transfer takes longer than the time between two saves. */
import { globSync, lstatSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { IncomingTreeTransfer } from '../../src/features/files/process/transfer/transfer.ts'
import { NIGHTLY } from '../nightly.ts'
import type { Command } from './commands.ts'
import { diskUser } from './disk-calls.ts'
import type { FilesProcess } from './files-process.ts'
import { User } from './user.ts'
import { World } from './world.ts'

const SAVE_EVERY_MS = 25_000
const TRANSFER_MS = 40_000
/** By then the worker has judged a save complete. */
const JUDGED_MS = 17_000
const NAMES = ['model', 'optimizer']

const content = (save: number) => JSON.stringify(Array(100).fill(`no ${String(save).padStart(3)}`))
const at = ({ spec }: Command, path: string) => join(spec.cwd ?? '', path)

function replace(command: Command, path: string, save: number) {
  command.write(`${path}.tmp`, content(save))
  renameSync(at(command, `${path}.tmp`), at(command, path))
}

const LAYOUTS = {
  'renamed into place': (command, save) => {
    for (const name of NAMES) replace(command, `ck/${name}`, save)
  },
  'rewritten in place': (command, save) => {
    for (const name of NAMES) command.write(`ck/${name}`, content(save))
  },
  'rewritten in place, in a known format': (command, save) => {
    for (const name of NAMES) command.write(`ck/${name}.json`, content(save))
  },
  'in folders of which only the last stays': (command, save) => {
    for (const name of NAMES) command.write(`ck/step-${save}/${name}`, content(save))
    rmSync(at(command, `ck/step-${save - 1}`), { recursive: true, force: true })
  },
  'in one file': (command, save) => replace(command, 'ck', save),
} satisfies Record<string, (command: Command, save: number) => void>
type Layout = keyof typeof LAYOUTS

/** The number of the one whole save that `pattern` matches, 0 if it matches nothing, or else `NaN`. */
function findSave(pattern: string, layout: Layout) {
  const files = globSync(pattern).filter((path) => lstatSync(path).isFile())
  const texts = files.map((path) => readFileSync(path, 'utf8'))
  const save = Number(texts[0]?.slice(5, 8) ?? 0)
  const isWhole = texts.length === (layout === 'in one file' ? 1 : NAMES.length)
  return texts.length === 0 || (isWhole && texts.every((text) => text === content(save))) ? save : Number.NaN
}

/** The laptop gets the list of a tree at once, and its content only later. */
function slowDownLink(world: World) {
  const { receive } = IncomingTreeTransfer.prototype
  const slow = vi.spyOn(IncomingTreeTransfer.prototype, 'receive')
  slow.mockImplementation(async function (this: IncomingTreeTransfer, files, options) {
    const { machine, running } = diskUser.getStore() as FilesProcess
    const call = [...running].find(([, { signal }]) => signal === this['running'].signal)
    if (machine === 'notebook' && files.length > 0 && call) {
      // Virtual time passes only while no call runs.
      running.delete(call[0])
      await new Promise((resolve) => world.time.after(TRANSFER_MS, () => resolve(running.set(...call))))
    }
    return receive.call(this, files, options)
  })
  onTestFinished(() => slow.mockRestore())
}

async function train(layout: Layout) {
  const world = new World(1)
  const user = new User(world)
  await world.start()
  onTestFinished(() => world.stop())
  slowDownLink(world)
  user.edit('train.py', '')
  const resumed: number[] = []
  const newest = { save: 0, atMs: 0 }
  const saveAndGoOn = (command: Command) => {
    Object.assign(newest, { save: newest.save + 1, atMs: world.time.now() })
    LAYOUTS[layout](command, newest.save)
    command.after(SAVE_EVERY_MS, () => saveAndGoOn(command))
  }
  const program = (command: Command) => {
    command.runsMs = 1e9
    if (newest.save === 0) saveAndGoOn(command)
    else resumed.push(findSave(at(command, '{ck,ck/*,ck/*/*}'), layout))
  }
  await user.submit('train', program, { folder: { checkpoint: 'ck' } })
  await world.until('the command runs', () => newest.save > 0)
  const stored = () =>
    findSave(`${world.root}/notebook/files/checkpoints/*/{complete/**,others/tree/ck}`, layout)
  return { world, newest, resumed, stored }
}

for (const layout of Object.keys(LAYOUTS) as Layout[]) {
  test(`2 nodes, saves ${layout}: they go on arriving over a slow link`, async () => {
    const { world, newest, stored } = await train(layout)
    const arrived = new Set<number>()
    while (newest.save < 10) {
      await world.time.run(5000)
      arrived.add(stored())
    }
    expect(arrived).not.toContain(Number.NaN)
    expect(arrived.size).toBeGreaterThan(3)
    expect(stored()).toBeGreaterThanOrEqual(6)
  })

  if (layout === 'in one file') continue
  for (let seconds = 7; seconds < 150; seconds += 15) {
    // Just after a save, before the first one has arrived and after that.
    const options = [52, 127].includes(seconds) ? {} : NIGHTLY
    test(
      `2 nodes, saves ${layout}: a crash after ${seconds} s resumes from a whole one`,
      options,
      async () => {
        const { world, newest, resumed, stored } = await train(layout)
        await world.time.run(seconds * 1000)
        const isJudged = world.time.now() - newest.atMs >= JUDGED_MS
        // Nothing but ten quiet seconds proves a file of an unknown format that was not renamed into place.
        const oldest = isJudged || /renamed|known format/.test(layout) ? newest.save : stored() || newest.save
        world.crash('desk')
        await world.until('the next attempt runs', () => resumed.length > 0, 600_000)
        expect(resumed[0]).toBeGreaterThanOrEqual(oldest)
      },
    )
  }
}
