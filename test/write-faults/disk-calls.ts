/** Announces each call that a files process makes to `node:fs` or SQLite, so that it can fail. Importing this changes the whole process. */
import { AsyncLocalStorage } from 'node:async_hooks'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { StatementSync } from 'node:sqlite'
import { DiskFileMover } from '../../src/features/files/process/placing/file-mover.ts'

export interface DiskCall {
  readonly name: string
  readonly target: string
  /** A full disk refuses only `grow`. A `flush` can be the first call to find it full, but passes afterwards, so that space can be freed. */
  readonly kind: 'read' | 'grow' | 'flush' | 'change'
}

export interface DiskUser {
  /** @throws the error with which the call fails. */
  beforeCall(call: DiskCall): void
  isDiskFull(): boolean
  /** Stands for the time that a sync takes. */
  untilSynced(): Promise<void>
}

export const diskUser = new AsyncLocalStorage<DiskUser | undefined>()

const KINDS = {
  read: ['readFile', 'readdir', 'read', 'readlink'],
  grow: [
    'writeFile',
    'appendFile',
    'write',
    'mkdir',
    'mkdtemp',
    'rename',
    'link',
    'symlink',
    'copyFile',
    'cp',
  ],
  change: [
    'rm',
    'rmdir',
    'unlink',
    'chmod',
    'fchmod',
    'lchown',
    'truncate',
    'ftruncate',
    'utimes',
    'lutimes',
    'futimes',
  ],
} as const

type Method = (...args: unknown[]) => unknown
const methodsOf = (owner: object) => owner as Record<string, Method>

/** A call that `node:fs` makes inside another one is not announced. */
function intercept(
  owner: object,
  name: string,
  around: (user: DiskUser, args: unknown[], real: Method, self: unknown) => unknown,
) {
  const real = methodsOf(owner)[name]
  if (real === undefined) return
  methodsOf(owner)[name] = function (this: unknown, ...args) {
    const user = diskUser.getStore()
    if (user === undefined || String(args[0]).startsWith('/proc/')) return real.apply(this, args)
    return diskUser.run(undefined, () => around(user, args, real.bind(this), this))
  }
}

function announce(user: DiskUser, name: string, kind: DiskCall['kind'], [target, content]: unknown[]) {
  if (name === 'mkdir' && fs.existsSync(String(target))) return
  if (name === 'rm' && fs.lstatSync(String(target), { throwIfNoEntry: false }) === undefined) return
  const path = typeof target === 'number' ? fs.readlinkSync(`/proc/self/fd/${target}`) : String(target)
  try {
    user.beforeCall({ name, kind, target: path })
  } catch (thrown) {
    // A full disk takes the beginning of a write.
    if (Object(thrown).code === 'ENOSPC' && (name === 'writeFile' || name === 'appendFile')) {
      const bytes = Buffer.from(content as string)
      fs[`${name}Sync`](target as string, bytes.subarray(0, bytes.length >> 1))
    }
    throw thrown
  }
}

for (const kind of ['read', 'grow', 'change'] as const)
  for (const name of KINDS[kind]) {
    const call = (user: DiskUser, args: unknown[], real: Method) => {
      announce(user, name, kind, args)
      return real(...args)
    }
    intercept(fs, `${name}Sync`, call)
    intercept(fs.promises, name, async (user, args, real) => call(user, args, real))
  }

const creates = (flags: unknown = 'r') =>
  typeof flags === 'number' ? (flags & fs.constants.O_CREAT) !== 0 : /[wa]/.test(String(flags))

intercept(fs, 'openSync', (user, args, real) => {
  announce(user, 'open', creates(args[1]) ? 'grow' : 'read', args)
  return real(...args)
})
intercept(fs, 'fsyncSync', (user, args) => announce(user, 'sync', 'flush', args))
intercept(fs.promises, 'open', async (user, args, real) => {
  if (creates(args[1])) announce(user, 'open', 'grow', args)
  if (args[1] !== fs.constants.O_NONBLOCK) return real(...args)
  // Only a sync opens a file in this way. The seed decides when it ends, and not the thread pool.
  fs.statSync(String(args[0]))
  const sync = () => user.untilSynced().then(() => announce(user, 'sync', 'flush', args))
  return { sync, close: async () => undefined }
})
intercept(StatementSync.prototype, 'all', (user, args, real, self) => {
  const sql = (self as StatementSync).sourceSQL
  const kind = sql.startsWith('SELECT') ? 'read' : sql.startsWith('DELETE') ? 'flush' : 'grow'
  if (sql !== 'ROLLBACK') announce(user, 'sql', kind, [sql.slice(0, 40)])
  return real(...args)
})
intercept(fs, 'statfsSync', (user, args, real) =>
  Object.assign(Object(real(...args)), user.isDiskFull() && { bfree: 0, bavail: 0 }),
)
intercept(DiskFileMover.prototype, 'exchange', (user, args, real) => {
  try {
    announce(user, 'exchange', 'change', args)
  } catch {
    return false
  }
  return real(...args)
})
syncBuiltinESMExports()
