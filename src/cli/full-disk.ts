/** A node waits in silence while its disk is full, because it can record nothing. So a command that waits for it says why. */

import { CodedError, MiB, tryOrUndefined } from '../base/index.ts'
import { readFreeBytes } from '../os/index.ts'
import type { Cli } from './command.ts'

const POLL_MS = 3000
/** With less, the node's database does not try again (`store/disk-budget.ts`). */
const FREE_BYTES_MIN = 4 * MiB

export function watchForFullDisk(cli: Pick<Cli, 'dataDir' | 'tell'>, measure = readFreeBytes): Disposable {
  const timer = setInterval(() => {
    if ((tryOrUndefined(() => measure(cli.dataDir)) ?? FREE_BYTES_MIN) >= FREE_BYTES_MIN) return
    clearInterval(timer)
    const { message, hint } = new CodedError('store.full', { path: cli.dataDir }).toShape()
    cli.tell(`${message}; ${hint}`).catch(() => undefined)
  }, POLL_MS)
  return { [Symbol.dispose]: () => clearInterval(timer) }
}
