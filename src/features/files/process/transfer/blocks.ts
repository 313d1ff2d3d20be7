import { createCipheriv, hash } from 'node:crypto'
import { closeSync, openSync, readSync } from 'node:fs'
import { setImmediate as turn } from 'node:timers/promises'
import type { TLSSocket } from 'node:tls'
import { KiB, LIMITS, MiB } from '../../../../base/index.ts'
import type { WantedFile } from '../../core/index.ts'
import { wrapReadErrors } from '../disk.ts'

const BLOCK_BYTES_MIN = 128 * KiB
const BLOCK_BYTES_MAX = 16 * MiB
/** The length of a block checksum (tag), and also of the checksum key. */
export const BLOCK_CHECKSUM_BYTES = 16

/** Chooses a file's block size, aiming for at most `fileBlocksUsual` blocks. Sender and receiver each compute it from the manifest. */
export function chooseBlockSize(size: number): number {
  let bytes = BLOCK_BYTES_MIN
  while (bytes < BLOCK_BYTES_MAX && size / bytes > LIMITS.fileBlocksUsual) bytes *= 2
  return bytes
}

export const sha256 = (bytes: Uint8Array): Buffer => hash('sha256', bytes, 'buffer')

/** A fixed-length file name derived from a path of any length. */
export const hashedName = (path: string): string => hash('sha256', path, 'hex').slice(0, 32)

const NONCE = Buffer.alloc(12)

/**
 * A checksum of a block with AES-GMAC. It takes a quarter of the time of SHA-256, and far less on processors without instructions for that. Two different
 * blocks have the same tag with a probability below 2^-100, because the key is new for each transfer: no content can have been chosen for it. The tags
 * are encrypted in transit, so all blocks can have the same nonce.
 */
function tagOf(block: Uint8Array, key: Uint8Array): Buffer {
  const cipher = createCipheriv('aes-128-gcm', key, NONCE)
  cipher.setAAD(block)
  cipher.final()
  return cipher.getAuthTag()
}

export type BlockChecksummer = (block: Uint8Array) => Buffer

/** The GMAC tag is hashed, because the sender could recover 16 bytes of the receiver's block from it. */
export const createBlockChecksummer =
  (key: Uint8Array): BlockChecksummer =>
  (block) =>
    sha256(tagOf(block, key)).subarray(0, BLOCK_CHECKSUM_BYTES)

/** Checksumming yields to the event loop after this many bytes, so that incoming content is still received. */
const STEP_BYTES = 2 * MiB

/** The number of blocks of the local file that can be compared with those of the source. */
export function comparableBlocks({ entry, present, tail }: WantedFile): number {
  if (present === undefined) return 0
  const block = chooseBlockSize(entry.size)
  return present.size === entry.size
    ? Math.ceil(entry.size / block)
    : Math.floor(Math.min(present.size, entry.size) / block) + (tail ? 1 : 0)
}

/** Sends the checksums of the receiver's existing blocks, so that the sender can skip them. No block is overwritten before its checksum is sent. */
export async function sendBlockChecksums(
  folder: string,
  files: readonly WantedFile[],
  tagOf: BlockChecksummer,
  socket: TLSSocket,
): Promise<void> {
  for (const file of files) {
    const { path, size } = file.entry
    const buffer = Buffer.allocUnsafe(Math.min(chooseBlockSize(size), size))
    const descriptor = wrapReadErrors(path, () => openSync(file.basis ?? `${folder}/${path}`, 'r'))
    try {
      let tags: Buffer[] = []
      const blocks = comparableBlocks(file)
      for (let block = 0, read = 0; block < blocks && !socket.destroyed; block++) {
        const bytes = wrapReadErrors(path, () =>
          readSync(descriptor, buffer, 0, buffer.length, block * buffer.length),
        )
        tags.push(tagOf(buffer.subarray(0, bytes)))
        read += bytes
        if (read < STEP_BYTES && block < blocks - 1) continue
        socket.write(Buffer.concat(tags))
        tags = []
        read = 0
        await turn()
      }
    } finally {
      closeSync(descriptor)
    }
  }
}
