import { expect, test } from 'vitest'
import { compareWithCentral } from '../../simulations/central-scheduler.ts'

test('without faults, tasks with GPUs end within 5 % of the time under a central scheduler', async () => {
  expect(Math.abs((await compareWithCentral(6)) - 1)).toBeLessThan(0.05)
}, 300_000)
