/** `populi backup` and `populi restore` with real files and stores, for a mesh of one stopped machine. */

import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { AuthorityStateMachine } from '../../../src/authority/index.ts'
import { inviteFormat } from '../../../src/authority/rows.ts'
import { encode, unixMs } from '../../../src/base/index.ts'
import { type BackupMeshState, fingerprintMeshState } from '../../../src/features/backup/file/contents.ts'
import { type Backup, readBackup } from '../../../src/features/backup/file/index.ts'
import { planRestore } from '../../../src/features/backup/node/restore.ts'
import { initNode } from '../../../src/library/index.ts'
import { DATA_FORMAT, openStores } from '../../../src/store/index.ts'
import { cli, type Setup } from '../../cli/support.ts'
import { FakeControl } from '../../node/control/fake-control.ts'

const PHRASE = 'café tiger maple canoe'
const PIPED = ['--passphrase-file', '-']
const control = new FakeControl()
let folder: string
let backup: Backup

const at = (...names: string[]): string => join(folder, ...names)
const call = (argv: readonly string[], setup: Setup = {}) =>
  cli(['--data-dir', at('desk'), ...argv], { control, cwd: folder, stdin: [PHRASE], ...setup })
const typing = (...stdin: string[]): Setup => ({ stdin, isStdinTerminal: true, columns: 100 })

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-backup-'))
  const { peerId, nodeId, scopeId } = await initNode({
    dataDir: at('desk'),
    nodeId: 'desk',
    settings: { labels: 'photos' },
  })
  const madeUnixMs = unixMs(Date.now())
  const invite = { inviteId: 'open', derivedKey: new Uint8Array(32), expiresUnixMs: madeUnixMs }
  const mesh: BackupMeshState = {
    scopeId,
    madeUnixMs,
    rootPublicKey: new Uint8Array(32),
    term: 3,
    index: 70,
    ttlMs: 90_000,
    others: [],
    orders: [],
    records: [['invite/open', inviteFormat.encode(invite)]],
    self: { peer: peerId, node: nodeId, addresses: [], isAdmin: true, isVoter: true },
  }
  control.backup = (_, report) => report({ type: 'output', stream: 'stdout', chunk: encode(mesh) })
  await writeFile(at('mesh.backup'), 'populi backup\nof yesterday')
  const { err } = await call(['backup', 'mesh.backup'], typing(`oops\x15${PHRASE}x\x7f\r`, `${PHRASE}\r`))
  expect(err).toBe('Passphrase for the backup: \r\nThe same again: \r\n')
  backup = await readBackup(at('mesh.backup'), async () => PHRASE)
})

afterAll(() => rm(folder, { recursive: true }))

it('only the owner can read a backup, and it shows neither the key nor the settings', async () => {
  const bytes = await readFile(at('mesh.backup'))
  expect((await stat(at('mesh.backup'))).mode & 0o777).toBe(0o600)
  expect([bytes.includes(await readFile(at('desk', 'identity.key'))), bytes.includes('photos')]).toEqual([
    false,
    false,
  ])
})

it('a passphrase from a UTF-16 file with CRLF and a separate accent opens it', async () => {
  await writeFile(at('phrase'), `\uFEFF${PHRASE.normalize('NFD')}\r\nlogin: me\r\n`, 'utf16le')
  const { out } = await call(['restore', '--check', 'mesh.backup', '--passphrase-file', 'phrase'])
  expect(out).toContain(`rows    1: invite 1\ndigest  ${backup.summary.digest}\n`)
})

it.each<[string, string[], Setup]>([
  ['the passphrase is missing', ['backup', 'new'], {}],
  ['the passphrase is empty', ['backup', 'new', ...PIPED], { stdin: ['\n'] }],
  ['needs at least 12 characters', ['backup', 'new', ...PIPED], { stdin: ['tiger'] }],
  ['is longer than', ['backup', 'new', ...PIPED], { stdin: [PHRASE.repeat(200)] }],
  ['was not the same both times', ['backup', 'new'], typing(`${PHRASE}\r${PHRASE}s\r`)],
  ['cancelled', ['backup', 'new'], typing('tiger\x03')],
  ['there is no such file', ['backup', 'new', '--passphrase-file', PHRASE], {}],
  ['a folder that exists', ['backup', 'new/file', ...PIPED], {}],
  ['it is a folder', ['backup', 'desk', ...PIPED], {}],
  ['a new file or an earlier backup', ['backup', 'desk/populi.toml', ...PIPED], {}],
  ['it contains something else', ['restore', 'desk/populi.toml', ...PIPED], {}],
  ['the passphrase does not open', ['restore', 'mesh.backup', ...PIPED], { stdin: ['tiger'] }],
  ['--yes as well', ['restore', 'mesh.backup', '--data-dir', 'new', ...PIPED], {}],
])('a refusal says "%s", makes nothing, and does not repeat the passphrase', async (text, argv, setup) => {
  const { code, err } = await call(argv, setup)
  expect(err).toContain(text)
  expect([code > 0, err.includes('tiger'), existsSync(at('new'))]).toEqual([true, false, false])
})

