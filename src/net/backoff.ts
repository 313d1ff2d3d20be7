import type { Random } from '../base/index.ts'

/** The exponential backoff after `failures` (≥ 1) failed attempts. The delay doubles from `minMs` up to `maxMs`, and is jittered to 50–100 %. */
export function backoffMs(random: Random, failures: number, minMs: number, maxMs: number): number {
  const fullMs = Math.min(maxMs, minMs * 2 ** Math.min(failures - 1, 30))
  return fullMs * (0.5 + random.float() / 2)
}
