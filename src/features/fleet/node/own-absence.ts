/**
 * Keeps this machine disconnected during an absence test. Reconnecting needs no message: the absence ends when its time is up by the wall
 * clock or the monotonic clock, when the wall clock is set back before the start, or when the saved record cannot be read.
 */

import type { z } from 'zod'
import { type Clock, CodedError, encode, type Logger } from '../../../base/index.ts'
import { formatLocalTime } from '../../../base/values/index.ts'
import { optional, unixMsField } from '../../../node/control/index.ts'
import type { Scheduler, StopTimer } from '../../../node/index.ts'
import { loadSavedItems, type MetaStore } from '../../../store/index.ts'
import { absenceSchema } from '../spec.ts'

const KEY = 'own-absence'
/** Timers stop while a machine is suspended, so the clocks are polled. */
const POLL_MS = 500
/** The delay before disconnecting, so that the reply to the observer's request still goes out. */
export const DISCONNECT_DELAY_MS = 1000
/** A smaller backward jump of the wall clock counts as a correction, and does not end the absence. */
const CORRECTION_MS = 60_000

const staySchema = absenceSchema
  .pick({ node: true, observer: true, fromUnixMs: true, forMs: true })
  .extend({ backUnixMs: optional(unixMsField) })
export type LocalAbsenceTestRecord = z.infer<typeof staySchema>

interface OwnAbsenceInit {
  readonly meta: MetaStore
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
}

export class LocalAbsenceTest {
  /** The current or the most recent absence. */
  stay: LocalAbsenceTestRecord | undefined
  /** True while the node is disconnected for the test: it neither listens nor dials. */
  isCut: boolean
  private readonly init: OwnAbsenceInit
  private follow: () => Promise<void> = () => Promise.resolve()
  private stopPolling: StopTimer | undefined

  constructor(init: OwnAbsenceInit) {
    this.init = init
    this.stay = loadSavedItems(init.meta, KEY, staySchema, 'absence', init.logger)[0]
    this.isCut = this.present !== undefined
  }

  get present(): LocalAbsenceTestRecord | undefined {
    return this.stay?.backUnixMs === undefined ? this.stay : undefined
  }

  /** Resumes a saved absence test. @param follow called when `isCut` changes, to close or reopen ports and connections. */
  start(follow: () => Promise<void>): void {
    this.follow = follow
    if (this.present !== undefined) this.keepTime(this.present)
  }

  stop(): void {
    this.stopPolling?.()
  }

  /** @throws CodedError `absence.under_way` */
  async begin(wish: Pick<LocalAbsenceTestRecord, 'node' | 'observer' | 'forMs'>): Promise<void> {
    if (this.present !== undefined) throw new CodedError('absence.under_way', { node: wish.node })
    this.stay = { ...wish, fromUnixMs: this.init.clock.wall() }
    this.keepTime(this.stay)
    await this.save()
  }

  /** Ends the absence test. Reconnects before saving, so that a full disk cannot keep the machine offline. */
  async end(): Promise<void> {
    if (this.present === undefined) return
    this.stop()
    this.stay = { ...this.present, backUnixMs: this.init.clock.wall() }
    await this.cut(false)
    await this.save()
  }

  warnings(): readonly CodedError[] {
    if (this.present === undefined) return []
    const { node, fromUnixMs, forMs } = this.present
    return [new CodedError('absence.away', { node, until: formatLocalTime(fromUnixMs + forMs) })]
  }

  private keepTime({ fromUnixMs, forMs }: LocalAbsenceTestRecord): void {
    const { clock, scheduler, logger } = this.init
    const beganAt = clock.now() - Math.max(0, clock.wall() - fromUnixMs)
    const poll = async (): Promise<void> => {
      const byWallMs = clock.wall() - fromUnixMs
      const passedMs = Math.max(byWallMs, clock.now() - beganAt)
      if (passedMs >= DISCONNECT_DELAY_MS + forMs || byWallMs < -CORRECTION_MS) await this.end()
      else if (passedMs >= DISCONNECT_DELAY_MS && !this.isCut) await this.cut(true)
    }
    this.stopPolling = scheduler.every(POLL_MS, () => {
      poll().catch((err: unknown) => logger.error({ err }, 'a step of the absence failed'))
    })
  }

  private cut(on: boolean): Promise<void> {
    this.isCut = on
    this.init.logger.info(
      {},
      on ? 'the node leaves the mesh for an absence' : 'the absence of the node is over',
    )
    return this.follow()
  }

  private save(): Promise<void> {
    return this.init.meta.put(KEY, encode([this.stay]))
  }
}
