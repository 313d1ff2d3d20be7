/**
 * Proves that an ended execution has released its GPUs. On a hung device, the driver lists a process and its memory long after the
 * kernel has forgotten the process. So at the end of each execution the driver is polled until it lists none of the execution's
 * processes. If a process is still listed at the deadline, termination is unproven: the lease is left to expire, and the device is
 * withheld, with the reason shown, until the driver no longer lists the process.
 *
 * One proof costs one probe of a few milliseconds, and nothing on a machine without a driver. While the driver is known to be
 * unresponsive, proofs fail at once instead of waiting for it.
 *
 * Two things are not proven here: memory that the driver charges to no process, and the clients of NVIDIA's MPS on a card before
 * Volta, for which the driver lists only the server. In a pid namespace of its own the node proves nothing, because the driver's pids are not those
 * of the namespace.
 *
 * A missing card (`known-cards.ts`) is withheld too, which makes it a problem and an event.
 */

import {
  type BootMs,
  backoffMs,
  type Clock,
  encode,
  type GpuKind,
  LIMITS,
  type Logger,
  type NodeId,
} from '../../base/index.ts'
import type { DriverSample, GpuPowerState, SampledGpu } from '../../gpu/index.ts'
import type { ProcessIdentity } from '../../os/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import type { EventSink } from '../events/node-events.ts'
import { type Scheduler, type StopTimer, sleep } from '../transport/ports.ts'
import {
  findUnreleasedDevices,
  type GpuWithholdFinding,
  mayStillRunOnGpu,
  type ReadyDriverSample,
  readDeviceUuid,
} from './device-findings.ts'
import { isDesktopProcess } from './gpu-users.ts'
import { type IsCardOffered, type KnownCard, knownCardSchema, updateKnownCards } from './known-cards.ts'
import { ALL_DEVICES_PLACEHOLDER, type WithheldDevice, WithheldDevices } from './withheld-devices.ts'

/** A client for one of this machine's GPU drivers. Tests substitute a fake. */
export interface DeviceDriver {
  /** Whether the driver is present. Must be cheap, because it is read at the end of each execution. */
  readonly isUsable: boolean
  /** The power state of the devices. Reading it is cheap and wakes no device. */
  readonly power: GpuPowerState
  /** Signals that no probe will come for a while, so that the devices may sleep. */
  rest(): void
  /** Probes the driver, never reusing a probe that began before this call. Never rejects. */
  sample(isForProof: boolean): Promise<DriverSample>
  stop(): void
}

interface DeviceWatchInit {
  readonly kind: GpuKind
  readonly driver: DeviceDriver
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly meta: MetaStore
  readonly events: EventSink
  readonly self: NodeId
  /** The start time of the process that has this pid now. */
  readonly startTicksOf: (pid: number) => number | undefined
  /** The interval between background probes. */
  readonly pollEveryMs: number
  readonly desktopMib: number
  /** Whether the probes must go on although the GPUs could sleep. */
  readonly needsProbes?: () => boolean
  /** Called with the result of every driver probe. */
  readonly onSample: (sample: DriverSample) => void
  /** Asked after `onSample`. */
  readonly isOffered: IsCardOffered
  /** Called when a device is withheld, and with `undefined` when a withheld device is free again. */
  readonly onWithheld: (finding: GpuWithholdFinding | undefined) => void
  /** Called when a store failed. */
  readonly failed: (thrown: unknown) => void
}

/** The backoff between probes while waiting for a GPU to be released. It starts short, because most drivers need only a moment. */
const FIRST_PAUSE_MS = 5
const PAUSE_MS_MAX = 100
/** How long probing pauses, so that an idle device can enter its sleep state. */
const FALLING_ASLEEP_MS = 30_000
/** The minimum time that `prove` waits for the driver, so that at least one probe fits even if the deadline has passed. */
const PROOF_MS_MIN = 100
/** After a boot the node can start before the driver is loaded, so the driver gets this long before its cards count as missing. */
const DRIVER_START_MS = 60_000

