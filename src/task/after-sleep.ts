/**
 * How the loss of an attempt is reported when one of its machines slept. A closed lid looks like a lost worker, or like
 * a lease that was not renewed, so the reason names the machine that slept and for how long.
 */
import type { Reason } from '../base/index.ts'
import { formatDuration } from '../base/values/index.ts'
import type { Outcome } from './messages.ts'
import type { TaskTime } from './submitter-events.ts'

interface Loss {
  readonly reason: Reason
  readonly detail: string
}

/** Reports the loss of a worker or lease as `machine_slept` if this machine has just slept; otherwise returns it unchanged. */
export function attributeLossToSleep(loss: Loss, { sleptMs }: TaskTime): Loss {
  if (sleptMs === undefined) return loss
  return { reason: 'machine_slept', detail: `${sleptText('this machine', sleptMs)}: ${loss.detail}` }
}

/** Says which machine's sleep ended an attempt, and how long it lasted; `undefined` if none slept. @param worker its display name. */
export function describeSleepCause(
  { cause, sleptMs }: Outcome,
  worker: string,
  now: TaskTime,
): string | undefined {
  if (cause !== 'lease-lost' && cause !== 'submitter-lost') return undefined
  if (sleptMs !== undefined) return sleptText(worker, sleptMs)
  return now.sleptMs === undefined ? undefined : sleptText('this machine', now.sleptMs)
}

const sleptText = (who: string, ms: number): string => `${who} slept or stood still for ${formatDuration(ms)}`
