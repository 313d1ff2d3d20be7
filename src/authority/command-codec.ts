/**
 * Commands as bytes, for the log and for requests to the leader.
 *
 * Both are CBOR arrays, `[requester, request, atUnixMs, command]` and `[request, command]`. The commands that every
 * lease needs (grant, renew and release, by a node or for a legacy client) are arrays without field names; the others
 * are maps. This saves 40 % of the bytes, which matters because every entry is written to every disk and decoded at
 * every replica.
 *
 * The frequent commands are read by hand (`hot-commands.ts`). A reader handles only well-formed values, and leaves
 * everything else, including refusals and their texts, to the schema. It must never accept a value that the schema
 * refuses, or give it another meaning; a test compares the two on random values. A reader takes 0.9 µs, the schema 4.5
 * µs.
 */
import { z } from 'zod'
import {
  decodeUnchecked,
  encode,
  findFirstDifference,
  invalidInput,
  LIMITS,
  validateDecoded,
} from '../base/index.ts'
import {
  type AuthorityCommand,
  type ClientRequest,
  clientCommandSchema,
  commandSchema,
  type Proposal,
  type RequestId,
} from './commands.ts'
import { boundedTextSchema, leaseId, peer, positiveIntSchema, scopeKey, ttlMs, unixMs } from './fields.ts'
import {
  GRANT_OPCODE,
  LEGACY_GRANT_OPCODE,
  LEGACY_RELEASE_OPCODE,
  LEGACY_RENEW_OPCODE,
  RELEASE_OPCODE,
  RENEW_OPCODE,
  tryFastParseProposal,
  tryFastParseRequest,
} from './hot-commands.ts'

type Packed = AuthorityCommand | readonly (string | number)[]

function pack(command: AuthorityCommand): Packed {
  switch (command.type) {
    case 'lease.grant':
      return [GRANT_OPCODE, command.scopeKey, command.holder, command.ttlMs]
    case 'lease.renew':
      return command.ttlMs === undefined
        ? [RENEW_OPCODE, command.leaseId]
        : [RENEW_OPCODE, command.leaseId, command.ttlMs]
    case 'lease.release':
      return [RELEASE_OPCODE, command.leaseId]
    case 'exec.grant':
      return [LEGACY_GRANT_OPCODE, command.scopeKey, command.claimer, command.ttlMs]
    case 'exec.renew':
      return [LEGACY_RENEW_OPCODE, command.leaseId, command.claimer]
    case 'exec.release':
      return [LEGACY_RELEASE_OPCODE, command.leaseId, command.claimer]
    default:
      return command
  }
}

/** Throws if encoding and decoding changed the command. A string with a lone surrogate, for example, would be altered silently. */
function checkSame(read: AuthorityCommand, given: AuthorityCommand): void {
  const field = findFirstDifference(given, read)
  if (field === undefined) return
  throw invalidInput(
    `${given.type} ${field}`,
    'not plain data',
    'plain data whose texts have no lone surrogates',
  )
}

const packRequest = (request: RequestId | undefined): readonly number[] | null =>
  request === undefined ? null : [request.session, request.sequence, request.answeredBelow]

const claimer = boundedTextSchema(LIMITS.legacyNodeIdBytesMax)

const hotCommand = z.union([
  z
    .tuple([z.literal(RENEW_OPCODE), leaseId])
    .transform(([, id]) => ({ type: 'lease.renew' as const, leaseId: id })),
  z
    .tuple([z.literal(RENEW_OPCODE), leaseId, ttlMs])
    .transform(([, id, ttl]) => ({ type: 'lease.renew' as const, leaseId: id, ttlMs: ttl })),
  z.tuple([z.literal(GRANT_OPCODE), scopeKey, peer, ttlMs]).transform(([, key, holder, ttl]) => ({
    type: 'lease.grant' as const,
    scopeKey: key,
    holder,
    ttlMs: ttl,
  })),
  z
    .tuple([z.literal(RELEASE_OPCODE), leaseId])
    .transform(([, id]) => ({ type: 'lease.release' as const, leaseId: id })),
  z.tuple([z.literal(LEGACY_GRANT_OPCODE), scopeKey, claimer, ttlMs]).transform(([, key, name, ttl]) => ({
    type: 'exec.grant' as const,
    scopeKey: key,
    claimer: name,
    ttlMs: ttl,
  })),
  z
    .tuple([z.literal(LEGACY_RENEW_OPCODE), leaseId, claimer])
    .transform(([, id, name]) => ({ type: 'exec.renew' as const, leaseId: id, claimer: name })),
  z
    .tuple([z.literal(LEGACY_RELEASE_OPCODE), leaseId, claimer])
    .transform(([, id, name]) => ({ type: 'exec.release' as const, leaseId: id, claimer: name })),
])

const packedRequest = z
  .tuple([positiveIntSchema, positiveIntSchema, positiveIntSchema])
  .nullable()
  .transform((request): RequestId | undefined =>
    request === null ? undefined : { session: request[0], sequence: request[1], answeredBelow: request[2] },
  )

// The map schema is tried first, because the fast readers have already handled almost all array commands.
const packedProposal = z.tuple([peer, packedRequest, unixMs, z.union([commandSchema, hotCommand])]).transform(
  ([requester, request, atUnixMs, command]): Proposal => ({
    requester,
    ...(request === undefined ? {} : { request }),
    atUnixMs,
    command,
  }),
)

const packedClientRequest = z
  .tuple([packedRequest, z.union([clientCommandSchema, hotCommand])])
  .transform(([request, command]): ClientRequest => ({ request, command }))

/**
 * @throws CodedError `input.invalid`, `wire.malformed` for a command that replicas would read differently or not at
 * all.
 */
export function encodeProposal(proposal: Proposal): Uint8Array {
  const { requester, request, atUnixMs, command } = proposal
  const data = encode([requester, packRequest(request), atUnixMs, pack(command)])
  checkSame(decodeProposal(data).command, command)
  return data
}

/** @throws CodedError `wire.malformed` */
export function decodeProposal(data: Uint8Array): Proposal {
  const value = decodeUnchecked(data, 'authority command')
  return tryFastParseProposal(value) ?? parseProposalWithSchema(value)
}

/** Validates a decoded proposal with the schema, bypassing the fast readers. @throws CodedError `wire.malformed` */
export const parseProposalWithSchema = (value: unknown): Proposal =>
  validateDecoded(packedProposal, value, 'authority command')

/** @throws CodedError as `encodeProposal` */
export function encodeClientRequest({ request, command }: ClientRequest): Uint8Array {
  const data = encode([packRequest(request), pack(command)])
  checkSame(decodeClientRequest(data).command, command)
  return data
}

/** @throws CodedError `wire.malformed` */
export function decodeClientRequest(data: Uint8Array): ClientRequest {
  const value = decodeUnchecked(data, 'authority request')
  return tryFastParseRequest(value) ?? parseRequestWithSchema(value)
}

/** Validates a request that is handled locally instead of being sent to another node. @throws CodedError `input.invalid`, `wire.malformed` */
export function validateLocalRequest(asked: ClientRequest): ClientRequest {
  const read = tryFastParseRequest([packRequest(asked.request), pack(asked.command)])
  if (read === undefined) encodeClientRequest(asked)
  return read ?? asked
}

/** Validates a decoded request with the schema, bypassing the fast readers. @throws CodedError `wire.malformed` */
export const parseRequestWithSchema = (value: unknown): ClientRequest =>
  validateDecoded(packedClientRequest, value, 'authority request')
