import { expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { FakeControl, GPUS } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

test('gpus: of the whole mesh who has them, and of this node what speaks against them', async () => {
  expect((await cli(['gpus'])).out).toBe(
    `NODE         GPU           KIND    NAME                     STATE        FREE              HELD BY
desk (here)  GPU-1f2e3d4c  nvidia  NVIDIA GeForce RTX 4090  foreign      12.0 of 24.0 GiB  4242 blender
desk (here)  GPU-5a6b7c8d  nvidia  NVIDIA GeForce RTX 4090  quarantined  23.5 of 24.0 GiB  gpu_critical_error
attic        GPU-9e8d7c6b  nvidia  NVIDIA GeForce RTX 4090  leased       0.0 of 24.0 GiB   task 81
desk: tasks cannot use AMD 1002:744c (amdgpu) 16.0 GiB (drm)
GPU-5a6b7c8d 3 min ago: a GPU of the node reported a critical hardware error (Xid 79)
`,
  )
})

test('gpus: a mesh without any, and a driver that cannot be used', async () => {
  const control = new FakeControl()
  const none = { gpus: [], others: [], trouble: 'nvmlInit: Driver/library version mismatch (18)' }
  control.gpus = async () => GPUS.slice(0, 1).map((node) => ({ ...node, ...none }))
  expect((await cli(['gpus'], { control })).out).toBe(
    'No GPUs that tasks can use.\ndesk: nvmlInit: Driver/library version mismatch (18)\n',
  )
})

test('gpus --watch: this node alone, with what it does now, again and again', async () => {
  const control = new FakeControl()
  let polls = 0
  control.gpus = async () => {
    polls += 1
    if (polls === 4) throw new CodedError('node.stopping')
    return GPUS
  }
  const { out } = await cli(['gpus', '--watch'], { control })
  const table = `GPU           NAME                     STATE        LOAD   TEMP  POWER  USED              PROGRAMS
GPU-1f2e3d4c  NVIDIA GeForce RTX 4090  foreign       97%  71 °C  320 W  11.8 of 24.0 GiB  4242 blender (11.0 GiB)
GPU-5a6b7c8d  NVIDIA GeForce RTX 4090  quarantined    0%      -      -  0.0 of 24.0 GiB   -
`
  expect(out.split(table)).toHaveLength(4)
})

test('gpus release: says how the device stands now', async () => {
  expect((await cli(['gpus', 'release', 'GPU-5a6b'])).out).toBe('GPU-5a6b is free.\n')
  const { code, err } = await cli(['gpus', 'release'])
  expect([code, err]).toEqual([2, expect.stringContaining("missing required argument 'uuid'")])
})
