import { LIMITS } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'

/** Expired keys are deleted each time the table grows by this many rows. The trigger is the size, because it is the same on all replicas. */
const SWEEP_EVERY = 256

/** Marks a key as used. A full table refuses new keys; clearing it, as the legacy server did, would let intercepted keys be replayed. */
export function consumeSingleUseKey(
  { tables, proposal }: ApplyContext,
  command: CommandOf<'once.use'>,
): AuthorityAnswer {
  const { usedOnce } = tables.legacy
  const { key, untilUnixMs } = command
  const now = proposal.atUnixMs
  if (usedOnce.size % SWEEP_EVERY === SWEEP_EVERY - 1 || usedOnce.size >= LIMITS.usedOnceMax)
    for (const [old, until] of [...usedOnce.entries()]) if (until < now) usedOnce.delete(old)
  const known = usedOnce.get(key)
  if (known !== undefined && known >= now) return acceptedAnswer(0)
  if (usedOnce.size >= LIMITS.usedOnceMax) return refusedAnswer('authority.overloaded')
  usedOnce.put(key, untilUnixMs)
  return acceptedAnswer(1)
}
