import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import type { CliDeps } from '../../../src/cli/index.ts'
import type { OwnInterface } from '../../../src/net/interfaces/index.ts'
import { createInvite, SigningKey } from '../../../src/node/identity/index.ts'
import { FakeControl, INVITE, STATUS } from '../../node/control/fake-control.ts'
import { FakeService, RUNNING } from '../service/fake-service.ts'
import { type Calling, calling, cli, type Ended, FakeNode, type Setup } from '../support.ts'

const invite = createInvite({
  rootPublicKey: SigningKey.generate().publicKey,
  hostKey: SigningKey.generate().publicKey,
  urls: ['http://192.168.1.4:9847'],
  ttlMs: 60_000,
  nowUnixMs: 0,
}).text

const absent = new CodedError('store.absent', { path: '/d' })
const LAN: readonly OwnInterface[] = [
  { name: 'enp3s0', kind: 'hardware', isDefault: true, addresses: ['192.168.1.5'] },
]

/** A new machine, and what was made of it. */
function machine(refusals: readonly CodedError[] = []) {
  const made: unknown[] = []
  const left = [...refusals]
  const service = new FakeService()
  const control = new FakeControl()
  control.currentStatus = { ...STATUS, facadeUrls: ['http://192.168.1.5:9847'] }
  const make = async (options: Parameters<CliDeps['join']>[0] | Parameters<CliDeps['init']>[0]) => {
    made.push(options)
    const refusal = left.shift()
    if (refusal !== undefined) throw refusal
    const { scopeId, peerId } = STATUS
    return { nodeId: 'desk', scopeId, peerId, role: 'admin' as const, dataDir: options.dataDir }
  }
  const start = vi.fn<CliDeps['start']>(async () => {
    if (made.length === 0) throw absent
    const node = new FakeNode()
    node.end.resolve()
    return node
  })
  const deps = { init: make, join: make, start, service }
  const terminal: Setup = { control, deps, columns: 200, isStdinTerminal: true, interfaces: LAN }
  return { made, service, control, start, deps, terminal }
}

/** Calls `populi up` for a person who types each answer when its question is there, and nothing after the last one. */
async function upFor(
  terminal: Setup,
  answers: readonly (readonly [question: string, answer: string])[],
  options: readonly string[] = [],
): Promise<Ended> {
  let call: Calling | undefined
  async function* typed(): AsyncGenerator<Uint8Array> {
    let read = 0
    for (const [question, answer] of answers) {
      await vi.waitFor(() => expect(call?.err().slice(read)).toContain(question), {
        timeout: 30_000,
        interval: 1,
      })
      read = call?.err().length ?? 0
      yield Buffer.from(answer)
    }
  }
  call = calling([...UP, ...options], { ...terminal, stdin: typed() })
  return call.ended
}

const INVITE_OR_ENTER = 'new mesh: '
const REACH = '[Y/n] '
const LEND = '[y/N] '

const UP = ['up', '--data-dir', '/d'] as const

test('a person founds a mesh: the service runs, and the invite for the next machine is there', async () => {
  const { made, service, terminal } = machine()
  const { code, out } = await upFor(terminal, [
    [INVITE_OR_ENTER, '\n'],
    [REACH, '\n'],
    [LEND, 'y\n'],
  ])
  expect(code).toBe(0)
  expect(made).toEqual([
    {
      dataDir: '/d',
      nodeId: undefined,
      settings: { facadeLegacy: false, gpuIndices: true, peerOn: ['enp3s0'], lend: true },
    },
  ])
  expect(service.calls).toEqual(['install /d'])
  expect(out).toContain('desk is up, and will be after every reboot.\n')
  expect(out).toContain(
    'On the next machine, run `populi up` within 15 minutes and type these three words:\n\n  tiger maple canoe\n\nIf it asks for an address, type 192.168.1.4.\n',
  )
  expect(out).toContain(`Instead of the words, you can paste this invite:\n\n${INVITE.invite}\n`)
})

test('a person joins; what a refused invite was, and a name that is taken, is asked again', async () => {
  const { made, terminal } = machine([
    new CodedError('enrol.invite_expired'),
    new CodedError('enrol.node_id_taken', { node: 'desk' }),
  ])
  const { code, out, err } = await upFor(terminal, [
    [INVITE_OR_ENTER, `${invite}\n`],
    [REACH, 'n\n'],
    [LEND, '\n'],
    ['an invite, or Ctrl-C to stop: ', `${invite}\n`],
    ['Another name for this machine: ', 'attic\n'],
  ])
  expect(code).toBe(0)
  expect(made).toHaveLength(3)
  expect(made[2]).toMatchObject({ invite, nodeId: 'attic', settings: { lend: false } })
  expect(err).toContain('This did not work: the invite has expired.\n')
  expect(out).toContain(
    'It runs nothing for your other machines until you say `populi lend on --data-dir /d`.\n',
  )
  expect(out).not.toContain(INVITE.invite)
})

