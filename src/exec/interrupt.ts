/** Sends INT to the process group of a command, as Ctrl-C does in a terminal (ADR 0073). */
import { type ProcessIdentity, type ProcessInfo, readProcessStatus, sendSignal } from '../os/index.ts'

/**
 * These programs forward INT to their child and wait for it; `uv` does so only when its input is not a terminal. The child
 * would get the signal twice, and in Python the second one aborts the handler of the first.
 */
const FORWARDERS: ReadonlySet<string | undefined> = new Set(['uv', 'timeout'])

/**
 * @param found the living processes of the command.
 * @returns the processes that have a handler for INT, and so may be saving their work.
 */
export function interruptGroup(group: number, found: readonly ProcessInfo[]): readonly ProcessIdentity[] {
  const members = found
    .filter((info) => info.group === group)
    .map((info) => ({ ...info, ...readProcessStatus(info.pid) }))
  const parents = new Set(members.map(({ parent }) => parent))
  const targets = members.filter(({ pid, name }) => !(FORWARDERS.has(name) && parents.has(pid)))
  // Only a signal to the whole group also reaches a process that was started a moment ago.
  if (targets.length === members.length) sendSignal(-group, 'SIGINT')
  else for (const { pid } of targets) sendSignal(pid, 'SIGINT')
  // A stopped process handles a signal only after it continues.
  sendSignal(-group, 'SIGCONT')
  return targets.filter(({ handlesInterrupt }) => handlesInterrupt)
}
