/** The messages that two nodes exchange before they use Raft: see `introductions.ts` and `peer-generations.ts`. */

import { z } from 'zod'
import { decode, encode, LIMITS, logIndex, term } from '../../base/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import { ALL } from '../roles/role-table.ts'

/** The unique id of one node process. It differs even between processes started from copies of the same data directory. */
const processName = z.string().min(1).max(LIMITS.idBytesMax)
export type ProcessInstanceId = z.output<typeof processName>

const addresses = z.array(z.string().max(LIMITS.addressBytesMax)).max(LIMITS.addressesMax).readonly()

const introductionSchema = z.object({
  process: processName,
  /** The process's uptime, including time that its machine spent suspended. */
  upMs: z.number().nonnegative(),
  /** The addresses on which the process listens. */
  addresses,
})
export type ProcessIntroduction = Readonly<z.output<typeof introductionSchema>>

const pledgeSchema = z.object({
  term: z.int().nonnegative().transform(term),
  index: z.int().nonnegative().transform(logIndex),
  entryTerm: z.int().nonnegative().transform(term),
})

const replySchema = z.object({
  /** The process that this reply is meant for. */
  process: processName,
  /** The highest Raft term and log position that the responder has seen from other processes with the requester's peer id. */
  pledge: pledgeSchema,
  /** The index of the responder's committed configuration, if it names voters other than the requester; otherwise 0. */
  othersVoteAt: z.int().nonnegative().transform(logIndex),
  /** True if an earlier process with the requester's peer id was just connected and never closed its connection, so it may still be running. */
  isSucceeding: z.boolean(),
  /** Set if another process with the requester's peer id is running. `isFirst`: the requester is the original, and may keep running. */
  double: z.object({ addresses, isFirst: z.boolean() }).optional(),
})
export type IntroductionReply = Readonly<z.output<typeof replySchema>>

/** Asks a peer for the Raft state that it has seen from this node, to detect a disk rollback. */
export const INTRODUCE_PROCESS_RPC = peerRequest('raft.introduce', {
  roles: ALL,
  input: introductionSchema,
  output: replySchema,
})
/** Asks for the name of the process at the other end of the connection. */
export const PROCESS_INSTANCE_ID_RPC = peerRequest('raft.name', {
  roles: ALL,
  input: EMPTY_BODY,
  output: processName,
})

/** The on-disk format: for each peer, its processes (newest last) with the highest Raft state that each reported. */
const keptSchema = z.array(
  z.object({ peer: z.string(), lives: z.array(z.object({ process: z.string(), pledge: pledgeSchema })) }),
)
type Kept = z.output<typeof keptSchema>
export const encodePeerGenerations = (value: Kept): Uint8Array => encode(value)
export const decodePeerGenerations = (bytes: Uint8Array): Kept =>
  decode(keptSchema, bytes, 'recollections of peers')
