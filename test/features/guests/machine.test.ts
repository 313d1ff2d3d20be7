/** The parts that read this machine. None of these tests needs bubblewrap. */

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readdirSync, readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { GuestCallerDetector } from '../../../src/features/guests/node/callers.ts'
import { completeSandboxMounts, createNvidiaDevices } from '../../../src/features/guests/node/launch-plan.ts'
import { findPathWithSecrets } from '../../../src/features/guests/node/machine-view.ts'
import { buildGuestResolvConf } from '../../../src/features/guests/node/network.ts'
import { findPrivatePaths, mayContainPrivatePaths } from '../../../src/features/guests/node/private-paths.ts'
import { Sandbox } from '../../../src/features/guests/node/sandbox.ts'
import { SystemScheduler } from '../../../src/node/index.ts'
import { findDesktopSocket, findNvidiaDeviceNodes } from '../../../src/os/index.ts'
import { temporaryFolder, write } from '../files/process/support.ts'

test('a GPU gets its own device node, and an unknown one such as a MIG instance gets all', () => {
  const root = temporaryFolder()
  const information = (uuid: string, minor: number) => `GPU UUID: \t ${uuid}\nDevice Minor: \t ${minor}\n`
  write(root, {
    'proc/driver/nvidia/gpus/0000:01:00.0/information': information('GPU-a', 1),
    'proc/driver/nvidia/gpus/0000:02:00.0/information': information('GPU-b', 0),
    'dev/nvidia0': '',
    'dev/nvidia1': '',
    'dev/nvidiactl': '',
    'dev/nvidia-modeset': '',
  })
  const names = (...uuids: string[]) =>
    findNvidiaDeviceNodes(uuids, root).paths.map((path) => path.split('/').at(-1))
  expect(names()).toEqual([])
  expect(names('GPU-a')).toEqual(['nvidiactl', 'nvidia1'])
  expect(names('MIG-c')).toEqual(['nvidiactl', 'nvidia0', 'nvidia1'])
})

test('files and folders that other accounts cannot read are found', () => {
  const etc = temporaryFolder()
  write(etc, { hosts: '', 'populi/tokens': '', 'keys/one': '' })
  const modes = { hosts: 0o644, populi: 0o755, 'populi/tokens': 0o640, keys: 0o700 }
  for (const [path, mode] of Object.entries(modes)) chmodSync(join(etc, path), mode)
  expect(findPrivatePaths(etc).toSorted()).toEqual([join(etc, 'keys'), join(etc, 'populi/tokens')])
})

test('a named path that contains the data directory is found, and one beside it is not', () => {
  const disk = temporaryFolder()
  write(disk, { 'node/identity.key': '', 'photos/one': '' })
  expect(findPathWithSecrets(join(disk, 'node'), [join(disk, 'photos'), disk])).toBe(disk)
})

test('only an abstract socket of X or D-Bus counts as that of a desktop', () => {
  const row = (path: string) => `0000000000000000: 00000002 00000000 00010000 0001 01 20563 ${path}\n`
  expect(
    findDesktopSocket(row('/tmp/.X11-unix/X0') + row('@/org/kernel/linux/storage/multipathd')),
  ).toBeUndefined()
  expect(findDesktopSocket(row('/run/a') + row('@/tmp/.X11-unix/X0'))).toBe('@/tmp/.X11-unix/X0')
  expect(findDesktopSocket(row('@/tmp/dbus-Ab3'))).toBe('@/tmp/dbus-Ab3')
})

function sandboxWith(script: string | undefined, isRoot = false): Sandbox {
  const folder = temporaryFolder()
  if (script !== undefined) {
    write(folder, { bwrap: `#!/bin/sh\n${script}` })
    chmodSync(join(folder, 'bwrap'), 0o755)
  }
  return new Sandbox(folder, folder, isRoot)
}

const COMMAND = { argv: ['python3'], cwd: '/', env: { HF_TOKEN: 'hf_secret' } } as const

test('without bubblewrap no command is made', async () => {
  const sandbox = sandboxWith(undefined)
  expect(await sandbox.trial()).toMatchObject({ reason: 'sandbox_missing' })
  expect(() => sandbox.around(COMMAND, undefined, [])).toThrow('bubblewrap is not installed')
})

test('a node that runs as root takes no guests', async () => {
  expect((await sandboxWith('exit 0', true).trial())?.cause).toContain('runs as root')
})

test('a bubblewrap that the machine refuses is an obstacle', async () => {
  const sandbox = sandboxWith('echo "bwrap: setting up uid map: Permission denied" >&2; exit 1')
  expect(await sandbox.trial()).toMatchObject({
    reason: 'sandbox_refused',
    hint: expect.stringContaining('sudo apparmor_parser'),
  })
})

