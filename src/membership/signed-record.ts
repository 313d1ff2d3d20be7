/**
 * A node record with its author's signature. The signature is needed because other nodes relay records (anti-entropy), and a record holds
 * the addresses at which its author is dialled. It covers the author, the generation, the version and the record, in the canonical
 * encoding of `encode`. The driver signs and verifies, because a core has no cryptography.
 */

import { z } from 'zod'
import { encode, type PeerId } from '../base/index.ts'
import { type NodeRecord, nodeRecordSchema } from './node-record.ts'
import { peerSchema, signatureSchema } from './wire-fields.ts'

export const signedRecordSchema = z.object({
  peer: peerSchema,
  /** The generation of the author; see `incarnation.ts`. A new generation begins without a record. */
  life: z.number().int().min(1),
  /** Rises with each change within one generation, from 1. */
  version: z.number().int().min(1),
  record: nodeRecordSchema,
  signature: signatureSchema,
})

export type SignedRecord = Readonly<z.output<typeof signedRecordSchema>>

/** Encodes the bytes that a record's signature covers. Verifiers rebuild them from the decoded record. */
export function encodeRecordForSigning(
  peer: PeerId,
  generation: number,
  version: number,
  record: NodeRecord,
): Uint8Array {
  return encode(['populi node record 1', peer, generation, version, record])
}
