/** A browser login of Hugging Face expires, and only the machine that has its files can renew it. */

import { CodedError, DAY_MS, type Notice, notice } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import type { CliIo } from '../../../cli/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import type { HubLogin } from './logins.ts'

/** How long a task is assumed to wait and run, unless its `--timeout` is longer. A login lasts 30 days, so most tasks get no notice. */
const TASK_SPAN_MS = 7 * DAY_MS

/** @throws CodedError `secret.login_expired` */
export function refuseExpiredLogin(io: CliIo, { expiry }: HubLogin): void {
  if (expiry === undefined || expiry.atUnixMs > io.now()) return
  throw new CodedError('secret.login_expired', {
    age: formatDuration(io.now() - expiry.atUnixMs),
    command: expiry.isRenewable ? 'hf auth whoami' : 'hf auth login',
  })
}

/** @throws CodedError `secret.login_expired` */
export async function checkHubExpiry(
  io: CliIo,
  { secrets, timeoutMs }: Pick<RunRequest, 'secrets' | 'timeoutMs'>,
): Promise<Notice[]> {
  if (secrets?.['HF_TOKEN'] !== 'login') return []
  const login = (await import('./logins.ts')).readHubLogin(io)
  refuseExpiredLogin(io, login)
  const leftMs = (login.expiry?.atUnixMs ?? Number.POSITIVE_INFINITY) - io.now()
  if (leftMs > Math.max(TASK_SPAN_MS, timeoutMs ?? 0)) return []
  return notice('secret.login_expires', { left: formatDuration(leftMs) })
}
