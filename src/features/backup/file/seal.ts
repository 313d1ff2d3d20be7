/**
 * The bytes of a backup:
 *
 *     "populi backup\n", format (1 byte), salt (16), nonce (12), AES-256-GCM of the contents, tag (16), SHA-256 of all that
 *
 * The key comes from the passphrase by scrypt (RFC 7914). The tag protects against changes. The hash only tells a damaged
 * file from a wrong passphrase.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes, scrypt } from 'node:crypto'
import { CodedError } from '../../../base/index.ts'
import { DATA_FORMAT } from '../../../store/index.ts'

const MARK = Buffer.from('populi backup\n')
const CIPHER = 'aes-256-gcm'
const SALT_AT = MARK.length + 1
const NONCE_AT = SALT_AT + 16
export const BACKUP_HEADER_BYTES = NONCE_AT + 12
const TAG_BYTES = 16
const HASH_BYTES = 32
/** The scrypt parameters. Each passphrase attempt needs 128 MiB of memory, which even a small machine can spare. */
const COST = { N: 2 ** 17, r: 8, p: 1, maxmem: 2 ** 28 }

export const isBackup = (bytes: Uint8Array): boolean => MARK.equals(bytes.subarray(0, MARK.length))

/** The format of the rows and files inside. It is that of the data directory from which they come. */
export const readBackupFormat = (bytes: Buffer): number => bytes.readUInt8(MARK.length)

/** @param contents a promise, so that collecting the contents overlaps with key derivation. */
export async function encryptBackup(contents: Promise<Uint8Array>, passphrase: string): Promise<Buffer> {
  const head = Buffer.concat([MARK, Buffer.of(DATA_FORMAT), randomBytes(BACKUP_HEADER_BYTES - SALT_AT)])
  const [key, plain] = await Promise.all([keyOf(passphrase, head), contents])
  const cipher = createCipheriv(CIPHER, key, head.subarray(NONCE_AT)).setAAD(head)
  const body = Buffer.concat([head, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
  return Buffer.concat([body, hashOf(body)])
}

/** @param passphrase called only if the file is intact. @throws CodedError `backup.damaged`, `backup.too_new`, `backup.wrong_passphrase` */
export async function decryptBackup(
  path: string,
  bytes: Buffer,
  passphrase: () => Promise<string>,
): Promise<Buffer> {
  const body = bytes.subarray(0, -HASH_BYTES)
  if (body.length < BACKUP_HEADER_BYTES + TAG_BYTES || !hashOf(body).equals(bytes.subarray(-HASH_BYTES)))
    throw new CodedError('backup.damaged', { path, why: 'a part of it is missing or was changed' })
  if (readBackupFormat(body) > DATA_FORMAT) throw new CodedError('backup.too_new', { path })
  const head = body.subarray(0, BACKUP_HEADER_BYTES)
  const decipher = createDecipheriv(CIPHER, await keyOf(await passphrase(), head), head.subarray(NONCE_AT))
  decipher.setAAD(head).setAuthTag(body.subarray(-TAG_BYTES))
  try {
    return Buffer.concat([decipher.update(body.subarray(BACKUP_HEADER_BYTES, -TAG_BYTES)), decipher.final()])
  } catch (cause) {
    throw new CodedError('backup.wrong_passphrase', { path }, { cause })
  }
}

/** Derives the key from the passphrase. It is NFC-normalized first, because keyboards differ in whether `é` is one code point or two. */
const keyOf = (passphrase: string, head: Buffer): Promise<Buffer> =>
  new Promise((resolve, reject) =>
    scrypt(passphrase.normalize('NFC'), head.subarray(SALT_AT, NONCE_AT), 32, COST, (error, key) =>
      error === null ? resolve(key) : reject(error),
    ),
  )

const hashOf = (bytes: Buffer): Buffer => createHash('sha256').update(bytes).digest()
