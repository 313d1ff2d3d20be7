import { describe, expect, test } from 'vitest'
import { asIncarnation, nodeId } from '../../../src/base/index.ts'
import type { MemberView, NodeRecord } from '../../../src/membership/index.ts'
import type { LinkState } from '../../../src/node/members/link-watch.ts'
import { buildPlacementCandidates } from '../../../src/node/submitter/candidates.ts'
import { peerOf } from '../support/virtual-mesh.ts'

const RECORD: NodeRecord = {
  id: 'attic',
  capabilities: { cpu_cores: 8, labels: ['fast'], gpu_cuda: true, min_vram_mb: 99_999 },
  version: '0',
  last_seen_unix_ms: 0,
  remote_execute: true,
  running_tasks: 2,
  lending: 'last',
  nvidia_driver_version: '550.54.14',
  cuda_driver_version: '12.4',
  gpu_total_count: 8,
  gpus: [
    { uuid: 'GPU-a', name: 'RTX', memory_mib: 24_576, state: 'free', nvlink_group: 1 },
    { uuid: 'GPU-b', name: 'RTX', memory_mib: 24_576, state: 'withheld', reason: 'gpu_lost', held_by: '81' },
    { uuid: 'GPU-c', name: 'RTX', memory_mib: 24_576, state: 'withheld', reason: 'of_a_newer_version' },
  ],
  gpu_free_mib: [24_000, 0],
}

const member = (fields: Partial<MemberView> = {}): MemberView => ({
  peer: peerOf('attic'),
  nodeId: nodeId('attic'),
  self: false,
  status: 'alive',
  incarnation: asIncarnation(1),
  record: RECORD,
  lastSeen: undefined,
  isFar: false,
  rttLeastMs: undefined,
  rttMs: 3,
  rttVariationMs: 1,
  linkFault: undefined,
  ...fields,
})

function candidateOf(
  fields: Partial<MemberView> = {},
  links = { linkOf: (): LinkState | undefined => undefined },
) {
  const init = {
    config: {},
    transport: { self: peerOf('home'), canReach: () => true },
    registry: { roleOf: () => 'admin' },
    functions: { names: ['add'] },
    hooks: { one: () => undefined },
  }
  const parts = {
    membership: { members: () => [member(fields)] },
    links,
    worker: { running: 7 },
    orders: { adminState: () => ({ isQuarantined: false, isRetired: false, maintenance: undefined }) },
    otherProtocols: { describe: () => undefined },
    describeMissingPath: () => undefined,
  }
  const [candidate] = buildPlacementCandidates(init as never, parts as never)
  return candidate
}

describe('a member as placement sees it', () => {
  test('its machine is what its probes found; what it calls itself is nothing but labels', () => {
    expect(candidateOf()).toMatchObject({
      surface: 'lan',
      runningTasks: 2,
      lending: 'last',
      machine: {
        cpus: 8,
        labels: ['fast'],
        driver: '550.54.14',
        cuda: '12.4',
        gpus: [
          { uuid: 'GPU-a', freeMib: 24_000, state: 'free', nvlinkGroup: 1 },
          { uuid: 'GPU-b', state: 'withheld', reason: 'gpu_lost', heldBy: '81' },
          { uuid: 'GPU-c', freeMib: 0, state: 'withheld', reason: undefined },
        ],
      },
    })
    const { gpus, ...boasting } = RECORD
    expect(gpus).toHaveLength(3)
    expect(candidateOf({ record: boasting })?.machine?.gpus).toEqual([])
  })

  test.each([
    ['loopback', 'lan'],
    ['lan', 'lan'],
    ['overlay', 'overlay'],
    ['internet', 'overlay'],
    ['relayed', 'overlay'],
  ] as const)('a link over %s is surface %s', (path, surface) => {
    const linkOf = () => ({ path }) as LinkState
    expect(candidateOf({}, { linkOf })).toMatchObject({ surface })
    expect(candidateOf({ record: { ...RECORD, provider: 'runpod' } }, { linkOf })).toMatchObject({
      surface: 'cloud',
    })
  })

  test('a node that says nothing of its room for files has any', () => {
    expect(candidateOf()?.filesFreeBytes).toBeUndefined()
    expect(candidateOf({ record: { ...RECORD, files_room_bytes: 0 } })?.filesFreeBytes).toBe(0)
  })

  test('this node knows itself better than its record does', () => {
    expect(candidateOf({ self: true })).toMatchObject({
      surface: 'local',
      runningTasks: 7,
      functions: ['add'],
    })
    expect(candidateOf({ self: true, record: undefined })?.machine).toBeDefined()
    expect(candidateOf({ record: undefined })?.machine).toBeUndefined()
  })
})
