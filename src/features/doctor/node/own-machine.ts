/** What a machine tells about itself. */
import { isDiskFull } from '../../../store/index.ts'
import type { MachineView } from '../spec.ts'
import { accountWithoutSleepLock } from './sleep-lock.ts'
import { askTailscale } from './tailscale.ts'

/** @param hasToStayAwake others rely on this machine, and its owner allows sleep locks. */
export async function ownMachine(dataDir: string, hasToStayAwake: boolean): Promise<MachineView> {
  const [isFull, tailscale, sleepLockDeniedTo] = await Promise.all([
    isDiskFull(dataDir),
    askTailscale(),
    hasToStayAwake ? accountWithoutSleepLock() : undefined,
  ])
  return { dataDir, isDiskFull: isFull, tailscale, sleepLockDeniedTo }
}
