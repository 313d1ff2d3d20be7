/** Finds out what on this machine has interrupted an attempt, because "the worker was restarted" names only the effect. */

import { hasStalledForMemory, takeServiceResult } from '../../os/index.ts'
import type { InterruptionExplainer } from '../../task/index.ts'

const STALLED = 'the machine had run out of memory'

/** By the values of `$SERVICE_RESULT` in systemd.exec(5). */
const SERVICE_FAILURES = new Map([
  ['watchdog', 'systemd killed the node because it did not respond'],
  ['timeout', 'systemd killed the node because it took too long to start or to stop'],
  ['oom-kill', 'the node was killed for lack of memory'],
])

/** Call it once, when the node starts: the evidence of how the last one has ended fades. */
export function createInterruptionExplainer(
  dataDir: string,
  hasStalled: () => boolean = hasStalledForMemory,
): InterruptionExplainer {
  const failure = SERVICE_FAILURES.get(takeServiceResult(dataDir) ?? '')
  const ofRestart = [hasStalled() && STALLED, failure].filter(Boolean).join(', and ') || undefined
  return (cause) => {
    if (cause === 'worker-restarted') return ofRestart
    const isTimeout = cause === 'guardian-lost' || cause === 'lease-lost' || cause === 'submitter-lost'
    return isTimeout && hasStalled() ? STALLED : undefined
  }
}
