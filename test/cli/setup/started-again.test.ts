/** `populi up` on a machine that is set up, in each state in which a message advises it. The data directories are real. */
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import type { CliDeps } from '../../../src/cli/index.ts'
import { FEATURES } from '../../../src/features/index.ts'
import {
  checkInviteMatchesMesh,
  createInvite,
  loadIdentity,
  readMembership,
  SigningKey,
  writeLeftMeshMarker,
} from '../../../src/node/identity/index.ts'
import { archiveDataDir, initNode, saveSettingsFromFlags } from '../../../src/node/index.ts'
import { FakeControl } from '../../node/control/fake-control.ts'
import { FakeService, RUNNING } from '../service/fake-service.ts'
import { cli, type Ended, FakeNode, type Setup } from '../support.ts'

const TERMINAL: Setup = { columns: 200, isStdinTerminal: true }

let folder: string
let dataDir: string
let service: FakeService
let control: FakeControl
const start = vi.fn<CliDeps['start']>()

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'populi-up-'))
  dataDir = join(folder, 'data')
  await initNode({ dataDir, nodeId: 'desk', settings: { peerOn: 'eth0' } }, FEATURES)
  service = new FakeService({ state: 'stopped', dataDir })
  control = new FakeControl()
  start.mockReset().mockImplementation(async () => {
    const node = new FakeNode()
    node.end.resolve()
    return node
  })
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

function populi(words: readonly string[], setup: Setup = {}): Promise<Ended> {
  const deps: Partial<CliDeps> = {
    start,
    service,
    readMembership,
    checkOwnInvite: checkInviteMatchesMesh,
    keepSettings: async (path, settings) => saveSettingsFromFlags(path, settings, FEATURES),
    archiveDataDir: async (path) => archiveDataDir(path),
    ...setup.deps,
  }
  return cli([...words, '--data-dir', dataDir], {
    control,
    ...setup,
    env: { NO_COLOR: '1', ...setup.env },
    deps,
  })
}

const settings = (): string => readFileSync(join(dataDir, 'populi.toml'), 'utf8')

function notRunning(): void {
  const refuse = (): Promise<never> => Promise.reject(new CodedError('node.not_running', { path: dataDir }))
  Object.assign(control, { status: refuse, nodes: refuse, stop: refuse })
}

/** By default, an expired invite of the folder's own mesh. */
async function inviteFile(more: Partial<Parameters<typeof createInvite>[0]> = {}): Promise<string> {
  const { rootPublicKey } = await loadIdentity(dataDir, Date.now())
  const path = join(dataDir, 'invite')
  const urls = ['http://127.0.0.1:1']
  writeFileSync(
    path,
    createInvite({ rootPublicKey, hostKey: rootPublicKey, urls, ttlMs: 60_000, nowUnixMs: 0, ...more }).text,
  )
  return path
}

test.for(['stopped', 'failed', 'restarting', 'starting', 'stopping'] as const)(
  'on a terminal, `up` starts a service that is %s',
  async (state) => {
    service.view = { ...RUNNING, state, dataDir }
    const { code, out } = await populi(['up'], TERMINAL)
    expect([code, out, service.calls]).toEqual([
      0,
      'desk is up, and will be after every reboot.\n',
      ['restart'],
    ])
    expect(start).not.toHaveBeenCalled()
  },
)

test.for<readonly [string, readonly string[], Setup]>([
  ['without a terminal', [], {}],
  ['with standard input from a file', [], { columns: 200 }],
  ['with --json', ['--json'], TERMINAL],
  ['with --no-service', ['--no-service'], TERMINAL],
])('%s, the node runs in the foreground although a service is installed', async ([, words, setup]) => {
  expect(await populi(['up', ...words], setup)).toMatchObject({ code: 0, err: '' })
  expect([start.mock.calls.length, service.calls]).toEqual([1, []])
})

