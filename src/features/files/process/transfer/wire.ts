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
  /** So many bytes are zero. They are not transferred. */
  zeros: 5,
  /** So many bytes are the same in the older version. */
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

export function message(kind: Kind, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length)
  writeHeader(bytes, 0, kind, payload.length)
  bytes.set(payload, HEADER_BYTES)
  return bytes
}

export const malformed = (reason: string): CodedError =>
  new CodedError('wire.malformed', { what: 'transfer of files', reason })

const hash = z.string().regex(/^[0-9a-f]{64}$/)

/** Populi 0.2 speaks version 1, and refuses fields that it does not know. A receiver learns the version of a source from its node. */
export const VERSION = 3

const path = z.string().max(LIMITS.copyPathCharsMax)
const paths = z.array(path).max(LIMITS.folderEntriesMax)

export const helloSchema = z.strictObject({
  version: z.literal([1, 2, VERSION]),
  has: hash.optional(),
  /** From version 3 on: the receiver wants this earlier revision of a task's folder. */
  revision: hash.optional(),
  /** From version 3 on: it has the revision `since` apart from these paths, so a list of the differences is enough. */
  changes: z.object({ since: hash, paths }).optional(),
})
export type Hello = z.infer<typeof helloSchema>

const number = z.number()
const id = z.string().max(LIMITS.idBytesMax)

/** These fields decide which results a task sees (`../../core/layers.ts`). */
export const submittedSchema = z.object({
  order: number,
  after: z.array(z.array(number)).max(LIMITS.resultsNeededTasksMax),
  edited: z.array(z.tuple([path, number, number])),
  /** In a folder with a Makefile or the like: results with their times at home (`../placing/unseen-edits.ts`). */
  backdated: z.array(z.tuple([path, number])).optional(),
  pinned: paths,
  /** The paths of `--with` and `--checkpoint`. */
  also: paths,
  /** The newest result from a keeper that was in the folder. */
  downloaded: id.optional(),
})

/** Says whose results a tree has, and which versions of their paths the command has seen. */
export const resultSchema = z.object({
  id,
  task: id,
  submission: id,
  order: number,
  node: id,
  deletes: z.boolean(),
  /** `isLayer`: later tasks see it. `isInterim`: later results of the task replace it. `mayOverlap`: the task has delivered before. */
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
export const aboutSchema = z.object({
  /** A user's folder has the paths that stay on the worker, the commit, and files that are newer than the task. */
  keep: z.array(path).max(LIMITS.keptPathsMax).optional(),
  git: gitStateSchema.optional(),
  newer: paths.optional(),
  /** Results have the hash of the tree with which the command began, and the optional files of it that the copy lacked. */
  basis: hash.optional(),
  unseen: paths.optional(),
  /** The tree has only what `changes` of the greeting has asked for. */
  isPartial: z.boolean().optional(),
  /** A snapshot on its way to a keeper, and a result on its way from there. */
  submitted: submittedSchema.optional(),
  result: resultSchema.optional(),
  /** The results at a keeper of version 0.3 have the versions that they replace or delete. */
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
  /** Checkpoints list the files that exist and are not in the tree, and those of them that will be complete soon. */
  withheld: paths.optional(),
  writing: paths.optional(),
  /** A copied folder says whether only its owner has any permission, and what cannot be copied. */
  isPrivate: z.boolean().optional(),
  skipped: z.array(path).max(LIMITS.namedPathsMax).optional(),
})
export type About = z.infer<typeof aboutSchema>

export const treeSchema = z.strictObject({
  hash,
  /** Absent when the receiver has it. */
  manifest: bytesSchema.optional(),
  /** The clock of the source, with which the times in the manifest can be compared. */
  nowMs: z.number(),
  /** Files that were sent, and that the command has deleted. */
  deleted: z.array(z.string()).max(LIMITS.folderEntriesMax),
  /** With it, both sides compute the tags of blocks. */
  key: bytesSchema.refine(({ length }) => length === TAG_BYTES),
  /** The tree is a single file, which the receiver may call otherwise. */
  isFile: z.boolean(),
  /** From version 2 on. */
  about: aboutSchema.optional(),
})

/** Pairs of 32-bit numbers: `whole` has ranges of the manifest (first, count), and `partly` a file and how many of its blocks have tags. */
export const wantedSchema = z.strictObject({
  whole: bytesSchema,
  partly: bytesSchema,
  /** The bytes to leave out at the start of each whole file. Only nodes with the feature `model_copies` know it. */
  offset: z.int().min(0).optional(),
})

export const failedSchema = z.strictObject({ code: z.string(), message: z.string(), hint: z.string() })
