/**
 * Names and ids as legacy clients write them. Some texts cannot be a name, or do not fit into a command. They are
 * answered like unknown names, after the same checks.
 */
import { CodedError, type LeaseId, LIMITS, leaseIdFromText } from '../../../base/index.ts'

/** No lease and no message has this id. */
const UNUSED_ID = Number.MAX_SAFE_INTEGER

/** @throws CodedError `claimer.unknown` */
export function claimerNamed(claimer: string): string {
  if (Buffer.byteLength(claimer) > LIMITS.legacyNodeIdBytesMax)
    throw new CodedError('claimer.unknown', { claimer })
  return claimer
}

export function leaseIdOf(text: string): LeaseId {
  try {
    return leaseIdFromText(text)
  } catch {
    return UNUSED_ID as LeaseId
  }
}

/** The contract's ids have 64 bits. No message has an id that a JavaScript number cannot hold. */
export function addressOf(
  receiver: string,
  id: number,
): { readonly receiver: string; readonly messageId: number } {
  const isPossible = Number.isSafeInteger(id) && Buffer.byteLength(receiver) <= LIMITS.mailFieldBytesMax
  return isPossible ? { receiver, messageId: id } : { receiver: '', messageId: UNUSED_ID }
}
