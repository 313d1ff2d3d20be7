import { createCipheriv, hash } from 'node:crypto'
import { KiB, LIMITS, MiB } from '../../../base/index.ts'

const BLOCK_BYTES_MIN = 128 * KiB
const BLOCK_BYTES_MAX = 16 * MiB
/** The keys and the tags of blocks. */
export const TAG_BYTES = 16

/** The size of the blocks of a file, so that most files have at most `fileBlocksUsual` of them. Both ends compute it from the manifest. */
export function blockBytes(size: number): number {
  let bytes = BLOCK_BYTES_MIN
  while (bytes < BLOCK_BYTES_MAX && size / bytes > LIMITS.fileBlocksUsual) bytes *= 2
  return bytes
}

export const sha256 = (bytes: Uint8Array): Buffer => hash('sha256', bytes, 'buffer')

const NONCE = Buffer.alloc(12)

/**
 * A checksum of a block with AES-GMAC. It takes a quarter of the time of SHA-256, and far less on processors without instructions for that. Two different
 * blocks have the same tag with a probability below 2^-100, because the key is new for each transfer: no content can have been chosen for it. The tags
 * travel enciphered, so all blocks can have the same nonce.
 */
function tagOf(block: Uint8Array, key: Uint8Array): Buffer {
  const cipher = createCipheriv('aes-128-gcm', key, NONCE)
  cipher.setAAD(block)
  cipher.final()
  return cipher.getAuthTag()
}

export type Tagger = (block: Uint8Array) => Buffer

/** The source knows the key, and could compute 16 bytes of a receiver's block from its plain tag. So version 2 sends a hash of the tag. */
export const taggerOf = (key: Uint8Array, version: number): Tagger =>
  version === 1 ? (block) => tagOf(block, key) : (block) => sha256(tagOf(block, key)).subarray(0, TAG_BYTES)