test('a node that runs is not started again, whoever has started it', async () => {
  start.mockRejectedValue(new CodedError('store.in_use', { path: dataDir }))
  const beside = await populi(['up'], { ...TERMINAL, deps: { isInUse: async () => true } })
  service.view = { ...RUNNING, dataDir }
  const served = await populi(['up', '--groups'], TERMINAL)
  expect([beside.code, served.code, service.calls]).toEqual([5, 5, []])
  expect(served.err).toMatch(/already up.*\n.*`populi down --data-dir \S+`.*repeat this command/)
})

test('the flags that messages advise are kept for the service, and an interface is added to the others', async () => {
  const { err } = await populi(['up', '--on', 'tailscale0', '--groups'], TERMINAL)
  expect(err).toContain('keeps peer.on and placement.groups for the service')
  expect(settings()).toMatch(/on = \["eth0", ?"tailscale0"\][\s\S]*groups = true/)
  expect(service.calls).toEqual(['restart'])
})

test('a node in the foreground of a terminal says how it would outlive that terminal', async () => {
  const advice = async (...words: string[]): Promise<string> => (await populi(['up', ...words], TERMINAL)).err
  expect(await advice('--log-level', 'debug')).toMatch(
    /write these settings into .* type `populi up --data-dir/,
  )
  expect(settings()).not.toContain('debug')
  service.view = { ...RUNNING, dataDir: '/other' }
  expect(await advice()).toContain('type `populi up --detach --data-dir')
  service.view = undefined
  expect(await advice()).toContain('type `populi service install --data-dir')
  expect(service.calls).toEqual([])
})

test('--detach starts the service, unless a script gives the node something that the service would not get', async () => {
  const startDetached = vi.fn<CliDeps['startDetached']>(async () => undefined)
  const deps = { startDetached }
  await populi(['up', '--detach'], { deps, env: { POPULI_PEER_PORT: '1' } })
  await populi(['up', '--detach', '--json'], { deps })
  await populi(['up', '--detach', '--groups'], { deps })
  expect([startDetached.mock.calls.length, service.calls]).toEqual([3, []])
  await populi(['up', '--detach'], { deps })
  expect([startDetached.mock.calls.length, service.calls]).toEqual([3, ['restart']])
  const { err } = await populi(['up'], { ...TERMINAL, env: { VOX_MESH_TOKEN: 'hush' } })
  expect(err).toContain('The service does not get VOX_MESH_TOKEN')
})

test('a container starts again with its command, whatever has become of the invite', async () => {
  service.refusal = new CodedError('service.impossible', { reason: 'systemd does not run here' })
  const inviteForWords = (): Promise<string> => Promise.reject(new CodedError('enrol.words_void'))
  const commands = [
    ['--join', await inviteFile()],
    ['--join', join(folder, 'deleted')],
    ['--join', '-'],
    ['--join', 'tiger maple canoe'],
    ['--new'],
  ]
  for (const words of commands) {
    const { code, err } = await populi(['up', ...words, '--lend', '--on', 'wg0'], {
      deps: { inviteForWords },
    })
    expect([code, err]).toEqual([
      0,
      expect.stringMatching(/^desk belongs to the mesh \w+ already, and starts/),
    ])
  }
  expect(start.mock.calls).toEqual(commands.map(() => [{ dataDir, flags: {} }]))
  expect(settings()).toMatch(/"eth0", ?"wg0"[\s\S]*lend = true/)
})

test('a repeated command does not undo `populi lend off`', async () => {
  writeFileSync(join(dataDir, 'populi.toml'), 'remote.lend = false\n')
  const { err } = await populi(['up', '--join', await inviteFile(), '--lend'])
  expect(err).toContain('`populi lend on --data-dir')
  expect(settings()).toBe('remote.lend = false\n')
})

test('an invite or words of another mesh, and another name, are refused', async () => {
  const foreign = await inviteFile({ rootPublicKey: SigningKey.generate().publicKey })
  const deps = { inviteForWords: async () => readFileSync(foreign, 'utf8') }
  for (const given of [foreign, 'tiger maple canoe']) {
    const { code, err } = await populi(['up', '--join', given], { deps })
    expect([code, err]).toEqual([4, expect.stringContaining(`\`populi up --new-key --data-dir ${dataDir}\``)])
  }
  expect((await populi(['up', '--join', await inviteFile(), '--node-id', 'attic'])).code).toBe(4)
  expect([start.mock.calls, service.calls]).toEqual([[], []])
})

test('an expelled machine that gets a new invite is told to use a new key', async () => {
  const shape = new CodedError('enrol.expelled').toShape()
  const mesh = createServer((_, response) => response.writeHead(403).end(JSON.stringify({ error: shape })))
  await once(mesh.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void mesh.close())
  const urls = [`http://127.0.0.1:${(mesh.address() as AddressInfo).port}`]
  const file = await inviteFile({ urls, nowUnixMs: Date.now(), ttlMs: 3_600_000 })
  const { code, err } = await populi(['up', '--join', file])
  expect([code, err]).toEqual([4, expect.stringContaining('`populi up --new-key')])
})

test('the advice for a stopped node names its folder, and that for a machine that has left names a new key', async () => {
  notRunning()
  expect((await populi(['status'])).err).toContain(`start it with \`populi up --data-dir ${dataDir}\``)
  writeLeftMeshMarker(dataDir)
  const { code, out } = await populi(['status', '--json'])
  const hint = expect.stringContaining(`\`populi up --new-key --data-dir ${dataDir}\``)
  expect([code, JSON.parse(out)]).toMatchObject([5, { error: { code: 'node.not_running', hint } }])
  expect(JSON.parse((await populi(['doctor', '--json'])).out).findings).toMatchObject([{ hint }])
})

test('on a terminal, `up` offers a new key to a machine that has left, and reads an invite in its folder', async () => {
  writeLeftMeshMarker(dataDir)
  const file = await inviteFile()
  const invite = readFileSync(file, 'utf8')
  const joined = vi
    .fn<CliDeps['join']>()
    .mockResolvedValue({ nodeId: 'desk', scopeId: 's', peerId: 'p', role: 'admin', dataDir })
  const { code, err } = await populi(['up', '--join', file], {
    ...TERMINAL,
    stdin: ['\n'],
    deps: { join: joined },
  })
  expect([code, err]).toEqual([0, expect.stringContaining('Set it up again, with a new key? [Y/n]')])
  expect(joined.mock.calls).toMatchObject([[{ invite }]])
})

test('after the offer of a new key, the questions of the setup can be answered', async () => {
  writeLeftMeshMarker(dataDir)
  start.mockRejectedValueOnce(new CodedError('store.absent', { path: dataDir }))
  const { code, err } = await populi(['up'], { ...TERMINAL, stdin: ['\n', '\n', '\n', '\n'] })
  expect([code, err]).toEqual([0, expect.stringContaining('May they run commands here')])
})

test('a machine that has left gets no service', async () => {
  writeLeftMeshMarker(dataDir)
  const { out } = await populi(['service', 'install', '--json'])
  expect([JSON.parse(out).error?.code, service.calls]).toEqual(['node.left', []])
})

test('on a terminal, `up --join` and `up --new-key` work where there is no data directory yet', async () => {
  rmSync(dataDir, { recursive: true })
  const refuse = (): Promise<never> => Promise.reject(new CodedError('store.absent', { path: dataDir }))
  Object.assign(control, { nodes: refuse, stop: refuse })
  for (const words of [[], ['--new-key']])
    expect(await populi(['up', '--join', 'tiger maple canoe', ...words], TERMINAL)).toMatchObject({ code: 0 })
})

test('a data directory that cannot be renamed, as a volume, keeps its former data in a subfolder', async () => {
  // The name is too long for the suffix `.old`.
  const volume = join(folder, 'v'.repeat(255))
  await initNode({ dataDir: volume, nodeId: 'box' }, FEATURES)
  const moved = archiveDataDir(volume)
  expect(moved?.path).toBe(join(volume, 'populi.old'))
  expect(existsSync(join(volume, 'identity.key'))).toBe(false)
  writeFileSync(join(volume, 'identity.key'), 'of a failed attempt')
  expect(moved?.putBack()).toBe(true)
  expect(await readMembership(volume)).toMatchObject({ nodeId: 'box' })
})
