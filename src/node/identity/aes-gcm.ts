/** Authenticated encryption with AES-256-GCM. A sealed message is the ciphertext followed by its authentication tag. */
import { createCipheriv, createDecipheriv } from 'node:crypto'
import { tryOrUndefined } from '../../base/index.ts'

const CIPHER = 'aes-256-gcm'
const TAG_BYTES = 16
export const IV_BYTES = 12

interface GcmParameters {
  readonly iv: Uint8Array
  /** Data that is authenticated but not encrypted. */
  readonly associated?: Uint8Array
}

/** A fixed nonce, which is safe only with a key that encrypts a single message. */
export const ZERO_NONCE_GCM_PARAMS: GcmParameters = { iv: new Uint8Array(IV_BYTES) }

export function encryptAesGcm(
  plain: Uint8Array,
  key: Uint8Array,
  { iv, associated }: GcmParameters,
): Uint8Array {
  const cipher = createCipheriv(CIPHER, key, iv)
  if (associated !== undefined) cipher.setAAD(associated)
  return Uint8Array.from(Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]))
}

/** Returns `undefined` if the message is truncated, was altered, or was sealed with another key. */
export function decryptAesGcm(
  sealed: Uint8Array,
  key: Uint8Array,
  { iv, associated }: GcmParameters,
): Buffer | undefined {
  return tryOrUndefined(() => {
    const decipher = createDecipheriv(CIPHER, key, iv, { authTagLength: TAG_BYTES })
    if (associated !== undefined) decipher.setAAD(associated)
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    return Buffer.concat([decipher.update(sealed.subarray(0, -TAG_BYTES)), decipher.final()])
  })
}
