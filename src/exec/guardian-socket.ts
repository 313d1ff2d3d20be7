/** The Unix sockets through which a restarted node reconnects to running guardians. Only the owner can access their folder. */
import { closeSync, openSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type ProcessIdentity, pathOfOpenFile } from '../os/index.ts'
import { listFolderOrEmpty } from './containers/places.ts'

/** The capacity of `sun_path` on macOS. Linux has four bytes more. */
const PATH_BYTES_MAX = 103

export const guardianSocketPath = (directory: string, { pid, startTicks }: ProcessIdentity): string =>
  join(directory, `${pid}-${startTicks.toString(36)}.sock`)

/** The guardians that have a socket. Some may be dead. */
export function listGuardians(directory: string): readonly ProcessIdentity[] {
  return listFolderOrEmpty(directory).flatMap((name) => {
    const [, pid, ticks] = /^(\d+)-(\w+)\.sock$/.exec(name) ?? []
    return ticks === undefined ? [] : { pid: Number(pid), startTicks: Number.parseInt(ticks, 36) }
  })
}

/** Calls `open` with a path short enough for a Unix socket, using the folder's file descriptor if needed. @param open must bind or connect at once. */
export function withShortSocketPath<Opened>(path: string, open: (path: string) => Opened): Opened {
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return open(path)
  const folder = openSync(dirname(path), 'r')
  try {
    return open(`${pathOfOpenFile(folder) ?? dirname(path)}/${basename(path)}`)
  } finally {
    closeSync(folder)
  }
}
