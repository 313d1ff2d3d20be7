/** Asks Linux whether any process has a file open. Unlike `/proc`, a lease also sees other accounts, containers and memory maps. */
import { closeSync, constants, openSync, statfsSync } from 'node:fs'
import { constants as os } from 'node:os'
import koffi from 'koffi'
import { tryOrUndefined } from '../../base/index.ts'

/** As in fcntl.h. */
const [F_SETSIG, F_SETLEASE] = [10, 1024]
const [F_RDLCK, F_WRLCK] = [0, 1]
/** NFS, CIFS and SMB2 also refuse a lease on a file that nobody has open. */
const NETWORK_FILE_SYSTEMS = [0x6969, 0xff534d42, 0xfe534d42]

export type FileUse = 'writes' | 'reads' | 'none'

/** The returned function gives `undefined` if it cannot tell, as for a file of another owner. */
export function loadFileUseProbe(): (path: string) => FileUse | undefined {
  const fcntl =
    process.platform === 'linux'
      ? tryOrUndefined(() => koffi.load(null).func('fcntl', 'int', ['int', 'int', 'int']))
      : undefined
  if (fcntl === undefined) return () => undefined
  const probe = (path: string): FileUse | undefined => {
    if (NETWORK_FILE_SYSTEMS.includes(statfsSync(path).type)) return undefined
    const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW)
    try {
      // A process that opens the file meanwhile causes a signal, and the default one would end this process.
      if (fcntl(file, F_SETSIG, os.signals.SIGURG) !== 0) return undefined
      if (fcntl(file, F_SETLEASE, F_RDLCK) !== 0)
        return koffi.errno() === os.errno.EAGAIN ? 'writes' : undefined
      return fcntl(file, F_SETLEASE, F_WRLCK) === 0 ? 'none' : 'reads'
    } finally {
      closeSync(file)
    }
  }
  return (path) => tryOrUndefined(() => probe(path))
}

/** The same number on Linux and macOS, as in unistd.h. */
const F_TLOCK = 2

/**
 * The returned function says whether a process has a lock on a file, as SQLite has on an open database in WAL mode, and DuckDB on any.
 * That also works on macOS and over a network.
 */
export function loadLockProbe(): (path: string) => boolean {
  const lockf = tryOrUndefined(() => koffi.load(null).func('lockf', 'int', ['int', 'int', 'int64']))
  const probe = (path: string): boolean => {
    const file = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW)
    try {
      return lockf?.(file, F_TLOCK, 0) === -1 && [os.errno.EAGAIN, os.errno.EACCES].includes(koffi.errno())
    } finally {
      closeSync(file)
    }
  }
  return (path) => tryOrUndefined(() => probe(path)) === true
}
