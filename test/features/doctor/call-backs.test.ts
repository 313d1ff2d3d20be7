import { expect, test } from 'vitest'
import { type BootMs, encode, LIMITS, type PeerId, unixMs } from '../../../src/base/index.ts'
import { TwoWayPeerProber } from '../../../src/features/doctor/node/peer-prober.ts'
import type { MemberView } from '../../../src/membership/index.ts'

const BOX = 'box' as PeerId
const OWN = ['/ip4/192.168.1.5/tcp/9846']

class Asked {
  readonly tried: (readonly string[])[] = []
  now = 1000
  answer: Promise<readonly []> = Promise.resolve([])
  private readonly handlers = new Map<string, (from: PeerId, body: Uint8Array) => Promise<unknown>>()

  constructor() {
    new TwoWayPeerProber({
      rpc: {
        handle: ({ name, input }, handler) =>
          void this.handlers.set(name, async (from, body) => handler(input.decode(body, name), from)),
        request: () => expect.fail(),
      },
      clock: { now: () => this.now as BootMs, wall: () => unixMs(1) },
      member: () => ({ record: { addresses: OWN } }) as unknown as MemberView,
      addressesOf: () => expect.fail('only the signed record counts'),
      linkOf: () => undefined,
      tryPeer: (_, addresses) => {
        this.tried.push(addresses)
        return this.answer
      },
      barriers: async () => ({}),
      machine: async () => ({ dataDir: '/data', isDiskFull: false }),
    })
  }

  ask(from: PeerId, body: Uint8Array = encode({})): Promise<unknown> {
    return this.handlers.get('doctor.call_back')?.(from, body) ?? expect.fail()
  }
}

test('only the addresses in the record of the asking node are tried, whatever it sends', async () => {
  const asked = new Asked()
  await asked.ask(BOX, encode({ addresses: ['/ip4/10.0.0.1/tcp/22'] }))
  expect(asked.tried).toEqual([OWN])
})

test('a node that asks again at once gets the same answer', async () => {
  const asked = new Asked()
  await asked.ask(BOX)
  await asked.ask(BOX)
  expect(asked.tried).toHaveLength(1)
  asked.now += LIMITS.callBackEveryMsMin
  await asked.ask(BOX)
  expect(asked.tried).toHaveLength(2)
})

test('a node calls back to a limited number of others at a time', async () => {
  const asked = new Asked()
  const { promise, resolve } = Promise.withResolvers<readonly []>()
  asked.answer = promise
  const all = Array.from({ length: LIMITS.callBacksAtOnceMax }, (_, at) => asked.ask(`peer-${at}` as PeerId))
  await expect(asked.ask(BOX)).rejects.toMatchObject({ code: 'limit.exceeded' })
  resolve([])
  await Promise.all(all)
  await asked.ask(BOX)
})
