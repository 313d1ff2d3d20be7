import { expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import type { OwnInterface } from '../../src/net/interfaces/index.ts'
import { ListenerManager } from '../../src/node/listening.ts'
import { LogCapture } from '../http/support/fixtures.ts'
import { VirtualTime } from './support/virtual-time.ts'

const on = (name: string, ...addresses: readonly string[]): OwnInterface => ({
  name,
  kind: 'hardware',
  isDefault: false,
  addresses,
})
const LAN = on('enp3s0', '192.168.1.5', 'fd00::5')

/** A machine whose interfaces change, and what is open on it. */
function machine(
  peerOn: readonly string[],
  host: string,
  interfaces: readonly OwnInterface[],
  taken?: string,
) {
  const time = new VirtualTime()
  const state = { interfaces }
  const config = { peerOn, peerHost: host, facadeHost: host }
  const listening = new ListenerManager({
    config,
    scheduler: time,
    logger: new LogCapture(),
    interfaces: () => state.interfaces,
  })
  const open = new Set<string>()
  const door = {
    open: async (address: string) => {
      if (address === taken) throw new CodedError('net.port_in_use', { address, flag: '--peer-port' })
      const isThere =
        address.startsWith('127.') || state.interfaces.some((one) => one.addresses.includes(address))
      if (!isThere) throw new CodedError('net.address_absent', { address, flag: '--peer-host' })
      open.add(address)
    },
    close: (address: string) => void open.delete(address),
  }
  return { time, state, config, listening, open, door }
}

test('the node starts before its overlay, listens there when it comes up, and follows a new address', async () => {
  const { time, state, listening, open, door } = machine(['enp3s0', 'wg0'], '127.0.0.1', [LAN])
  await listening.add(door, { host: '127.0.0.1', always: ['127.0.0.1'] })
  listening.start()
  expect([...open]).toEqual(['127.0.0.1', '192.168.1.5', 'fd00::5'])
  expect(listening.warnings()).toEqual([
    expect.objectContaining({
      code: 'net.interface_absent',
      message: expect.stringMatching(/^the interface wg0 has no address/),
    }),
  ])

  state.interfaces = [LAN, on('wg0', '10.8.0.3'), on('docker0', '172.17.0.1')]
  await time.run(2000)
  expect([...open].slice(3)).toEqual(['10.8.0.3'])
  expect(listening.warnings()).toEqual([])

  state.interfaces = [LAN, on('wg0', '10.8.0.33')]
  await time.run(2000)
  // The old address may come back, and its connections would live on.
  expect([...open].slice(3)).toEqual(['10.8.0.3', '10.8.0.33'])
  await time.run(40_000)
  expect([...open].slice(3)).toEqual(['10.8.0.33'])
  await listening.stop()
})

test('an address that no interface has yet: the node waits for it, and says so until it is there', async () => {
  const { time, state, listening, open, door } = machine([], '10.8.0.3', [LAN])
  await listening.add(door, { host: '10.8.0.3', always: ['127.0.0.1'] })
  listening.start()
  expect([...open]).toEqual([])
  expect(listening.warnings()).toEqual([
    expect.objectContaining({
      code: 'net.address_absent',
      message: 'this machine does not have the address 10.8.0.3',
      hint: expect.stringContaining('populi up --on NAME'),
    }),
  ])
  state.interfaces = [on('wg0', '10.8.0.3')]
  await time.run(2000)
  expect([...open]).toEqual(['10.8.0.3'])
  expect(listening.warnings()).toEqual([])
  await listening.stop()
})

test('another program has the port: the start fails, and later the owner is told', async () => {
  const early = machine(['enp3s0'], '127.0.0.1', [LAN], '192.168.1.5')
  await expect(early.listening.add(early.door, { host: '127.0.0.1' })).rejects.toMatchObject({
    code: 'net.port_in_use',
  })
  const { time, state, listening, open, door } = machine(['wg0'], '127.0.0.1', [], '10.8.0.3')
  await listening.add(door, { host: '127.0.0.1' })
  listening.start()
  state.interfaces = [on('wg0', '10.8.0.3')]
  await time.run(2000)
  expect([...open]).toEqual([])
  expect(listening.warnings()).toMatchObject([{ message: 'another program is already using 10.8.0.3' }])
  await listening.stop()
})

test('a running node follows when its owner allows a network, or takes that back', async () => {
  const { config, listening, open, door } = machine([], '192.168.1.5', [LAN, on('wg0', '10.8.0.3')])
  await listening.add(door, { host: '192.168.1.5' })
  config.peerOn = ['192.168.1.5', 'wg0']
  await listening.pollNow()
  expect([...open]).toEqual(['192.168.1.5', '10.8.0.3'])
  config.peerOn = ['wg0']
  await listening.pollNow()
  expect([...open]).toEqual(['10.8.0.3'])
})
