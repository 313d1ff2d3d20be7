import { invalidInput, LIMITS } from '../../base/index.ts'
import type { OrderStatement } from '../../membership/index.ts'

/** An admin order that this node is asked to issue. */
export type AdminOrderDraft = Pick<OrderStatement, 'subject' | 'on' | 'reason'> &
  (
    | { readonly field: 'quarantine' | 'retire'; readonly clientName?: string }
    | { readonly field: 'expel' | 'freeze' }
    | {
        readonly field: 'maintenance'
        readonly untilUnixMs?: number | undefined
        readonly drainDeadlineUnixMs?: number | undefined
      }
  )

/** Rejects end times in the past, which are probably typos, and those too far in the future. */
export function checkOrderTimes(wanted: AdminOrderDraft, now: number): void {
  if (wanted.field !== 'maintenance') return
  for (const [field, value] of [
    ['end of the maintenance', wanted.untilUnixMs],
    ['deadline of the drain', wanted.drainDeadlineUnixMs],
  ] as const) {
    if (value === undefined || (value > now && value <= now + LIMITS.orderSpanMsMax)) continue
    const days = Math.floor(LIMITS.orderSpanMsMax / 86_400_000)
    throw invalidInput(field, value, `a time in the future, at most ${days} days from now`)
  }
}