export type CombinedGpuMonitor = Pick<
  GpuDriverMonitor,
  'start' | 'stop' | 'withheld' | 'renew' | 'prove' | 'dismiss'
>

/** Combines the per-driver watchers into one. They are separate so that a broken driver cannot hide the other vendor's GPUs. */
export const combineGpuMonitors = (watches: readonly GpuDriverMonitor[]): CombinedGpuMonitor => ({
  start: () => {
    for (const watch of watches) watch.start()
  },
  stop: () => {
    for (const watch of watches) watch.stop()
  },
  withheld: () => watches.flatMap((watch) => watch.withheld()),
  dismiss: (uuid) => {
    for (const watch of watches) watch.dismiss(uuid)
  },
  renew: async (timeoutMs) => void (await Promise.all(watches.map((watch) => watch.renew(timeoutMs)))),
  prove: async (processes, by) =>
    (await Promise.all(watches.map((watch) => watch.prove(processes, by)))).every(Boolean),
})

export class GpuDriverMonitor {
  private readonly init: DeviceWatchInit
  private readonly held: WithheldDevices
  /** The device uuids from the last probe that found any. */
  private known: readonly string[] = []
  private cards: readonly KnownCard[]
  private readonly startedAt: BootMs
  private lastState = ''
  private cancelProbes: StopTimer | undefined
  private isProbing = false
  /** Background probes are skipped until this time, so that the devices can sleep. */
  private restsUntil = 0
  private stopped = false

  constructor(init: DeviceWatchInit) {
    this.init = init
    this.held = new WithheldDevices({ ...init, wall: () => init.clock.wall() })
    this.cards = loadSavedItems(init.meta, this.cardsKey, knownCardSchema, 'known card', init.logger)
    this.startedAt = init.clock.now()
  }

  /** Starts periodic probing. The immediate first probe opens the driver before any task ends, and rechecks GPUs withheld before a restart. */
  start(): void {
    this.cancelProbes = this.init.scheduler.every(this.init.pollEveryMs, () => void this.probeAgain())
    void this.probeAgain()
  }

  stop(): void {
    this.stopped = true
    this.cancelProbes?.()
    this.init.driver.stop()
  }

  /** Lists the withheld GPUs. Until the driver's first answer, all its GPUs count as withheld, so that a GPU task waits instead of failing. */
  withheld(): readonly WithheldDevice[] {
    const held = this.held.list()
    if (!this.isProbing || this.lastState !== '' || held.some(({ uuid }) => uuid === this.everyDevice))
      return held
    const finding = { uuid: this.everyDevice, reason: 'gpu_driver_silent', detail: 'no answer yet' } as const
    return [...held, { ...finding, sinceUnixMs: this.init.clock.wall(), processes: [] }]
  }

  /** Stops expecting a missing card, until it answers again. */
  dismiss(uuid: string): void {
    this.setCards(this.cards.map((card) => (card.uuid === uuid ? { ...card, isExpected: false } : card)))
    if (this.held.release(uuid, 'dismissed by its owner')) this.init.onWithheld(undefined)
  }

  /** Refreshes the device facts for a user's query or before a GPU is assigned. After `timeoutMs`, the previous facts are used. */
  async renew(timeoutMs: number): Promise<void> {
    const { driver, clock } = this.init
    if (driver.isUsable && !this.isSilent) await this.probeUntil(clock.now() + timeoutMs, false)
  }

