import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type ConfigFlags, loadConfig } from '../../../src/node/config/index.ts'
import { AllowedNetworks } from '../../../src/node/policy/networks.ts'

function desk(toml: string, flags: ConfigFlags = {}, env: Record<string, string> = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'populi-networks-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const path = join(dataDir, 'populi.toml')
  writeFileSync(path, toml)
  const readConfig = () => loadConfig({ dataDir, env, flags, features: [] })
  const config = readConfig()
  const registry = { names: () => ['laptop', 'desk', 'nas'] }
  const identity = { nodeId: 'laptop' }
  const networks = new AllowedNetworks({
    dataDir,
    config,
    readConfig,
    registry,
    identity,
    apply: async () => undefined,
  } as never)
  const allow = (on: string, addresses = '') => networks.allow({ on, addresses })
  return { config, allow, file: () => readFileSync(path, 'utf8') }
}

test('a network is added to those that are allowed, and the rest of the file stays', async () => {
  const { config, allow, file } = desk('# mine\r\n[peer]\r\non = ["eth7"]\r\n')
  expect(await allow('lo')).toMatchObject({ on: ['eth7', 'lo'], isChanged: true, isKept: true })
  expect(config.peerOn).toEqual(['eth7', 'lo'])
  expect(file()).toBe('# mine\r\n[peer]\r\non = ["eth7","lo"]\r\n')
  expect(await allow('lo')).toMatchObject({ isChanged: false })
})

test('a node keeps the address on which it has listened, and gains no other one of that interface', async () => {
  expect((await desk('peer.host = "192.168.1.5"').allow('lo')).on).toEqual(['192.168.1.5', 'lo'])
  expect(await desk('peer.host = "0.0.0.0"').allow('lo')).toMatchObject({ on: [], isChanged: false })
})

test('the answer says when a flag of the start overrules the file', async () => {
  expect(await desk('', { peerOn: 'eth7' }).allow('lo')).toMatchObject({ on: ['eth7', 'lo'], isKept: false })
})

test('a new address of a machine replaces its old one', async () => {
  const { config, allow } = desk('peer.addresses = ["nas=10.0.0.1", "desk=10.0.0.2"]')
  await allow('', 'NAS=[fd00::1]:9000')
  expect(config.memberAddresses).toEqual(['desk=10.0.0.2', 'NAS=[fd00::1]:9000'])
})

test.each([
  ['tailscale9', '', 'input.invalid'],
  ['', '100.64.0.1', 'input.invalid'],
  ['', 'nas=100.64.0.300', 'input.invalid'],
  ['', 'laptop=100.64.0.1', 'task.no_such_node'],
  ['', 'nass=100.64.0.1', 'task.no_such_node'],
])('--on %j --peer-address %j is refused, and changes nothing', async (on, addresses, code) => {
  const { allow, file } = desk('')
  await expect(allow(on, addresses)).rejects.toMatchObject({ code })
  expect(file()).toBe('')
})

test.each([
  ['', { ALL_PROXY: 'socks5h://localhost:1055/' }, 'socks5h://localhost:1055/'],
  ['', { all_proxy: 'socks5://localhost:1055' }, 'socks5://localhost:1055'],
  ['', { ALL_PROXY: 'http://localhost:3128' }, undefined],
  ['peer.proxy = "off"', { ALL_PROXY: 'socks5://localhost:1055' }, undefined],
  ['peer.proxy = "localhost:1055"', {}, 'socks5://localhost:1055'],
])('the proxy of %j with %j is %s', (toml, env, proxy) => {
  expect(desk(toml, {}, env).config.proxy).toBe(proxy)
})

test('the error for a wrong proxy does not show its password', () => {
  expect(() => desk('peer.proxy = "http://ada:secret@proxy"')).toThrow(/^(?!.*secret).*peer\.proxy/)
})
