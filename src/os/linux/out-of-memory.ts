/** The kernel's OOM killer and its measure of memory pressure: proc_pid_oom_score_adj(5) and Documentation/accounting/psi.rst. */

import { writeFileSync } from 'node:fs'
import { tryOrUndefined } from '../../base/index.ts'
import { readKernelFile } from './kernel-files.ts'

/** Adds as much to the score of a process as using all memory would. */
export const OOM_SCORE_ADJ_MAX = 1000

export const readOomScoreAdj = (pid: number | 'self'): number =>
  Number(readKernelFile(`/proc/${pid}/oom_score_adj`))

/** An ordinary account may raise the value, and take that back. Does nothing for a process that has ended or is of another account. */
export function setOomScoreAdj(pid: number | 'self', value: number): void {
  tryOrUndefined(() => writeFileSync(`/proc/${pid}/oom_score_adj`, String(value), { flag: 'r+' }))
}

export const readSwapKib = (): number =>
  Number(/^SwapTotal:\s*(\d+)/m.exec(readKernelFile('/proc/meminfo'))?.[1] ?? 0)

/** A standstill of 10 s raises the average over a minute to 15 %. After one of a minute, the average over five stays above this for three minutes. */
const STALLED_PERCENT_MIN = 10

/** Whether all programs of the machine have lately stood still and waited for memory. False on a kernel that does not measure it. */
export const hasStalledForMemory = (pressure = readKernelFile('/proc/pressure/memory')): boolean =>
  (/^full .*avg60=(\S+) avg300=(\S+)/m.exec(pressure) ?? [])
    .slice(1)
    .some((percent) => Number(percent) >= STALLED_PERCENT_MIN)
