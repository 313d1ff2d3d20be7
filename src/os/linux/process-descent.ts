/** Reads the ancestors, sockets and namespaces of a process, to identify the program behind a pid that the GPU driver lists. */

import { readFileSync, readlinkSync } from 'node:fs'
import { tryOrUndefined } from '../../base/index.ts'
import { listKernelFolder } from './kernel-files.ts'
import { readProcess, readProcessStatus } from './processes.ts'

interface Ancestor {
  readonly pid: number
  /** The program name, which the kernel truncates to 15 characters. */
  readonly name: string
}

/** The process and its ancestors, nearest first. The service manager is left out, because everything descends from it. */
export function listProcessAncestry(pid: number): readonly Ancestor[] {
  const found: Ancestor[] = []
  for (let at = pid; at > 1 && !found.some((one) => one.pid === at); at = readProcess(at)?.parent ?? 0) {
    const name = readProcessStatus(at)?.name
    if (name === undefined || name === 'systemd') break
    found.push({ pid: at, name })
  }
  return found
}

/** Whether the process has the socket with this inode open. Always false for another account's process, whose descriptors are unreadable. */
export function processHasSocket(pid: number, inode: string): boolean {
  const files = listKernelFolder(`/proc/${pid}/fd`)
  return files.some(
    (file) => tryOrUndefined(() => readlinkSync(`/proc/${pid}/fd/${file}`)) === `socket:[${inode}]`,
  )
}

/** Whether we can see the sockets of process `pid`: it must belong to our account and not be in a container. */
export function canSeeSocketsOf(pid: number): boolean {
  return tryOrUndefined(() => readlinkSync(`/proc/${pid}/ns/net`)) === readlinkSync('/proc/self/ns/net')
}

/** Translates a path as process `pid` sees it (with its own working directory and root) into a path that we can open. */
export const resolvePathInProcess = (pid: number, path: string): string =>
  `/proc/${pid}/${path.startsWith('/') ? 'root' : 'cwd/'}${path}`

/** The fixed id of the host's initial pid namespace (`PROC_PID_INIT_INO` in the Linux kernel). */
const FIRST_PID_NAMESPACE = 'pid:[4026531836]'

/** Whether this process is in the host's initial pid namespace. Only then do the pids reported by the GPU driver match ours. */
export const isInHostPidNamespace = (): boolean => readlinkSync('/proc/self/ns/pid') === FIRST_PID_NAMESPACE

/** Builds a shell command that fails if the process is alive; a zombie counts as dead. @param pid a shell expression. */
export const buildProcessGoneCheck = (pid: string): string =>
  `! grep -qs "^State:.[^Z]" "/proc/${pid}/status"`

/** The raw bytes of this process's arguments, including invalid UTF-8. */
export const readRawCommandLine = (): Buffer | undefined =>
  process.platform === 'linux' ? readFileSync('/proc/self/cmdline') : undefined
