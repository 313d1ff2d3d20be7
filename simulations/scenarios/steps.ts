import type { Random } from '../../src/base/index.ts'
import type { GpuJob } from '../workload/gpu-client.ts'
import { INTERRUPTIONS } from '../workload/step-interrupter.ts'
import { STEP_MS, STEP_NAMES } from '../world/virtual-steps.ts'
import { CALM_MS, FAST_CARD, planGpuRun, SLOW_CARD } from './gpus.ts'
import type { Scenario } from './scenario.ts'

const SAFETY_MS = 30_000
const JOBS = 14

function drawJob(random: Random): GpuJob {
  const kind = random.float()
  return {
    from: random.integer(1, 3),
    atMs: CALM_MS + Math.floor(random.float() ** 2 * (SAFETY_MS / 2)),
    workMs: random.integer(200, 1500),
    gpus: 1,
    priority: [128, 128, 255][random.integer(0, 2)] ?? 0,
    folder: { name: `project-${random.integer(1, 8)}`, bytes: random.integer(1, 20) * 1e6 },
    ...(random.float() < 0.3 && { image: 'trainer' }),
    ...(kind < 0.25 && { machines: 2 }),
    ...(kind > 0.85 && { members: 3 }),
  }
}

export const steps: Scenario = {
  name: 'steps',
  summary:
    'tasks with GPUs, folders and images are cancelled, and their workers quarantined or restarted, during each step',
  plan: (random) => ({
    ...planGpuRun({
      cards: [[FAST_CARD, FAST_CARD], [SLOW_CARD]],
      jobs: Array.from({ length: JOBS }, () => drawJob(random)),
      interruptions: STEP_NAMES.map((step) => ({
        step,
        kind: INTERRUPTIONS[random.integer(0, INTERRUPTIONS.length - 1)] ?? 'cancel',
        skips: step === 'group' ? 0 : random.integer(0, 4),
        afterMs: random.integer(0, STEP_MS),
      })),
    }),
    safetyMs: SAFETY_MS,
  }),
}
