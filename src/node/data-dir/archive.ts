/** Archives the data directory when a machine gets a new key, and so a new identity. The old data is kept beside the new directory. */

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import {
  CodedError,
  describeFileError,
  isErrorWithCode,
  SystemClock,
  silentLogger,
} from '../../base/index.ts'
import { replaceFileSync, syncPathSync } from '../../os/index.ts'
import { openStores } from '../../store/index.ts'
import { loadIdentity } from '../identity/index.ts'
import { loadRoster } from '../members/roster-store.ts'
import { storePath } from './folder.ts'
import { checkDataDirAccess } from './folder-access.ts'

const SETTINGS = 'populi.toml'

export interface ArchivedFolder {
  /** The path of the archive. */
  readonly path: string
  /** Restores the archive, unless the machine has joined a mesh in the meantime. @returns whether it was restored. */
  putBack(): boolean
}

/**
 * Moves a stopped node's data to an archive, and copies `populi.toml` into the new directory.
 * @returns `undefined` if the folder does not exist.
 * @throws CodedError `store.in_use`, `store.write_failed`, `store.other_account`
 */
export function archiveDataDir(folder: string): ArchivedFolder | undefined {
  const dataDir = resolve(folder)
  if (!existsSync(dataDir)) return undefined
  checkDataDirAccess(dataDir, { command: 'up --new-key' })
  try {
    const { path, moveBack } = moveAway(dataDir)
    for (const changed of [path, dirname(path)]) syncPathSync(changed)
    const settings = join(path, SETTINGS)
    if (existsSync(settings))
      replaceFileSync(join(dataDir, SETTINGS), readFileSync(settings), statSync(settings).mode & 0o777)
    const putBack = (): boolean => {
      if (existsSync(join(dataDir, 'identity.cbor'))) return false
      moveBack()
      syncPathSync(dirname(path))
      return true
    }
    return { path, putBack }
  } catch (cause) {
    throw new CodedError('store.write_failed', { path: dataDir, reason: describeFileError(cause) }, { cause })
  }
}

/** Empties the data directory by renaming it. If it cannot be renamed, such as a container volume, the data moves into a subfolder. */
function moveAway(dataDir: string): { readonly path: string; moveBack(): void } {
  const beside = unusedPath(dataDir)
  try {
    renameSync(dataDir, beside)
  } catch {
    return moveIntoSubfolder(dataDir)
  }
  mkdirSync(dataDir, { mode: 0o700 })
  const moveBack = (): void => {
    rmSync(dataDir, { recursive: true, force: true })
    renameSync(beside, dataDir)
  }
  return { path: beside, moveBack }
}

function moveIntoSubfolder(dataDir: string): ReturnType<typeof moveAway> {
  const path = unusedPath(join(dataDir, 'populi'))
  const present = (): readonly string[] => readdirSync(dataDir).filter((name) => !STAYING.test(name))
  mkdirSync(path, { mode: 0o700 })
  const moved = present()
  for (const name of moved) renameSync(join(dataDir, name), join(path, name))
  const moveBack = (): void => {
    for (const name of present()) rmSync(join(dataDir, name), { recursive: true, force: true })
    for (const name of moved) renameSync(join(path, name), join(dataDir, name))
    rmdirSync(path)
  }
  return { path, moveBack }
}

/** Entries that are not moved: earlier archives, and the file system's `lost+found`. */
const STAYING = /^(populi\.old(-\d+)?|lost\+found)$/

/** The first unused archive path: `populi.old`, `populi.old-2`, and so on. */
function unusedPath(dataDir: string): string {
  for (let count = 1; ; count++) {
    const path = `${dataDir}.old${count === 1 ? '' : `-${count}`}`
    if (!existsSync(path)) return path
  }
}

/** Reads the names of a stopped node and its peers from its data directory; `undefined` if it belongs to no mesh. @throws CodedError `store.*` */
export async function readStoppedNodeInfo(
  folder: string,
): Promise<{ readonly nodeId: string; readonly others: readonly string[] } | undefined> {
  const dataDir = resolve(folder)
  try {
    const { nodeId, peerId } = await loadIdentity(dataDir, new SystemClock().wall())
    const stores = await openStores(storePath(dataDir), { create: false })
    try {
      const roster = loadRoster(stores.meta, silentLogger)
      return { nodeId, others: roster.filter(({ peer }) => peer !== peerId).map((entry) => entry.nodeId) }
    } finally {
      await stores.close()
    }
  } catch (thrown) {
    if (isErrorWithCode(thrown, 'store.absent')) return undefined
    throw thrown
  }
}
