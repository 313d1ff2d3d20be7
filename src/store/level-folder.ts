/**
 * Reads and checks the folder of a LevelDB before LevelDB opens it: from CURRENT to the manifest, and from there to
 * every live table and write-ahead log. This reads the whole store once, which takes about a quarter of a second for
 * 100 MiB.
 */

import { readdir, readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { hasErrorCode, writeFailedError } from './file-errors.ts'
import { parseLevelDbLogFile } from './log-file.ts'
import { type Manifest, readManifest } from './manifest-file.ts'
import { highWaterMarkPath } from './mark-file.ts'
import { type CorruptionHandler, corruptStoreError, throwIfPermissionDenied } from './record.ts'
import { parseLevelDbTable } from './table-file.ts'

const LOG_NAME = /^(\d{6,})\.log$/

/** @returns whether the folder holds a database. @throws CodedError `store.corrupt`, `store.write_failed` */
export async function hasDatabase(path: string): Promise<boolean> {
  const names = await namesIn(path)
  if (names.includes('CURRENT')) return true
  // Data files without CURRENT mean corruption. LevelDB would instead create a new database here and delete the tables.
  if (names.some((name) => /\.(ldb|sst|log)$/.test(name)))
    throw corruptStoreError(path, 'the file CURRENT is missing')
  return false
}

/** Deletes a database folder and its high-water mark file. No process may have the database open. */
export async function removeStores(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true })
  await rm(highWaterMarkPath(path), { force: true })
}

/** Receives each table block and log batch of a LevelDB folder. Their order is irrelevant, because every change has a sequence number. */
interface FolderVisitor {
  readonly block: (block: Buffer) => void
  readonly batch: (batch: Buffer) => void
}

/**
 * Reads every live file. Must not run while another process has the folder open.
 * @param onDamage receives each corruption, with file and position. Intact data after it is still visited. If the manifest is unreadable,
 * the live files are unknown and all files are read.
 */
export async function readLevelFolder(
  path: string,
  onDamage: CorruptionHandler,
  visitor?: FolderVisitor,
): Promise<void> {
  const manifest = await readCurrentManifest(path, onDamage)
  const names = await namesIn(path)
  for (const [name, bytes] of tablesOf(manifest, names)) {
    const file = await read(path, name, onDamage)
    if (file === undefined) continue
    const { damage, blocks } = parseLevelDbTable(file)
    for (const what of damage) onDamage(corruptStoreError(path, `${name}: ${what}`))
    if (bytes !== undefined && file.length !== bytes && damage.length === 0)
      onDamage(corruptStoreError(path, `${name}: ${file.length} of ${bytes} bytes`))
    if (visitor !== undefined) for (const block of blocks) visitor.block(block)
  }
  const oldest = manifest?.logNumber ?? 0
  const logs = names.filter((name) => Number(LOG_NAME.exec(name)?.[1] ?? -1) >= oldest)
  if (oldest > 0 && !logs.includes(`${padded(oldest)}.log`))
    onDamage(corruptStoreError(path, `the file ${padded(oldest)}.log is missing`))
  for (const name of logs) for (const batch of await readLog(path, name, onDamage)) visitor?.batch(batch)
}

/** The size of all files in a folder in bytes; 0 when there is no folder. */
export async function sumFileSizes(path: string): Promise<number> {
  let bytes = 0
  for (const name of await namesIn(path)) bytes += (await stat(join(path, name))).size
  return bytes
}

/** The table files to read, each with its expected size. */
function tablesOf(
  manifest: Manifest | undefined,
  names: readonly string[],
): readonly (readonly [name: string, bytes: number | undefined])[] {
  if (manifest === undefined)
    return names.filter((name) => name.endsWith('.ldb')).map((name) => [name, undefined] as const)
  return Array.from(manifest.tables, ([number, bytes]) => [`${padded(number)}.ldb`, bytes] as const)
}

async function readCurrentManifest(path: string, onDamage: CorruptionHandler): Promise<Manifest | undefined> {
  const current = await read(path, 'CURRENT', onDamage)
  if (current === undefined) return undefined
  const name = /^(MANIFEST-\d+)\n$/.exec(current.toString('latin1'))?.[1]
  if (name === undefined) {
    onDamage(corruptStoreError(path, 'CURRENT'))
    return undefined
  }
  let isSound = true
  const batches = await readLog(path, name, (damage) => {
    isSound = false
    onDamage(damage)
  })
  const manifest = isSound ? readManifest(batches) : undefined
  if (isSound && manifest === undefined) onDamage(corruptStoreError(path, name))
  return manifest
}

async function readLog(path: string, name: string, onDamage: CorruptionHandler): Promise<readonly Buffer[]> {
  const file = await read(path, name, onDamage)
  if (file === undefined) return []
  const { batches, damage } = parseLevelDbLogFile(file)
  if (damage !== undefined) onDamage(corruptStoreError(path, `${name}: ${damage}`))
  return batches
}

async function read(path: string, name: string, onDamage: CorruptionHandler): Promise<Buffer | undefined> {
  try {
    return await readFile(join(path, name))
  } catch (cause) {
    throwIfPermissionDenied(join(path, name), cause)
    onDamage(corruptStoreError(path, `the file ${name} cannot be read`, cause))
    return undefined
  }
}

async function namesIn(path: string): Promise<readonly string[]> {
  try {
    return await readdir(path)
  } catch (cause) {
    if (hasErrorCode(cause, 'ENOENT')) return []
    throw writeFailedError(path, cause)
  }
}

/** LevelDB writes file numbers with at least 6 digits. */
function padded(number: number): string {
  return String(number).padStart(6, '0')
}
