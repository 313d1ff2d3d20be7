/** Collects the facts that only the machine itself knows. */
import { existsSync } from 'node:fs'
import { userInfo } from 'node:os'
import { isBlockingDenied } from '../../../node/index.ts'
import { canSuspend, isWsl } from '../../../os/index.ts'
import { isDiskFull } from '../../../store/index.ts'
import { type MachineView, machineSchema } from '../spec.ts'
import { askTailscale } from './tailscale.ts'
import { askWsl } from './wsl.ts'

/** @param hasToStayAwake others rely on this machine, and its owner allows sleep locks. */
export async function ownMachine(
  dataDir: string,
  hasToStayAwake: boolean,
  tailscaleSocket?: string,
): Promise<MachineView> {
  const [isFull, tailscale, sleepLockDeniedTo, wsl] = await Promise.all([
    isDiskFull(dataDir),
    askTailscale(tailscaleSocket),
    // No lock of Linux keeps Windows awake.
    hasToStayAwake && !isWsl() ? accountWithoutSleepLock() : undefined,
    isWsl() ? askWsl() : undefined,
  ])
  return { dataDir, isDiskFull: isFull, tailscale, sleepLockDeniedTo, ...(wsl && { wsl }) }
}

/**
 * The account, if polkit denies it a sleep lock. The node checks this itself, because polkit decides by session.
 * `undefined` also on a machine that cannot suspend, or whose polkit takes no rules.
 */
async function accountWithoutSleepLock(): Promise<MachineView['sleepLockDeniedTo']> {
  if (!canSuspend() || !existsSync('/etc/polkit-1/rules.d')) return undefined
  if (!(await isBlockingDenied())) return undefined
  try {
    return machineSchema.shape.sleepLockDeniedTo.parse(userInfo().username)
  } catch {
    // No rule can be written for an account without a plain name.
    return undefined
  }
}
