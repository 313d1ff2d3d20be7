/** Finds out whether polkit lets this account keep the machine awake, now and at the login screen (ADR 0072). */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { userInfo } from 'node:os'
import { promisify } from 'node:util'
import { LIMITS } from '../../../base/index.ts'
import { isSleepLockDenied, needsPolkitRule } from '../../../node/index.ts'
import { sleepRuleMarkerPath } from '../polkit-rules.ts'
import { machineDiagnosticsSchema } from '../spec.ts'

export interface MissingPolkitRule {
  readonly user: string
  /** `true`: polkit denies the sleep lock. `false`: polkit allows it, but perhaps only because the account is logged in at the screen. */
  readonly isDenied: boolean
}

/** Checks whether this account needs a polkit rule to block sleep. Polkit decides per session, so the result holds only for this process. */
export async function findMissingPolkitRule(dataDir: string): Promise<MissingPolkitRule | undefined> {
  const user = needsPolkitRule() ? plainAccountName() : undefined
  if (user === undefined) return undefined
  if (await isSleepLockDenied()) return { user, isDenied: true }
  const isUnsure = user !== 'root' && !existsSync(sleepRuleMarkerPath(dataDir)) && (await isAtSeat())
  return isUnsure ? { user, isDenied: false } : undefined
}

/** `undefined` if the account name has characters that are unsafe in a polkit rule. */
function plainAccountName(): string | undefined {
  try {
    return machineDiagnosticsSchema.shape.sleepLockDeniedTo.parse(userInfo().username)
  } catch {
    return undefined
  }
}

/** Whether this account is logged in at the machine's screen. The first columns of `loginctl` are session, uid, user and seat. */
async function isAtSeat(): Promise<boolean> {
  const { stdout } = await promisify(execFile)('loginctl', ['list-sessions', '--no-legend'], {
    timeout: LIMITS.sleepLockProbeMsMax,
  }).catch(() => ({ stdout: '' }))
  return new RegExp(`^ *\\S+ +${process.getuid?.()} +\\S+ +seat`, 'm').test(stdout)
}
