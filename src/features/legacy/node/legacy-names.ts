/** Parses names and ids from legacy clients. A malformed or oversized value goes through the same checks as an unknown one, and gets the same answer. */
import { CodedError, type LeaseId, LIMITS, parseLeaseId } from '../../../base/index.ts'

/** An id that no lease or message has. Malformed ids map to it, so that they are treated as unknown. */
const UNUSED_ID = Number.MAX_SAFE_INTEGER

/** @throws CodedError `claimer.unknown` */
export function parseClaimerName(claimer: string): string {
  if (Buffer.byteLength(claimer) > LIMITS.legacyNodeIdBytesMax)
    throw new CodedError('claimer.unknown', { claimer })
  return claimer
}

export function parseLegacyLeaseId(text: string): LeaseId {
  try {
    return parseLeaseId(text)
  } catch {
    return UNUSED_ID as LeaseId
  }
}

/** Maps an oversized receiver or id to a nonexistent message. The legacy API has 64-bit ids, but stored ids are always safe integers. */
export function parseMessageAddress(
  receiver: string,
  id: number,
): { readonly receiver: string; readonly messageId: number } {
  const isPossible = Number.isSafeInteger(id) && Buffer.byteLength(receiver) <= LIMITS.mailFieldBytesMax
  return isPossible ? { receiver, messageId: id } : { receiver: '', messageId: UNUSED_ID }
}
