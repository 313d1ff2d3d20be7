/**
 * The moment from which a worker counts its lease (ADR 0017). It is a reading of the worker's own clock that the
 * submitter got before it asked for the grant, so it is always earlier than the grant.
 */
import { z } from 'zod'
import { type BootMs, bootMs, type LeaseId } from '../base/index.ts'

/**
 * A reading of a worker's boot clock, valid until that worker restarts (`life`). A restarted worker refuses offers with an older reading:
 * its clock may differ, and it may already have started the attempt.
 */
export const clockReadingSchema = z.object({
  life: z.number().int().positive(),
  clockMs: z
    .number()
    .nonnegative()
    .transform((value): BootMs => bootMs(value)),
})
export type ClockReading = z.output<typeof clockReadingSchema>

export const leaseStartSchema = clockReadingSchema.extend({
  /**
   * The TTL of the grant. It is short because the worker may be gone before the offer arrives; the worker's first renewal
   * asks for the full TTL.
   */
  ttlMs: z.number().int().positive(),
})
export type LeaseStart = z.output<typeof leaseStartSchema>

export interface LeaseTerms {
  /** The TTL that the worker asks for when it renews. */
  readonly ttlMs: number
  readonly start: LeaseStart
}

/** A lease that the submitter of a task obtained for a worker. */
export interface GrantedLease extends LeaseTerms {
  readonly leaseId: LeaseId
}
