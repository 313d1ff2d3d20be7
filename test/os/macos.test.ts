import { once } from 'node:events'
import { mkdtemp, open, rm } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { proposeListenInterfaces } from '../../src/cli/setup/proposed-interfaces.ts'
import { deniedFolderNotices } from '../../src/features/doctor/cli/owner-advice.ts'
import { findDeniedFolders } from '../../src/features/doctor/node/protected-folders.ts'
import { ownInterfaces } from '../../src/net/interfaces/index.ts'
import { assertPortFreeOnMacos } from '../../src/os/index.ts'
import { parseVmStatAvailableBytes } from '../../src/os/macos/memory.ts'
import { readMacPowerState } from '../../src/os/macos/power.ts'
import { DiskBudget } from '../../src/store/disk-budget.ts'
import { openLevelEngine } from '../../src/store/level-engine.ts'

function asMac(): void {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
}

const BATTERY = ' -InternalBattery-0 (id=4653155)\t61%; discharging; 4:07 remaining present: true\n'

test.for([
  [`Now drawing from 'Battery Power'\n${BATTERY}`, true, true],
  [`Now drawing from 'AC Power'\n${BATTERY}`, true, false],
  ["Now drawing from 'AC Power'\n", false, false],
  ['', false, false],
] as const)('pmset tells a MacBook, and whether it is plugged in: %j', ([text, hasBattery, isOnBattery]) => {
  expect(readMacPowerState(text)).toEqual({ hasBattery, isOnBattery })
})

test('pages of the file cache count as available memory', () => {
  const counts = 'Pages free:   1.\nPages active:   20.\nPages inactive:   300.\nPages speculative:   4000.\n'
  expect(
    parseVmStatAvailableBytes(`Mach Virtual Memory Statistics: (page size of 16384 bytes)\n${counts}`),
  ).toBe(4301 * 16_384)
  expect(parseVmStatAvailableBytes('')).toBeUndefined()
})

test('Wi-Fi and Tailscale are proposed, and the bridge of virtual machines is not', () => {
  asMac()
  const at = (address: string) => [
    { address, netmask: '', family: 'IPv4' as const, mac: '', internal: false, cidr: null },
  ]
  const table = { en0: at('192.168.1.7'), bridge100: at('192.168.64.1'), utun4: at('100.64.0.7') }
  expect(proposeListenInterfaces(ownInterfaces(table)).map(({ name }) => name)).toEqual(['en0', 'utun4'])
})

test('a batch of the database is done only when Node.js has synced, which empties the cache of the drive', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-macos-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const engine = await openLevelEngine(join(folder, 'db'), true, DiskBudget.of(folder))
  onTestFinished(() => engine.close().catch(() => undefined))
  const handle = await open(folder)
  await handle.close()
  const sync = vi.spyOn(Object.getPrototypeOf(handle), 'sync').mockRejectedValue(new Error('EIO'))
  onTestFinished(() => sync.mockRestore())
  const write = (): Promise<void> =>
    engine.write([{ type: 'put', key: Uint8Array.of(1), value: Uint8Array.of(2) }])
  await write()
  asMac()
  await expect(write()).rejects.toMatchObject({ code: 'store.write_failed' })
})

test('a port that another program holds counts as taken, although macOS would give its loopback address away', async () => {
  asMac()
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await expect(assertPortFreeOnMacos('127.0.0.1', port)).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await once(server.close(), 'close')
  await assertPortFreeOnMacos('127.0.0.1', port)
})

test('the folders that macOS keeps from the node are named, with the program that needs the permission', async () => {
  const deniedFolders = await findDeniedFolders(async (path) => {
    throw Object.assign(new Error('refused'), {
      code: String(path).endsWith('Documents') ? 'EPERM' : 'ENOENT',
    })
  })
  const machine = { dataDir: '/d', isDiskFull: false, deniedFolders }
  const [notice] = deniedFolderNotices('mac', machine as never)
  expect(notice).toContain('out of Documents and iCloud Drive')
  expect(notice).toContain(`add ${process.execPath} under`)
})
