/**
 * The messages of a pull. Each begins with a header of eight bytes: its kind, and the length of what follows or is meant.
 *
 *   receiver                              source
 *   hello   the tree that it has     ──►
 *                                    ◄──  tree    the manifest, unless the receiver has it; or `delta` (`greeting.ts`)
 *   wanted  files, and which of them ──►
 *           have an older version
 *   tags of the blocks of those,
 *   16 bytes each, without headers   ──►
 *                                    ◄──  data, zeros, same: the content of all wanted files in a row; then end
 *
 * The content has no names and no sizes, because both sides know them from the manifest. So thousands of small files fit in one message.
 */
import { z } from 'zod'
import { bytesSchema, CodedError, encode, KiB, LIMITS, MiB } from '../../../../base/index.ts'
import { BLOCK_CHECKSUM_BYTES } from './blocks.ts'

export const HEADER_BYTES = 8
const LENGTH_BYTES = 6
/** The content that a sender collects for one write: 1 MiB, and space for headers. A `packed` message holds no more. */
export const PACK_BYTES = MiB + KiB

export const TRANSFER_MESSAGE = {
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
  /** A zstd frame with whole messages of the other kinds. */
  packed: 9,
  /** A `tree` message as its difference from the receiver's `chunks`. */
  delta: 10,
} as const
export type TransferMessageKind = (typeof TRANSFER_MESSAGE)[keyof typeof TRANSFER_MESSAGE]

export interface Header {
  readonly kind: number
  readonly length: number
}

export function writeHeader(buffer: Buffer, at: number, kind: TransferMessageKind, length: number): void {
  buffer.writeUInt16LE(kind, at)
  buffer.writeUIntLE(length, at + HEADER_BYTES - LENGTH_BYTES, LENGTH_BYTES)
}

export const readHeader = (buffer: Buffer): Header => ({
  kind: buffer.readUInt16LE(0),
  length: buffer.readUIntLE(HEADER_BYTES - LENGTH_BYTES, LENGTH_BYTES),
})

export function encodeTransferMessage(kind: TransferMessageKind, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + payload.length)
  writeHeader(bytes, 0, kind, payload.length)
  bytes.set(payload, HEADER_BYTES)
  return bytes
}

export const malformedTransferError = (reason: string): CodedError =>
  new CodedError('wire.malformed', { what: 'transfer of files', reason })

const hash = z.string().regex(/^[0-9a-f]{64}$/)

const path = z.string().max(LIMITS.copyPathCharsMax)
const paths = z.array(path).max(LIMITS.folderEntriesMax)

const chunkChecksumsSchema = z.object({ bits: z.int().min(9).max(24), checksums: bytesSchema })
export type ChunkChecksums = z.infer<typeof chunkChecksumsSchema>

export const helloSchema = z.strictObject({
  has: hash.optional(),
  /** Requests this earlier revision of a task's folder instead of the latest. */
  revision: hash.optional(),
  /** Requests a delta. The receiver's folder matches revision `since`, except at `paths`. */
  changes: z.object({ since: hash, paths }).optional(),
  /** The checksums of an older list (`delta.ts`). */
  chunks: chunkChecksumsSchema.optional(),
  /** Asks for the content of small files that have changed `withinMs`, `except` those with one of these change times. */
  attach: z
    .object({
      withinMs: z.number().optional(),
      except: z.array(z.number()).max(LIMITS.attachedFilesMax).optional(),
    })
    .optional(),
  /** The `key` of a tree message that came through the nodes. `wanted` follows at once. */
  continues: bytesSchema.optional(),
})
export type Hello = z.infer<typeof helloSchema>

/** The hello of a receiver that has nothing of a tree, such as a result. */
export const helloForNewTree = (): Uint8Array => encode({ attach: {} })

