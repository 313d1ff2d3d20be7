import { describe, expect, test } from 'vitest'
import { resourcesSchema, taskRequirementsSchema } from '../../src/base/index.ts'

describe('what a task asks for', () => {
  test.each([
    { min_vram_mib: 1 },
    { min_driver: '550' },
    { min_cuda: '12.4' },
    { same_nvlink: true },
    { share_gpu: true },
  ])('%o asks for one GPU, unless a number is said', (needed) => {
    expect(resourcesSchema.parse(needed)).toEqual({ ...needed, gpus: 1 })
    expect(resourcesSchema.parse({ ...needed, gpus: 3 }).gpus).toBe(3)
    expect(resourcesSchema.parse({ ...needed, gpus: 0 }).gpus).toBe(0)
  })

  test('cores, labels and a switch that is off ask for no GPU', () => {
    const needed = { cpus: 4, labels: ['fast'], same_nvlink: false }
    expect(resourcesSchema.parse(needed)).toEqual(needed)
  })

  test('is the same when it is read again', () => {
    const once = taskRequirementsSchema.parse({
      resources: { min_vram_mib: 10 },
      workType: 'training',
      priority: 0,
    })
    expect(taskRequirementsSchema.parse(once)).toEqual(once)
  })

  test.each([
    { priority: 256 },
    { priority: 1.5 },
    { workType: 'magic' },
    { session: '' },
    { resources: { min_cuda: 'new' } },
  ])('%o is refused', (demand) => {
    expect(taskRequirementsSchema.safeParse(demand).success).toBe(false)
  })
})
