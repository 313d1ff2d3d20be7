/** The mounts in a folder, and its paths that are mounted elsewhere too, as by `podman run -v`. Such a mount keeps the old file after a replacement. */

import { readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { posix } from 'node:path'
import { tryOrUndefined } from '../../base/index.ts'
import { listKernelFolder } from './kernel-files.ts'

const unescapeOctal = (text: string): string =>
  text.replace(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 8)))

/** @returns each mount's device, its source as a path in that file system, and its mount point. */
function readMounts(pid: string): { device: string; source: string; point: string }[] {
  const text = tryOrUndefined(() => readFileSync(`/proc/${pid}/mountinfo`, 'utf8')) ?? ''
  return Array.from(
    text.matchAll(/^\d+ \d+ (\S+) (\S+) (\S+)/gm),
    ([, device = '', source = '', point = '']) => ({
      device,
      source: unescapeOctal(source),
      point: unescapeOctal(point),
    }),
  )
}

const withSlash = (path: string): string => posix.join(path, '/')

/** The sources of bind mounts below `folder`, in all mount namespaces, relative to it. Empty on other systems than Linux. */
export function listBoundPaths(folder: string): Set<string> {
  const real = withSlash(realpathSync(folder))
  const own = readMounts('self')
    .filter(({ point }) => real.startsWith(withSlash(point)))
    .sort((one, other) => one.point.length - other.point.length)
    .at(-1)
  if (own === undefined) return new Set()
  const prefix = posix.join(own.source, real.slice(own.point.length), '/')
  const pids = listKernelFolder('/proc').filter((name) => /^\d+$/.test(name))
  // The namespace of another account's process cannot be read, but its mounts can.
  const byNamespace = new Map(
    pids.map((pid) => [tryOrUndefined(() => readlinkSync(`/proc/${pid}/ns/mnt`)) ?? pid, pid]),
  )
  return new Set(
    [...byNamespace.values()]
      .flatMap(readMounts)
      .filter(({ device, source }) => device === own.device && source.startsWith(prefix) && source !== prefix)
      .map(({ source }) => source.slice(prefix.length)),
  )
}
