import { describe, expect, test } from 'vitest'
import type { Reason, Resources } from '../../src/base/index.ts'
import {
  type Candidate,
  type PlacementGpu,
  type PlacementTask,
  planPlacement,
} from '../../src/placement/index.ts'
import { isTransientReason } from '../../src/placement/passing.ts'
import { candidate, gpu, HERE, needing, OPEN, PLAIN, task, withGpus } from './support.ts'

function against(attic: Candidate, wanted: PlacementTask): readonly Reason[] | undefined {
  const plan = planPlacement(wanted, [HERE, attic], OPEN)
  return plan.verdicts.find(({ nodeId }) => nodeId === attic.nodeId)?.reasons
}

const PAIR = [gpu('a', { nvlinkGroup: 1 }), gpu('b', { nvlinkGroup: 1 }), gpu('c')]

describe('what a machine lacks stands against it', () => {
  const cases: readonly [readonly Reason[], Resources, readonly PlacementGpu[]][] = [
    [['gpu_missing'], { gpus: 1 }, []],
    [['gpu_missing'], { gpus: 4 }, PAIR],
    [['gpu_too_small'], { gpus: 2, min_vram_mib: 20_000 }, [gpu('a'), gpu('b', { memoryMib: 8192 })]],
    [['gpu_not_linked'], { gpus: 3, same_nvlink: true }, PAIR],
    [['gpu_not_linked'], { gpus: 2, same_nvlink: true }, [gpu('a'), gpu('b')]],
    [['gpu_leased'], { gpus: 1 }, [gpu('a', { state: 'leased' })]],
    [['gpu_leased'], { gpus: 1 }, [gpu('a', { state: 'shared' })]],
    [['gpu_foreign_use'], { gpus: 1 }, [gpu('a', { state: 'foreign' })]],
    [['gpu_quarantined'], { gpus: 1 }, [gpu('a', { state: 'quarantined' })]],
    [['gpu_lost'], { gpus: 1 }, [gpu('a', { state: 'withheld', reason: 'gpu_lost' })]],
    [['gpu_not_quiet'], { gpus: 1 }, [gpu('a', { state: 'withheld' })]],
    [['gpu_memory_taken'], { gpus: 1, min_vram_mib: 20_000 }, [gpu('a', { freeMib: 19_999 })]],
    [
      ['gpu_leased', 'gpu_foreign_use'],
      { gpus: 2 },
      [gpu('a', { state: 'leased' }), gpu('b', { state: 'foreign' }), gpu('c')],
    ],
    [['driver_too_old'], { gpus: 1, min_driver: '550.60' }, PAIR],
    [['cuda_too_old'], { gpus: 1, min_cuda: '12.10' }, PAIR],
    [['driver_too_old', 'cuda_too_old', 'gpu_missing'], { gpus: 1, min_driver: '551', min_cuda: '13' }, []],
  ]
  test.each(cases)('%j for %o', (reasons, resources, gpus) => {
    expect(against(withGpus('attic', gpus), needing(resources))).toEqual(reasons)
  })

  test('a driver that cannot be asked stands against it alone, and a task waits for it', () => {
    const attic = candidate('attic', { machine: { ...PLAIN, gpus: [], gpuProblem: 'gpu_driver_updated' } })
    const wanted = needing({ gpus: 2, min_vram_mib: 20_000, min_driver: '550' })
    expect(against(attic, wanted)).toEqual(['gpu_driver_updated'])
    expect(isTransientReason('gpu_driver_updated')).toBe(true)
  })

  test.each([
    ['Gaming  PC', 'gaming pc'],
    ['büro'.normalize('NFD'), 'Büro'],
  ])('the label %j is found where it is written %j', (wanted, carried) => {
    const attic = candidate('attic', { machine: { ...PLAIN, labels: [carried] } })
    expect(against(attic, { ...task(), resources: { labels: [wanted] } })).toEqual([
      'populi_remote_lease_hold',
    ])
    expect(against(attic, { ...task(), resources: { labels: [`${wanted}s`] } })).toEqual(['label_missing'])
  })

  test('too few cores, and labels that it does not carry', () => {
    const wanted = { ...task(), resources: { cpus: 9, labels: ['fast', 'quiet'] } }
    const attic = candidate('attic', { machine: { ...PLAIN, labels: ['fast'] } })
    expect(against(attic, wanted)).toEqual(['cores_missing', 'label_missing'])
    expect(against(candidate('attic', { machine: { ...PLAIN, cpus: undefined } }), wanted)).toContain(
      'cores_missing',
    )
    expect(
      against(candidate('attic', { machine: { ...PLAIN, cpus: 9, labels: ['quiet', 'fast'] } }), wanted),
    ).toEqual(['populi_remote_lease_hold'])
  })

  test('a machine that has not told yet gets nothing', () => {
    expect(against(candidate('attic', { machine: undefined, remoteExecute: false }), task())).toEqual([
      'worker_unknown',
    ])
  })

  test('and one with as many tasks as it takes', () => {
    expect(against(candidate('attic', { runningTasks: 64 }), task())).toEqual(['worker_full'])
  })
})

