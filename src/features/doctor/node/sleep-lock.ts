/** Finds out whether polkit keeps this node from holding its machine awake. The node asks, because polkit judges by its session. */
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { isBlockingDenied } from '../../../node/awake/sleep-locks.ts'
import { type MachineView, machineSchema } from '../spec.ts'

/** `undefined` also on a machine that cannot suspend, or whose polkit takes no rules. */
export async function accountWithoutSleepLock(): Promise<MachineView['sleepLockDeniedTo']> {
  const sleepStates = await readFile('/sys/power/state', 'utf8').catch(() => '')
  if (sleepStates.trim() === '' || !existsSync('/etc/polkit-1/rules.d')) return undefined
  if (!(await isBlockingDenied())) return undefined
  try {
    return machineSchema.shape.sleepLockDeniedTo.parse(userInfo().username)
  } catch {
    // No rule can be written for an account without a plain name.
    return undefined
  }
}
