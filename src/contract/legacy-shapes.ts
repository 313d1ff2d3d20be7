/** Requests and answers of the legacy HTTP interface, except `NodeRecord`. The fields have the order in which the old server writes them. */
import { LIMITS } from '../base/index.ts'
import {
  booleanShape,
  countsByNameShape,
  defaulted,
  list,
  nullable,
  object,
  optional,
  patternTextShape,
  required,
  text,
  unsigned,
} from './shape.ts'

const size = unsigned(64)
const digits = patternTextShape('^\\s*[0-9]+\\s*$')
/** Text that is not empty after trimming. */
const filledText = patternTextShape('\\S')

export const leaveRequestShape = object('LeaveRequest', { id: required(text) })

export const deliverRequestShape = object('A2ADeliverRequest', {
  sender_agent_id: required(digits),
  receiver_agent_id: required(digits),
  message_type: required(text),
  payload: required(text),
  idempotency_key: optional(
    text,
    'A second message with the same key, sender and receiver counts as the first one until that is acknowledged.',
  ),
  privacy_class: optional(text),
  payload_blake3_hex: optional(text),
  worker_ed25519_sig_b64: optional(text, 'Ed25519 over the 32 bytes of `payload_blake3_hex`.'),
  jwe_payload: optional(text),
  priority: defaulted(unsigned(8), 128, 'Messages with the highest priority are claimed first.'),
  task_kind: optional(text),
  model_id: optional(text),
  traceparent: optional(text),
})

export const deliverAnswerShape = object('A2ADeliverResponse', {
  accepted: required(booleanShape),
  message_id: required(size),
})

const storedMessage = object('A2AStoredMessage', {
  id: required(size, 'Rises with each message to any receiver and is never used again.'),
  sender_agent_id: required(patternTextShape('^[0-9]+$')),
  receiver_agent_id: required(patternTextShape('^[0-9]+$')),
  message_type: required(text),
  payload: required(text),
  created_unix_ms: required(size),
  acknowledged: required(booleanShape),
  lease_holder_node_id: optional(text),
  lease_expires_unix_ms: optional(size),
  privacy_class: optional(text),
  idempotency_dedupe_key: optional(text),
  payload_blake3_hex: optional(text),
  worker_ed25519_sig_b64: optional(text),
  jwe_payload: optional(text),
  priority: defaulted(unsigned(8), 128),
  task_kind: optional(text),
  model_id: optional(text),
  sender_node_id: optional(text),
  traceparent: optional(text),
})

export const inboxRequestShape = object('A2AInboxRequest', {
  receiver_agent_id: required(text),
  claimer_node_id: optional(text, 'Claims one message for this node. Without it, messages are only listed.'),
  max_messages: optional(size, 'From 1 to 256. Other values are moved into this range. The default is 64.'),
  before_message_id: optional(
    size,
    'To get the next page, set this to the id of the last message on the current page.',
  ),
})

export const inboxAnswerShape = object('A2AInboxResponse', { messages: required(list(storedMessage)) })

export const ackRequestShape = object('A2AAckRequest', {
  receiver_agent_id: required(text),
  message_id: required(size),
})

export const claimRenewRequestShape = object('A2ALeaseRenewRequest', {
  receiver_agent_id: required(text),
  message_id: required(size),
  claimer_node_id: required(filledText),
})

export const grantRequestShape = object('RemoteExecLeaseGrantRequest', {
  claimer_node_id: required(filledText),
  scope_key: required(patternTextShape('\\S', LIMITS.scopeKeyBytesMax), 'At most 2048 bytes.'),
})

const lease = {
  lease_id: required(patternTextShape('^[1-9][0-9]*$'), 'The fencing token, which rises with each grant.'),
  scope_key: required(text),
  holder_node_id: required(text),
  expires_unix_ms: required(size),
}

export const grantAnswerShape = object('RemoteExecLeaseGrantResponse', lease)

export const leasesAnswerShape = object('RemoteExecLeaseListResponse', {
  leases: required(list(object('RemoteExecLeaseListItem', lease))),
})

const holding = { lease_id: required(filledText), claimer_node_id: required(filledText) }
export const renewRequestShape = object('RemoteExecLeaseRenewRequest', holding)
export const releaseRequestShape = object('RemoteExecLeaseReleaseRequest', holding)

export const quarantineRequestShape = object('AdminQuarantineRequest', {
  node_id: required(filledText),
  quarantined: required(booleanShape),
})

export const maintenanceRequestShape = object('AdminMaintenanceRequest', {
  node_id: required(filledText),
  maintenance: required(booleanShape),
  maintenance_until_unix_ms: optional(size, 'Ignored unless it is in the future.'),
  maintenance_for_ms: optional(size, 'At most 7 days. Ignored if an end is given.'),
})

export const revokeRequestShape = object('AdminExecLeaseRevokeRequest', { lease_id: required(filledText) })

export const bootstrapRequestShape = object('BootstrapExchangeRequest', { bootstrap_token: required(text) })

export const bootstrapAnswerShape = object('BootstrapExchangeResponse', {
  mesh_token: required(text),
  scope_id: nullable(text),
})

export const queueStatsAnswerShape = object('QueueStats', {
  pending_count: required(size),
  pending_by_kind: required(countsByNameShape),
  pending_by_priority: required(countsByNameShape),
})
