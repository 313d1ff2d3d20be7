/**
 * Measures the resource usage of commands. At exit, the kernel reports a command's CPU time and the peak memory of its largest process.
 * That misses the sum over several processes, children that outlive their parent, and GPU memory, so running commands are sampled as
 * well. Sampling runs in the node, so that it cannot delay the guardian's deadlines.
 */

import { type ExecutionId, KiB } from '../../base/index.ts'
import {
  type CommandUsage,
  type Execution,
  type ExecutionSpec,
  executionOfProcess,
  type OutputReader,
} from '../../exec/index.ts'
import { cpuMsOf, listProcesses, memoryKibOf, type ProcessInfo } from '../../os/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import type { Executor } from './worker-context.ts'

const SAMPLE_MS = 1000
const SAMPLE_MS_MAX = 15_000
/** The pause after a sample, as a multiple of the sample's duration. */
const REST_FACTOR = 100

interface MeteredExecutorInit {
  readonly executor: Executor
  readonly scheduler: Scheduler
  readonly gpuMibOf: (pids: ReadonlySet<number>) => number
}

interface Metered {
  pid: number | undefined
  /** Whether the command runs in a container. If so, `pid` is only the engine's client, and the command's processes do not descend from it. */
  readonly isContainer: boolean
  usedMib: number
  usage: CommandUsage | undefined
}

export class MeteredExecutor implements Executor {
  private readonly init: MeteredExecutorInit
  private readonly running = new Map<ExecutionId, Metered>()
  private stopTimer: StopTimer | undefined

  constructor(init: MeteredExecutorInit) {
    this.init = init
  }

  run(spec: ExecutionSpec, onOutput: OutputReader): Execution {
    const execution = this.init.executor.run(spec, onOutput)
    const { executionId, started } = execution
    const metered: Metered = {
      pid: undefined,
      isContainer: spec.container !== undefined,
      usedMib: 0,
      usage: undefined,
    }
    this.running.set(executionId, metered)
    started.then(
      ({ pid }) => Object.assign(metered, { pid }),
      () => undefined,
    )
    this.sampleIn(SAMPLE_MS / 2)
    return {
      executionId,
      started,
      ended: execution.ended.then((end) => {
        this.running.delete(executionId)
        if (this.running.size === 0) this.rest()
        const usage = higher(end.usage, metered.usage)
        return usage === undefined ? end : { ...end, usage }
      }),
      extend: (deadline) => execution.extend(deadline),
      end: (reason) => execution.end(reason),
      interrupt: () => execution.interrupt?.(),
    }
  }

  /** The execution's memory use at the last sample. */
  usedMibOf(execution: ExecutionId): number {
    return this.running.get(execution)?.usedMib ?? 0
  }

  private rest(): void {
    this.stopTimer?.()
    this.stopTimer = undefined
  }

  private sampleIn(delayMs: number): void {
    this.stopTimer ??= this.init.scheduler.after(delayMs, () => void this.sampleAndRest())
  }

  private async sampleAndRest(): Promise<void> {
    const { scheduler } = this.init
    const from = scheduler.now()
    // A failed sample, for example when file descriptors run out, must not fail a task.
    await this.sample().catch(() => undefined)
    this.rest()
    const restMs = Math.min(SAMPLE_MS_MAX, Math.max(SAMPLE_MS, REST_FACTOR * (scheduler.now() - from)))
    if (this.running.size > 0) this.sampleIn(restMs)
  }

  private async sample(): Promise<void> {
    const all = listProcesses().filter(({ alive }) => alive)
    const bySession = Map.groupBy(all, ({ session }) => session)
    const byParent = Map.groupBy(all, ({ parent }) => parent)
    const hasContainers = [...this.running.values()].some(({ isContainer }) => isContainer)
    const byMark = Map.groupBy(hasContainers ? all : [], ({ pid }) => executionOfProcess(pid))
    for (const [executionId, metered] of [...this.running]) {
      const { pid: leader = -1, isContainer } = metered
      const found = new Set<ProcessInfo>(
        isContainer
          ? byMark.get(executionId)?.filter(({ session }) => session !== leader)
          : bySession.get(leader),
      )
      // The set grows during this loop, so that children of children are visited too.
      for (const { pid } of found) for (const child of byParent.get(pid) ?? []) found.add(child)
      const pids = Array.from(found, ({ pid }) => pid)
      if (pids.length === 0) continue
      const cpuMs = pids.reduce((sum, pid) => sum + cpuMsOf(pid), 0)
      let kib = 0
      for (const pid of pids) kib += await memoryKibOf(pid, pids.length > 1)
      metered.usedMib = Math.ceil(kib / KiB)
      const peakGpuMemoryMib = this.init.gpuMibOf(new Set(pids))
      metered.usage = higher({ cpuMs, peakMemoryMib: metered.usedMib, peakGpuMemoryMib }, metered.usage)
    }
  }
}

function higher(...both: readonly (CommandUsage | undefined)[]): CommandUsage | undefined {
  if (both.every((usage) => usage === undefined)) return undefined
  const most = (field: keyof CommandUsage): number => Math.max(...both.map((usage) => usage?.[field] ?? 0))
  const [peakMemoryMib, peakGpuMemoryMib] = [most('peakMemoryMib'), most('peakGpuMemoryMib')]
  return {
    cpuMs: most('cpuMs'),
    ...(peakMemoryMib > 0 && { peakMemoryMib }),
    ...(peakGpuMemoryMib > 0 && { peakGpuMemoryMib }),
  }
}
