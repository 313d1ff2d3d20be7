/**
 * The last hour of each GPU, minute by minute. Each probe of the driver adds to the current minute, so nothing here asks a device
 * or needs a timer. A minute without a probe stays empty.
 */
import type { GpuHour } from '../control/views/gpu-view.ts'
import { type Gpu, readFact } from './inventory.ts'

const MINUTE_MS = 60_000
const MINUTES = 60

const MEASURES = {
  gpuPercent: ({ facts }: Gpu) => readFact(facts.utilization)?.gpuPercent,
  temperatureC: ({ facts }: Gpu) => readFact(facts.temperatureC),
  usedMib: ({ usedMib }: Gpu) => usedMib,
} satisfies Record<keyof GpuHour, (gpu: Gpu) => number | undefined>
const NAMES = Object.keys(MEASURES) as (keyof GpuHour)[]

/** The probe results of one minute. */
type Sums = Map<keyof GpuHour, { sum: number; probes: number }>

export class GpuMetricsHistory {
  /** By uuid, and then by the number of the minute. */
  private readonly devices = new Map<string, Map<number, Sums>>()

  /** @param now a monotonic time. */
  observe(gpus: readonly Gpu[], now: number): void {
    const current = Math.floor(now / MINUTE_MS)
    for (const gpu of gpus) {
      const minutes = this.devices.get(gpu.uuid) ?? new Map<number, Sums>()
      this.devices.set(gpu.uuid, minutes)
      const sums: Sums = minutes.get(current) ?? new Map()
      minutes.set(current, sums)
      for (const name of NAMES) add(sums, name, MEASURES[name](gpu))
    }
    for (const [uuid, minutes] of this.devices) {
      for (const minute of minutes.keys()) if (minute <= current - MINUTES) minutes.delete(minute)
      if (minutes.size === 0) this.devices.delete(uuid)
    }
  }

  /** `undefined`: the device was not seen within the hour. */
  of(uuid: string, now: number): GpuHour | undefined {
    const minutes = this.devices.get(uuid)
    if (minutes === undefined) return undefined
    const first = Math.floor(now / MINUTE_MS) - MINUTES + 1
    const row = (name: keyof GpuHour): (number | undefined)[] =>
      Array.from({ length: MINUTES }, (_, at) => meanOf(minutes.get(first + at)?.get(name)))
    return { gpuPercent: row('gpuPercent'), temperatureC: row('temperatureC'), usedMib: row('usedMib') }
  }
}

function add(sums: Sums, name: keyof GpuHour, value: number | undefined): void {
  if (value === undefined) return
  const { sum, probes } = sums.get(name) ?? { sum: 0, probes: 0 }
  sums.set(name, { sum: sum + value, probes: probes + 1 })
}

/** Rounded, because a chart needs no more precision. */
const meanOf = (sums: { readonly sum: number; readonly probes: number } | undefined): number | undefined =>
  sums && Math.round(sums.sum / sums.probes)
