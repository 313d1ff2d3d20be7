/**
 * Random takeovers (ADR 0050): servers lose their connections and crash, and any of them may take over at any moment. After
 * that all follow the latest takeover, and the term stays.
 */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { logIndex, type PeerId, term, unixMs } from '../../src/base/index.ts'
import { firstIndexAfterTakeover, RAFT_DEFAULTS, type RaftMessage } from '../../src/raft/index.ts'
import { Machine, savedGroup } from './support/machine.ts'
import { peer } from './support/names.ts'

const NAMES = ['n1', 'n2', 'n3', 'n4']
const PEERS = NAMES.map(peer)

const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ do: fc.constant('tick' as const), at: fc.nat(3), count: fc.nat(30) }) },
  { weight: 8, arbitrary: fc.record({ do: fc.constant('deliver' as const), count: fc.nat(20) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('propose' as const), at: fc.nat(3) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('crash' as const), at: fc.nat(3) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('cut' as const), at: fc.nat(3), open: fc.boolean() }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('take' as const),
      at: fc.nat(3),
      apartMs: fc.integer({ min: 1100, max: 9000 }),
    }),
  },
)
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

class World {
  readonly machines: readonly Machine[]
  private readonly queue: RaftMessage[] = []
  private readonly cut = new Set<PeerId>()
  private now = 1_700_000_000_000
  /** Where the latest takeover began. */
  latest = 0

  constructor(voters: number) {
    const saved = savedGroup(NAMES.slice(0, voters), NAMES.slice(voters))
    this.machines = NAMES.map(
      (name, at) => new Machine({ name, options: RAFT_DEFAULTS, saved, seed: at + 1 }),
    )
  }

  run(one: Step): void {
    if (one.do === 'deliver') return this.deliver(one.count)
    const machine = this.machines[one.at] as Machine
    if (one.do === 'tick') for (let count = one.count; count > 0; count--) this.tick(machine)
    if (one.do === 'propose') machine.core.propose(new Uint8Array(1))
    if (one.do === 'crash') machine.restart()
    if (one.do === 'cut' && !one.open) this.cut.add(machine.id)
    if (one.do === 'cut' && one.open) this.cut.delete(machine.id)
    if (one.do === 'take') this.takeOver(machine, one.apartMs)
    this.work(machine)
  }

  takeOver(machine: Machine, apartMs: number): void {
    if (machine.core.status.isInstalling) return
    this.now += apartMs + 1
    const index = firstIndexAfterTakeover(machine.core.status, unixMs(this.now))
    machine.takeOver(index, PEERS)
    this.latest = Math.max(this.latest, index)
  }

  /** Everybody can reach everybody for long enough. */
  heal(): void {
    this.cut.clear()
    for (let round = 0; round < 400; round++) {
      for (const machine of this.machines) this.tick(machine)
      this.deliver(Number.POSITIVE_INFINITY)
    }
  }

  private tick(machine: Machine): void {
    machine.core.tick()
    this.work(machine)
  }

  private work(machine: Machine): void {
    const before = machine.state.index
    for (const id of machine.wanted) machine.provide(id)
    while (machine.core.hasReady()) {
      const ready = machine.take()
      this.queue.push(...ready.messages)
      machine.apply(ready.committedEntries)
      if (machine.held !== undefined) machine.finish()
      for (const id of machine.wanted) machine.provide(id)
    }
    expect(machine.state.index).toBeGreaterThanOrEqual(before)
  }

  private deliver(count: number): void {
    for (const message of this.queue.splice(0, Math.min(count, this.queue.length))) {
      const machine = this.machines[PEERS.indexOf(message.to)] as Machine
      if (this.cut.has(message.to) || this.cut.has(message.from)) continue
      machine.core.step(message)
      this.work(machine)
    }
  }
}

describe('any takeovers on any sides', () => {
  test.each([1, 3])(
    '%i voters at first: nobody goes back, and in the end all follow the latest takeover',
    async (voters) => {
      await fc.assert(
        fc.property(fc.array(step, { minLength: 20, maxLength: 120 }), (steps) => {
          const world = new World(voters)
          for (const one of steps) world.run(one)
          world.heal()
          const first = world.machines.map(({ core }) => core.status)
          expect(new Set(first.map(({ leader }) => leader)).size).toBe(1)
          expect(first[0]?.leader).toBeDefined()
          expect(new Set(world.machines.map(({ state }) => `${state.index} ${state.digest}`)).size).toBe(1)
          expect(first[0]?.lastIndex).toBeGreaterThanOrEqual(world.latest)
          world.heal()
          expect(world.machines.map(({ core }) => core.status.term)).toEqual(
            first.map((status) => status.term),
          )
        }),
        { numRuns: 25 },
      )
    },
  )
})

test('a takeover begins after everything that its server knows, whatever its clock says', () => {
  const end = { term: term(7), lastIndex: logIndex(5_000_000) }
  expect(firstIndexAfterTakeover(end, unixMs(0))).toBeGreaterThan(5_000_000)
  const index = firstIndexAfterTakeover(end, unixMs(Date.UTC(2092, 0)))
  expect(String(index)).toHaveLength(15)
  expect(firstIndexAfterTakeover({ term: term(index), lastIndex: index }, unixMs(0))).toBeGreaterThan(index)
})
