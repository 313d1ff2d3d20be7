/**
 * A folder of small encrypted files that can be destroyed, unlike records of LevelDB:
 *
 *     salt (32 bytes), AES-256-GCM of the contents, tag (16)
 *
 * The key of a file comes from its salt and the key of the machine (HKDF, RFC 5869). Overwriting the salt destroys that key.
 */

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'
import { type FileHandle, open, readdir, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { CodedError, describeFileError } from '../../../base/index.ts'
import { createPrivateFile, ensurePrivateFolder } from '../../../node/identity/index.ts'
import { SerialQueue, syncPath } from '../../../os/index.ts'

const CIPHER = 'aes-256-gcm'
const SALT_BYTES = 32
const TAG_BYTES = 16
/** A fixed nonce is safe, because each key is used only once. */
const NONCE = Buffer.alloc(12)
const DRAFT = '.new'

const isAbsent = (cause: unknown): boolean => (cause as NodeJS.ErrnoException).code === 'ENOENT'

export class EncryptedFileStore {
  private readonly folder: string
  private readonly machineKey: Uint8Array
  private readonly changes = new SerialQueue()

  constructor(folder: string, machineKey: Uint8Array) {
    this.folder = folder
    this.machineKey = machineKey
  }

  /** Lists the file names, and destroys temporary files left by a crash. @throws CodedError `store.unreadable`, `store.write_failed` */
  async names(): Promise<readonly string[]> {
    const all = await readdir(this.folder).catch((cause: unknown) => {
      if (isAbsent(cause)) return []
      throw new CodedError(
        'store.unreadable',
        { path: this.folder, reason: describeFileError(cause) },
        { cause },
      )
    })
    for (const draft of all.filter((name) => name.includes(DRAFT))) await this.destroy(draft)
    return all.filter((name) => !name.includes(DRAFT))
  }

  /** @throws CodedError `store.unreadable` */
  async read(name: string): Promise<Uint8Array> {
    const path = join(this.folder, name)
    const unreadable = (reason: string): CodedError => new CodedError('store.unreadable', { path, reason })
    const bytes = await readFile(path).catch((cause: unknown) =>
      Promise.reject(unreadable(describeFileError(cause))),
    )
    try {
      const decipher = createDecipheriv(CIPHER, this.keyOf(name, bytes.subarray(0, SALT_BYTES)), NONCE, {
        authTagLength: TAG_BYTES,
      })
      decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
      return Buffer.concat([decipher.update(bytes.subarray(SALT_BYTES, -TAG_BYTES)), decipher.final()])
    } catch {
      throw unreadable('it is damaged, or belongs to another machine')
    }
  }

  /** Encrypts and durably writes a file, destroying any earlier file of that name. @throws CodedError `store.write_failed` */
  write(name: string, contents: Uint8Array): Promise<void> {
    const salt = randomBytes(SALT_BYTES)
    const cipher = createCipheriv(CIPHER, this.keyOf(name, salt), NONCE)
    const sealed = Buffer.concat([salt, cipher.update(contents), cipher.final(), cipher.getAuthTag()])
    return this.change(name, async (path) => {
      await ensurePrivateFolder(this.folder)
      await rm(path + DRAFT, { force: true })
      await createPrivateFile(path + DRAFT, sealed)
      await rename(path + DRAFT, path)
    })
  }

  /** @throws CodedError `store.write_failed` */
  destroy(name: string): Promise<void> {
    return this.change(name, (path) => rm(path, { force: true }))
  }

  /** Resolves when all queued writes and deletions have finished. */
  async settled(): Promise<void> {
    await this.changes.settled
  }

  /** Serializes changes. The old file's salt is overwritten only after the file is unlinked, so that a crash leaves no damaged file. */
  private change(name: string, unlink: (path: string) => Promise<void>): Promise<void> {
    const path = join(this.folder, name)
    return this.changes.run(async () => {
      let old: FileHandle | undefined
      try {
        old = await open(path, 'r+').catch(() => undefined)
        await unlink(path)
        await syncPath(this.folder)
        await old?.write(Buffer.alloc(SALT_BYTES), 0, SALT_BYTES, 0)
        await old?.sync()
      } catch (cause) {
        if (cause instanceof CodedError) throw cause
        throw new CodedError('store.write_failed', { path, reason: describeFileError(cause) }, { cause })
      } finally {
        await old?.close()
      }
    })
  }

  private keyOf(name: string, salt: Uint8Array): Buffer {
    return Buffer.from(hkdfSync('sha256', this.machineKey, salt, `populi secret ${name}`, 32))
  }
}
