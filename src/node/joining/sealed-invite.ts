/** Encrypts an invite (AES-256-GCM) for a machine that has proved that it knows the three words. */
import { createCipheriv, createDecipheriv } from 'node:crypto'

const TAG_BYTES = 16
/** Each key encrypts one message, so the nonce may be fixed. */
const IV = new Uint8Array(12)

/** @param key the 32-byte shared key from the key exchange. */
export function sealInvite(invite: string, key: Uint8Array): Uint8Array {
  const cipher = createCipheriv('aes-256-gcm', key, IV)
  return Uint8Array.from(Buffer.concat([cipher.update(invite, 'utf8'), cipher.final(), cipher.getAuthTag()]))
}

/** Returns `undefined` if the invite was sealed with another key. */
export function openInvite(sealed: Uint8Array, key: Uint8Array): string | undefined {
  const textBytes = sealed.length - TAG_BYTES
  const decipher = createDecipheriv('aes-256-gcm', key, IV, { authTagLength: TAG_BYTES })
  try {
    decipher.setAuthTag(sealed.subarray(textBytes))
    return Buffer.concat([decipher.update(sealed.subarray(0, textBytes)), decipher.final()]).toString('utf8')
  } catch {
    return undefined
  }
}