test('lines that were pasted after the invite answer no question', async () => {
  const { made, control, terminal } = machine()
  control.pause = () => new Promise((resolve) => setImmediate(resolve))
  const pasted = `> ${invite.slice(0, 40)}\n> ${invite.slice(40)}\n\n\n`
  const { code } = await upFor(terminal, [
    [INVITE_OR_ENTER, pasted],
    [REACH, 'n\n'],
    [LEND, 'n\n'],
  ])
  expect(code).toBe(0)
  expect(made).toMatchObject([{ settings: { lend: false } }])
  expect(made).not.toMatchObject([{ settings: { peerOn: ['enp3s0'] } }])
})

test('the end of the input: nothing is made', async () => {
  const { made, service, terminal } = machine()
  const { code, err } = await upFor(terminal, [
    [INVITE_OR_ENTER, '\n'],
    [REACH, '\n'],
  ])
  expect(code).toBe(1)
  expect(err).toContain('the setup was cancelled')
  expect([made, service.calls]).toEqual([[], []])
})

test.each([
  ['without a terminal', { isStdinTerminal: false }, UP],
  ['with --json', {}, [...UP, '--json']],
])('%s, `populi up` on a new machine fails and asks nothing', async (_, setup, argv) => {
  const { made, terminal } = machine()
  const { code, err } = await cli(argv, { ...terminal, ...setup })
  expect(code).toBe(3)
  expect(err).toContain('there is no node in /d')
  expect(err).not.toContain(INVITE_OR_ENTER)
  expect(made).toEqual([])
})