const number = z.number()
const id = z.string().max(LIMITS.idBytesMax)
const mode = z.int().min(0).max(0o7777)
const folderTimes = z
  .array(z.tuple([path, z.number()]))
  .max(LIMITS.folderTimesMax)
  .optional()

/** A task's position among the submissions from its folder, which decides whose results it gets as input (`../../core/layers.ts`). */
export const submissionOrderSchema = z.object({
  order: number,
  after: z.array(z.array(number)).max(LIMITS.resultsNeededTasksMax),
  edited: z.array(z.tuple([path, number, number])),
  /** Results whose mtime the submitter set back for tools like `make`, as `[path, mtime]` (`../placing/result-backdater.ts`). */
  backdated: z.array(z.tuple([path, number])).optional(),
  pinned: paths,
  /** For each of `pinned`, when its command ended. */
  pinnedAtMs: z.array(z.number()).optional(),
  /** The task repeats an earlier one, and gets no results but those of its `--after`. */
  isRepeat: z.boolean().optional(),
  /** The paths of `--with` and `--checkpoint`. */
  also: paths,
  /** The absolute paths outside of the folder that travel with the task. */
  outside: paths.optional(),
  /** The ignored paths that commands of this folder have named, each with the last such task. */
  namedInputs: z.array(z.tuple([path, id])).optional(),
  /** The id of the last result that had been downloaded from a keeper when the snapshot was taken. */
  downloaded: id.optional(),
})

/** The encoded form of a `Result`: the task that produced it, and the file versions that the command started with. */
export const resultSchema = z.object({
  id,
  task: id,
  submission: id,
  /** The array, group or pool whose snapshot the task has. */
  partOf: id.optional(),
  order: number,
  node: id,
  deletes: z.boolean(),
  /** What the result displaces leaves the tree. Absent with `--keep-beside`. */
  displaces: z.boolean().optional(),
  isLayer: z.boolean(),
  isInterim: z.boolean(),
  /** The task has delivered files before. */
  mayOverlap: z.boolean(),
  sharedCopy: z.object({ array: id, basis: z.string().optional() }).optional(),
  /** Attempt `last` made the result, and had the files of the attempts since `first`. */
  attempts: z.object({ first: number, last: number }).optional(),
  /** The attempt has ended with its machine or its lease. */
  isInterrupted: z.boolean().optional(),
  poolCopy: z.string().optional(),
  /** `seen` is a manifest of the file versions that the command started with. `hashes` adds SHA-256 where `stat` values are not enough. */
  seen: bytesSchema,
  hashes: z.array(z.tuple([path, hash])),
  folderTimes,
  /** Set if the command has changed the mode of the folder itself. */
  topMode: mode.optional(),
  isByRoot: z.boolean().optional(),
})

/** Whether the command of these results saw the modes of the submitter's files. Results that come without `folderTimes` say nothing about modes. */
export const hasModes = (result: { readonly folderTimes?: unknown }): boolean =>
  result.folderTimes !== undefined

export const gitStateSchema = z.object({
  commit: z.string().regex(/^[0-9a-f]{40,64}$/),
  isDirty: z.boolean(),
  branch: z.string().max(LIMITS.fileNameBytesMax).optional(),
})
export type GitState = z.infer<typeof gitStateSchema>

const gitBlobSchema = z.object({
  path,
  size: z.number(),
  id: z.string().length(40).optional(),
  /** `stored`: the repository has this content. `earlier`: it is that of a commit or task with which the server has run, or of an older one. */
  is: z.enum(['stored', 'earlier']).optional(),
})
export type GitBlob = z.infer<typeof gitBlobSchema>

