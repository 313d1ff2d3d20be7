import { lstatSync, readdirSync, readlinkSync, type Stats } from 'node:fs'
import { isMachineFolder, isMachineName, readColumns } from '../core/index.ts'
import type { PlacedTree } from './placed.ts'
import { inFolder } from './working-folder.ts'

/**
 * Whether a folder is still as a transfer has left it. This is the usual case for a command that runs again, so the folder is only compared with the record,
 * and no list of it is made.
 * @param kept paths that may be there besides, like those that belong to this machine.
 */
export function isAsPlaced(folder: string, placed: PlacedTree, kept: ReadonlySet<string>): boolean {
  const { kinds, texts } = readColumns(placed.manifest)
  let [index, text] = [0, 0]

  const isSame = (path: string, stats: Stats): boolean => {
    const at = index++
    text += 1
    switch (kinds[at]) {
      case 'file':
        return stats.isFile() && placed.isUnchanged(at, stats)
      case 'folder':
        return stats.isDirectory() && isContentSame(`${path}/`)
      default:
        return stats.isSymbolicLink() && readlinkSync(path) === texts[text++]
    }
  }

  const isContentSame = (prefix: string): boolean => {
    for (const name of readdirSync(`./${prefix}`).sort()) {
      const path = prefix + name
      const stats = lstatSync(path, { throwIfNoEntry: false })
      if (stats === undefined) return false
      if (path === texts[text] ? isSame(path, stats) : isOfMachine(name, path, stats)) continue
      return false
    }
    return true
  }

  const isOfMachine = (name: string, path: string, stats: Stats): boolean =>
    !path.startsWith('.git/') &&
    (isMachineName(name) || kept.has(path) || (stats.isDirectory() && isMachineFolder(readdirSync(path))))

  return inFolder(folder, () => isContentSame('')) && index === kinds.length
}
