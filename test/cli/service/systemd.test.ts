import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { type SystemdHost, SystemdService } from '../../../src/cli/service/systemd.ts'
import { STATUS } from '../../node/control/fake-control.ts'

const STOPPED = { ActiveState: 'inactive', SubState: 'dead', MainPID: '0', NRestarts: '0' }
const RUNNING = {
  ActiveState: 'active',
  SubState: 'running',
  MainPID: String(STATUS.pid),
  NRestarts: '2',
  StateChangeTimestamp: 'Sun 2026-12-20 19:28:29 UTC',
  UnitFileState: 'enabled',
}

/** A systemd that does what it is told. `calls` lists the commands that change something. */
async function machine(changes: Partial<SystemdHost> = {}) {
  const folder = await mkdtemp(join(tmpdir(), 'populi-units-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const calls: string[] = []
  const system = {
    state: STOPPED as Readonly<Record<string, string>>,
    started: RUNNING as Readonly<Record<string, string>>,
    isLingering: false,
    mayLinger: true,
    /** The node that answers on the control socket. */
    node: undefined as number | undefined,
  }
  const call: SystemdHost['call'] = async (argv) => {
    const line = argv.filter((word) => word !== '--user').join(' ')
    if (line.includes('show-user')) return done(`Linger=${system.isLingering ? 'yes' : 'no'}\n`)
    if (line.startsWith('systemctl show --property'))
      return done(
        Object.entries(system.state)
          .map(([name, value]) => `${name}=${value}\n`)
          .join(''),
      )
    if (line === 'systemctl show-environment') return done('')
    calls.push(line)
    if (line.includes('enable-linger')) system.isLingering = system.mayLinger
    if (/systemctl (re)?start/.test(line)) system.state = system.started
    return done('')
  }
  const host: SystemdHost = {
    uid: 1000,
    env: { PATH: '/usr/bin' },
    unitFolder: join(folder, 'systemd/user'),
    bootedPath: folder,
    call,
    pause: async () => undefined,
    connect: (path) => ({
      status: async () => {
        if (system.node === undefined) throw new CodedError('node.not_running', { path })
        return { ...STATUS, pid: system.node }
      },
    }),
    program: () => ({ argv: ['/usr/bin/populi'], env: {} }),
    settings: async () => ({ witness: false, stopGraceMs: 2000 }),
    ...changes,
  }
  return { system, calls, host, service: new SystemdService(host) }
}

const done = (stdout: string) => ({ code: 0, stdout, stderr: '' })

test('install lets the account run services without a login, and waits until the node runs', async () => {
  const { service, calls, host } = await machine()
  expect(await service.status()).toBeUndefined()
  expect(await service.install('/d e')).toEqual({
    state: 'running',
    dataDir: '/d e',
    unitPath: join(host.unitFolder, 'populi.service'),
    pid: STATUS.pid,
    sinceUnixMs: Date.UTC(2026, 11, 20, 19, 28, 29),
    restarts: 2,
    failure: undefined,
    startsAtBoot: true,
    log: 'journalctl --user -u populi',
    needsRestart: false,
  })
  expect(calls).toEqual([
    'loginctl enable-linger 1000',
    'systemctl daemon-reload',
    'systemctl enable populi.service',
    'systemctl start populi.service',
  ])
  expect(await service.status()).toMatchObject({ state: 'running', dataDir: '/d e' })
})

test('where only root may turn lingering on, the service is installed all the same', async () => {
  const { service, system } = await machine()
  system.mayLinger = false
  expect(await service.install('/d')).toMatchObject({ state: 'running', startsAtBoot: false })
})

test('installing again brings the unit up to date, and leaves the running node alone', async () => {
  const { service, system, host, calls } = await machine()
  await service.install('/d')
  system.node = STATUS.pid
  expect(await service.install('/d')).toMatchObject({ needsRestart: false })
  calls.length = 0
  const other = new SystemdService({ ...host, env: { PATH: '/opt/cuda/bin' } })
  expect(await other.install('/d')).toMatchObject({ needsRestart: true })
  expect(calls).toEqual(['systemctl daemon-reload', 'systemctl enable populi.service'])
  expect(await readFile(join(host.unitFolder, 'populi.service'), 'utf8')).toContain('PATH=/opt/cuda/bin')
})

test('a node that does not start: its own error, and whether the service tries again', async () => {
  const { service, system } = await machine()
  const failed = { Result: 'exit-code', ExecMainStatus: '2', StatusText: 'invalid peer.port "x"' }
  system.started = { ...failed, ActiveState: 'failed', SubState: 'failed' }
  await expect(service.install('/d')).rejects.toMatchObject({
    message: 'the service is installed, but its node did not start: invalid peer.port "x"',
    hint: expect.stringContaining('run `populi service install` again'),
  })
  system.started = { ...failed, StatusText: '', ActiveState: 'activating', SubState: 'auto-restart' }
  await expect(service.restart()).rejects.toMatchObject({
    message: expect.stringContaining('it ended with exit code 2'),
    hint: expect.stringContaining('tries again'),
  })
})

test('nothing is written for a folder without a mesh, with a node in a terminal, or beside another service', async () => {
  const absent = new CodedError('store.absent', { path: '/d' })
  const empty = await machine({ settings: () => Promise.reject(absent) })
  await expect(empty.service.install('/d')).rejects.toBe(absent)
  const { service, system, host } = await machine()
  system.node = 77
  await expect(service.install('/d')).rejects.toMatchObject({ code: 'service.node_runs' })
  await mkdir(host.unitFolder, { recursive: true })
  expect(await readdir(host.unitFolder)).toEqual([])
  system.node = undefined
  await service.install('/d')
  await expect(service.install('/other')).rejects.toMatchObject({
    code: 'service.other_folder',
    message: 'the service of this account runs the node in /d',
  })
})

test('no service without systemd or under sudo; root itself gets a system unit', async () => {
  const { service } = await machine({ bootedPath: '/absent' })
  expect(service.blocker()).toMatchObject({ code: 'service.impossible' })
  await expect(service.install('/d')).rejects.toMatchObject({ hint: expect.stringContaining('up --detach') })
  const sudo = await machine({ uid: 0, env: { SUDO_USER: 'ada' } })
  expect(sudo.service.blocker()).toMatchObject({
    message: 'under sudo, the service would belong to root and not to ada',
  })
  const root = await machine({ uid: 0 })
  expect(root.service.blocker()).toBeUndefined()
  expect(await root.service.install('/d')).toMatchObject({ startsAtBoot: true, log: 'journalctl -u populi' })
  expect(root.calls).not.toContain('loginctl enable-linger 1000')
})

test('remove stops the node and leaves no unit', async () => {
  const { service, calls, host } = await machine()
  await expect(service.remove()).rejects.toMatchObject({ code: 'service.absent' })
  await service.install('/d')
  calls.length = 0
  await service.remove()
  expect(calls).toEqual([
    'systemctl disable --now populi.service',
    'systemctl daemon-reload',
    'systemctl reset-failed populi.service',
  ])
  expect(await readdir(host.unitFolder)).toEqual([])
})
