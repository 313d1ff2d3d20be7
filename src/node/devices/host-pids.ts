/**
 * In a container the driver can report the pids of the host, which say nothing about a process's ancestry (nvidia-docker, issue 1483).
 * Such a process counts as a task if it computes without drawing, and first appeared while a task had its GPU.
 */
import type { Gpu } from './inventory.ts'

export class HostPidTracker {
  private readonly isHostPid: (pid: number) => boolean
  private isTaskByPid = new Map<number, boolean>()

  constructor(isHostPid: (pid: number) => boolean) {
    this.isHostPid = isHostPid
  }

  observe(gpus: readonly Gpu[], isLeased: (uuid: string) => boolean): void {
    const known = this.isTaskByPid
    this.isTaskByPid = new Map(
      gpus.flatMap(({ uuid, computing = [], drawing = [] }) =>
        computing
          .filter(({ pid }) => this.isHostPid(pid) && !drawing.some((one) => one.pid === pid))
          .map(({ pid }) => [pid, known.get(pid) ?? isLeased(uuid)] as const),
      ),
    )
  }

  isTask(pid: number): boolean {
    return this.isTaskByPid.get(pid) === true
  }

  /** Judges the processes on these GPUs again at the next probe. */
  forget(gpus: readonly Gpu[]): void {
    for (const { pid } of gpus.flatMap(({ computing = [] }) => computing)) this.isTaskByPid.delete(pid)
  }
}
