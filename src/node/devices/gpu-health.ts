/**
 * The evidence against a device, and how long it counts. Evidence puts the device into quarantine, where it gets no work. When no
 * evidence was added for a while, the device is on probation: it works again, but new evidence counts for more, so that a device
 * which fails every day is quarantined for longer each time. Its owner can end quarantine and probation (`populi gpus release`).
 *
 * Evidence is:
 * - errors in the device's memory that could not be corrected, because results computed on it are wrong;
 * - a critical error (Xid) for which NVIDIA's catalogue asks for a reset or an inspection of the device. Errors that programs cause
 *   themselves (13, 31, 43, 45, ...) say nothing about the device, nor does 109, which games cause;
 * - a slowdown that the hardware itself applies for more than a minute, because of heat or lack of power;
 * - a killed task that the driver did not release in time, when it happens twice.
 *
 * Times are those of the wall clock, because quarantine continues while the machine is off. The class does no I/O; `Gpus` stores the
 * entries.
 */
import { z } from 'zod'
import { LIMITS, type UnixMs, unixMs } from '../../base/index.ts'
import type { SampledGpu } from '../../gpu/index.ts'

const EVIDENCE = ['gpu_memory_errors', 'gpu_critical_error', 'gpu_slowed_down', 'gpu_not_quiet'] as const

/** NVIDIA error codes (Xid) that indicate a hardware fault: the catalogue prescribes RESET_GPU, RESTART_BM or a hardware workflow for them. */
const HARDWARE_FAULT_XIDS: ReadonlySet<number> = new Set([
  46, 48, 54, 62, 64, 74, 79, 95, 110, 119, 120, 136, 140, 143, 155, 156, 158,
])

const SLOW_FOR_MS = 60_000
const BRAKES: ReadonlySet<string> = new Set(['hardware', 'hardware_thermal', 'power_brake'])
/** The maximum number of times that a GPU's quarantine period doubles after repeated faults. */
const DOUBLINGS_MAX = 6

const time = z.number().transform((value) => unixMs(value))

export const gpuHealthEntrySchema = z.strictObject({
  uuid: z.string(),
  /** The GPU's most recent faults, oldest first. */
  evidence: z.array(z.strictObject({ reason: z.enum(EVIDENCE), detail: z.string(), atUnixMs: time })),
  /** The uncorrected memory error count at the last probe. Only an increase counts as a new fault. */
  memoryErrors: z.number(),
  quarantinedUntil: time,
  probationUntil: time,
  relapses: z.number(),
})

type Entry = Readonly<z.output<typeof gpuHealthEntrySchema>>
export type GpuFaultEvidence = Entry['evidence'][number]

export interface GpuHealthState {
  readonly state: 'quarantined' | 'probation'
  readonly until: UnixMs
  readonly evidence: readonly GpuFaultEvidence[]
}

export class GpuHealth {
  /** The length of a GPU's first quarantine, and of the probation period that follows every quarantine. */
  private readonly spanMs: number
  private readonly entries: Map<string, Entry>
  private readonly slowSince = new Map<string, UnixMs>()

  constructor(spanMs: number, saved: readonly Entry[]) {
    this.spanMs = spanMs
    this.entries = new Map(saved.map((entry) => [entry.uuid, entry]))
  }

  /** Checks a probe result for GPU faults. @returns whether any entry changed and needs to be saved. */
  observe(devices: readonly SampledGpu[], now: UnixMs): boolean {
    const before = [...this.entries.values()]
    for (const device of devices) {
      if (!('value' in device.uuid)) continue
      this.checkMemory(device.uuid.value, device, now)
      this.checkErrors(device.uuid.value, device, now)
      this.checkSpeed(device.uuid.value, device, now)
    }
    return (
      this.entries.size !== before.length || before.some((entry) => this.entries.get(entry.uuid) !== entry)
    )
  }

  /** Records that the driver still lists a killed task on the device. */
  notTerminated(uuid: string, detail: string, now: UnixMs): void {
    const isRelapse = this.of(uuid, now) !== undefined
    this.add(uuid, { reason: 'gpu_not_quiet', detail, atUnixMs: now }, isRelapse)
  }

