// biome-ignore-all lint/style/noRestrictedGlobals: the one place where time enters.
/**
 * Two clocks behind one interface.
 *
 * Leases need a clock that never goes back and also counts the time during which a machine is suspended. Otherwise a laptop that was
 * suspended longer than its lease would wake up and believe that it still holds it. On Linux, the fine monotonic clock (`hrtime`) stops during a
 * suspend. `os.uptime()` counts this time (`CLOCK_BOOTTIME`), but only in steps of 10 ms.
 * `SystemClock` uses the fine clock, and adds the difference when the two have moved apart by more than the coarse step.
 *
 * Reading the uptime opens a file, which is too slow for every call. A suspend also moves the wall clock ahead, and that clock costs
 * nothing to read. So the uptime is read only after a jump of the wall clock, and otherwise every 50 ms, in case the wall clock was set back
 * at the same moment.
 *
 * On macOS the fine clock itself counts a suspend (`mach_continuous_time`), and the uptime is not used, because its resolution is one second.
 *
 * All processes of one machine agree within one coarse step, so the guardian can be given absolute deadlines.
 */
import { uptime } from 'node:os'
import { type BootMs, bootMs, type UnixMs, unixMs } from './ids.ts'

export interface Clock {
  /** Milliseconds since the machine started, suspended time included. Never goes back. */
  now(): BootMs
  /** Wall clock, for people and the legacy HTTP interface. It can jump, so nothing is deleted by it: see `measureAge`. */
  wall(): UnixMs
}

/** The clocks of the system, in milliseconds. Tests replace them. */
export interface ClockSource {
  monotonicMs(): number
  uptimeMs(): number
  wallMs(): number
}

const fineMs = (): number => Number(process.hrtime.bigint()) / 1e6

const SYSTEM: ClockSource = {
  monotonicMs: fineMs,
  uptimeMs: process.platform === 'darwin' ? fineMs : () => uptime() * 1000,
  wallMs: () => Date.now(),
}

/** If the uptime gains this much on the monotonic clock, the machine was suspended. Over two 10 ms uptime steps, so it cannot be rounding. */
const SUSPEND_NOTICED_MS = 25

const COMPARE_EVERY_MS = 50
/** A larger jump of the wall clock triggers a check for a suspend. It is below `SUSPEND_NOTICED_MS`, the shortest suspend that counts. */
const WALL_JUMP_MS = 10

export class SystemClock implements Clock {
  private readonly source: ClockSource
  private suspendedMs: number
  /** Recorded when the uptime was last read: the monotonic time, and the wall time minus the monotonic time. */
  private comparedAtMs: number
  private wallAheadMs: number

  constructor(source: ClockSource = SYSTEM) {
    this.source = source
    this.comparedAtMs = source.monotonicMs()
    this.wallAheadMs = source.wallMs() - this.comparedAtMs
    this.suspendedMs = source.uptimeMs() - this.comparedAtMs
    // Both clocks count from boot, so a small offset is only rounding. Ignore it, or processes would disagree about the time.
    if (Math.abs(this.suspendedMs) <= SUSPEND_NOTICED_MS) this.suspendedMs = 0
  }

  now(): BootMs {
    const monotonic = this.source.monotonicMs()
    const wallAheadMs = this.source.wallMs() - monotonic
    const hasJumped = Math.abs(wallAheadMs - this.wallAheadMs) > WALL_JUMP_MS
    if (!hasJumped && monotonic - this.comparedAtMs < COMPARE_EVERY_MS)
      return bootMs(monotonic + this.suspendedMs)
    this.comparedAtMs = monotonic
    this.wallAheadMs = wallAheadMs
    const drift = this.source.uptimeMs() - monotonic - this.suspendedMs
    if (drift > SUSPEND_NOTICED_MS) this.suspendedMs += drift
    return bootMs(monotonic + this.suspendedMs)
  }

  wall(): UnixMs {
    return unixMs(Math.round(this.source.wallMs()))
  }
}
