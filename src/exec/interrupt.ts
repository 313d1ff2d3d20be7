/** Sends INT to the process group of a command, as Ctrl-C does in a terminal (ADR 0073). */
import { type ProcessIdentity, type ProcessInfo, readProcessStatus, sendSignal } from '../os/index.ts'

/**
 * Programs that forward SIGINT to their child (`uv` only if stdin is not a terminal). They are not signalled, or the child would get
 * SIGINT twice, and in Python the second one aborts the handler of the first.
 */
const FORWARDERS: ReadonlySet<string | undefined> = new Set(['uv', 'timeout'])

/**
 * @param found the living processes of the command.
 * @returns the processes that have a handler for INT, and so may be saving their work.
 */
export function interruptProcessGroup(
  group: number,
  found: readonly ProcessInfo[],
): readonly ProcessIdentity[] {
  const members = found
    .filter((info) => info.group === group)
    .map((info) => ({ ...info, ...readProcessStatus(info.pid) }))
  const parents = new Set(members.map(({ parent }) => parent))
  const targets = members.filter(({ pid, name }) => !(FORWARDERS.has(name) && parents.has(pid)))
  // Signal the whole group if possible, because that also reaches processes started since the scan.
  if (targets.length === members.length) sendSignal(-group, 'SIGINT')
  else for (const { pid } of targets) sendSignal(pid, 'SIGINT')
  // Also send SIGCONT, because a stopped process cannot handle the signal until it resumes.
  sendSignal(-group, 'SIGCONT')
  return targets.filter(({ handlesInterrupt }) => handlesInterrupt)
}
