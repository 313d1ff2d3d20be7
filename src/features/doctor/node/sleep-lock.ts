/** Finds out whether polkit keeps this node from holding its machine awake. The node asks, because polkit judges by its session. */

import { existsSync } from 'node:fs'
import { userInfo } from 'node:os'
import { isBlockingDenied } from '../../../node/index.ts'
import { canSuspend } from '../../../os/index.ts'
import { type MachineView, machineSchema } from '../spec.ts'

/** `undefined` also on a machine that cannot suspend, or whose polkit takes no rules. */
export async function accountWithoutSleepLock(): Promise<MachineView['sleepLockDeniedTo']> {
  if (!canSuspend() || !existsSync('/etc/polkit-1/rules.d')) return undefined
  if (!(await isBlockingDenied())) return undefined
  try {
    return machineSchema.shape.sleepLockDeniedTo.parse(userInfo().username)
  } catch {
    // No rule can be written for an account without a plain name.
    return undefined
  }
}
