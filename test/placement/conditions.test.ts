import { describe, expect, test } from 'vitest'
import type { Resources } from '../../src/base/index.ts'
import {
  type Candidate,
  type PlacementGpu,
  type PlacementTask,
  planPlacement,
} from '../../src/placement/index.ts'
import { candidate, gpu, HERE, needing, OPEN, PLAIN, task, withGpus } from './support.ts'

/** What must change for attic to take the task. */
function changes(attic: Candidate, wanted: PlacementTask): readonly string[] | undefined {
  const { verdicts } = planPlacement(wanted, [HERE, attic], OPEN)
  return verdicts.find(({ nodeId }) => nodeId === attic.nodeId)?.conditions
}

test('a machine without a path is not called dead', () => {
  const missingPath = 'home has no network path to attic'
  const attic = candidate('attic', { status: 'dead', connected: false, missingPath })
  expect(changes(attic, task('1', 'attic'))).toEqual([missingPath])
})

describe('what would have to change', () => {
  const BLENDER = '4242 blender'
  const cases: readonly [string, Resources, readonly PlacementGpu[], readonly string[]][] = [
    [
      'memory that a program of the owner holds',
      { min_vram_mib: 20_480 },
      [gpu('1', { state: 'foreign', freeMib: 17_306, heldBy: BLENDER })],
      ['3.1 GiB of memory on GPU-1 must be freed by pid 4242 `blender`'],
    ],
    [
      'a GPU that its owner uses',
      {},
      [gpu('1', { state: 'foreign', heldBy: BLENDER })],
      ['GPU-1 must be freed by pid 4242 `blender`, unless `gpu.ignorePrograms` there lists that program'],
    ],
    [
      'memory that nobody is named for',
      { min_vram_mib: 20_480 },
      [gpu('1', { freeMib: 19_456 })],
      ['1 GiB of memory on GPU-1 must be freed'],
    ],
    [
      'as many as are needed, the nearest first',
      { gpus: 2 },
      [
        gpu('1', { state: 'quarantined' }),
        gpu('2', { state: 'foreign', heldBy: BLENDER }),
        gpu('3', { state: 'leased', heldBy: '81' }),
      ],
      [
        'GPU-3 must be given back by task 81',
        'GPU-2 must be freed by pid 4242 `blender`, unless `gpu.ignorePrograms` there lists that program',
      ],
    ],
    ['a quarantine', {}, [gpu('1', { state: 'quarantined' })], ['the quarantine of GPU-1 must end']],
    [
      'a driver',
      {},
      [gpu('1', { state: 'withheld', reason: 'gpu_lost' })],
      ['GPU-1 must be released by its driver'],
    ],
    ['more GPUs', { gpus: 2 }, [gpu('1')], ['the task needs 2 GPUs, but attic has 1']],
    ['one GPU', { gpus: 1 }, [], ['the task needs 1 GPU, but attic has 0']],
    [
      'larger ones',
      { min_vram_mib: 40_960 },
      [gpu('1')],
      ['the task needs 1 GPU with 40 GiB, but the largest of attic has 24 GiB'],
    ],
    [
      'a slightly larger one',
      { min_vram_mib: 24_580 },
      [gpu('1')],
      ['the task needs 1 GPU with 24580 MiB, but the largest of attic has 24576 MiB'],
    ],
    [
      'a newer driver',
      { min_driver: '560' },
      [gpu('1')],
      ['the task needs driver 560, but attic has 550.54.14'],
    ],
  ]
  test.each(cases)('%s', (_, resources, gpus, conditions) => {
    expect(changes(withGpus('attic', gpus), needing(resources))).toEqual(conditions)
  })

  test('everything at once', () => {
    const attic = candidate('attic', {
      status: 'dead',
      connected: false,
      machine: { ...PLAIN, labels: ['quiet'] },
    })
    const wanted = { ...task('1', 'desk'), resources: { cpus: 9, labels: ['fast', 'quiet'] } }
    expect(changes(attic, wanted)).toEqual([
      'the task must be submitted without `--on`',
      'attic must come back',
      'attic must be connected to this node',
      'the task needs 9 cores, but attic has 8',
      'attic needs the label `fast`',
    ])
  })
})
