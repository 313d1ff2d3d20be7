import { describe, expect, it } from 'vitest'
import type { GpuKind, Resources } from '../../src/base/index.ts'
import {
  type Candidate,
  chooseGpusForTask,
  findGpuBlockers,
  type PlacementGpu,
  planPlacement,
  resolveGpuKind,
} from '../../src/placement/index.ts'
import { candidate, gpu, HERE, needing, OPEN, PLAIN } from './support.ts'

const amd = (name: string, fields: Partial<PlacementGpu> = {}): PlacementGpu =>
  gpu(name, { kind: 'amd', ...fields })
const machine = (name: string, ...gpuKinds: GpuKind[]): Candidate =>
  candidate(name, {
    machine: { ...PLAIN, gpuKinds, gpus: gpuKinds.map((kind, at) => gpu(`g${at}`, { kind })) },
  })

describe('the GPUs of one machine', () => {
  const gpus = [gpu('n'), amd('a'), amd('b')]

  it.each<[Resources, readonly GpuKind[] | undefined]>([
    [{ gpus: 1 }, ['nvidia']],
    [{ gpus: 2 }, undefined],
    [{ gpus: 1, gpu_kind: 'amd' }, ['amd']],
    [{ gpus: 2, gpu_kind: 'any' }, ['amd', 'amd']],
    [{ gpus: 3, gpu_kind: 'any' }, undefined],
    [{ gpus: 2, gpu_kind: 'any', min_cuda: '12' }, undefined],
  ])('%j gets %j', (resources, kinds) => {
    expect(chooseGpusForTask(resources, gpus)?.devices.map(({ kind = 'nvidia' }) => kind)).toEqual(kinds)
    expect(findGpuBlockers(resources, gpus)).toEqual(kinds ? [] : ['gpu_kind_missing'])
  })

  it('a task of any kind waits for a busy kind when the other is too small', () => {
    const both = [gpu('n', { memoryMib: 1024 }), amd('a', { state: 'leased' })]
    expect(findGpuBlockers({ gpus: 1, gpu_kind: 'any', min_vram_mib: 2048 }, both)).toEqual(['gpu_leased'])
  })

  it('a task waits for a busy GPU beside one that the account may not open, and not for that one alone', () => {
    const closed = amd('a', { state: 'withheld', reason: 'gpu_no_access' })
    const one = { gpus: 1, gpu_kind: 'amd' } as const
    expect(findGpuBlockers(one, [closed, amd('b', { state: 'leased' })])).toEqual(['gpu_leased'])
    expect(findGpuBlockers(one, [closed])).toEqual(['gpu_no_access'])
  })

  it('a free card is preferred to an APU, on one machine and on two, unless only the APU is large enough', () => {
    const apu = amd('apu', { isSystemMemory: true, memoryMib: 98_304, freeMib: 98_304 })
    const one = { gpus: 1, gpu_kind: 'amd' } as const
    expect(chooseGpusForTask(one, [{ ...apu, memoryMib: 1024 }, amd('card')])?.devices).toEqual([amd('card')])
    const machines = [
      candidate('desk', { machine: { ...PLAIN, gpus: [amd('card')] }, runningTasks: 15 }),
      candidate('mini', { machine: { ...PLAIN, gpus: [apu] } }),
    ]
    expect(planPlacement(needing(one), [HERE, ...machines], OPEN)).toMatchObject({ nodeId: 'desk' })
    const large = needing({ ...one, min_vram_mib: 65_536 })
    expect(planPlacement(large, [HERE, ...machines], OPEN)).toMatchObject({ nodeId: 'mini' })
  })

  it('a task waits only for the driver of its own kind', () => {
    const attic = candidate('attic', {
      machine: { ...PLAIN, gpus: [amd('a')], gpuProblem: 'gpu_driver_updated' },
    })
    const reasonOf = (resources: Resources) => planPlacement(needing(resources), [HERE, attic], OPEN).reason
    expect(reasonOf({ gpus: 1 })).toBe('gpu_driver_updated')
    expect(reasonOf({ gpus: 1, gpu_kind: 'amd' })).toBe('populi_remote_lease_hold')
  })
})

describe('the kind of a new task', () => {
  const mini = machine('mini', 'amd')
  const kindIn = (resources: Resources, ...others: Candidate[]) =>
    resolveGpuKind(needing(resources), [HERE, ...others], OPEN)

  it('is amd only if no worker has or may have an NVIDIA GPU', () => {
    expect(kindIn({ gpus: 1 }, mini)).toBe('amd')
    expect(kindIn({ gpus: 1 })).toBeUndefined()
    expect(kindIn({ gpus: 1, min_cuda: '12' }, mini)).toBeUndefined()
    expect(kindIn({ gpus: 1 }, mini, { ...machine('attic', 'nvidia'), status: 'dead' })).toBeUndefined()
    expect(kindIn({ gpus: 1 }, mini, candidate('off', { machine: undefined }))).toBeUndefined()
    expect(kindIn({ gpus: 1 }, mini, candidate('off', { machine: undefined, lastGpuKinds: [] }))).toBe('amd')
    expect(kindIn({ gpus: 1 }, mini, candidate('guest', { machine: undefined, isSubmitter: true }))).toBe(
      'amd',
    )
  })

  it('is one kind for all machines of a group', () => {
    const group = { ...needing({ gpus: 1, gpu_kind: 'any' }), group: { size: 2 } }
    const nodes = [HERE, mini, machine('both', 'nvidia', 'amd')].map((one) => ({ ...one, joinsGroups: true }))
    expect(resolveGpuKind(group, nodes, OPEN)).toBe('amd')
  })
})
