import { describe, expect, it } from 'vitest'
import { nodeId, unixMs } from '../../../src/base/index.ts'
import type { MeshMachineView } from '../../../src/features/overview/spec.ts'
import { listMeshProblems } from '../../../src/node/control/mesh-problems.ts'
import { STATUS } from './fake-control.ts'
import { busyGpu, machine } from './fake-overview.ts'

const NOW = 1_000_000

const codes = (machines: readonly MeshMachineView[], givenUnixMs = 0) =>
  listMeshProblems({
    now: NOW,
    authority: STATUS.authority,
    machines,
    orders: [{ node: nodeId('attic'), givenUnixMs: unixMs(givenUnixMs) }],
  }).map(({ code, node, subject }) => [code, node, subject].filter((part) => part !== undefined).join(' '))

const sound = machine('attic')
const { orders, link } = sound

describe('each fault is listed while it lasts', () => {
  it.each<[string, MeshMachineView, string[]]>([
    ['nothing is wrong', sound, []],
    [
      'a GPU is in quarantine',
      machine('attic', {
        gpus: [busyGpu('GPU-1', 'RTX', 8, [0], { state: 'quarantined', reason: 'gpu_slowed_down' })],
      }),
      ['gpu_slowed_down attic RTX'],
    ],
    [
      'the owner uses a GPU, which is no fault',
      machine('attic', {
        gpus: [busyGpu('GPU-1', 'RTX', 8, [0], { state: 'foreign', reason: 'gpu_foreign_use' })],
      }),
      [],
    ],
    [
      'a driver that lists no GPU does not answer',
      machine('attic', {
        gpusWithheld: [
          { uuid: 'all', reason: 'gpu_driver_silent', detail: undefined, sinceUnixMs: unixMs(1) },
        ],
      }),
      ['gpu_driver_silent attic'],
    ],
    [
      'the path is slower than before, and fails one way',
      machine('attic', {
        link: link && { ...link, path: 'internet', downgradedFrom: 'lan', fault: 'to_peer' },
      }),
      ['link_faulty attic', 'link_downgraded attic internet instead of lan'],
    ],
    ['the clock is wrong', machine('attic', { clockAheadMs: -180_000 }), ['clock.apart']],
    [
      'an order is not confirmed',
      machine('attic', { orders: { ...orders, isFollowed: false } }),
      ['order_unconfirmed attic'],
    ],
    [
      'a machine that is away has no faults',
      machine('attic', { status: 'dead', clockAheadMs: 9000, orders: { ...orders, isFollowed: false } }),
      [],
    ],
  ])('%s', (_, one, expected) => expect(codes([one])).toEqual(expected))
})

it('an order that was given just now is on its way', () => {
  expect(codes([machine('attic', { orders: { ...orders, isFollowed: false } })], NOW - 2000)).toEqual([])
})

it('a missing leader comes first', () => {
  const authority = { ...STATUS.authority, leader: undefined, voters: [nodeId('attic')] }
  const found = listMeshProblems({
    now: NOW,
    authority,
    orders: [],
    machines: [machine('attic', { clockAheadMs: 9000 })],
  })
  expect(found.map(({ code }) => code)).toEqual(['authority.no_leader', 'clock.apart'])
  expect(found[0]?.fault).toBe('the lease authority has no leader at the moment')
  expect(found[1]?.fault).toBe('compared with this machine, attic is 9 s ahead')
})

it('a leader that is missing because most voters are away names them', () => {
  const authority = { ...STATUS.authority, leader: undefined, voters: [nodeId('attic'), nodeId('nas')] }
  const machines = [machine('attic'), machine('nas', { status: 'dead' })]
  const [found] = listMeshProblems({
    now: NOW,
    authority,
    machines,
    orders: [],
  })
  expect(found).toMatchObject({ code: 'authority.voters_missing', fault: expect.stringContaining('nas') })
})

it('3 voters: those that a cut-off node only suspects count as missing', () => {
  const voters = ['attic', 'nas', 'box'].map((name) => nodeId(name))
  const machines = [machine('attic'), ...['nas', 'box'].map((name) => machine(name, { status: 'suspect' }))]
  const authority = { ...STATUS.authority, leader: undefined, voters }
  expect(listMeshProblems({ now: NOW, authority, machines, orders: [] })).toMatchObject([
    { code: 'authority.voters_missing', fault: expect.stringContaining('nas and box') },
  ])
})

it('voters that run another protocol need the upgrade, and no start', () => {
  const authority = { ...STATUS.authority, leader: undefined, voters: [nodeId('attic')] }
  const update = { isNeeded: true, features: [], protocol: 1, advice: undefined }
  const machines = [machine('attic', { status: 'dead', update })]
  expect(listMeshProblems({ now: NOW, authority, orders: [], machines })).toMatchObject([
    { code: 'authority.voters_missing', remedy: expect.stringMatching(/^finish the upgrade/) },
  ])
})
