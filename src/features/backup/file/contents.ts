/** The contents of a backup, and the fingerprint by which a user compares two copies of it. */

import { createHash } from 'node:crypto'
import { z } from 'zod'
import { bytesSchema, encode } from '../../../base/index.ts'
import { nodeIdField, peerIdField, scopeIdField, unixMsField } from '../../../node/control/index.ts'

/** The data directory's files that a backup includes. `identity.cbor` must be last, because its presence marks the directory as set up. */
export const BACKUP_FILE_NAMES = ['populi.toml', 'switches.json', 'identity.key', 'identity.cbor'] as const

const machineSchema = z.object({
  peer: peerIdField,
  node: nodeIdField,
  addresses: z.array(z.string()).readonly(),
  isAdmin: z.boolean(),
  isVoter: z.boolean(),
})
export type BackupMachine = z.output<typeof machineSchema>

/** The mesh state in a backup, as supplied by the running node. It contains no private keys. */
export const backupMeshStateSchema = z.object({
  scopeId: scopeIdField,
  rootPublicKey: bytesSchema,
  madeUnixMs: unixMsField,
  self: machineSchema,
  others: z.array(machineSchema),
  term: z.int().nonnegative(),
  index: z.int().nonnegative(),
  /** The longest lease TTL, among the configured value and all current leases. */
  ttlMs: z.number().positive(),
  /** The rows of the replicated state, under `table/key`. */
  records: z.array(z.tuple([z.string(), bytesSchema]).readonly()).readonly(),
  orders: z.array(z.object({ statement: bytesSchema, signature: bytesSchema })).readonly(),
})
export type BackupMeshState = z.output<typeof backupMeshStateSchema>

export const backupContentsSchema = z.object({
  /** An encoded `BackupMeshState`. */
  mesh: bytesSchema,
  /** By name. A restore takes only those of `BACKUP_FILE_NAMES`. */
  files: z.record(z.string(), bytesSchema),
})
export type BackupContents = z.output<typeof backupContentsSchema>

export interface MeshStateFingerprint {
  /** The number of rows in each table that has any. Admin orders count as the table `order`. */
  readonly rows: Readonly<Record<string, number>>
  /** SHA-256 of all rows. */
  readonly digest: string
}

export function fingerprintMeshState({
  records,
  orders,
}: Pick<BackupMeshState, 'records' | 'orders'>): MeshStateFingerprint {
  const all = [...records, ...orders.map((order, at) => [`order/${at}`, encode(order)] as const)]
  const rows: Record<string, number> = {}
  const hash = createHash('sha256')
  for (const [key, value] of all.sort(([one], [other]) => (one < other ? -1 : 1))) {
    const table = key.slice(0, key.indexOf('/'))
    rows[table] = (rows[table] ?? 0) + 1
    hash.update(`${Buffer.byteLength(key)} ${value.length} ${key}`).update(value)
  }
  return { rows, digest: hash.digest('hex') }
}

export interface BackupSummary extends MeshStateFingerprint, Pick<BackupMeshState, 'scopeId' | 'madeUnixMs'> {
  readonly path: string
  /** The machine on which the backup was made. */
  readonly nodeId: string
}

export function summarizeBackup(path: string, mesh: BackupMeshState): BackupSummary {
  const { self, scopeId, madeUnixMs } = mesh
  return { path, nodeId: self.node, scopeId, madeUnixMs, ...fingerprintMeshState(mesh) }
}
