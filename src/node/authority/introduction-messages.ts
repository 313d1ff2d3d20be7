/** The messages that two nodes exchange before they use Raft: see `introductions.ts` and `peer-generations.ts`. */

import { z } from 'zod'
import { decode, encode, LIMITS, logIndex, term } from '../../base/index.ts'
import { EMPTY, peerRequest } from '../peers/request.ts'
import { ALL } from '../roles/role-table.ts'

/**
 * Names one process of a node. No other process has the same name, not even one that started from a copy of its folder.
 */
const processName = z.string().min(1).max(LIMITS.idBytesMax)
export type ProcessName = z.output<typeof processName>

const addresses = z.array(z.string().max(LIMITS.addressBytesMax)).max(LIMITS.addressesMax).readonly()

const introductionSchema = z.object({
  process: processName,
  /** How long the process has existed, including the time for which its machine slept. */
  upMs: z.number().nonnegative(),
  /** The addresses on which it listens. */
  addresses,
})
export type Introduction = Readonly<z.output<typeof introductionSchema>>

const pledgeSchema = z.object({
  term: z.int().nonnegative().transform(term),
  index: z.int().nonnegative().transform(logIndex),
  entryTerm: z.int().nonnegative().transform(term),
})

/** The facts that a process reports about its version. */
const versionFactsSchema = z.object({
  /** Features that it knows. */
  knows: z.array(z.string()).readonly(),
  /** Features that the log uses, as far as the process has applied it. */
  uses: z.array(z.string()).readonly(),
})
export type VersionFacts = Readonly<z.output<typeof versionFactsSchema>>

const recollectionSchema = z.object({
  /** The process to which this is the answer. */
  process: processName,
  /** The highest state that was heard from other processes with the same identity. */
  pledge: pledgeSchema,
  /** The index at which the speaker's log names other voters than the node that it answers; 0 when it never does. */
  othersVoteAt: z.int().nonnegative().transform(logIndex),
  /** An older process with the same identity was there a moment ago and has not said goodbye, so it may still run. */
  isSucceeding: z.boolean(),
  version: versionFactsSchema,
  /** Another process with the same identity is running, too. */
  double: z.object({ addresses, isFirst: z.boolean() }).optional(),
})
export type Recollection = Readonly<z.output<typeof recollectionSchema>>

/** A node that does not know this request remembers nothing. */
export const INTRODUCE = peerRequest('raft.introduce', {
  roles: ALL,
  input: introductionSchema,
  output: recollectionSchema,
})
/** Asks for the process at the other end of the connection. */
export const PROCESS_NAME = peerRequest('raft.name', { roles: ALL, input: EMPTY, output: processName })

/** The part that is stored on disk: for each peer its processes and the highest state of each, the newest last. */
const keptSchema = z.array(
  z.object({ peer: z.string(), lives: z.array(z.object({ process: z.string(), pledge: pledgeSchema })) }),
)
type Kept = z.output<typeof keptSchema>
export const encodeKept = (value: Kept): Uint8Array => encode(value)
export const decodeKept = (bytes: Uint8Array): Kept => decode(keptSchema, bytes, 'recollections of peers')
