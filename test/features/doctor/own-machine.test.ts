import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { findFirewall } from '../../../src/features/doctor/node/firewall.ts'
import { readTailscaleView } from '../../../src/features/doctor/node/tailscale.ts'
import { switchesIdleTimeoutOff } from '../../../src/features/doctor/node/wsl.ts'

/** Plays the service of Tailscale. */
async function tailscaled(answer: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-tailscale-'))
  const path = join(folder, 'tailscaled.sock')
  const server = createServer((request, response) => {
    const isRight = request.url === '/localapi/v0/status' && request.headers.host === 'local-tailscaled.sock'
    response.writeHead(isRight ? 200 : 403).end(isRight ? answer : 'forbidden')
  }).listen(path)
  await once(server, 'listening')
  onTestFinished(async () => {
    server.close()
    await rm(folder, { recursive: true })
  })
  return path
}

const PEERS = {
  direct: { TailscaleIPs: ['100.64.0.2'], CurAddr: '192.168.1.5:41641', Relay: 'fra', Active: true },
  relayed: { TailscaleIPs: ['100.64.0.3', 'fd7a:115c:a1e0::3'], CurAddr: '', Relay: 'fra', Active: true },
  idle: {
    TailscaleIPs: ['100.64.0.4'],
    CurAddr: '',
    Relay: 'fra',
    Active: false,
    HostName: 'nas',
    PrimaryRoutes: ['192.168.1.0/24'],
  },
}

test('Tailscale tells which machines it reaches through a relay, and when its key expires', async () => {
  const self = { KeyExpiry: '2027-01-02T03:04:05Z' }
  const path = await tailscaled(JSON.stringify({ BackendState: 'Running', Self: self, Peer: PEERS }))
  expect(await readTailscaleView(path)).toEqual({
    keyExpiresUnixMs: Date.parse('2027-01-02T03:04:05Z'),
    relayed: [
      { host: '100.64.0.3', relay: 'fra' },
      { host: 'fd7a:115c:a1e0::3', relay: 'fra' },
    ],
    routers: [{ network: '192.168.1.0/24', name: 'nas' }],
  })
})

test('Tailscale waits for a login, and a relay of the own tailnet is no detour', async () => {
  const peers = { near: { ...PEERS.relayed, PeerRelay: '100.64.0.9:7777:vni:1' } }
  const path = await tailscaled(JSON.stringify({ BackendState: 'NeedsLogin', Peer: peers }))
  expect(await readTailscaleView(path)).toMatchObject({ state: 'NeedsLogin', relayed: [] })
})

test.each(['{"BackendState":"Stopped"}', '{"BackendState":', '[]'])(
  'Tailscale answers %s: nothing is known of it',
  async (answer) => {
    expect(await readTailscaleView(await tailscaled(answer))).toBeUndefined()
  },
)

test('no Tailscale on this machine', async () => {
  expect(await readTailscaleView('/nowhere/tailscaled.sock')).toBeUndefined()
})

const chain = (family: string, table: string, name: string, hook: string, policy = 'drop') => ({
  chain: { family, table, name, type: 'filter', hook, policy },
})
/** An input chain that accepts by default, and jumps to one that drops. */
const jumpingTo = (target: string): string =>
  JSON.stringify({
    nftables: [
      chain('ip', 'filter', 'INPUT', 'input', 'accept'),
      { rule: { family: 'ip', table: 'filter', chain: 'INPUT', expr: [{ jump: { target } }] } },
      { rule: { family: 'ip', table: 'filter', chain: target, expr: [{ drop: null }] } },
    ],
  })
const CHAINS = JSON.stringify({
  nftables: [
    { metainfo: { version: '1.0.6' } },
    chain('inet', 'filter', 'input', 'input'),
    chain('inet', 'filter', 'forward', 'forward'),
    chain('ip6', 'filter', 'INPUT', 'input'),
  ],
})

test.each([
  ['ufw', { ufw: 'ENABLED=yes\n', nft: CHAINS }, { kind: 'ufw', chains: [] }],
  ['firewalld', { ufw: 'ENABLED=no\n', 'firewall-cmd': 'running' }, { kind: 'firewalld', chains: [] }],
  ['firewalld that polkit hides', { systemctl: 'active' }, { kind: 'firewalld', chains: [] }],
  ['nftables', { nft: CHAINS }, { kind: 'nft', chains: ['inet filter input'] }],
  [
    'nftables with a chain of the owner',
    { nft: jumpingTo('mine') },
    { kind: 'nft', chains: ['ip filter INPUT'] },
  ],
  ['not the rules of Tailscale', { nft: jumpingTo('ts-input') }, { kind: 'nft', chains: [] }],
  ['nftables that only root may read', {}, { kind: 'nft', chains: [] }],
])('the active firewall is %s', async (_, found: Readonly<Record<string, string>>, firewall) => {
  const host = { run: async (program: string) => found[program], read: async () => found['ufw'] }
  expect(await findFirewall(host)).toEqual(firewall)
})

test.each([
  ['[general]\ninstanceIdleTimeout=-1\n', true],
  ['[wsl2]\r\nmemory=8GB\r\n\r\n[General]\r\n  instanceidletimeout = -1 # for the mesh\r\n', true],
  ['[wsl2]\ninstanceIdleTimeout=-1\nvmIdleTimeout=-1\n', false],
  ['[general]\n# instanceIdleTimeout=-1\n', false],
  ['[general]\ninstanceIdleTimeout=600000\n', false],
])('the .wslconfig %j keeps WSL2 on: %s', (wslConfig, staysOn) => {
  expect(switchesIdleTimeoutOff(wslConfig)).toBe(staysOn)
})
