/** Polls the activity of this worker's tasks. It ends those that reach their idle timeout, and finds those that are silent on their GPUs. */

import { isEndless, LIMITS } from '../../../base/index.ts'
import type { NodeRecord } from '../../../membership/index.ts'
import {
  defaultTaskNameOf,
  executionIdOf,
  type Host,
  mayHaveTaskLoad,
  type WorkerAttempt,
} from '../../../node/index.ts'
import { isPlaceholder, kindOfTask } from '../../../task/index.ts'
import { IdleClock } from '../core/idle-clock.ts'
import type { MeasureTask } from './task-processes.ts'

type MonitorHost = Pick<Host, 'node' | 'gpus' | 'events' | 'identity'>

export class IdleMonitor {
  recordFields: Pick<NodeRecord, 'silent_tasks' | 'has_gpu_waiters'> = {}
  private readonly host: MonitorHost
  private readonly scanProcesses: () => MeasureTask
  private readonly clocks = new WeakMap<WorkerAttempt, IdleClock>()

  constructor(host: MonitorHost, scanProcesses: () => MeasureTask) {
    this.host = host
    this.scanProcesses = scanProcesses
  }

  poll(): void {
    const { node, gpus } = this.host
    const { attemptTable } = node.worker
    const silent: number[] = []
    let measure: MeasureTask | undefined
    for (const [attempt, all] of Map.groupBy(attemptTable.live, (one) => attemptTable.around(one) ?? one)) {
      const { record } = attempt.task
      const idleTimeoutMs = record.resources?.idle_timeout
      const own = gpus
        .uuidsOf(executionIdOf(record))
        .map((uuid) => gpus.inventory.find((gpu) => gpu.uuid === uuid))
      if (record.state !== 'running' || (idleTimeoutMs === undefined && own.length === 0)) continue
      if (idleTimeoutMs !== undefined) measure ??= this.scanProcesses()
      const executions = all.map(({ task }) => executionIdOf(task.record))
      const clock = this.clocks.get(attempt) ?? new IdleClock()
      this.clocks.set(attempt, clock)
      clock.poll({
        isActive: all.filter(({ execution }) => execution.takeActivity()).length > 0,
        hasGpuLoad: own.some((gpu) => gpu === undefined || mayHaveTaskLoad(gpu)),
        processes:
          idleTimeoutMs === undefined
            ? undefined
            : measure?.(executions, record.resources?.image !== undefined),
      })
      if (idleTimeoutMs !== undefined && clock.idleMs >= idleTimeoutMs) void attempt.stop('idle')
      else if (own.length > 0 && this.isProblem(attempt, clock)) {
        silent.push(record.taskId)
        this.recordOnce(attempt)
      }
    }
    this.publish(silent.slice(0, LIMITS.gpuDevicesMax))
  }

  /** A task that prints or is meant to wait is a problem only while it keeps others from its unused GPUs, and a server never. */
  private isProblem({ task: { record }, isInteractive }: WorkerAttempt, clock: IdleClock): boolean {
    const { node, gpus } = this.host
    const isMeantToWait =
      isInteractive ||
      record.wasEntered ||
      isPlaceholder(record) ||
      record.resources?.idle_timeout !== undefined ||
      gpus.models?.isServerTask(String(record.taskId))
    const idleMs = node.reservations.hasGpuWaiters ? clock.unusedMs : isMeantToWait ? 0 : clock.silentMs
    return !isEndless(record.resources) && idleMs >= LIMITS.idleGpuTaskMsMax
  }

  private recordOnce(attempt: WorkerAttempt): void {
    const { record } = attempt.task
    const { taskId, leaseId, shared, work, wasSilent } = record
    if (wasSilent) return
    void attempt.handle({ type: 'silence-reported' })
    const name = shared?.name ?? (work && defaultTaskNameOf(work))
    const detail = {
      taskId: String(taskId),
      leaseId,
      name,
      taskKind: kindOfTask(record),
    }
    this.host.events.record({ kind: 'task', type: 'task:silent', node: this.host.identity.nodeId, detail })
  }

  private publish(silent: number[]): void {
    const { membership, reservations } = this.host.node
    const before = JSON.stringify(this.recordFields)
    this.recordFields =
      silent.length === 0
        ? {}
        : { silent_tasks: silent, ...(reservations.hasGpuWaiters && { has_gpu_waiters: true }) }
    if (JSON.stringify(this.recordFields) !== before) membership.refreshRecord()
  }
}
