import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Resources } from '../../src/base/index.ts'
import {
  type Candidate,
  placeWaitingTasks,
  type SessionShare,
  type TaskAwaitingPlacement,
} from '../../src/placement/index.ts'
import { candidate, gpu, HERE, needing, OPEN, withGpus } from './support.ts'

const waiting = (
  id: string,
  fields: Partial<TaskAwaitingPlacement> = {},
  resources: Resources = {},
): TaskAwaitingPlacement => ({
  task: needing(resources, id),
  priority: 128,
  session: '',
  waitedMs: 0,
  exclude: new Set(),
  ...fields,
})

/** `3 attic`, `4 -`: in the order of their turns. */
function turns(
  all: readonly TaskAwaitingPlacement[],
  nodes: readonly Candidate[],
  shares: Readonly<Record<string, SessionShare>> = {},
) {
  const round = placeWaitingTasks(all, [HERE, ...nodes], OPEN, new Map(Object.entries(shares)))
  return round.map(({ waiting: one, choice }) =>
    choice.surface === 'none' ? `${one.task.id} -` : `${one.task.id} ${choice.nodeId}`,
  )
}

const FOUR = withGpus('attic', [gpu('a'), gpu('b'), gpu('c'), gpu('d')])

describe('whose turn it is', () => {
  test('the higher priority, then who came first', () => {
    const all = [
      waiting('1', { waitedMs: 5 }),
      waiting('2', { waitedMs: 9 }),
      waiting('3', { priority: 129 }),
    ]
    expect(turns(all, [FOUR])).toEqual(['3 attic', '2 attic', '1 attic'])
  })

  test('sessions with the same at work take turns, however many tasks they have', () => {
    const crowd = [1, 2, 3].map((id) => waiting(String(id), { session: 'a', waitedMs: 100 - id }))
    expect(turns([...crowd, waiting('4', { session: 'b' })], [FOUR])).toEqual([
      '1 attic',
      '4 attic',
      '2 attic',
      '3 attic',
    ])
  })

  test('with one GPU as well: the session whose last turn lies longest back', () => {
    const all = [waiting('1', { session: 'a', waitedMs: 100 }), waiting('2', { session: 'b' })]
    const shares = { a: { atWork: 0, lastTurn: 7 }, b: { atWork: 0, lastTurn: 6 } }
    expect(turns(all, [withGpus('attic', [gpu('a')])], shares)).toEqual(['2 attic', '1 -'])
  })

  test('the session with fewer GPUs at work comes first', () => {
    const all = [waiting('1', { session: 'a', waitedMs: 100 }), waiting('2', { session: 'b' })]
    const shares = { a: { atWork: 2, lastTurn: 1 }, b: { atWork: 1, lastTurn: 2 } }
    expect(turns(all, [FOUR], shares)).toEqual(['2 attic', '1 attic'])
  })
})

describe('one placement leaves the rest to the next', () => {
  test('a GPU is given once, and memory of a shared one as far as it goes', () => {
    const one = withGpus('attic', [gpu('a')])
    expect(turns([waiting('1'), waiting('2')], [one])).toEqual(['1 attic', '2 -'])
    const shared = { share_gpu: true, min_vram_mib: 10_000 }
    const three = ['1', '2', '3'].map((id) => waiting(id, {}, shared))
    expect(turns(three, [one])).toEqual(['1 attic', '2 attic', '3 -'])
  })

  test('who fits nowhere is passed over', () => {
    const all = [waiting('1', {}, { gpus: 5 }), waiting('2')]
    expect(turns(all, [FOUR])).toEqual(['1 -', '2 attic'])
  })
})

test('no round gives a GPU to two tasks, and what it decides does not depend on the order of the list', async () => {
  const machines = fc.array(fc.nat(3), { minLength: 1, maxLength: 4 }).map((sizes) =>
    sizes.map((size, at) => {
      const gpus = Array.from({ length: size }, (_, number) => gpu(`${number}`))
      return withGpus('abcd'.charAt(at), gpus)
    }),
  )
  const tasks = fc.uniqueArray(
    fc.record({
      id: fc.integer({ min: 1, max: 99 }),
      gpus: fc.integer({ min: 1, max: 3 }),
      session: fc.constantFrom('a', 'b'),
      priority: fc.constantFrom(1, 2),
      waitedMs: fc.nat(3),
    }),
    { selector: ({ id }) => id, maxLength: 12 },
  )
  await fc.assert(
    fc.property(machines, tasks, (nodes, drawn) => {
      const all = drawn.map(({ id, gpus, ...fields }) => waiting(String(id), fields, { gpus }))
      const given = placeWaitingTasks(all, [candidate('here', { self: true }), ...nodes], OPEN, new Map())
      for (const node of nodes) {
        const taken = given.filter(({ choice }) => choice.surface !== 'none' && choice.nodeId === node.nodeId)
        const sum = taken.reduce((total, { waiting: one }) => total + (one.task.resources.gpus ?? 0), 0)
        expect(sum).toBeLessThanOrEqual(node.machine?.gpus.length ?? 0)
      }
      expect(turns(all.toReversed(), nodes)).toEqual(turns(all, nodes))
    }),
  )
})

describe('a task that needs two machines', () => {
  const group = (id: string, waitedMs: number): TaskAwaitingPlacement =>
    waiting(id, { waitedMs, task: { ...needing({}, id), group: { size: 2 } } })
  const free = (name: string): Candidate => withGpus(name, [gpu(name)])
  const busy = withGpus('desk', [gpu('d', { state: 'leased' })])

  test('takes the GPUs of both', () => {
    expect(turns([group('1', 9), waiting('2')], [free('attic'), free('desk')])[1]).toBe('2 -')
  })

  test('takes a frozen machine only by name', () => {
    const nodes = [free('attic'), { ...free('desk'), onlyByName: 'frozen' as const }]
    const task = { ...needing(), group: { size: 2, on: nodes.map(({ nodeId }) => nodeId) } }
    expect(turns([group('2', 9), waiting('1', { task })], nodes)).toEqual(['2 -', '1 attic'])
  })

  test('leaves a free machine to smaller tasks', () => {
    const nodes = [free('attic'), busy]
    expect(turns([group('1', 9), waiting('2')], nodes)).toEqual(['1 -', '2 attic'])
  })
})