test.each(['attach_disconnected', 'attach_disconnected,mediate_deleted'])(
  "the advice for AppArmor replaces an unconfined profile by Ubuntu's with the flags %s, and fits a node's record",
  async (flags) => {
    const { cause = '', hint = '' } = (await sandboxWith('printf %0999d 0 >&2; exit 1').trial()) ?? {}
    expect(`${cause}; ${hint}`.length).toBeLessThanOrEqual(LIMITS.mountBlockerCharsMax)
    const root = temporaryFolder()
    const profiles = (some: string) => `profile bwrap flags=(${some}) {}\nprofile child flags=(${some}) {}\n`
    write(root, {
      'etc/apparmor.d/bwrap': 'unconfined',
      'usr/share/apparmor/extra-profiles/bwrap-userns-restrict': profiles(flags),
    })
    // This `sudo` moves every path into the folder, and neither installs nor loads anything.
    const sudo = `sudo() { case $1 in apt | apparmor_parser) echo "$@" ;; *) "\${@/#\\//./}" ;; esac; }`
    const type = () => execFileSync('bash', ['-c', `${sudo}; ${hint.split('`')[1]}`], { cwd: root })
    type()
    expect(String(type())).toMatch(/apparmor_parser -r \/etc\/apparmor.d\/bwrap-userns-restrict\n$/)
    expect(readdirSync(join(root, 'etc/apparmor.d'))).toEqual(['bwrap-userns-restrict'])
    expect(readFileSync(join(root, 'etc/apparmor.d/bwrap-userns-restrict'), 'utf8')).toBe(
      profiles('attach_disconnected,mediate_deleted'),
    )
  },
)

test('no value of a variable is an argument, named paths are read-only, and an old bubblewrap gets no new option', () => {
  const data = temporaryFolder()
  const command = { ...COMMAND, folders: [{ path: data, isNamedPath: true }] }
  const line = (help: string) => sandboxWith(`echo ${help}`).around(command, undefined, []).argv.join(' ')
  expect(line('--unshare-user')).not.toMatch(/hf_secret|--disable-userns/)
  expect(line('--disable-userns')).toMatch(new RegExp(`"readOnly":[^\\]]*"${data}".* --disable-userns `))
})

test('after a guest has started, a caller in the pid namespace of the node passes, and one that is gone does not', async () => {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1')
  let isGuestRunning = false
  const callers = new GuestCallerDetector(
    new SystemScheduler(),
    () => isGuestRunning,
    () => false,
  )
  onTestFinished(() => {
    callers.stop()
    server.close()
  })
  await once(server, 'listening')
  const call = async (stays: boolean): Promise<boolean> => {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    const [[served]] = (await Promise.all([once(server, 'connection'), once(client, 'connect')])) as [
      [Socket],
      unknown,
    ]
    if (!stays) await once(client.destroy(), 'close')
    const verdict = await callers.mayBeGuest(served)
    client.destroy()
    served.destroy()
    return verdict
  }
  expect(await call(false)).toBe(false)
  isGuestRunning = true
  expect([await call(true), await call(false)]).toEqual([false, true])
})

test('a token in a named path is covered with a notice, unless the owner shares private files', () => {
  const cache = temporaryFolder()
  write(cache, { token: '', 'hub/weights': '' })
  for (const [path, mode] of Object.entries({ token: 0o600, hub: 0o755, 'hub/weights': 0o644 }))
    chmodSync(join(cache, path), mode)
  const warn = vi.fn()
  const mounts = { readOnly: [], hidden: [], writable: [], devices: [], procfs: '/proc' }
  const covered = (searched?: string[]) =>
    completeSandboxMounts({ bwrap: '', gpus: [], mounts, searched }, warn).hidden.filter(({ real }) =>
      real.startsWith(cache),
    )
  expect([covered([cache]), covered()]).toEqual([[{ real: join(cache, 'token'), isFolder: false }], []])
  expect(warn).toHaveBeenCalledOnce()
  expect([cache, join(cache, 'hub')].map(mayContainPrivatePaths)).toEqual([true, false])
})

test('the first GPU task after a boot gets /dev/nvidia-uvm, or a warning with the command', () => {
  const root = temporaryFolder()
  write(root, { 'dev/nvidiactl': '', 'nvidia-modprobe': `#!/bin/sh\n: > ${root}/dev/nvidia-uvm` })
  vi.stubEnv('PATH', root)
  onTestFinished(() => void vi.unstubAllEnvs())
  const warn = vi.fn()
  createNvidiaDevices(['GPU-a'], warn, root)
  chmodSync(join(root, 'nvidia-modprobe'), 0o755)
  expect(createNvidiaDevices(['GPU-a'], warn, root)).toContain(join(root, 'dev/nvidia-uvm'))
  expect(warn.mock.calls).toEqual([[expect.stringContaining('sudo nvidia-modprobe')]])
})

test('a network of its own needs slirp4netns, and replaces only the name servers', () => {
  expect(sandboxWith('').findNetworkPrograms()).toMatchObject({ cause: 'slirp4netns is not installed' })
  expect(buildGuestResolvConf('nameserver 127.0.0.53\nsearch lan\n')).toBe(
    'nameserver 10.0.2.3\nsearch lan\n',
  )
})