  /**
   * Waits until the driver lists none of the processes. Never rejects.
   *
   * @param processes the processes of one execution, all of which have ended.
   * @param by the deadline; if `undefined`, only `gpuReleaseMsMax` applies.
   * @returns true if the driver lists none of them, or there is no driver.
   */
  async prove(processes: readonly ProcessIdentity[], by: BootMs | undefined): Promise<boolean> {
    const { clock, driver } = this.init
    // There is nothing to check if the GPUs are asleep, because a sleeping GPU runs no process.
    if (processes.length === 0 || !driver.isUsable || driver.power === 'asleep') return true
    const begin = clock.now()
    const end = Math.max(
      begin + PROOF_MS_MIN,
      Math.min(by ?? Number.POSITIVE_INFINITY, begin + LIMITS.gpuReleaseMsMax),
    )
    let seen: readonly GpuWithholdFinding[] | undefined
    for (let probes = 1; ; probes++) {
      const pauseMs = backoffMs(probes, FIRST_PAUSE_MS, PAUSE_MS_MAX)
      const sample = this.isSilent ? undefined : await this.probeUntil(end, true)
      if (this.stopped) return false
      if (sample === undefined || sample.state === 'silent') return this.unproven(seen, processes)
      if (sample.state !== 'ready') return true
      seen = findUnreleasedDevices(sample, processes, this.init.startTicksOf)
      const isReleased = !seen.some(mayStillRunOnGpu)
      if (isReleased || clock.now() + pauseMs >= end) {
        this.withhold(seen.filter(mayStillRunOnGpu), processes)
        return isReleased
      }
      await sleep(this.init.scheduler, pauseMs)
    }
  }

  private get everyDevice(): string {
    return ALL_DEVICES_PLACEHOLDER[this.init.kind]
  }

  private get cardsKey(): string {
    return `known-${this.init.kind}-cards`
  }

  private get missing(): readonly KnownCard[] {
    return this.cards.filter(({ isExpected, isMissing }) => isExpected && isMissing)
  }

  private get isSilent(): boolean {
    return this.lastState === 'silent'
  }

  /** Probes the driver. Resolves to `undefined` if it has not answered by `end`. */
  private probeUntil(end: number, isForProof: boolean): Promise<DriverSample | undefined> {
    return new Promise((resolve) => {
      const cancel = this.init.scheduler.after(Math.max(0, end - this.init.clock.now()), () =>
        resolve(undefined),
      )
      void this.probe(isForProof).then((sample) => {
        cancel()
        resolve(sample)
      })
    })
  }

  private async probe(isForProof: boolean): Promise<DriverSample> {
    const sample = await this.init.driver.sample(isForProof)
    if (sample.state === 'ready' && sample.devices.length > 0) this.known = sample.devices.map(readDeviceUuid)
    if (sample.state !== this.lastState) this.report(sample)
    this.lastState = sample.state
    if (this.stopped) return sample
    this.init.onSample(sample)
    this.checkCards(sample)
    return sample
  }

  private checkCards(sample: DriverSample): void {
    const { clock, isOffered } = this.init
    const hasAnswered = this.known.length > 0
    // A driver that hangs from the start lists no card on which that could be shown.
    if (sample.state === 'silent' && !hasAnswered && this.cards.some(({ isExpected }) => isExpected))
      this.withhold(this.silence(), [])
    // These two are problems of their own, and say nothing about the cards.
    if (sample.state === 'silent' || sample.state === 'outdated') return
    const devices = sample.state === 'ready' ? sample.devices : undefined
    if (devices === undefined && !hasAnswered && clock.now() - this.startedAt < DRIVER_START_MS) return
    this.setCards(updateKnownCards(this.cards, devices, isOffered))
    for (const { uuid, name } of this.missing) this.withhold([{ uuid, reason: 'gpu_lost', detail: name }], [])
  }

  private setCards(cards: readonly KnownCard[]): void {
    if (JSON.stringify(cards) === JSON.stringify(this.cards)) return
    this.cards = cards
    this.init.meta.put(this.cardsKey, encode(cards)).catch(this.init.failed)
  }

  /** The withheld devices without the missing cards, which only their return or the owner releases. */
  private listToRecheck(): readonly WithheldDevice[] {
    return this.held.list().filter(({ uuid }) => !this.missing.some((card) => card.uuid === uuid))
  }

  private report(sample: DriverSample): void {
    const { logger } = this.init
    if (sample.state === 'ready')
      logger.info({ driver: sample.driverVersion, devices: this.known }, 'the GPU driver answers')
    else if (sample.state === 'absent') logger.debug({ reason: sample.reason }, 'no GPU driver')
    else logger.warn({ state: sample.state, reason: sample.reason }, 'the GPU driver cannot be asked')
  }

