/**
 * The first exchange of a pull: the receiver's hello, and the tree in reply, with the small files that the receiver probably lacks. Both
 * can travel in the nodes' own request and answer. A small transfer then takes one round trip, and no connection of its own.
 */
import { randomBytes } from 'node:crypto'
import { decode, encode, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { BLOCK_CHECKSUM_BYTES } from './blocks.ts'
import type { ByteReader } from './byte-reader.ts'
import { packMessages } from './compression.ts'
import { DeltaBasis, encodeDelta } from './delta.ts'
import { readTransferError } from './incoming-content.ts'
import type { ServedTree } from './served-tree.ts'
import type { TransferredTreeRecord } from './tree-record.ts'
import {
  encodeTransferMessage,
  type Hello,
  malformedTransferError,
  TRANSFER_MESSAGE,
  type TreeMessage,
  treeSchema,
} from './wire.ts'

/** A receiver's first message: the files that it has, and those that it wants. */
export class Greeting {
  readonly old: TransferredTreeRecord | undefined
  readonly wishes: Pick<Hello, 'revision' | 'changes' | 'attach'>
  private readonly listed: Uint8Array | undefined
  private basis: DeltaBasis | undefined

  /**
   * @param old the record of the last transfer to the same destination.
   * @param listed bytes that the next tree message will mostly repeat, or `null` for the whole message.
   */
  constructor(
    old?: TransferredTreeRecord,
    wishes: Greeting['wishes'] = {},
    listed: Uint8Array | null | undefined = old?.listed,
  ) {
    this.old = old
    this.wishes = wishes
    this.listed = wishes.changes || listed === null ? undefined : listed
  }

  encode(): Uint8Array {
    if (this.listed) this.basis ??= new DeltaBasis(this.listed)
    return encode({ has: this.old?.hash, ...this.wishes, chunks: this.basis?.checksums })
  }

  /** @throws CodedError of the sender, `wire.malformed` */
  async readReply(reader: ByteReader): Promise<TreeMessage> {
    const bytesMax = LIMITS.folderManifestBytesMax
    const { kind, length } = await reader.header(bytesMax)
    if (kind === TRANSFER_MESSAGE.failed) throw await readTransferError(reader, length)
    const basis = kind === TRANSFER_MESSAGE.delta ? this.basis : undefined
    if (kind !== TRANSFER_MESSAGE.tree && basis === undefined)
      throw malformedTransferError(`message ${kind} came instead of a tree`)
    const payload = await reader.payload(length, bytesMax)
    return decode(treeSchema, basis?.apply(payload, bytesMax) ?? payload, 'tree')
  }
}

/** A tree that a receiver was told of, and the key of its block checksums. */
export interface ToldTree {
  readonly tree: ServedTree
  readonly key: Buffer
}

export function replyToHello(tree: ServedTree, hello: Hello): ToldTree & { readonly reply: Buffer } {
  const { hash, deleted, isFile, manifest, about } = tree
  const { has, attach, chunks } = hello
  const key = randomBytes(BLOCK_CHECKSUM_BYTES)
  const message = encode({
    hash,
    deleted,
    isFile,
    key,
    nowMs: Date.now(),
    ...((has !== hash || about.isPartial) && { manifest }),
    about,
    ...(attach && { attached: readAttachments(tree, attach) }),
  })
  const reply = chunks
    ? encodeTransferMessage(TRANSFER_MESSAGE.delta, encodeDelta(message, chunks))
    : encodeTransferMessage(TRANSFER_MESSAGE.tree, message)
  return { tree, key, reply: packMessages(reply) }
}

/** The newest small files. A wrong guess costs only bytes, or a connection for the rest. */
function readAttachments(
  tree: ServedTree,
  { withinMs = Number.POSITIVE_INFINITY, except = [] }: NonNullable<Hello['attach']>,
): TreeMessage['attached'] {
  const [sinceMs, known] = [tree.about.isPartial ? 0 : Date.now() - withinMs, new Set(except)]
  let left: number = LIMITS.attachedBytesMax
  const candidates = tree.entries.flatMap((entry, index) =>
    entry.kind === 'file' &&
    entry.size <= left &&
    entry.ctimeMs >= sinceMs &&
    !entry.isOptional &&
    !known.has(entry.ctimeMs)
      ? { entry, index }
      : [],
  )
  return candidates
    .sort((one, other) => other.entry.ctimeMs - one.entry.ctimeMs)
    .slice(0, LIMITS.attachedFilesMax)
    .flatMap(({ entry, index }): [number, Uint8Array][] => {
      // If the receiver wants a file that cannot be read, it asks for it and gets the error.
      const content = entry.size <= left ? tryOrUndefined(() => tree.read(entry)) : undefined
      left -= content?.length ?? 0
      return content ? [[index, content]] : []
    })
}
