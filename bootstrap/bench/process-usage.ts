/**
 * The resources of a process as Linux reports them. On other systems all results are 0.
 *
 * RSS counts memory that a process shares with others (the program, libraries) in full for each of them. PSS divides it
 * among them, so only PSS can be added up.
 */
import { readdirSync, readFileSync } from 'node:fs'

/** `USER_HZ`, which is 100 on every Linux that Node supports. */
const MS_PER_CLOCK_TICK = 10
const KIB_PER_MIB = 1024

/** Totals since the start of the process, and its current memory. */
export interface ProcessUsage {
  /** User and system time of all threads. */
  readonly cpuMs: number
  readonly rssMiB: number
  readonly pssMiB: number
  /** How often the main thread went to sleep, which for a node is how often something woke it. */
  readonly wakeUps: number
  /** Bytes written to sockets, pipes and files. */
  readonly writtenBytes: number
}

/** Reads all results of a process, including its threads. They are zero when it has ended. */
export function usageOf(pid: number): ProcessUsage {
  const rollup = procFile(pid, 'smaps_rollup')
  return {
    cpuMs: cpuMsOf(pid),
    rssMiB: fieldOf(rollup, 'Rss') / KIB_PER_MIB,
    pssMiB: fieldOf(rollup, 'Pss') / KIB_PER_MIB,
    wakeUps: fieldOf(procFile(pid, 'status'), 'voluntary_ctxt_switches'),
    writtenBytes: fieldOf(procFile(pid, 'io'), 'wchar'),
  }
}

/** CPU time of a process, including its threads. */
export const cpuMsOf = (pid: number): number => parseStat(procFile(pid, 'stat')).cpuMs

/** Resident memory. Cheaper than `usageOf`. */
export const rssMiBOf = (pid: number): number => fieldOf(procFile(pid, 'status'), 'VmRSS') / KIB_PER_MIB

/** Whether the process exists and is alive. A process that has ended and waits for its parent does not count. */
export function isProcess(pid: number): boolean {
  const stat = procFile(pid, 'stat')
  return stat !== '' && !/\) [ZX] /.test(stat)
}

/** The living child processes of a process. */
export function childrenOf(parent: number): readonly number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return pids.filter((pid) => parseStat(procFile(pid, 'stat')).parent === parent)
}

/** Parses `/proc/PID/stat`. */
export function parseStat(text: string): { readonly parent: number; readonly cpuMs: number } {
  // The program name may contain spaces and brackets. After its last bracket come state, parent, …, utime (12th),
  // stime.
  const fields = text.slice(text.lastIndexOf(') ') + 2).split(' ')
  const ticks = Number(fields[11] ?? 0) + Number(fields[12] ?? 0)
  return { parent: Number(fields[1] ?? 0), cpuMs: ticks * MS_PER_CLOCK_TICK }
}

/** The number in a line `name: number`, or 0 if there is no such line. */
export function fieldOf(text: string, name: string): number {
  const line = text.split('\n').find((each) => each.startsWith(`${name}:`))
  return Number.parseInt(line?.slice(name.length + 1) ?? '0', 10)
}

function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    return ''
  }
}
