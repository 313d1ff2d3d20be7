/**
 * Critical errors (Xid) that the driver reports. NVML offers only a blocking function for them. The driver collects events in a set that
 * stays open between polls, and each poll drains the set with a timeout of 0. So no thread blocks inside the driver, and only events that
 * happen while the library is closed are lost.
 */
import { LIMITS } from '../base/index.ts'
import type { SampledGpu } from './driver-sample.ts'
import type { Fact } from './fact.ts'
import { NVML_SUCCESS } from './nvml-codes.ts'
import type { NvmlLibrary } from './nvml-library.ts'
import { type DeviceHandle, queryNvml, queryNvmlText } from './nvml-query.ts'

/** `nvmlEventTypeXidCriticalError` */
const XID = 8n
/** `nvmlEventData_t`: device, type, error number, and two ids that are not needed here. */
const EVENT_BYTES = 32

/** A critical GPU error. It includes the device handle, because the UUID may be unreadable once a device has fallen off the bus. */
interface XidEvent {
  readonly device: DeviceHandle
  readonly uuid: Fact<string>
  readonly xid: number
}

export class XidEventCollector {
  private readonly library: NvmlLibrary
  private readonly set = new BigUint64Array(1)
  private readonly isOpen: boolean

  constructor(library: NvmlLibrary) {
    this.library = library
    this.isOpen = library.call('nvmlEventSetCreate', this.set) === NVML_SUCCESS
  }

  /** Starts to collect events of the device. @returns an empty list, or the reason why the device reports none. */
  listenTo(device: DeviceHandle): SampledGpu['xids'] {
    if (!this.isOpen) return { missing: 'unsupported', reason: 'the driver tells of no events' }
    return queryNvml(this.library, 'nvmlDeviceRegisterEvents', [device, XID, this.handle], () => [])
  }

  /** Returns the events since the last call, in order. Does not wait. */
  take(): readonly XidEvent[] {
    const events: XidEvent[] = []
    const event = new BigUint64Array(EVENT_BYTES / 8)
    while (this.isOpen && events.length < LIMITS.gpuXidsMax) {
      if (this.library.call('nvmlEventSetWait', this.handle, event, 0) !== NVML_SUCCESS) break
      const [device = 0n, type, xid] = event
      const uuid = queryNvmlText(this.library, 'nvmlDeviceGetUUID', device)
      if (type === XID) events.push({ device, uuid, xid: Number(xid) })
    }
    return events
  }

  close(): void {
    if (this.isOpen) this.library.call('nvmlEventSetFree', this.handle)
  }

  private get handle(): bigint {
    return this.set[0] ?? 0n
  }
}
