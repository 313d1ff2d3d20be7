import { join } from 'node:path'
import { CodedError } from '../../base/index.ts'
import { createPrivateFile, readPrivateFile } from './private-file.ts'
import { SEED_BYTES, SigningKey } from './signing-key.ts'

/** The path of the node's private key file, which contains only a 32-byte seed. */
export const nodeKeyPath = (dataDir: string): string => join(dataDir, 'identity.key')

/**
 * The key in the file; `undefined` when there is none.
 * @throws CodedError `store.corrupt`, `store.not_private`, `store.unreadable`
 */
export async function loadKey(path: string): Promise<SigningKey | undefined> {
  const seed = await readPrivateFile(path, SEED_BYTES)
  if (seed === undefined) return undefined
  if (seed.length !== SEED_BYTES) {
    throw new CodedError('store.corrupt', {
      path,
      what: `it has ${seed.length} bytes instead of ${SEED_BYTES}`,
    })
  }
  return SigningKey.fromSeed(seed)
}

/** Loads the key at `path`, or generates and saves one if the file is missing. Never replaces an existing key. */
export async function loadOrCreateKey(path: string): Promise<SigningKey> {
  const existing = await loadKey(path)
  if (existing !== undefined) return existing
  const created = SigningKey.generate()
  if (await createPrivateFile(path, created.exportSeed())) return created
  // Another process created the file first, so use that key.
  return loadOrCreateKey(path)
}
