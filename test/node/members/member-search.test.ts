import { expect, test } from 'vitest'
import { nodeId } from '../../../src/base/index.ts'
import type { TailnetMachine } from '../../../src/net/tailscale/index.ts'
import { matchTailnetMachines } from '../../../src/node/members/address-discovery.ts'

const machine = (hostName: string, host: number, more: Partial<TailnetMachine> = {}): TailnetMachine => ({
  hostName,
  dnsName: '',
  addresses: [`100.64.0.${host}`],
  userId: 1,
  isOnline: true,
  keyExpiresUnixMs: undefined,
  relay: undefined,
  routes: [],
  ...more,
})

test.each<[string, TailnetMachine[], { hostname?: string; hosts?: string[] }, number[]]>([
  ['its name, and no other machine', [machine('Desk.local', 2), machine('printer', 3)], {}, [2]],
  ['its name in MagicDNS', [machine('ubuntu', 2, { dnsName: 'desk.tail1234.ts.net' })], {}, [2]],
  ['the host name that it has told', [machine("Anna's PC", 2)], { hostname: "Anna's-PC" }, [2]],
  ['the address that it has told', [machine('desk', 2), machine('gpu', 3)], { hosts: ['100.64.0.3'] }, [3]],
  ['the own account first', [machine('desk', 2, { userId: 7 }), machine('desk', 3)], {}, [3]],
  ['another account otherwise', [machine('desk', 2, { userId: 7 })], {}, [2]],
  [
    'its new entry after a new login',
    [machine('desk', 2, { isOnline: false }), machine('desk', 3)],
    { hosts: ['100.64.0.2'] },
    [3, 2],
  ],
])('desk is found in the tailnet by %s', (_, peers, told, expected) => {
  const tailnet = { state: 'Running', self: machine('laptop', 1), peers }
  const found = matchTailnetMachines(tailnet, { name: nodeId('desk'), hostname: '', hosts: [], ...told })
  expect(found.flatMap(({ addresses }) => addresses)).toEqual(expected.map((host) => `100.64.0.${host}`))
})
