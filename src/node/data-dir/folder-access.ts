/**
 * Checks that this account can use the data directory, before anything in it is opened. An unreadable file would look damaged, and a
 * database that two accounts have opened one after the other can become unusable for both.
 */

import {
  accessSync,
  closeSync,
  constants,
  type Dirent,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  type Stats,
  statSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { CodedError, invalidInput, quoteForShell, tryOrUndefined } from '../../base/index.ts'
import { checkFormatFile } from '../../store/index.ts'
import { systemErrorCode } from '../control/index.ts'

const { R_OK, W_OK, X_OK } = constants
const READ = R_OK
const CHANGE = R_OK | W_OK
const USE = R_OK | W_OK | X_OK

type Kind = 'file' | 'folder' | 'socket'

/**
 * The files and folders of a node, and the access that it needs to each. Other entries in the folder are not checked.
 */
const PARTS: readonly (readonly [folder: string, names: RegExp, kind: Kind, access: number])[] = [
  ['', /^(db|output|events|exec)$/, 'folder', USE],
  ['', /^(populi\.toml|identity\.key|identity\.cbor|db\.mark|db\.format)$/, 'file', READ],
  ['', /^db\.mark\.new$/, 'file', CHANGE],
  ['', /^control\.sock$/, 'socket', CHANGE],
  ['db', /^(CURRENT|MANIFEST-\d+|\d+\.(ldb|sst|log))$/, 'file', READ],
  ['db', /^LOCK$/, 'file', CHANGE],
  ['output', /^(submitter|worker)$/, 'folder', USE],
  ['output/submitter', /\.out$/, 'file', CHANGE],
  ['output/worker', /\.out$/, 'file', CHANGE],
  ['events', /\.log$/, 'file', CHANGE],
  ['exec', /^(.*\.execution|node-killed)$/, 'file', READ],
]

/** The account whose rights are checked. */
export interface Account {
  readonly uid: number | undefined
  /** Throws as `accessSync` does. */
  access(path: string, mode: number): void
}

const THIS_ACCOUNT: Account = { uid: process.geteuid?.(), access: accessSync }

interface Purpose {
  /** The `populi` subcommand that needs the folder. Used in the error's suggested fix. */
  readonly command: string
  /** The command creates the folder when there is none. */
  readonly isMaking?: boolean
  /** The command changes nothing, so it works on a disk that is mounted read-only. */
  readonly isReading?: boolean
}

/**
 * A missing data directory is not an error. With `isMaking`, its nearest existing parent must be writable.
 * @throws CodedError `store.other_account`, `store.no_access`, `store.read_only`, `store.wrong_kind`, `store.version`
 */
export function checkDataDirAccess(
  dataDir: string,
  { command, isMaking = false, isReading = false }: Purpose,
  account = THIS_ACCOUNT,
): void {
  const found = statOf(dataDir)
  if (found === undefined) {
    if (isMaking) checkAccess(dataDir, nearestFolder(dataDir), W_OK | X_OK, account)
    return
  }
  if (!found.isDirectory()) throw invalidInput('data directory', dataDir, 'a folder')
  checkFormatFile(join(dataDir, 'db'))
  // Skip the owner check if the folder holds no node yet, because a fresh container mount is owned by a user of the host.
  const isNew = isMaking && statOf(join(dataDir, 'identity.key')) === undefined
  if (!isNew) refuseOtherAccount(dataDir, found, command, account)
  const allowed = isReading ? ~W_OK : ~0
  checkAccess(dataDir, dataDir, USE & allowed, account)
  for (const [folder, names, kind, access] of PARTS)
    for (const entry of entriesIn(join(dataDir, folder))) {
      if (!names.test(entry.name)) continue
      const path = join(dataDir, folder, entry.name)
      checkKind(path, kind, entry.isSymbolicLink() ? statOf(path) : entry)
      checkAccess(dataDir, path, access & allowed, account)
    }
}

/** The nearest existing ancestor of `path`, in which the missing folders would be created. */
function nearestFolder(path: string): string {
  const folder = dirname(path)
  return statOf(folder) === undefined ? nearestFolder(folder) : folder
}

/** Refuses to run as root in another user's data directory, because files written by root would lock that user out. */
function refuseOtherAccount(dataDir: string, folder: Stats, command: string, { uid }: Account): void {
  if (uid !== 0) return
  const owner = (statOf(join(dataDir, 'identity.key')) ?? folder).uid
  if (owner === 0 || !createsFilesAsRoot(dataDir)) return
  const argv = ['sudo', '-u', nameOf(owner, '#'), 'populi', ...command.split(' '), '--data-dir', dataDir]
  throw new CodedError('store.other_account', {
    path: dataDir,
    owner: nameOf(owner),
    user: nameOf(uid),
    command: quoteForShell(argv),
  })
}

/** Whether files that root creates in `dataDir` are owned by root. If not (host shares, NFS with root squashing), running as root is harmless. */
function createsFilesAsRoot(dataDir: string): boolean {
  const probe = join(dataDir, `.owner-${process.pid}`)
  try {
    closeSync(openSync(probe, 'wx', 0o600))
    return statSync(probe).uid === 0
  } catch {
    return false
  } finally {
    rmSync(probe, { force: true })
  }
}

function checkKind(path: string, wanted: Kind, entry: Pick<Stats, 'isDirectory'> | undefined): void {
  let found: string | undefined
  // A killed node can leave its socket behind as a dangling symlink.
  if (entry === undefined) found = wanted === 'socket' ? undefined : 'a link to a missing file'
  else if (wanted === 'folder' && !entry.isDirectory()) found = 'a file'
  else if (wanted === 'file' && entry.isDirectory()) found = 'a folder'
  if (found === undefined) return
  const command = quoteForShell(['mv', path, `${path}.old`])
  throw new CodedError('store.wrong_kind', { path, found, wanted, command })
}

function checkAccess(dataDir: string, path: string, access: number, account: Account): void {
  try {
    account.access(path, access)
  } catch (cause) {
    const code = systemErrorCode(cause)
    if (code === 'EROFS') throw new CodedError('store.read_only', { path }, { cause })
    if (code === 'EACCES' || code === 'EPERM') throw noAccess(dataDir, path, account, cause)
    if (code !== 'ENOENT') throw new CodedError('store.unreadable', { path, reason: code }, { cause })
  }
}

function noAccess(dataDir: string, path: string, { uid = 0 }: Account, cause: unknown): CodedError {
  const { uid: owner, mode } = statSync(path)
  const user = nameOf(uid, '')
  let argv = ['sudo', 'chown', '-R', user, dataDir]
  if (owner === uid) argv = ['chmod', '-R', 'u+rwX', dataDir]
  // If a parent folder is the obstacle, suggest creating the data directory with sudo instead of changing the parent's owner.
  if (!path.startsWith(dataDir)) argv = ['sudo', 'install', '-d', '-m', '700', '-o', user, dataDir]
  const details = {
    path,
    user: nameOf(uid),
    owner: nameOf(owner),
    mode: (mode & 0o777).toString(8).padStart(3, '0'),
    command: quoteForShell(argv),
  }
  return new CodedError('store.no_access', details, { cause })
}

/**
 * `undefined`: the path does not exist. @throws CodedError `store.unreadable` when a folder above it may not be
 * entered.
 */
function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch (cause) {
    throw new CodedError('store.unreadable', { path, reason: systemErrorCode(cause) }, { cause })
  }
}

/** Returns no entries for an unreadable folder, whose permissions were already checked as an entry of its parent. */
function entriesIn(path: string): readonly Dirent[] {
  return tryOrUndefined(() => readdirSync(path, { withFileTypes: true })) ?? []
}

/** The user name for `uid`, or `prefix` plus the number if it has none. @param prefix pass `#` for use with `sudo`. */
function nameOf(uid: number, prefix = 'user '): string {
  const accounts = tryOrUndefined(() => readFileSync('/etc/passwd', 'utf8')) ?? ''
  const fields = accounts.split('\n').map((line) => line.split(':'))
  return fields.find(([, , id]) => id === String(uid))?.[0] ?? `${prefix}${uid}`
}
