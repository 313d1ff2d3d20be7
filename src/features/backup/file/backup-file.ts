/** Writes and reads backup files. This runs in the CLI process, so that the passphrase never reaches the node. */
import { existsSync } from 'node:fs'
import { open, readFile, realpath, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { CodedError, decode, describeFileError, encode, invalidInput, LIMITS } from '../../../base/index.ts'
import { replaceFileSync } from '../../../os/index.ts'
import {
  BACKUP_FILE_NAMES,
  type BackupContents,
  type BackupMeshState,
  type BackupSummary,
  backupContentsSchema,
  backupMeshStateSchema,
  summarizeBackup,
} from './contents.ts'
import { BACKUP_HEADER_BYTES, decryptBackup, encryptBackup, isBackup, readBackupFormat } from './seal.ts'

export interface Backup {
  readonly format: number
  readonly mesh: BackupMeshState
  readonly files: BackupContents['files']
  readonly summary: BackupSummary
}

interface NewBackup {
  readonly dataDir: string
  /** Fetches the mesh state with the `backup` control call. */
  readonly copy: () => Promise<Uint8Array>
  readonly passphrase: () => Promise<string>
}

/** Writes the backup atomically. May overwrite an earlier backup, but no other data. @throws CodedError `input.invalid`, `store.*` */
export async function writeBackup(path: string, init: NewBackup): Promise<BackupSummary> {
  const target = await targetOf(path)
  const files = await filesIn(init.dataDir)
  const passphrase = await init.passphrase()
  const copy = init.copy()
  const [bytes, summary] = await Promise.all([
    encryptBackup(
      copy.then((mesh) => encode({ mesh, files } satisfies BackupContents)),
      passphrase,
    ),
    copy.then((mesh) => summarizeBackup(path, decode(backupMeshStateSchema, mesh, 'state of the mesh'))),
  ])
  try {
    replaceFileSync(target, bytes, 0o600)
  } catch (cause) {
    throw new CodedError('store.write_failed', { path, reason: describeFileError(cause) }, { cause })
  }
  return summary
}

/** Reads and decrypts a backup file. @throws CodedError `input.invalid`, or as `decryptBackup` */
export async function readBackup(path: string, passphrase: () => Promise<string>): Promise<Backup> {
  const flaw = await flawOf(path)
  if (flaw !== undefined) throw invalidFile(path, `a file of \`populi backup\` (${flaw})`)
  const bytes = await readFile(path)
  const contents = decode(backupContentsSchema, await decryptBackup(path, bytes, passphrase), 'backup')
  const mesh = decode(backupMeshStateSchema, contents.mesh, 'backup')
  return {
    format: readBackupFormat(bytes),
    mesh,
    files: contents.files,
    summary: summarizeBackup(path, mesh),
  }
}

/** Returns the path to write the backup to, with symlinks resolved. Refuses to overwrite a file unless it is a backup or empty (`mktemp`). */
async function targetOf(path: string): Promise<string> {
  if (!existsSync(dirname(path))) throw invalidFile(path, 'a file in a folder that exists')
  if (!existsSync(path)) return path
  const found = await stat(path)
  const flaw = found.isFile() && found.size === 0 ? undefined : await flawOf(path)
  if (flaw !== undefined) throw invalidFile(path, `a new file or an earlier backup (${flaw})`)
  return realpath(path)
}

/** Returns why the path is not a backup file, or `undefined` if it is one. */
async function flawOf(path: string): Promise<string | undefined> {
  try {
    const found = await stat(path)
    if (!found.isFile()) return found.isDirectory() ? 'it is a folder' : 'it is not a regular file'
    const file = await open(path)
    const { buffer } = await file.read(Buffer.alloc(BACKUP_HEADER_BYTES)).finally(() => file.close())
    return isBackup(buffer) && found.size <= LIMITS.backupBytesMax ? undefined : 'it contains something else'
  } catch (cause) {
    return describeFileError(cause)
  }
}

async function filesIn(dataDir: string): Promise<BackupContents['files']> {
  const files: BackupContents['files'] = {}
  for (const name of BACKUP_FILE_NAMES) {
    const path = join(dataDir, name)
    if (!name.startsWith('identity.') && !existsSync(path)) continue
    files[name] = await readFile(path).catch((cause: unknown) => {
      throw new CodedError('store.unreadable', { path, reason: describeFileError(cause) }, { cause })
    })
  }
  return files
}

const invalidFile = (got: string, accepts: string): CodedError => invalidInput('file', got, accepts)
