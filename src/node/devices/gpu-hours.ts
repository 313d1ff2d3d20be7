/**
 * Keeps per-minute metrics of each GPU for the last hour. It is fed by the existing driver probes, so it needs no timer or queries of its
 * own. A minute without a probe has no value.
 */
import type { GpuLastHourMetrics } from '../control/views/gpu-view.ts'
import { factValueOrUndefined, type Gpu } from './inventory.ts'

const MINUTE_MS = 60_000
const MINUTES = 60

const MEASURES = {
  gpuPercent: ({ facts }: Gpu) => factValueOrUndefined(facts.utilization)?.gpuPercent,
  temperatureC: ({ facts }: Gpu) => factValueOrUndefined(facts.temperatureC),
  usedMib: ({ usedMib }: Gpu) => usedMib,
} satisfies Record<keyof GpuLastHourMetrics, (gpu: Gpu) => number | undefined>
const NAMES = Object.keys(MEASURES) as (keyof GpuLastHourMetrics)[]

/** Each metric's sum and sample count for one minute. */
type Sums = Map<keyof GpuLastHourMetrics, { sum: number; probes: number }>

export class GpuMetricsHistory {
  /** The per-minute sums, keyed by GPU UUID and then by minute number. */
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

  /** The GPU's per-minute averages for the last hour, or `undefined` if no probe saw it in that time. */
  of(uuid: string, now: number): GpuLastHourMetrics | undefined {
    const minutes = this.devices.get(uuid)
    if (minutes === undefined) return undefined
    const first = Math.floor(now / MINUTE_MS) - MINUTES + 1
    const row = (name: keyof GpuLastHourMetrics): (number | undefined)[] =>
      Array.from({ length: MINUTES }, (_, at) => meanOf(minutes.get(first + at)?.get(name)))
    return { gpuPercent: row('gpuPercent'), temperatureC: row('temperatureC'), usedMib: row('usedMib') }
  }
}

function add(sums: Sums, name: keyof GpuLastHourMetrics, value: number | undefined): void {
  if (value === undefined) return
  const { sum, probes } = sums.get(name) ?? { sum: 0, probes: 0 }
  sums.set(name, { sum: sum + value, probes: probes + 1 })
}

/** Rounded, because a chart needs no more precision. */
const meanOf = (sums: { readonly sum: number; readonly probes: number } | undefined): number | undefined =>
  sums && Math.round(sums.sum / sums.probes)
