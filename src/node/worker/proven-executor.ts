/**
 * Runs commands through the guardian, and extends its proof of termination to GPUs. An execution has ended when its processes are gone
 * and the GPU driver has released them, or when that wait times out. Wrapping the executor makes every caller wait for both, and keeps
 * the lease renewed until then.
 */

import { type BootMs, bootMs } from '../../base/index.ts'
import type {
  Execution,
  ExecutionDeadline,
  ExecutionEnd,
  ExecutionSpec,
  LeftoverExecution,
  OutputReader,
} from '../../exec/index.ts'
import type { ProcessIdentity } from '../../os/index.ts'
import type { Executor } from './worker-context.ts'

/** Confirms that the GPU driver has released the given processes (see `GpuDriverMonitor`). */
interface DeviceRelease {
  prove(processes: readonly ProcessIdentity[], by: BootMs | undefined): Promise<boolean>
}

export class GpuReleaseExecutor implements Executor {
  private readonly executor: Executor
  private readonly devices: DeviceRelease
  private readonly proofMs: number

  /** @param proofMs the time reserved between SIGKILL and lease expiry for proving termination. */
  constructor(executor: Executor, devices: DeviceRelease, proofMs: number) {
    this.executor = executor
    this.devices = devices
    this.proofMs = proofMs
  }

  run(spec: ExecutionSpec, onOutput: OutputReader): Execution {
    const execution = this.executor.run(spec, onOutput)
    let { deadline } = spec
    return {
      executionId: execution.executionId,
      started: execution.started,
      ended: execution.ended.then((end) => this.proven(end, deadline)),
      extend: (next) => {
        deadline = next
        execution.extend(next)
      },
      end: (reason) => execution.end(reason),
      ...(execution.interrupt && { interrupt: () => execution.interrupt?.() }),
    }
  }

  /** Executions left over from before a restart also count as terminated only once their GPUs are released. */
  proveLeftovers(leftovers: readonly LeftoverExecution[]): Promise<readonly LeftoverExecution[]> {
    return Promise.all(
      leftovers.map(async (leftover) => {
        const isTerminated = await this.devices.prove(leftover.processes, undefined)
        return { ...leftover, quiet: leftover.quiet && isTerminated }
      }),
    )
  }

  private async proven(end: ExecutionEnd, { killAt }: ExecutionDeadline): Promise<ExecutionEnd> {
    const isTerminated = await this.devices.prove(end.processes ?? [], bootMs(killAt + this.proofMs))
    return isTerminated || !end.quiet ? end : { ...end, quiet: false, isGpuHeld: true }
  }
}
