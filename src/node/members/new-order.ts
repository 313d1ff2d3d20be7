import { CodedError, LIMITS } from '../../base/index.ts'
import type { OrderStatement } from '../../membership/index.ts'

/** An order that this node is asked to give in its own name. */
export type NewOrder = Pick<OrderStatement, 'subject' | 'on' | 'reason'> &
  (
    | { readonly field: 'quarantine' | 'retire' | 'expel' | 'freeze' }
    | {
        readonly field: 'maintenance'
        readonly untilUnixMs?: number | undefined
        readonly drainDeadlineUnixMs?: number | undefined
      }
  )

/** An order that would end before it begins is a mistake in typing. */
export function checkTimes(wanted: NewOrder, now: number): void {
  if (wanted.field !== 'maintenance') return
  for (const [field, value] of [
    ['end of the maintenance', wanted.untilUnixMs],
    ['deadline of the drain', wanted.drainDeadlineUnixMs],
  ] as const) {
    if (value === undefined || (value > now && value <= now + LIMITS.orderSpanMsMax)) continue
    const days = Math.floor(LIMITS.orderSpanMsMax / 86_400_000)
    throw new CodedError('input.invalid', {
      field,
      got: value,
      accepts: `a time in the future, at most ${days} days from now`,
    })
  }
}
