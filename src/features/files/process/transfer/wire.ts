/**
 * The messages of a pull. Each begins with a header of eight bytes: its kind, and the length of what follows or is meant.
 *
 *   receiver                              source
 *   hello   the tree that it has     ──►
 *                                    ◄──  tree    the manifest, unless the receiver has it
 *   wanted  files, and which of them ──►
 *           have an older version
 *   tags of the blocks of those,
 *   16 bytes each, without headers   ──►
 *                                    ◄──  data, zeros, same: the content of all wanted files in a row; then end
 *
 * The content has no names and no sizes, because both sides know them from the manifest. So thousands of small files fit in one message.
 */
import { z } from 'zod'
import { bytesSchema, CodedError, LIMITS } from '../../../../base/index.ts'
import { TAG_BYTES } from './blocks.ts'

export const HEADER_BYTES = 8
const LENGTH_BYTES = 6

export const KIND = {
  hello: 1,
  wanted: 2,
  tree: 3,
  data: 4,
  /** A run of `length` zero bytes, which are not transferred. */
  zeros: 5,
  /** A run of `length` bytes that are the same in the receiver's older version. */
  same: 6,
  end: 7,
  failed: 8,
} as const
export type Kind = (typeof KIND)[keyof typeof KIND]

export interface Header {
  readonly kind: number
  readonly length: number
}

export function writeHeader(buffer: Buffer, at: number, kind: Kind, length: number): void {
  buffer.writeUInt16LE(kind, at)
  buffer.writeUIntLE(length, at + HEADER_BYTES - LENGTH_BYTES, LENGTH_BYTES)
}

export const readHeader = (buffer: Buffer): Header => ({
  kind: buffer.readUInt16LE(0),
  length: buffer.readUIntLE(HEADER_BYTES - LENGTH_BYTES, LENGTH_BYTES),
})

export function encodeTransferMessage(kind: Kind, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length)
  writeHeader(bytes, 0, kind, payload.length)
  bytes.set(payload, HEADER_BYTES)
  return bytes
}

export const malformed = (reason: string): CodedError =>
  new CodedError('wire.malformed', { what: 'transfer of files', reason })

const hash = z.string().regex(/^[0-9a-f]{64}$/)

/** Populi 0.2 speaks version 1, and rejects unknown fields. A receiver learns a source's version from the source's node. */
export const VERSION = 3

const path = z.string().max(LIMITS.copyPathCharsMax)
const paths = z.array(path).max(LIMITS.folderEntriesMax)

export const helloSchema = z.strictObject({
  version: z.literal([1, 2, VERSION]),
  has: hash.optional(),
  /** From version 3 on: the receiver wants this earlier revision of a task's folder. */
  revision: hash.optional(),
  /** From version 3 on: the receiver has revision `since` except at these paths, so it needs only the differences. */
  changes: z.object({ since: hash, paths }).optional(),
})
export type Hello = z.infer<typeof helloSchema>

const number = z.number()
const id = z.string().max(LIMITS.idBytesMax)

/** These fields decide which results a task sees (`../../core/layers.ts`). */
export const submissionOrderSchema = z.object({
  order: number,
  after: z.array(z.array(number)).max(LIMITS.resultsNeededTasksMax),
  edited: z.array(z.tuple([path, number, number])),
  /** In a folder with a Makefile or similar: backdated results with their mtimes on the submitter (`../placing/unseen-edits.ts`). */
  backdated: z.array(z.tuple([path, number])).optional(),
  pinned: paths,
  /** The paths of `--with` and `--checkpoint`. */
  also: paths,
  /** The newest result from a keeper that was in the folder. */
  downloaded: id.optional(),
})

/** Identifies the task that produced a tree of results, and the versions of its paths that the command saw. */
export const resultSchema = z.object({
  id,
  task: id,
  submission: id,
  order: number,
  node: id,
  deletes: z.boolean(),
  /** `isLayer`: later tasks see this result. `isInterim`: the task's later results replace it. `mayOverlap`: the task delivered files before. */
  isLayer: z.boolean(),
  isInterim: z.boolean(),
  mayOverlap: z.boolean(),
  /** See `../placing/pool-copies.ts`. */
  poolCopy: z.string().optional(),
  /** A manifest, and the SHA-256 of its files where stamps are not enough. */
  seen: bytesSchema,
  hashes: z.array(z.tuple([path, hash])),
})

export const gitStateSchema = z.object({
  commit: z.string().regex(/^[0-9a-f]{40,64}$/),
  isDirty: z.boolean(),
})
export type GitState = z.infer<typeof gitStateSchema>

/** The metadata of a tree besides its entries. */
export const treeMetadataSchema = z.object({
  /** For a user's folder: the paths that stay on the worker, the commit, and the files that are newer than the task. */
  keep: z.array(path).max(LIMITS.keptPathsMax).optional(),
  git: gitStateSchema.optional(),
  newer: paths.optional(),
  /** For results: the hash of the tree that the command started with, and that tree's optional files that the copy lacked. */
  basis: hash.optional(),
  unseen: paths.optional(),
  /** The tree has only the differences requested with `changes` in the hello message. */
  isPartial: z.boolean().optional(),
  /** `submitted` is set for a snapshot sent to a keeper, and `result` for a result sent from one. */
  submitted: submissionOrderSchema.optional(),
  result: resultSchema.optional(),
  /** For results from a keeper of version 0.3: the versions that they replace or delete. */
  seen: z
    .array(
      z.discriminatedUnion('kind', [
        z.object({ kind: z.literal('file'), path, size: z.number(), mtimeMs: z.number() }),
        z.object({ kind: z.literal('link'), path, target: path }),
        z.object({ kind: z.literal('folder'), path }),
      ]),
    )
    .max(LIMITS.folderEntriesMax)
    .optional(),
  /** For checkpoints: the files that exist but are not served, and the subset that is still being written. */
  withheld: paths.optional(),
  writing: paths.optional(),
  /** For a copied folder: whether only its owner has permissions, and the paths that cannot be copied. */
  isPrivate: z.boolean().optional(),
  skipped: z.array(path).max(LIMITS.namedPathsMax).optional(),
})
export type TreeMetadata = z.infer<typeof treeMetadataSchema>

export const treeSchema = z.strictObject({
  hash,
  /** Absent if the receiver already has the tree with this hash. */
  manifest: bytesSchema.optional(),
  /** The clock of the source, with which the times in the manifest can be compared. */
  nowMs: z.number(),
  /** Files that were sent, and that the command has deleted. */
  deleted: z.array(z.string()).max(LIMITS.folderEntriesMax),
  /** The key with which both sides compute the tags of blocks. */
  key: bytesSchema.refine(({ length }) => length === TAG_BYTES),
  /** The tree is a single file, which the receiver may save under another name. */
  isFile: z.boolean(),
  /** From version 2 on. */
  about: treeMetadataSchema.optional(),
})

/** Pairs of 32-bit numbers: `whole` has ranges of the manifest (first, count), and `partly` a file and how many of its blocks have tags. */
export const wantedSchema = z.strictObject({
  whole: bytesSchema,
  partly: bytesSchema,
  /** The number of bytes to skip at the start of each whole file. Only nodes with the feature `model_copies` support it. */
  offset: z.int().min(0).optional(),
})

export const failedSchema = z.strictObject({ code: z.string(), message: z.string(), hint: z.string() })
