/** Decides where results may be placed in a user's folder. Their paths come from another machine and are not trusted. */

import { readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import {
  type Entry,
  isAtOrBelow,
  isConfigOrGitFileName,
  isHarmlessConfigResult,
  isRepositoryName,
  linkStaysInside,
  NODE_FILES,
  nameOf,
  OWN_FOLDER,
} from '../../core/index.ts'
import { statIfExists, systemErrorCode } from '../disk.ts'
import { compareFileContents, type SentEntry } from './versions.ts'

interface LandingInit {
  readonly folder: string
  readonly sent: ReadonlyMap<string, SentEntry>
  readonly isResult?: (path: string) => boolean
}

export class DestinationGuard {
  private readonly request: LandingInit
  private readonly root: string
  /** The user's symbolic links through which results are written. */
  private readonly followed: string[] = []

  constructor(request: LandingInit) {
    this.request = request
    this.root = realpathSync(request.folder)
  }

  /** @param path the entry's destination, relative to the folder. */
  accepts(entry: Entry, path: string): boolean {
    const name = nameOf(path)
    if (isRepositoryName(name) || name.toLowerCase() === OWN_FOLDER) return false
    if (entry.kind === 'folder')
      return this.at(path)?.isDirectory() !== true || !isNodeFolder(`${this.root}/${path}`)
    // Below one of the user's symbolic links, `..` could lead outside the folder.
    const link = this.followed.findLast((one) => isAtOrBelow(path, one))
    return (
      entry.kind !== 'link' ||
      link === undefined ||
      linkStaysInside(path.slice(link.length + 1), entry.target)
    )
  }

  /** Whether results may be written below this path: it must be a folder, or the user's link to one, for example on another disk. */
  enters(path: string): boolean {
    const here = this.at(path)
    if (here?.isSymbolicLink() !== true) return here?.isDirectory() === true
    const { sent, isResult } = this.request
    // If the command saw the link and produced a folder at its path, it replaced the link, so the link is not followed.
    if (sent.get(path)?.kind === 'link' || isResult?.(path) === true) return false
    const real = folderBehind(`${this.root}/${path}`)
    if (real === undefined) return false
    for (let at = real; !isAtOrBelow(this.root, at) && at !== '/'; at = dirname(at))
      if (isRepositoryName(nameOf(at)) || nameOf(at) === OWN_FOLDER || isNodeFolder(at)) return false
    this.followed.push(path)
    return true
  }

  /** Whether saving the file `result` at `path` would change the behaviour of populi or git. */
  steers(result: string, path: string): boolean {
    const name = nameOf(path)
    if (!isConfigOrGitFileName(name)) return false
    const location = `${this.root}/${path}`
    const [own, here] = [statIfExists(result), this.at(path)]
    if (here !== undefined && compareFileContents(location, result) === 'same') return false
    const isText = (stats: typeof own): boolean =>
      stats?.isFile() === true && stats.size <= LIMITS.writtenFileBytesMax
    if (!isText(own) || (here !== undefined && !isText(here))) return true
    return !isHarmlessConfigResult(name, here && readFileSync(location, 'utf8'), readFileSync(result, 'utf8'))
  }

  private at(path: string): ReturnType<typeof statIfExists> {
    try {
      return statIfExists(`${this.root}/${path}`)
    } catch (thrown) {
      // Placing the entry hits the same error later, and then reports it or chooses another name.
      if (systemErrorCode(thrown) === '') throw thrown
      return undefined
    }
  }
}

const isNodeFolder = (folder: string): boolean =>
  NODE_FILES.every((name) => statIfExists(`${folder}/${name}`) !== undefined)

const folderBehind = (link: string): string | undefined =>
  tryOrUndefined(() => (statSync(link).isDirectory() ? realpathSync(link) : undefined))