  /** Findings for an unresponsive driver: they cover all known devices, because the execution may have used any of them. */
  private silence(): readonly GpuWithholdFinding[] {
    const devices = this.known.length > 0 ? this.known : [this.everyDevice]
    return devices.map((uuid) => ({ uuid, reason: 'gpu_driver_silent', detail: 'no answer' }))
  }

  /** Fails a release check because the driver did not answer. Withholds the GPUs in `seen`, or all GPUs if no probe of this check succeeded. */
  private unproven(
    seen: readonly GpuWithholdFinding[] | undefined,
    processes: readonly ProcessIdentity[],
  ): false {
    this.withhold(seen?.filter(mayStillRunOnGpu) ?? this.silence(), processes)
    return false
  }

  private withhold(findings: readonly GpuWithholdFinding[], processes: readonly ProcessIdentity[]): void {
    for (const finding of findings) if (this.held.withhold(finding, processes)) this.init.onWithheld(finding)
  }

  private release(uuid: string): void {
    this.held.release(uuid)
    this.init.onWithheld(undefined)
  }

  /** The periodic probe. It also finds a driver that was installed after the node started, and notices one that was removed. */
  private async probeAgain(): Promise<void> {
    const wasUsable = this.lastState === 'ready' || this.isSilent
    const expectsCard = this.cards.some(({ isExpected }) => isExpected)
    const isWanted = this.init.driver.isUsable || wasUsable || expectsCard || this.held.list().length > 0
    if (this.isProbing || !isWanted || this.letsSleep()) return
    this.isProbing = true
    const sample = await this.probe(false)
    this.isProbing = false
    if (this.stopped) return
    this.restIfUnused(sample)
    if (sample.state === 'absent') for (const { uuid } of this.listToRecheck()) this.release(uuid)
    if (sample.state === 'ready')
      for (const device of this.listToRecheck()) this.recheckWithheld(device, sample)
    if (sample.state === 'outdated')
      this.withhold([{ uuid: this.everyDevice, reason: 'gpu_driver_updated', detail: sample.reason }], [])
  }

  /** Whether to skip a background probe so that idle GPUs can fall or stay asleep. The last result remains valid until one wakes up. */
  private letsSleep(): boolean {
    const { driver, clock } = this.init
    if (this.listToRecheck().length > 0 || this.lastState !== 'ready' || driver.power === 'always-on')
      return false
    return (driver.power === 'asleep' || clock.now() < this.restsUntil) && !this.init.needsProbes?.()
  }

  /** Lets devices sleep when no process uses them. */
  private restIfUnused(sample: DriverSample): void {
    const { driver, clock, desktopMib } = this.init
    if (sample.state !== 'ready' || driver.power === 'always-on') return
    if (sample.devices.some((device) => isUsed(device, desktopMib)) || this.init.needsProbes?.()) return
    this.restsUntil = clock.now() + FALLING_ASLEEP_MS
    driver.rest()
  }

  /** Releases a withheld GPU if the new probe shows no problem with it, or no longer lists it. */
  private recheckWithheld(device: WithheldDevice, sample: ReadyDriverSample): void {
    const findings = findUnreleasedDevices(sample, device.processes, this.init.startTicksOf).filter(
      mayStillRunOnGpu,
    )
    const about = findings.filter(({ uuid }) => device.uuid === uuid || device.uuid === this.everyDevice)
    this.withhold(about, device.processes)
    if (!about.some(({ uuid }) => uuid === device.uuid)) this.release(device.uuid)
  }
}

/** Whether the GPU is in use, assuming yes if processes cannot be listed. Desktop programs do not count: a display server opens every GPU but lets it sleep. */
function isUsed({ processes, graphics }: SampledGpu, desktopMib: number): boolean {
  if ('missing' in processes || 'missing' in graphics) return true
  return [...processes.value, ...graphics.value].some(
    (one) => !isDesktopProcess(one, graphics.value, desktopMib),
  )
}
