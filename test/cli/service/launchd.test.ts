import { execFileSync, spawnSync } from 'node:child_process'
import { copyFile, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import {
  dataDirOfPlist,
  parseLaunchdJob,
  renderLaunchdPlist,
} from '../../../src/cli/service/launch-daemon.ts'
import { type LaunchdHost, LaunchdService } from '../../../src/cli/service/launchd.ts'
import { STATUS } from '../../node/control/fake-control.ts'

const printed = (...lines: readonly string[]): string =>
  `system/populi.node.501 = {\n${lines.map((line) => `\t${line}\n`).join('')}\tresource coalition = {\n\t\tpid = 1\n\t}\n}\n`
const RUNNING = printed(
  'state = running',
  'runs = 1',
  `pid = ${STATUS.pid}`,
  'last exit code = (never exited)',
)
const STOPPED = printed('state = not running', 'runs = 1', 'last exit code = 0')
const FAILED = printed('state = spawn scheduled', 'runs = 3', 'last exit code = 4')

/** A launchd whose job becomes ready, and is unloaded, only after a pause. `calls` lists what ran under sudo. */
async function mac(changes: Partial<LaunchdHost> = {}) {
  const folder = await mkdtemp(join(tmpdir(), 'populi-daemons-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const calls: string[] = []
  const system = {
    job: undefined as string | undefined,
    started: RUNNING,
    /** The node that answers on the control socket. */
    node: undefined as number | undefined,
    maySudo: true,
    next: (): void => undefined,
  }
  const ended = (code: number, stdout = '', stderr = '') => ({ code, stdout, stderr })
  const later = (job: string | undefined): void => {
    system.next = () => void Object.assign(system, { job, node: job === RUNNING ? STATUS.pid : undefined })
  }
  const call: LaunchdHost['call'] = async (argv) => {
    if (argv[0] !== 'sudo') return system.job === undefined ? ended(113) : ended(0, system.job)
    if (!system.maySudo) return ended(1, '', 'sudo: a password is required\n')
    const [program = '', verb = ''] = argv.slice(3)
    calls.push(program === 'launchctl' ? verb : program)
    if (program === 'install') await copyFile(argv.at(-2) ?? '', argv.at(-1) ?? '')
    if (program === 'rm') await rm(argv.at(-1) ?? '')
    if (verb === 'bootout') later(undefined)
    if (verb !== 'bootstrap') return ended(0)
    if (system.job !== undefined) return ended(5, '', 'Bootstrap failed: 5: Input/output error\n')
    system.job = RUNNING
    later(system.started)
    return ended(0)
  }
  const host: LaunchdHost = {
    uid: 501,
    user: 'ada',
    home: '/Users/ada',
    env: { PATH: '/usr/bin' },
    unitFolder: folder,
    call,
    pause: async () => system.next(),
    connect: (path) => ({
      status: async () => {
        if (system.node === undefined) throw new CodedError('node.not_running', { path })
        return { ...STATUS, pid: system.node }
      },
      stop: async () => later(STOPPED),
    }),
    program: () => ({ argv: ['/Users/ada/.local/bin/populi'], env: {} }),
    settings: async () => ({ witness: false, stopGraceMs: 2000 }),
    ...changes,
  }
  const dataDir = await mkdtemp(join(folder, 'data-'))
  return { system, calls, host, dataDir, service: new LaunchdService(host) }
}

test('install waits until the node answers, and asks for no password when nothing has changed', async () => {
  const { service, calls, dataDir, host } = await mac()
  expect(await service.status()).toBeUndefined()
  expect(await service.install(dataDir)).toMatchObject({
    state: 'running',
    dataDir,
    restarts: 0,
    needsRestart: false,
  })
  expect(calls.splice(0)).toEqual(['install', 'enable', 'bootstrap', 'kickstart'])
  expect(await readdir(dataDir)).toEqual(['node.log'])
  expect((await stat(join(dataDir, 'node.log'))).mode & 0o777).toBe(0o600)

  expect(await service.install(dataDir)).toMatchObject({ needsRestart: false })
  expect(calls).toEqual([])
  const changed = new LaunchdService({ ...host, env: { PATH: '/opt/homebrew/bin' } })
  expect(await changed.install(dataDir)).toMatchObject({ needsRestart: true })
  await expect(service.install('/other')).rejects.toMatchObject({ code: 'service.other_folder' })
})

test('stop needs no password, restart waits until the old job is gone, and remove leaves no file', async () => {
  const { service, calls, dataDir } = await mac()
  await service.install(dataDir)
  expect(await service.restart()).toMatchObject({ state: 'running' })
  calls.length = 0
  await service.stop()
  expect([calls, await service.status()]).toMatchObject([[], { state: 'stopped', failure: undefined }])
  await service.remove()
  expect([calls, await service.status()]).toEqual([['bootout', 'rm'], undefined])
})

test('a node that does not start is reported with its error, and stop ends the attempts', async () => {
  const { service, system, dataDir } = await mac()
  system.started = FAILED
  await expect(service.install(dataDir)).rejects.toThrow('did not start: it ended with exit code 4')
  await writeFile(
    join(dataDir, 'node.log'),
    'populi: old\n{}\npopuli: port 9846 is in use\n  hint: stop it\n',
  )
  expect(await service.status()).toMatchObject({
    state: 'restarting',
    restarts: 2,
    failure: 'port 9846 is in use',
  })
  await service.stop()
  expect(system.job).toBeUndefined()
})

test('nothing is installed without the password, under sudo, or beside another node', async () => {
  const { service, system, dataDir, host } = await mac()
  system.maySudo = false
  await expect(service.install(dataDir)).rejects.toThrow(/sudo install .*a password is required/)
  system.node = 7
  await expect(service.install(dataDir)).rejects.toMatchObject({ code: 'service.node_runs' })
  const underSudo = new LaunchdService({ ...host, uid: 0, env: { SUDO_USER: 'ada' } })
  await expect(underSudo.install(dataDir)).rejects.toMatchObject({ code: 'service.under_sudo' })
  expect([await service.status(), await readdir(dataDir)]).toEqual([undefined, []])
})

test('stop and remove fail when the node does not end in time', async () => {
  const { service, host, dataDir } = await mac()
  await service.install(dataDir)
  const stuck = new LaunchdService({ ...host, pause: async () => undefined })
  await expect(stuck.stop()).rejects.toMatchObject({ code: 'operation.timeout' })
  await expect(stuck.remove()).rejects.toMatchObject({ code: 'operation.timeout' })
  expect(await service.status()).toMatchObject({ state: 'running' })
})

test('a killed node counts as failed', () => {
  const killed = printed('runs = 2', 'last exit code = 0', 'last terminating signal = Killed: 9')
  expect(parseLaunchdJob(killed)).toEqual({
    pid: undefined,
    runs: 2,
    failure: 'a signal ended it (Killed: 9)',
  })
})

const hasPython = spawnSync('python3', ['--version']).status === 0

test.skipIf(!hasPython)("Python's parser of property lists reads odd paths as they were written", () => {
  const dataDir = '/Users/ada/R&D </string> &#38; "ü"\n x'
  const program = { argv: ['/a b/populi'], env: {} }
  const text = renderLaunchdPlist({
    label: 'x',
    user: 'ada',
    home: '/Users/ada',
    program,
    dataDir,
    searchPath: '/a&b',
  })
  const script = 'import json, plistlib, sys; print(json.dumps(plistlib.loads(sys.stdin.buffer.read())))'
  expect(
    JSON.parse(execFileSync('python3', ['-c', script], { input: text, encoding: 'utf8' })),
  ).toMatchObject({
    UserName: 'ada',
    ProgramArguments: ['/a b/populi', 'up', '--data-dir', dataDir],
    EnvironmentVariables: { HOME: '/Users/ada', PATH: '/a&b' },
    KeepAlive: { SuccessfulExit: false },
    MaterializeDatalessFiles: true,
  })
  expect(dataDirOfPlist(text)).toBe(dataDir)
})