it('a file that was cut or changed counts as damaged, whatever the passphrase', async () => {
  const bytes = await readFile(at('mesh.backup'))
  for (const broken of [
    bytes.subarray(0, 20),
    bytes.subarray(0, -1),
    bytes.map((byte, place) => (place === 99 ? ~byte : byte)),
  ]) {
    await writeFile(at('broken'), broken)
    expect(await call(['restore', 'broken'])).toMatchObject({
      code: 6,
      err: expect.stringContaining('damaged'),
    })
  }
})

it('the digest depends on each key, value and order, and not on the sequence of the rows', () => {
  const digest = (rows: Record<string, string>, orders: BackupMeshState['orders'] = []): string =>
    fingerprintMeshState({
      records: Object.entries(rows).map(([key, value]) => [key, Buffer.from(value)]),
      orders,
    }).digest
  const order = { statement: Buffer.of(1), signature: Buffer.of(2) }
  expect(digest({ 't/a': '1', 't/b': '2' })).toBe(digest({ 't/b': '2', 't/a': '1' }))
  const all = [
    digest({ 't/a': 'b' }),
    digest({ 't/a': 'c' }),
    digest({ 't/ab': '' }),
    digest({ 't/a': 'b' }, [order]),
  ]
  expect(new Set(all).size).toBe(all.length)
})

it('a restored store waits for unknown leases, has no open invite, and keeps new settings', async () => {
  await mkdir(at('second'), { mode: 0o700 })
  await writeFile(at('second', 'populi.toml'), '# new\n')
  await (await planRestore(at('second'), backup)).carryOut()
  const stores = await openStores(at('second', 'db'), { create: false })
  const machine = new AuthorityStateMachine(await stores.state.load())
  await stores.close()
  expect(machine.takeoverWait).toMatchObject({ ttlMs: 90_000 })
  expect(machine.appliedIndex).toBeGreaterThan(backup.mesh.madeUnixMs)
  expect([...(stores.meta.get('ended-invites') ?? [])]).toEqual([...encode(['open'])])
  expect(await readFile(at('second', 'populi.toml'), 'utf8')).toBe('# new\n')
})

it('a backup of a newer version is refused, and no folder is made', async () => {
  const body = (await readFile(at('mesh.backup'))).subarray(0, -32)
  body['populi backup\n'.length] = DATA_FORMAT + 1
  await writeFile(at('newer.backup'), Buffer.concat([body, createHash('sha256').update(body).digest()]))
  const { code, err } = await call(['--data-dir', at('newer'), 'restore', 'newer.backup', '--yes', ...PIPED])
  expect([code, err]).toEqual([4, expect.stringContaining('a newer version of populi made the backup')])
  expect(existsSync(at('newer'))).toBe(false)
})

it('a restore with another digest leaves the folder empty', async () => {
  const { carryOut } = await planRestore(at('third'), { ...backup, mesh: { ...backup.mesh, records: [] } })
  await expect(carryOut()).rejects.toMatchObject({ code: 'backup.damaged' })
  expect(await readdir(at('third'))).toEqual([])
})

it.each<[string, string, Partial<BackupMeshState>]>([
  ['backup.folder_used', 'desk', {}],
  ['backup.clock_behind', 'new', { madeUnixMs: unixMs(Date.now() + 30 * 86_400_000) }],
])('a restore is refused with %s', async (code, name, changed) => {
  await expect(
    planRestore(at(name), { ...backup, mesh: { ...backup.mesh, ...changed } }),
  ).rejects.toMatchObject({ code })
})
