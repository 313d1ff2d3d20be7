import { expect, it } from 'vitest'
import { nodeId } from '../../src/base/index.ts'
import { canAnswerSoon, type ModelCandidate, rankModelServers } from '../../src/placement/index.ts'

type Facts = Partial<ModelCandidate & ModelCandidate['node']>
const ON = { remoteExecuteEnabled: true, leaseGatingEnabled: true }

const on = (name: string, facts: Facts): ModelCandidate => ({
  node: {
    nodeId: nodeId(name),
    self: name === 'laptop',
    status: 'alive',
    connected: true,
    barredBy: undefined,
    surface: 'lan',
    rttMs: 1,
    lending: 'normal',
    ...facts,
  },
  preference: 0,
  isNamed: false,
  objection: undefined,
  fitsGpu: true,
  loadMs: 0,
  openRequests: 0,
  hasFailed: false,
  isLastResort: false,
  knowsConversation: false,
  isOtherVariant: false,
  ...facts,
})

it.each<[string, Facts, Facts, string]>([
  ['among equals, the own machine answers', {}, {}, 'laptop'],
  [
    'a GPU that must load comes before a processor',
    { loadMs: 600_000 },
    { fitsGpu: false, knowsConversation: true },
    'desk',
  ],
  ['a loaded model comes first', {}, { loadMs: 5000 }, 'desk'],
  ['a GPU on which its owner plays is asked last', { fitsGpu: false }, { isLastResort: true }, 'desk'],
  ['an idle server comes first', {}, { openRequests: 1 }, 'desk'],
  ['a conversation stays', { knowsConversation: true, openRequests: 1 }, {}, 'desk'],
  [
    'a conversation leaves a server that has failed',
    { knowsConversation: true, hasFailed: true },
    { fitsGpu: false },
    'laptop',
  ],
  ['the order of an alias counts before speed', { fitsGpu: false }, { preference: 1 }, 'desk'],
  ['a machine that lends itself last is asked last', { loadMs: 5000 }, { lending: 'last' }, 'desk'],
])('%s', (_, desk, laptop, chosen) => {
  const both = [on('desk', desk), on('laptop', laptop)]
  for (const order of [both, both.toReversed()])
    expect(rankModelServers(order, ON)[0]?.candidate.node.nodeId).toBe(chosen)
})

it.each<[Facts, string[], boolean]>([
  [{ surface: 'cloud' }, ['work_type_by_name_only'], false],
  [{ surface: 'cloud', isNamed: true }, [], true],
  [{ barredBy: 'quarantined', isNamed: true }, ['quarantined'], false],
  [{ status: 'dead' }, ['worker_not_alive'], false],
  [{ status: 'suspect' }, ['worker_suspect'], true],
])('a machine with %j has the objections %j', (facts, objections, may) => {
  expect(
    rankModelServers([on('desk', facts)], ON).map((one) => [one.objections, canAnswerSoon(one)]),
  ).toEqual([[objections, may]])
})

it('with remote execution switched off, requests stay on their machine', () => {
  const ranked = rankModelServers([on('desk', {}), on('laptop', {})], { ...ON, remoteExecuteEnabled: false })
  expect(ranked.map(({ objections }) => objections)).toEqual([[], ['remote_execute_disabled']])
})
