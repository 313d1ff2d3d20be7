/** Checks named paths before they are mounted into a container. */
import { opendir, readlink, realpath } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { CodedError, formatNoticeLines, LIMITS, notice } from '../../base/index.ts'

/** @returns a warning line for each path with a link that leads out of the mounted paths. @throws CodedError `container.no_path` */
export async function checkNamedPaths(paths: readonly string[]): Promise<string> {
  let warnings = ''
  for (const path of paths) {
    await realpath(path).catch(({ code }: NodeJS.ErrnoException) => {
      if (code === 'ENOENT') throw new CodedError('container.no_path', { path })
    })
    const link = await findOutsideLink(path, paths).catch(() => undefined)
    warnings += formatNoticeLines(notice('container.link', { link }))
  }
  return warnings
}

async function findOutsideLink(root: string, mounted: readonly string[]): Promise<string | undefined> {
  const folders = [root]
  let entries = 0
  for (const folder of folders)
    for await (const entry of await opendir(folder).catch(() => [])) {
      if (++entries > LIMITS.mountLinkScanEntriesMax) return undefined
      const path = join(folder, entry.name)
      if (entry.isDirectory()) folders.push(path)
      if (!entry.isSymbolicLink()) continue
      const target = resolve(folder, await readlink(path))
      if (!mounted.some((one) => `${target}/`.startsWith(join(one, '/'))))
        return `${JSON.stringify(path)} to ${JSON.stringify(target)}`
    }
  return undefined
}
