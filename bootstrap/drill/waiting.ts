import { setTimeout as sleep } from 'node:timers/promises'
import { DrillFailure } from './drill-failure.ts'

const POLL_MS = 20

/** @returns whether the condition became true in time. */
export async function becomes(
  condition: () => boolean | Promise<boolean>,
  withinMs: number,
  pollMs = POLL_MS,
): Promise<boolean> {
  const until = performance.now() + withinMs
  for (;;) {
    if (await condition()) return true
    if (performance.now() > until) return false
    await sleep(pollMs)
  }
}

/** @throws DrillFailure when the condition does not become true in time. */
export async function until(
  what: string,
  withinMs: number,
  condition: () => boolean | Promise<boolean>,
  pollMs = POLL_MS,
): Promise<void> {
  if (!(await becomes(condition, withinMs, pollMs)))
    throw new DrillFailure(`${what}: not reached within ${withinMs} ms`)
}
