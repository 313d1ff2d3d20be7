/**
 * Identifiers and counters as branded types, so that a `Term` cannot be passed instead of a `LogIndex`.
 *
 * Brands exist only for the compiler. At run time these are plain strings and numbers. Values from outside are checked once, by functions such
 * as `nodeId()` and `parseLeaseId()`.
 */
import { CodedError } from './errors.ts'

declare const brand: unique symbol
type Brand<Value, Name extends string> = Value & { readonly [brand]: Name }

/** Text form of a libp2p peer id with an Ed25519 key (`12D3Koo…`). */
export type PeerId = Brand<string, 'PeerId'>
/** The name of a machine, which its credential binds to a peer id. */
export type NodeId = Brand<string, 'NodeId'>
/** Id of a mesh, derived from its root key. */
export type ScopeId = Brand<string, 'ScopeId'>
/** Id of a task: a random decimal number that the submitter chooses. It has at most 15 digits, so that a JSON number holds it exactly. */
export type TaskId = Brand<string, 'TaskId'>
/** The key that a lease locks, such as `task:<task id>`. At most `LIMITS.scopeKeyBytesMax` bytes. */
export type ScopeKey = Brand<string, 'ScopeKey'>
/** Public part of an invite. */
export type InviteId = Brand<string, 'InviteId'>
/** Identifies one attempt to run a command under the guardian, the process that starts and stops commands. */
export type ExecutionId = Brand<string, 'ExecutionId'>

/** Raft term, which starts at 0 and rises with each election. */
export type Term = Brand<number, 'Term'>
/** Index of a Raft log entry. The first entry has index 1; 0 means "before the first". */
export type LogIndex = Brand<number, 'LogIndex'>
/** Lease id and fencing token: the log index of the entry that granted the lease. It is sent as decimal text. */
export type LeaseId = Brand<number, 'LeaseId'>
/** A node's SWIM incarnation number. It rises when the node restarts or refutes a suspicion. Gossip with the higher number wins. */
export type Incarnation = Brand<number, 'Incarnation'>
/** Milliseconds on a clock that never goes back and also counts suspended time. Values of different machines cannot be compared. */
export type BootMs = Brand<number, 'BootMs'>
/** Milliseconds since 1970 on the wall clock, for people and the legacy HTTP interface. No decision may depend on it. */
export type UnixMs = Brand<number, 'UnixMs'>

export const term = (value: number): Term => value as Term
export const logIndex = (value: number): LogIndex => value as LogIndex
export const asIncarnation = (value: number): Incarnation => value as Incarnation
export const bootMs = (value: number): BootMs => value as BootMs
export const unixMs = (value: number): UnixMs => value as UnixMs

const NODE_ID = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/
const PEER_ID = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/
/** At most 15 digits, which a `number` holds exactly. Log indexes need all 15 after a takeover (`raft/outdated-log.ts`). */
const LEASE_ID = /^[1-9][0-9]{0,14}$/
const TASK_ID = /^[1-9][0-9]{0,14}$/
const SCOPE_ID = /^[a-z2-7]{16,52}$/

/** @throws CodedError `input.invalid` unless `value` is 1–63 lower-case letters, digits or inner hyphens. */
export function nodeId(value: string): NodeId {
  return checked<NodeId>(value, NODE_ID, 'node id', '1 to 63 lower-case letters, digits and inner hyphens')
}

/** @throws CodedError `input.invalid` unless `value` is the text form of an Ed25519 peer id. */
export function parsePeerId(value: string): PeerId {
  return checked<PeerId>(value, PEER_ID, 'peer id', 'a libp2p peer id with an Ed25519 key (12D3KooW…)')
}

/** @throws CodedError `input.invalid` unless `value` is lower-case base32 without padding. */
export function parseScopeId(value: string): ScopeId {
  return checked<ScopeId>(value, SCOPE_ID, 'scope id', '16 to 52 characters from a to z and 2 to 7')
}

/** @throws CodedError `input.invalid` unless `value` is a positive decimal number, as in the field `task_id` of the legacy HTTP interface. */
export function taskId(value: string): TaskId {
  return checked<TaskId>(value, TASK_ID, 'task id', 'a positive decimal number')
}

/** @throws CodedError `input.invalid` unless `text` is a positive decimal number without leading zero. */
export function parseLeaseId(text: string): LeaseId {
  checked(text, LEASE_ID, 'lease id', 'a positive decimal number')
  return Number(text) as LeaseId
}

function checked<Id extends string>(value: string, pattern: RegExp, field: string, accepts: string): Id {
  if (!pattern.test(value)) throw new CodedError('input.invalid', { field, got: value, accepts })
  return value as Id
}