/** The metadata of a tree besides its entries. */
export const treeMetadataSchema = z.object({
  /** For an uploaded folder: the `--keep` paths, the git state, and the files sent in a newer version than the snapshot's. */
  keep: z.array(path).max(LIMITS.keptPathsMax).optional(),
  git: gitStateSchema.optional(),
  newer: paths.optional(),
  /** For an uploaded folder: a few of the paths that only a trusted worker may get. */
  privatePaths: z.array(path).max(LIMITS.namedPathsMax).optional(),
  /** For the folder of a server: what git knows of its files. */
  blobs: z.array(gitBlobSchema).max(LIMITS.folderEntriesMax).optional(),
  /** For an uploaded folder and for results: the modification times of folders. */
  folderTimes,
  /** For an uploaded folder and for results: the mode of the folder itself. */
  topMode: mode.optional(),
  /** For results: the command ran as root, who can write to read-only files. */
  isByRoot: z.boolean().optional(),
  /** For results: `basis` is the hash of the command's input tree. `unseen` lists its optional files that the worker did not have. */
  basis: hash.optional(),
  unseen: paths.optional(),
  /** For results: the files whose content a power cut has damaged. What is left of each is sent under the name `as`. */
  damaged: z
    .array(z.object({ path, as: path }))
    .max(LIMITS.namedPathsMax)
    .optional(),
  /** The tree has only the differences requested with `changes` in the hello message. */
  isPartial: z.boolean().optional(),
  /** `submitted` is set for a snapshot sent to a keeper, and `result` for a result sent from one. */
  submitted: submissionOrderSchema.optional(),
  result: resultSchema.optional(),
  /** For `--live`: the earlier file versions that these results replace or delete. */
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
  /** For checkpoints: `withheld` files exist but are not sent. `writing` lists those that are still being written. */
  withheld: paths.optional(),
  writing: paths.optional(),
  /** For checkpoints: an id that changes with each save, and when the command ends. There is none before the first save. */
  save: z.string().max(LIMITS.idBytesMax).optional(),
  /** For a copied folder: whether only its owner has permissions, and the paths that cannot be copied. */
  isPrivate: z.boolean().optional(),
  skipped: z.array(path).max(LIMITS.namedPathsMax).optional(),
  /** The links that are served with the content of their targets. */
  followed: z.array(path).max(LIMITS.namedPathsMax).optional(),
  /** The files that nobody may write, and the paths that become private because only a group may use them. */
  readOnly: paths.optional(),
  ofGroup: z.array(path).max(LIMITS.namedPathsMax).optional(),
})
export type TreeMetadata = z.infer<typeof treeMetadataSchema>

export const treeSchema = z.strictObject({
  hash,
  /** Absent if the receiver already has the tree with this hash. */
  manifest: bytesSchema.optional(),
  /** The sender's Unix time in ms, for computing the age of the files in the manifest. */
  nowMs: z.number(),
  /** The uploaded files that the command deleted. */
  deleted: z.array(z.string()).max(LIMITS.folderEntriesMax),
  /** The key with which both sides compute block checksums. */
  key: bytesSchema.refine(({ length }) => length === BLOCK_CHECKSUM_BYTES),
  /** The tree is a single file, which the receiver may save under another name. */
  isFile: z.boolean(),
  about: treeMetadataSchema,
  /** The content of some files, by their index in the manifest. */
  attached: z
    .array(z.tuple([z.int().min(0), bytesSchema]))
    .max(LIMITS.attachedFilesMax)
    .optional(),
})
export type TreeMessage = z.infer<typeof treeSchema>

/** The receiver's request, as uint32 pairs. `whole`: (first index, count) of files to send in full. `partly`: (index, checksummed blocks) for deltas. */
export const requestedFilesSchema = z.strictObject({
  whole: bytesSchema,
  partly: bytesSchema,
  /** For each of `partly`: the bytes that its last checksum covers, or 0 for a whole block.  */
  tails: z.array(z.int().min(0)).max(LIMITS.folderEntriesMax).optional(),
  /** The number of bytes to skip at the start of each whole file.  */
  offset: z.int().min(0).optional(),
})

export const transferErrorSchema = z.strictObject({ code: z.string(), message: z.string(), hint: z.string() })
