import { expect, it } from 'vitest'
import { type CodedError, type PeerId, silentLogger } from '../../../src/base/index.ts'
import type {
  IntroductionReply,
  ProcessIntroduction,
} from '../../../src/node/authority/introduction-messages.ts'
import { type DuplicatedPeer, PeerProcessHistory } from '../../../src/node/authority/peer-generations.ts'
import type { Rpc } from '../../../src/node/peers/rpc.ts'
import type { PeerEvent, Transport } from '../../../src/node/transport/ports.ts'
import { NO_CONFIGURATION } from '../../../src/raft/configuration.ts'
import { DurabilityPledgeTable, NO_PLEDGE, type RaftStatus } from '../../../src/raft/index.ts'
import type { MetaStore } from '../../../src/store/index.ts'
import { ids } from '../support/raft-group.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const attic = ids[1] as PeerId
const pledge = { ...NO_PLEDGE, term: 5 as never, index: 7 as never, entryTerm: 4 as never }

/** A node that attic introduces itself to, over restarts. */
class Desk {
  readonly time = new VirtualTime()
  readonly doubled: DuplicatedPeer[] = []
  readonly failures: CodedError[] = []
  /** The process of attic that holds the connection. */
  there = ''
  private readonly kept = new Map<string, Uint8Array>()
  private pledges = new DurabilityPledgeTable()
  private introduce: (introduction: ProcessIntroduction, from: PeerId) => Promise<IntroductionReply> = () =>
    Promise.reject()
  private tellPeer: (event: PeerEvent) => void = () => undefined
  private lives = this.start()

  async restart(): Promise<void> {
    await this.lives.saved()
    this.lives = this.start()
  }

  hear(): void {
    this.pledges.track(attic, pledge)
  }

  lose(byPeer: boolean): void {
    this.tellPeer({ type: 'disconnected', peer: attic, byPeer })
  }

  async meet(process: string, upMs: number): Promise<IntroductionReply> {
    this.there = process
    return this.introduce({ process, upMs, addresses: [`/at/${process}`] }, attic)
  }

  private start(): PeerProcessHistory {
    this.pledges = new DurabilityPledgeTable()
    const rpc = {
      handle: (_: unknown, handler: typeof this.introduce) => {
        this.introduce = handler
      },
      request: () => Promise.resolve(this.there),
    } as unknown as Rpc
    const onPeer = (handler: typeof this.tellPeer): void => {
      this.tellPeer = handler
    }
    const meta: MetaStore = {
      get: (key) => this.kept.get(key),
      put: async (key, value) => void this.kept.set(key, value),
    }
    const status = { configuration: NO_CONFIGURATION, configurationIndex: 0, commitIndex: 0 }
    return new PeerProcessHistory({
      rpc,
      meta,
      scheduler: this.time,
      logger: silentLogger,
      transport: { onPeer } as unknown as Transport,
      clock: { now: () => this.time.now() as never, wall: () => 0 as never },
      core: { pledges: this.pledges, status: status as unknown as RaftStatus },
      onDoubled: (doubled) => this.doubled.push(doubled),
      fatal: (error) => this.failures.push(error),
    })
  }
}

it('the next process of a peer is told what the one before has pledged, also after a restart of this node', async () => {
  const desk = new Desk()
  expect(await desk.meet('one', 0)).toMatchObject({ pledge: NO_PLEDGE, isSucceeding: false })
  desk.hear()
  expect(await desk.meet('one', 10)).toMatchObject({ pledge: NO_PLEDGE })
  desk.lose(true)
  expect(await desk.meet('two', 0)).toMatchObject({ pledge, isSucceeding: false })
  desk.hear()
  await desk.restart()
  expect(await desk.meet('three', 0)).toMatchObject({ pledge, isSucceeding: false })
  expect(desk.doubled).toEqual([])
})

it('a process that comes back after another one proves a copy: the older one goes on', async () => {
  const desk = new Desk()
  await desk.meet('original', 100_000)
  desk.lose(false)
  expect(await desk.meet('copy', 100)).toMatchObject({ isSucceeding: true })
  desk.lose(false)
  expect(await desk.meet('original', 100_200)).toMatchObject({
    double: { isFirst: true },
    isSucceeding: false,
  })
  expect(await desk.meet('copy', 400)).toMatchObject({
    double: { isFirst: false, addresses: ['/at/original'] },
  })
  expect(desk.doubled).toEqual([{ peer: attic, addresses: [['/at/original'], ['/at/copy']] }])
})

it('a copy that stopped long ago proves nothing after a restart of this node', async () => {
  const desk = new Desk()
  await desk.meet('original', 100_000)
  desk.hear()
  await desk.meet('copy', 100)
  desk.hear()
  await desk.restart()
  expect((await desk.meet('original', 200_000)).double).toBeUndefined()
  expect(desk.doubled).toEqual([])
})
