/**
 * Fast readers for the commands that every lease needs. They return `undefined` for any value that is not such a
 * command in its usual form; the schemas of `command-codec.ts` then handle it.
 */
import { type LeaseId, LIMITS, type PeerId, type ScopeKey, unixMs } from '../base/index.ts'
import type { ClientRequest, CommandOf, Proposal, RequestId } from './commands.ts'
import { isBoundedText } from './fields.ts'

/** Opcodes: the first item of an array-encoded command. They are stored in the log, so never renumber or reuse them. */
export const GRANT_OPCODE = 0
export const RENEW_OPCODE = 1
export const RELEASE_OPCODE = 2
/** Codes for the lease commands of legacy clients. */
export const LEGACY_GRANT_OPCODE = 16
export const LEGACY_RENEW_OPCODE = 17
export const LEGACY_RELEASE_OPCODE = 18

type HotCommand = CommandOf<
  'lease.grant' | 'lease.renew' | 'lease.release' | 'exec.grant' | 'exec.renew' | 'exec.release'
>

export function tryFastParseProposal(value: unknown): Proposal | undefined {
  if (!isArray(value, 4)) return undefined
  const [requester, packedRequest, at, packedCommand] = value
  const request = readRequest(packedRequest)
  const command = readCommand(packedCommand)
  if (!isBoundedText(requester, LIMITS.idBytesMax) || !isCount(at)) return undefined
  if (request === undefined || command === undefined) return undefined
  return { requester: requester as PeerId, request, atUnixMs: unixMs(at), command }
}

export function tryFastParseRequest(value: unknown): ClientRequest | undefined {
  if (!isArray(value, 2)) return undefined
  const request = readRequest(value[0])
  const command = readCommand(value[1])
  return request === undefined || command === undefined ? undefined : { request, command }
}

function readRequest(value: unknown): RequestId | undefined {
  if (!isArray(value, 3)) return undefined
  const [session, sequence, answeredBelow] = value
  if (!isPositive(session) || !isPositive(sequence) || !isPositive(answeredBelow)) return undefined
  return { session, sequence, answeredBelow }
}

function readCommand(value: unknown): HotCommand | undefined {
  if (isArray(value, 4)) return readGrant(value)
  if (isArray(value, 3)) return readLongRenewal(value) ?? readOfClient(value)
  if (!isArray(value, 2)) return undefined
  const [code, leaseId] = value
  if (!isPositive(leaseId)) return undefined
  if (code === RENEW_OPCODE) return { type: 'lease.renew', leaseId: leaseId as LeaseId }
  return code === RELEASE_OPCODE ? { type: 'lease.release', leaseId: leaseId as LeaseId } : undefined
}

function readLongRenewal([code, leaseId, ttlMs]: readonly unknown[]): HotCommand | undefined {
  if (code !== RENEW_OPCODE || !isPositive(leaseId) || !isTtl(ttlMs)) return undefined
  return { type: 'lease.renew', leaseId: leaseId as LeaseId, ttlMs }
}

function readGrant([code, scopeKey, holder, ttlMs]: readonly unknown[]): HotCommand | undefined {
  if (!isBoundedText(scopeKey, LIMITS.scopeKeyBytesMax) || !isTtl(ttlMs)) return undefined
  if (code === GRANT_OPCODE && isBoundedText(holder, LIMITS.idBytesMax))
    return { type: 'lease.grant', scopeKey: scopeKey as ScopeKey, holder: holder as PeerId, ttlMs }
  if (code === LEGACY_GRANT_OPCODE && isBoundedText(holder, LIMITS.legacyNodeIdBytesMax))
    return { type: 'exec.grant', scopeKey: scopeKey as ScopeKey, claimer: holder, ttlMs }
  return undefined
}

function readOfClient([code, leaseId, claimer]: readonly unknown[]): HotCommand | undefined {
  if (!isPositive(leaseId) || !isBoundedText(claimer, LIMITS.legacyNodeIdBytesMax)) return undefined
  if (code === LEGACY_RENEW_OPCODE) return { type: 'exec.renew', leaseId: leaseId as LeaseId, claimer }
  return code === LEGACY_RELEASE_OPCODE
    ? { type: 'exec.release', leaseId: leaseId as LeaseId, claimer }
    : undefined
}

const isArray = (value: unknown, length: number): value is readonly unknown[] =>
  Array.isArray(value) && value.length === length
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
const isPositive = (value: unknown): value is number => isCount(value) && value > 0
const isTtl = (value: unknown): value is number =>
  isPositive(value) && value >= LIMITS.leaseTtlMsMin && value <= LIMITS.leaseTtlMsMax