describe('what is enough', () => {
  const cases: readonly [Resources, readonly PlacementGpu[]][] = [
    [{ gpus: 2, same_nvlink: true }, PAIR],
    [{ gpus: 1, same_nvlink: true }, [gpu('a')]],
    [{ gpus: 1, share_gpu: true }, [gpu('a', { state: 'shared' })]],
    [{ gpus: 1 }, [gpu('a', { state: 'probation' })]],
    [{ gpus: 1, min_vram_mib: 24_576, min_driver: '550', min_cuda: '12.4' }, [gpu('a')]],
    [{ gpus: 1, min_driver: '550.54.14' }, [gpu('a')]],
    [{ gpus: 1, min_vram_mib: 20_000 }, [gpu('a', { state: 'foreign' }), gpu('b')]],
    [{ gpus: 0, min_driver: '999' }, []],
  ]
  test.each(cases)('%o', (resources, gpus) => {
    expect(against(withGpus('attic', gpus), needing(resources))).toEqual(['populi_remote_lease_hold'])
  })
})

describe('of several machines that fit', () => {
  const chosen = (candidates: readonly Candidate[], wanted = needing()): readonly [string, ...Reason[]][] => {
    const plan = planPlacement(wanted, [HERE, ...candidates], OPEN)
    const others = plan.verdicts.filter(({ nodeId }) => nodeId !== 'here')
    return others.map(({ nodeId, reasons }) => [nodeId, ...reasons])
  }

  test('the one with the faster GPU is taken, and of equal ones that with fewer', () => {
    expect(chosen([withGpus('large', [gpu('a'), gpu('b')]), withGpus('small', [gpu('a')])])).toEqual([
      ['large', 'larger_than_needed'],
      ['small', 'populi_remote_lease_hold'],
    ])
    expect(
      chosen([withGpus('large', [gpu('a', { memoryMib: 81_920 })]), withGpus('small', [gpu('a')])]),
    ).toEqual([
      ['large', 'populi_remote_lease_hold'],
      ['small', 'slower_than_chosen'],
    ])
  })

  test('a GPU on probation comes last', () => {
    expect(
      chosen([
        withGpus('doubtful', [gpu('a', { state: 'probation' })]),
        withGpus('sound', [gpu('a'), gpu('b'), gpu('c')], { runningTasks: 9 }),
      ]),
    ).toEqual([
      ['doubtful', 'larger_than_needed'],
      ['sound', 'populi_remote_lease_hold'],
    ])
  })

  test('the nearer one, unless it has more to do than the way is worth', () => {
    const near = candidate('near', { runningTasks: 1 })
    const far = candidate('far', { surface: 'overlay', rttMs: 45 })
    expect(chosen([near, far], task())).toEqual([
      ['far', 'further_away'],
      ['near', 'populi_remote_lease_hold'],
    ])
    expect(chosen([{ ...near, runningTasks: 5 }, far], task())).toEqual([
      ['far', 'populi_remote_lease_hold'],
      ['near', 'busier_than_chosen'],
    ])
  })

  test('the one that is lent more gladly; one that is lent last only when nobody else can', () => {
    const last = candidate('last', { lending: 'last' })
    const busy = candidate('busy', { runningTasks: 63 })
    expect(chosen([last, busy], task())).toEqual([
      ['busy', 'populi_remote_lease_hold'],
      ['last', 'lent_less_gladly'],
    ])
    expect(chosen([last], task())).toEqual([['last', 'populi_remote_lease_hold']])
    expect(chosen([candidate('first', { lending: 'first', runningTasks: 3 }), busy], task())[1]).toEqual([
      'first',
      'populi_remote_lease_hold',
    ])
  })

  test('with scoring switched off, the one with the fewest running tasks', () => {
    const far = candidate('far', { surface: 'overlay', rttMs: 500, lending: 'last' })
    const near = candidate('near', { runningTasks: 1 })
    expect(planPlacement(task(), [HERE, far, near], { ...OPEN, isScored: false })).toMatchObject({
      nodeId: 'far',
    })
  })
})

test('VRAM that no other node has: it runs here, with the code of the older orchestrator', () => {
  const wanted = needing({ min_vram_mib: 20_000 })
  const here = withGpus('here', [gpu('a')], { self: true, surface: 'local' })
  const small = withGpus('attic', [gpu('a', { memoryMib: 8192 })])
  expect(planPlacement(wanted, [here, small], OPEN)).toMatchObject({
    surface: 'local',
    reason: 'local_queue_fallback_insufficient_vram',
  })
  expect(planPlacement(wanted, [here, { ...small, status: 'dead' }], OPEN)).toMatchObject({
    reason: 'local_queue_default',
  })
})
