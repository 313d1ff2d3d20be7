/** Exponential backoff. */

import type { Random } from './random.ts'

/** The pause after `failures` (≥ 1) failed attempts. It doubles from `minMs` up to `maxMs`. */
export const backoffMs = (failures: number, minMs: number, maxMs: number): number =>
  Math.min(maxMs, minMs * 2 ** Math.min(failures - 1, 30))

/** Shortens a pause to 50–100 %, so that peers that have failed together do not try again together. */
export const withJitter = (random: Random, pauseMs: number): number => pauseMs * (0.5 + random.float() / 2)
