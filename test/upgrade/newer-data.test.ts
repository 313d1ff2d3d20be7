/** What a later version has stored is refused, and stays byte for byte as it is. */
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { present } from '../../src/base/index.ts'
import { storePath } from '../../src/node/index.ts'
import { DATA_FORMAT, openStores } from '../../src/store/index.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const PASSPHRASE = 'tiger maple canoe violin\n'
const HASH_BYTES = 32

let released: ReleasedMachines
let desk: Machine
let backup: string

const sha256 = (bytes: Buffer): Buffer => createHash('sha256').update(bytes).digest()

const describeFiles = (folder: string): readonly string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => {
    const stats = statSync(join(folder, name))
    const hash = stats.isFile() ? sha256(readFileSync(join(folder, name))).toString('hex') : ''
    return `${name} ${stats.mode} ${stats.mtimeMs} ${hash}`
  })

const restore = (file: string): readonly string[] => ['restore', file, '--yes', '--passphrase-file', '-']

beforeAll(async () => {
  released = await ReleasedMachines.of(present(RELEASES.at(-1), 'a release'))
  desk = released.add('desk', TODAY)
  backup = join(released.folder, 'mesh.backup')
  await desk.cli(['init', '--node-id', 'desk'])
  await desk.up()
  await desk.cli(['run', '--', 'echo', 'kept'])
  await desk.cli(['backup', backup, '--passphrase-file', '-'], PASSPHRASE)
  await desk.end('SIGTERM')
  const path = storePath(desk.dataDir)
  const stores = await openStores(path, { create: false })
  await stores.setFormat(DATA_FORMAT + 1)
  await stores.close()
  writeFileSync(`${path}.format`, `${DATA_FORMAT + 1}\n`)
})

afterAll(() => released?.end())

it.each(['up', 'store check', 'store rejoin --force', 'init', 'restore'])(
  '`%s` refuses a data directory of a later version, and changes nothing in it',
  async (line) => {
    const before = describeFiles(desk.dataDir)
    const words = line === 'restore' ? restore(backup) : line.split(' ')
    const { code, out, err } = await desk.call([...words, '--json'], PASSPHRASE)
    expect([code === 0, out + err]).toEqual([false, expect.stringContaining('store.version')])
    expect(describeFiles(desk.dataDir)).toEqual(before)
  },
)

it('`restore` refuses a backup of a later version, and makes no data directory', async () => {
  const body = readFileSync(backup).subarray(0, -HASH_BYTES)
  body['populi backup\n'.length] = DATA_FORMAT + 1
  const later = join(released.folder, 'later.backup')
  const bytes = Buffer.concat([body, sha256(body)])
  writeFileSync(later, bytes)
  const fresh = released.add('new-disk', TODAY)
  const { code, out, err } = await fresh.call([...restore(later), '--json'], PASSPHRASE)
  expect([code === 0, out + err]).toEqual([false, expect.stringContaining('backup.too_new')])
  expect([existsSync(fresh.dataDir), readFileSync(later)]).toEqual([false, bytes])
})
