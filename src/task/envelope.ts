import { z } from 'zod'
import { type BootMs, bootMs, CodedError, LIMITS, type PeerId, resourcesSchema } from '../base/index.ts'
import { readAttemptName } from './attempt-name.ts'
import type { TaskMessageOf, TaskOfferEnvelope } from './messages.ts'
import type { OfferRecord } from './offer-record.ts'
import { withSecretValues } from './secrets.ts'
import { shareSchema } from './share.ts'
import { sharedTaskMetadataSchema } from './shared-facts.ts'
import { workSchema } from './work.ts'

/** The JSON payload of a task offer. */
const payloadSchema = z.object({
  task_description: z.string(),
  resources: resourcesSchema.optional(),
  priority: z.int().min(0).max(LIMITS.taskPriorityMax).optional(),
  share: shareSchema.optional(),
  detached: z.boolean().optional(),
  preemptible: z.boolean().optional(),
  shared: sharedTaskMetadataSchema.optional(),
})

/**
 * Makes the record of a new offer.
 * @throws CodedError `wire.malformed` when the payload holds no valid work.
 */
export function parseOfferEnvelope(envelope: TaskOfferEnvelope, submitter: PeerId, now: BootMs): OfferRecord {
  const leftMs = envelope.deadline_in_ms
  return {
    idempotencyKey: envelope.idempotency_key,
    taskId: envelope.task_id,
    submitter,
    ...readAttemptName(envelope),
    isBound: envelope.bound,
    ttlMs: envelope.lease_ttl_ms,
    leaseStart: envelope.lease_start,
    attachedTtlMs: envelope.attached_ttl_ms,
    traceparent: envelope.traceparent,
    deadlineAt: leftMs === undefined ? undefined : bootMs(now + leftMs),
    ...payloadOf(envelope),
    state: 'new',
    starts: 0,
    runs: [],
  }
}

/** The record of an attempt that was cancelled before its offer arrived: the offer was lost or is still on its way. */
export function buildCancelledOfferRecord(
  cancel: TaskMessageOf<'remote_task_cancel'>,
  submitter: PeerId,
): OfferRecord {
  return {
    idempotencyKey: cancel.idempotency_key,
    taskId: cancel.task_id,
    submitter,
    ...readAttemptName(cancel),
    state: 'new',
    starts: 0,
    runs: [],
  }
}

function payloadOf({
  payload,
  secrets,
  placeholders,
}: TaskOfferEnvelope): Pick<
  OfferRecord,
  'work' | 'resources' | 'priority' | 'share' | 'shared' | 'isDetachedAtHome' | 'isPreemptible'
> {
  let value: unknown
  try {
    value = JSON.parse(payload)
  } catch (cause) {
    throw new CodedError('wire.malformed', { what: 'envelope payload', reason: 'not JSON' }, { cause })
  }
  // The schemas are applied separately, because parsing with their intersection takes twice as long.
  const [parsed, work] = [payloadSchema.safeParse(value), workSchema.safeParse(value)]
  if (parsed.success && work.success) {
    const { resources, priority, share, shared, detached, preemptible } = parsed.data
    return {
      work: withSecretValues(work.data, secrets, placeholders),
      resources,
      ...(priority !== undefined && { priority }),
      ...(share !== undefined && { share }),
      ...(shared && { shared }),
      ...(preemptible && { isPreemptible: true }),
      ...(detached && { isDetachedAtHome: true }),
    }
  }
  const issue = (parsed.error ?? work.error)?.issues[0]
  const where = issue?.path.join('.') ?? ''
  throw new CodedError('wire.malformed', {
    what: 'envelope payload',
    reason: `${where}: ${issue?.message ?? ''}`,
  })
}