test.each([
  new CodedError('service.impossible', { reason: 'systemd does not run here' }),
  new CodedError('service.other_folder', { path: '/other' }),
])('no service is possible: the node runs in the foreground, and the reason is said', async (refusal) => {
  const { service, start, terminal } = machine()
  service.refusal = refusal
  const { code, out, err } = await upFor(terminal, [
    [INVITE_OR_ENTER, '\n'],
    [REACH, 'n\n'],
    [LEND, '\n'],
  ])
  expect(code).toBe(0)
  expect(out).toContain('type these three words:\n\n  tiger maple canoe\n')
  expect(err).toContain(`The node runs in the foreground and not as a service, because ${refusal.message}.\n`)
  expect(err).toMatch(/nothing starts it after a reboot.*`populi up --detach/)
  const flags = { facadeLegacy: false, gpuIndices: true, logLevel: 'error' }
  expect(start).toHaveBeenLastCalledWith({ dataDir: '/d', flags })
})

test('under sudo, nothing is made', async () => {
  const { made, service, terminal } = machine()
  service.refusal = new CodedError('service.under_sudo', { user: 'ada', command: 'populi service install' })
  const { code, err } = await upFor(terminal, [])
  expect(code).toBe(4)
  expect(err).toContain('run `populi up` without sudo')
  expect(made).toEqual([])
})

/** What became of the former data of a machine. */
function kept() {
  const calls: string[] = []
  const archiveDataDir: CliDeps['archiveDataDir'] = async (dataDir) => {
    calls.push(`set aside ${dataDir}`)
    return { path: `${dataDir}.old`, putBack: () => calls.push('put back') > 0 }
  }
  return { calls, archiveDataDir }
}

test('two machines have founded a mesh: the one that is alone in its mesh leaves it and joins the other', async () => {
  const { made, service, control, terminal, deps } = machine()
  const { calls, archiveDataDir } = kept()
  const machineAtRest: CliDeps['machineAtRest'] = async () => ({ nodeId: 'laptop', others: [] })
  const setup = { ...terminal, deps: { ...deps, archiveDataDir, machineAtRest } }
  control.nodes = async () => {
    throw new CodedError('node.not_running', { path: '/d' })
  }
  const { code, err } = await upFor(
    setup,
    [['join the other one? [Y/n]', '\n']],
    ['--join', 'tiger maple canoe'],
  )
  expect(err).toContain('laptop belongs to a mesh of its own, which has no other machine.\n')
  expect(err).toContain('The former data of this machine are in /d.old. ')
  expect([code, calls, service.calls]).toEqual([0, ['set aside /d'], ['install /d']])
  expect(made).toMatchObject([{ invite: INVITE.invite }])
})

test('a machine with others in its mesh is not asked to leave it', async () => {
  const { deps, terminal } = machine([new CodedError('store.exists', { path: '/d', node: 'a', scope: 's' })])
  const { calls, archiveDataDir } = kept()
  const setup = { ...terminal, deps: { ...deps, archiveDataDir } }
  const { code, err } = await upFor(setup, [], ['--join', 'tiger maple canoe'])
  expect([code, calls]).toEqual([4, []])
  expect(err).toContain('`populi up --new-key --data-dir /d`')
})

test('--new-key: a copied machine is set up as a new one, and a failure changes nothing', async () => {
  const { made, service, deps } = machine([new CodedError('enrol.invite_expired')])
  const { calls, archiveDataDir } = kept()
  service.view = { ...RUNNING, state: 'restarting', dataDir: '/d' }
  const call = () =>
    cli([...UP, '--new-key', '--join', '-'], { deps: { ...deps, archiveDataDir }, stdin: [`${invite}\n`] })
  const failed = await call()
  expect(failed.code).toBe(4)
  expect(failed.err).toContain('This machine is as it was before.\n')
  expect([calls, service.calls]).toEqual([
    ['set aside /d', 'put back'],
    ['stop', 'restart'],
  ])
  expect((await call()).code).toBe(0)
  expect(made).toHaveLength(2)
  expect(service.calls.slice(2)).toEqual(['stop', 'install /d'])
})

test('--new-key restarts the service when archiving fails, and a failed restart does not hide that error', async () => {
  const { service, deps } = machine()
  service.view = { ...RUNNING, dataDir: '/d' }
  const archiveDataDir = () =>
    Promise.reject(new CodedError('store.write_failed', { path: '/d', reason: 'the disk is full' }))
  const call = () => cli([...UP, '--new-key', '--new'], { deps: { ...deps, archiveDataDir } })
  expect([(await call()).code, service.calls]).toEqual([6, ['stop', 'restart']])
  service.restart = () => Promise.reject(new CodedError('service.not_started', { reason: 'no space' }))
  expect(await call()).toMatchObject({ code: 6, err: expect.stringMatching(/did not start.*cannot write/s) })
})

test('--new-key without a terminal needs to know which mesh', async () => {
  const { deps } = machine()
  const { code, err } = await cli([...UP, '--new-key'], { deps })
  expect(code).toBe(2)
  expect(err).toContain('expected --join or --new as well')
})

let folder: string
beforeEach(() => {
  folder = mkdtempSync(joinPath(tmpdir(), 'populi-setup-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

test('a script joins with options, from a file or from standard input', async () => {
  const file = joinPath(folder, 'invite')
  writeFileSync(file, `${invite}\n`)
  const options = ['--node-id', 'box', '--listen', '10.8.0.7', '--lend']
  for (const [source, stdin] of [
    [file, []],
    ['-', [`${invite}\n`]],
  ] as const) {
    const { made, service, start, deps } = machine()
    const { code, out } = await cli([...UP, '--join', source, ...options], { deps, stdin })
    expect(code).toBe(0)
    const hosts = { peerHost: '10.8.0.7', facadeHost: '10.8.0.7' }
    expect(made).toMatchObject([
      {
        nodeId: 'box',
        invite: expect.stringContaining(invite),
        settings: { ...hosts, lend: 'true', facadeLegacy: false },
      },
    ])
    expect(service.calls).toEqual(['install /d'])
    expect(start).not.toHaveBeenCalled()
    expect(out).toContain('desk is up, and will be after every reboot.\n')
  }
})

test('a script founds a mesh, and no invite gets into its log', async () => {
  const { deps, control } = machine()
  const { code, out } = await cli([...UP, '--new'], { deps, control })
  expect(code).toBe(0)
  expect(out).toContain('To add a machine, run `populi invite --data-dir /d` here, and `populi up` there.\n')
  const { out: json } = await cli([...UP, '--new', '--json'], { deps, control })
  expect(JSON.parse(json)).toMatchObject({
    event: 'installed',
    nodeId: 'desk',
    service: { state: 'running' },
  })
  expect(control.invites).toEqual([])
})

test('--no-service: the node runs in the foreground', async () => {
  const { service, start, deps } = machine()
  expect((await cli([...UP, '--new', '--no-service'], { deps })).code).toBe(0)
  expect(service.calls).toEqual([])
  expect(start).toHaveBeenCalledOnce()
})

test.each([
  ['both', ['--new', '--join', '-'], 'invalid options "--join --new": expected one of them'],
  ['an invite, which is a secret,', ['--join', 'populi1.AAAAsecret'], 'invalid --join "(an invite)"'],
  [
    'a missing file',
    ['--join', '/no/such/file'],
    'invalid --join "/no/such/file": expected three words, a file with an invite',
  ],
])('%s is refused', async (_, options, words) => {
  const { made, deps } = machine()
  const { code, err } = await cli([...UP, ...options], { deps })
  expect(code).toBe(2)
  expect(err).toContain(words)
  expect(made).toEqual([])
})