  /** The GPU's current quarantine or probation, or `undefined` if it has neither. */
  of(uuid: string, now: UnixMs): GpuHealthState | undefined {
    const entry = this.entries.get(uuid)
    if (entry === undefined) return undefined
    const { evidence, quarantinedUntil, probationUntil } = entry
    // Ignore an entry that ends further ahead than the longest quarantine plus probation: the clock was wrong when it was written.
    if (probationUntil - now > this.spanMs * (2 ** DOUBLINGS_MAX + 1)) return undefined
    if (now < quarantinedUntil) return { state: 'quarantined', until: quarantinedUntil, evidence }
    return now < probationUntil ? { state: 'probation', until: probationUntil, evidence } : undefined
  }

  /**
   * Ends quarantine or probation by order of the owner. Earlier evidence is discarded.
   * @returns whether the device was quarantined or on probation.
   */
  release(uuid: string, now: UnixMs): boolean {
    const entry = this.entries.get(uuid)
    if (entry === undefined || this.of(uuid, now) === undefined) return false
    this.slowSince.delete(uuid)
    this.entries.set(uuid, {
      ...entry,
      evidence: [],
      quarantinedUntil: now,
      probationUntil: now,
      relapses: 0,
    })
    return true
  }

  /** The entries to persist. The device with the newest evidence comes last. */
  list(): readonly Entry[] {
    return [...this.entries.values()]
  }

  private checkMemory(uuid: string, { eccVolatile }: SampledGpu, now: UnixMs): void {
    if (!('value' in eccVolatile)) return
    const { uncorrected } = eccVolatile.value
    const seen = this.entries.get(uuid)?.memoryErrors ?? 0
    if (uncorrected === seen) return
    // Only an increase is evidence. A lower count means that the driver was reloaded and counts from 0 again.
    if (uncorrected > seen) {
      const detail = `${uncorrected - seen} errors in its memory that could not be corrected`
      this.add(uuid, { reason: 'gpu_memory_errors', detail, atUnixMs: now })
    }
    this.entries.set(uuid, { ...this.entryOf(uuid), memoryErrors: uncorrected })
  }

  private checkErrors(uuid: string, { xids }: SampledGpu, now: UnixMs): void {
    if (!('value' in xids)) return
    for (const xid of xids.value)
      if (HARDWARE_FAULT_XIDS.has(xid))
        this.add(uuid, { reason: 'gpu_critical_error', detail: `Xid ${xid}`, atUnixMs: now })
  }

  private checkSpeed(uuid: string, { slowdowns, temperatureC }: SampledGpu, now: UnixMs): void {
    const brakes = 'value' in slowdowns ? slowdowns.value.filter((slowdown) => BRAKES.has(slowdown)) : []
    if (brakes.length === 0) return void this.slowSince.delete(uuid)
    const since = this.slowSince.get(uuid)
    if (since === undefined || now < since) return void this.slowSince.set(uuid, now)
    if (now - since < SLOW_FOR_MS) return
    this.slowSince.set(uuid, now)
    const heat = 'value' in temperatureC ? ` at ${temperatureC.value} °C` : ''
    const detail = `${brakes.join(', ').replaceAll('_', ' ')}${heat}`
    this.add(uuid, { reason: 'gpu_slowed_down', detail, atUnixMs: now })
  }

  private add(uuid: string, evidence: GpuFaultEvidence, isQuarantined = true): void {
    const entry = this.entryOf(uuid)
    const now = evidence.atUnixMs
    const current = this.of(uuid, now)
    // Only a fault during probation counts as a relapse, which doubles the quarantine. A fault during quarantine does not.
    const relapses = current === undefined ? 0 : entry.relapses + (current.state === 'probation' ? 1 : 0)
    const spanMs = this.spanMs * 2 ** Math.min(relapses, DOUBLINGS_MAX)
    const quarantinedUntil = isQuarantined ? unixMs(now + spanMs) : entry.quarantinedUntil
    this.entries.delete(uuid)
    this.entries.set(uuid, {
      ...entry,
      evidence: [...entry.evidence, evidence].slice(-LIMITS.gpuEvidenceMax),
      quarantinedUntil,
      probationUntil: unixMs(Math.max(now, quarantinedUntil) + this.spanMs),
      relapses,
    })
    const [oldest] = this.entries.keys()
    if (this.entries.size > LIMITS.gpuDevicesKeptMax && oldest !== undefined) this.entries.delete(oldest)
  }

  private entryOf(uuid: string): Entry {
    const never = unixMs(0)
    const none = { uuid, evidence: [], memoryErrors: 0, relapses: 0 }
    return this.entries.get(uuid) ?? { ...none, quarantinedUntil: never, probationUntil: never }
  }
}
