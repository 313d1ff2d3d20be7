/** How the attempts of one task are told apart: in messages, in both journals, and in the names of executions and results. */
import type { LeaseId } from '../base/index.ts'

/** Identifies an attempt by lease id or serial number. Both are absent for an attached, unbound task's single unleased run on its submitter. */
export interface AttemptName {
  readonly leaseId?: LeaseId | undefined
  /** The number of a bound attempt that began without a lease. */
  readonly serial?: number | undefined
}

/** The fields with which a message names its attempt. */
export interface AttemptIdFields {
  readonly idempotency_key: string
  readonly exec_lease_id?: LeaseId | undefined
  readonly attempt_serial?: number | undefined
}

export const attemptLabel = ({ leaseId, serial }: AttemptName): string =>
  String(leaseId ?? (serial === undefined ? 'local' : `n${serial}`))

export const attemptKey = (idempotencyKey: string, name: AttemptName): string =>
  `${idempotencyKey}/${attemptLabel(name)}`

export const isSameAttempt = (one: AttemptName, other: AttemptName): boolean =>
  attemptLabel(one) === attemptLabel(other)

export const readAttemptName = (fields: AttemptIdFields): AttemptName => ({
  leaseId: fields.exec_lease_id,
  serial: fields.attempt_serial,
})

export const buildAttemptIdFields = (
  idempotencyKey: string,
  { leaseId, serial }: AttemptName,
): AttemptIdFields => ({
  idempotency_key: idempotencyKey,
  exec_lease_id: leaseId,
  ...(serial === undefined ? {} : { attempt_serial: serial }),
})

/** Copies the fields that identify the attempt, for a reply to `message`. */
export const copyAttemptIdFields = (message: AttemptIdFields): AttemptIdFields =>
  buildAttemptIdFields(message.idempotency_key, readAttemptName(message))
