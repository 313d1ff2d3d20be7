/** Handlers for messages between agents. */

import { type LegacyErrorResponse, ROUTE_ERROR_RESPONSES } from '../contract/index.ts'
import { verifyResultSignature } from './attestation.ts'
import type { LegacyHandlers } from './legacy-endpoint.ts'
import type { LegacyMesh, StoredMessage } from './legacy-mesh.ts'
import { Refused } from './reply.ts'
import { requireText, trimUnicodeWhitespace } from './trimmed.ts'

const PAGE_DEFAULT = 64
const PAGE_MAX = 256

/** Builds `NewMessage.dedupeKey`, whose format is visible to clients. @param key the idempotency key that the sender supplied. */
export const buildDedupeKey = (sender: string, receiver: string, key: string): string =>
  [sender, receiver, key].join('\u001f')

export function createAgentMessageHandlers(
  mesh: LegacyMesh,
  /** The 32 bytes of the public key that verifies signed results. */
  verifyKey: Uint8Array | undefined,
): Pick<LegacyHandlers, 'deliver' | 'inbox' | 'ack' | 'claimRenew'> {
  return {
    deliver: async (request, { caller }) => {
      const { senderBlank, senderNoDigits, receiverBlank, receiverNoDigits } = ROUTE_ERROR_RESPONSES.deliver
      const sender = agentId(request.sender_agent_id, senderBlank, senderNoDigits)
      const receiver = agentId(request.receiver_agent_id, receiverBlank, receiverNoDigits)
      try {
        await verifyResultSignature(request, verifyKey)
      } catch (refused) {
        // Mark the sender as degraded. Ignore a failure to do so, because the client must get the original signature error.
        if (caller.signedAs !== undefined) await mesh.degrade(caller.signedAs).catch(() => undefined)
        throw refused
      }
      const key = trimUnicodeWhitespace(request.idempotency_key ?? '')
      const id = await mesh.deliver({
        sender,
        receiver,
        type: request.message_type,
        payload: request.payload,
        priority: request.priority,
        dedupeKey: key === '' ? undefined : buildDedupeKey(sender, receiver, key),
        privacyClass: request.privacy_class,
        payloadBlake3Hex: request.payload_blake3_hex,
        workerSignature: request.worker_ed25519_sig_b64,
        jwePayload: request.jwe_payload,
        taskKind: request.task_kind,
        modelId: request.model_id,
        traceparent: request.traceparent,
        senderNodeId: caller.signedAs,
      })
      return { accepted: true, message_id: id }
    },
    inbox: async ({
      receiver_agent_id: receiver,
      claimer_node_id,
      max_messages,
      before_message_id: beforeId,
    }) => {
      const claimer = trimUnicodeWhitespace(claimer_node_id ?? '')
      if (claimer !== '') {
        const claimed = await mesh.claim(receiver, claimer)
        return { messages: claimed === undefined ? [] : [rowOf(claimed)] }
      }
      const limit = Math.min(Math.max(max_messages ?? PAGE_DEFAULT, 1), PAGE_MAX)
      return { messages: (await mesh.messages({ receiver, limit, beforeId })).map(rowOf) }
    },
    ack: async ({ receiver_agent_id: receiver, message_id: id }) => mesh.acknowledge(receiver, id),
    claimRenew: async ({ receiver_agent_id: receiver, message_id: id, claimer_node_id }) => {
      const claimer = requireText(claimer_node_id, ROUTE_ERROR_RESPONSES.claimRenew.claimerBlank)
      await mesh.renewClaim(receiver, id, claimer)
    },
  }
}

function agentId(given: string, blank: LegacyErrorResponse, noDigits: LegacyErrorResponse): string {
  const id = requireText(given, blank)
  if (!/^[0-9]+$/.test(id)) throw new Refused(noDigits)
  return id
}

/** Converts a message to its legacy JSON form, with the field order that the API contract specifies. Unset fields are omitted. */
const rowOf = (message: StoredMessage) => ({
  id: message.id,
  sender_agent_id: message.sender,
  receiver_agent_id: message.receiver,
  message_type: message.type,
  payload: message.payload,
  created_unix_ms: message.createdUnixMs,
  acknowledged: false,
  lease_holder_node_id: message.claim?.nodeId,
  lease_expires_unix_ms: message.claim?.expiresUnixMs,
  privacy_class: message.privacyClass,
  idempotency_dedupe_key: message.dedupeKey,
  payload_blake3_hex: message.payloadBlake3Hex,
  worker_ed25519_sig_b64: message.workerSignature,
  jwe_payload: message.jwePayload,
  priority: message.priority,
  task_kind: message.taskKind,
  model_id: message.modelId,
  sender_node_id: message.senderNodeId,
  traceparent: message.traceparent,
})
