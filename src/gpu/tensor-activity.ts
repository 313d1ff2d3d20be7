/**
 * Tensor core utilization, which NVML reports for Hopper and later devices. It is computed from two samples, so the first poll of a
 * device has no value. Each device keeps its last sample until the library is closed.
 */
import type { Fact } from './fact.ts'
import { NVML_SUCCESS } from './nvml-codes.ts'
import type { NvmlLibrary } from './nvml-library.ts'
import { type DeviceHandle, queryNvml, toMissingFact } from './nvml-query.ts'

const SUPPORT_VERSION = 1
const METRICS_VERSION = 1
/** `NVML_GPM_METRIC_ANY_TENSOR_UTIL`, in percent. */
const ANY_TENSOR = 5
/**
 * `nvmlGpmMetricsGet_t`: version, number of metrics, two samples, and `NVML_GPM_METRIC_MAX` metrics of 40 bytes (id, return
 * code, value, three texts). The library may write to all of them. Their number grows with the driver (333, then 477).
 */
const REQUEST_BYTES = 24 + 1024 * 40
const AT = { count: 4, samples: 8, metric: 24, code: 28, value: 32 } as const

type Sample = bigint

export class TensorActivitySampler {
  private readonly library: NvmlLibrary
  private readonly samples = new Map<DeviceHandle, Sample>()
  private readonly refusals = new Map<DeviceHandle, Fact<number>>()

  constructor(library: NvmlLibrary) {
    this.library = library
  }

  /** The fraction of time since the last call in which tensor cores were active, from 0 to 1. */
  tensorActive(device: DeviceHandle): Fact<number> {
    const refusal = this.refusals.get(device)
    if (refusal !== undefined) return refusal
    const before = this.samples.get(device)
    const sample = before === undefined ? this.first(device) : this.take(device)
    if ('missing' in sample) return sample
    this.samples.set(device, sample.value)
    if (before === undefined) return { missing: 'unsupported', reason: 'the first look cannot tell' }
    const active = this.compare(before, sample.value)
    this.free(before)
    return active
  }

  close(): void {
    for (const sample of this.samples.values()) this.free(sample)
    this.samples.clear()
  }

  private first(device: DeviceHandle): Fact<Sample> {
    const support = new Uint32Array([SUPPORT_VERSION, 0])
    const isSupported = queryNvml(
      this.library,
      'nvmlGpmQueryDeviceSupport',
      [device, support],
      () => support[1] === 1,
    )
    if ('value' in isSupported && isSupported.value) return this.take(device)
    const refusal =
      'missing' in isSupported
        ? isSupported
        : ({ missing: 'unsupported', reason: 'the device does not measure it' } as const)
    this.refusals.set(device, refusal)
    return refusal
  }

  private take(device: DeviceHandle): Fact<Sample> {
    const place = new BigUint64Array(1)
    const allocated = this.library.call('nvmlGpmSampleAlloc', place)
    if (allocated !== NVML_SUCCESS) return toMissingFact(this.library, 'nvmlGpmSampleAlloc', allocated)
    const sample = place[0] ?? 0n
    const code = this.library.call('nvmlGpmSampleGet', device, sample)
    if (code === NVML_SUCCESS) return { value: sample }
    this.free(sample)
    return toMissingFact(this.library, 'nvmlGpmSampleGet', code)
  }

  private compare(before: Sample, now: Sample): Fact<number> {
    const request = new DataView(new ArrayBuffer(REQUEST_BYTES))
    request.setUint32(0, METRICS_VERSION, true)
    request.setUint32(AT.count, 1, true)
    request.setBigUint64(AT.samples, before, true)
    request.setBigUint64(AT.samples + 8, now, true)
    request.setUint32(AT.metric, ANY_TENSOR, true)
    const code = this.library.call('nvmlGpmMetricsGet', new Uint8Array(request.buffer))
    const own = code === NVML_SUCCESS ? request.getInt32(AT.code, true) : code
    if (own !== NVML_SUCCESS) return toMissingFact(this.library, 'nvmlGpmMetricsGet', own)
    const active = request.getFloat64(AT.value, true) / 100
    if (active >= 0 && active <= 1) return { value: active }
    return { missing: 'failed', reason: `nvmlGpmMetricsGet: ${100 * active} %` }
  }

  private free(sample: Sample): void {
    this.library.call('nvmlGpmSampleFree', sample)
  }
}
