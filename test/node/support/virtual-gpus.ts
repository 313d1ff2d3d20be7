/**
 * The GPUs of one virtual machine. The ledger of a real node gives them to tasks, and the node's record lists them. No
 * driver is needed for that.
 */
import type { ExecutionId, Reason } from '../../../src/base/index.ts'
import type { NodeRecord } from '../../../src/membership/index.ts'
import { GpuAssignmentTable } from '../../../src/node/devices/device-ledger.ts'
import { executionIdOf } from '../../../src/node/worker/execution-spec.ts'
import type { TaskGpuAllocator } from '../../../src/node/worker/worker-context.ts'
import type { PlacementGpu } from '../../../src/placement/index.ts'
import type { OfferRecord } from '../../../src/task/index.ts'

export class VirtualGpus implements TaskGpuAllocator {
  /** The plugged-in devices, without the parts that tasks use. */
  devices: readonly PlacementGpu[] = []
  private ledger = new GpuAssignmentTable()

  /** The node restarts, and its devices are free. */
  reset(): void {
    this.ledger = new GpuAssignmentTable()
  }

  take(record: OfferRecord): Reason | undefined {
    const { taskId, resources = {} } = record
    return this.ledger.take(executionIdOf(record), String(taskId), resources, this.offered())
  }

  giveBack(execution: ExecutionId): void {
    this.ledger.giveBack(execution)
  }

  environmentOf(): Readonly<Record<string, string>> {
    return {}
  }

  fields(): Partial<NodeRecord> {
    const offered = this.offered()
    if (offered.length === 0) return {}
    return {
      nvidia_driver_version: '550.54',
      cuda_driver_version: '12.4',
      gpu_free_mib: offered.map(({ freeMib }) => freeMib),
      gpus: offered.map(({ uuid, name, memoryMib, state, heldBy, nvlinkGroup }) => ({
        uuid,
        name,
        state,
        memory_mib: memoryMib,
        held_by: heldBy,
        nvlink_group: nvlinkGroup,
      })),
    }
  }

  private offered(): readonly PlacementGpu[] {
    return this.devices.map((device) => {
      const holders = this.ledger.holdersOf(device.uuid)
      if (holders.length === 0) return device
      const heldBy = holders.map(({ taskId }) => taskId).join(' ')
      return { ...device, heldBy, state: holders.every(({ isShared }) => isShared) ? 'shared' : 'leased' }
    })
  }
}
