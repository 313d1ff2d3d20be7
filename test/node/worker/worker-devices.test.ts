/** Devices of a worker: given before an offer is accepted, and returned when no part of the task can be on them. */

import { beforeEach, describe, expect, it } from 'vitest'
import { bootMs, type ExecutionId, type Reason } from '../../../src/base/index.ts'
import { executionIdOf } from '../../../src/node/worker/execution-spec.ts'
import type { TaskGpuAllocator } from '../../../src/node/worker/worker-context.ts'
import type { PlacementGpu } from '../../../src/placement/index.ts'
import type { OfferRecord } from '../../../src/task/index.ts'
import { type ScriptedSubmitter, TTL_MS, WorkerWorld } from '../support/worker-world.ts'

/** A machine with one GPU. */
class OneDevice implements TaskGpuAllocator {
  holder: ExecutionId | undefined

  list() {
    const state = this.holder === undefined ? 'free' : 'leased'
    return [{ uuid: 'GPU-1', name: 'card', memoryMib: 1, freeMib: 1, state } as PlacementGpu]
  }

  take(record: OfferRecord): Reason | undefined {
    if (record.resources?.gpus !== 1) return undefined
    if (this.holder !== undefined) return 'gpu_leased'
    this.holder = executionIdOf(record)
    return undefined
  }

  giveBack(execution: ExecutionId): void {
    if (this.holder === execution) this.holder = undefined
  }

  environmentOf(execution: ExecutionId): Readonly<Record<string, string>> {
    return { CUDA_VISIBLE_DEVICES: this.holder === execution ? 'GPU-1' : '' }
  }
}

let world: WorkerWorld
let home: ScriptedSubmitter
let device: OneDevice

beforeEach(async () => {
  device = new OneDevice()
  world = await WorkerWorld.start({ devices: device })
  home = await world.submitter()
})

/** @param env the variables that the task asks for. */
function offer(
  lease: number,
  argv: readonly [string, ...string[]],
  gpus: number,
  env = {},
  fields = {},
): void {
  const command = { argv, env }
  home.offer(lease, argv, {
    payload: JSON.stringify({ task_description: 'x', command, resources: { gpus } }),
    ...fields,
  })
}

const refusals = () =>
  home.all('remote_task_ack').flatMap(({ accepted, detail }) => (accepted ? [] : [detail]))
const seen = () => world.executor.specs.map(({ env }) => env['CUDA_VISIBLE_DEVICES'])

describe('a worker with one GPU', () => {
  it('gives it to the first that needs it, refuses the second with the reason, and runs who needs none', async () => {
    offer(1, ['forever'], 1)
    offer(2, ['forever'], 1)
    offer(3, ['forever'], 0, { CUDA_VISIBLE_DEVICES: '0' })
    await world.time.run(100)
    expect(refusals()).toEqual(['reserved_for_earlier'])
    expect(seen()).toEqual(['GPU-1', ''])
  })

  it('has it back when the task has ended, and not while it is being ended', async () => {
    offer(1, ['forever'], 1)
    await world.time.run(100)
    home.cancel(1)
    await world.time.until('the end', () => home.result(1) !== undefined)
    expect(world.executor.spans[0]?.to).toBeDefined()
    offer(2, ['sleep', '10'], 1)
    await world.time.run(100)
    expect(seen()).toEqual(['GPU-1', 'GPU-1'])
    expect(device.holder).toBeUndefined()
  })

  it('has it back from an offer that came too late to begin', async () => {
    const clockMs = bootMs(world.time.now())
    await world.time.run(TTL_MS)
    const fields = { lease_start: { life: 1, clockMs, ttlMs: TTL_MS } }
    offer(1, ['forever'], 1, {}, fields)
    await world.time.run(100)
    expect(home.result(1)).toMatchObject({ starts: 0, outcome: { cause: 'lease-lost' } })
    expect([world.executor.spans, device.holder]).toEqual([[], undefined])
  })

  it('whose owner wants it: the task that has it is ended, may run elsewhere, and the others go on', async () => {
    offer(1, ['forever'], 1)
    offer(2, ['forever'], 0)
    await world.time.run(100)
    world.worker.yieldDevices('1-1' as ExecutionId)
    await world.time.run(100)
    expect(home.result(1)?.outcome).toMatchObject({
      cause: 'drain-deadline',
      error: 'the owner of the worker started to use the GPU of the task',
    })
    expect([world.worker.running, device.holder]).toEqual([1, undefined])
  })
})
