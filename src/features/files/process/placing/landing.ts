/** Decides where results may be placed in a user's folder. Their paths come from another machine and are not trusted. */

import { readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { LIMITS } from '../../../../base/index.ts'
import {
  type Entry,
  isAtOrBelow,
  isHarmless,
  isRepositoryName,
  isSteeringName,
  linkStaysInside,
  NODE_FILES,
  nameOf,
  OWN_FOLDER,
} from '../../core/index.ts'
import { codeOf, statIfExists, tryRead } from '../disk.ts'
import { relationOf, type SentEntry } from './versions.ts'

interface LandingInit {
  readonly folder: string
  readonly sent: ReadonlyMap<string, SentEntry>
  readonly isResult?: (path: string) => boolean
}

export class Landing {
  private readonly request: LandingInit
  private readonly root: string
  /** Links of the user through which results are placed. */
  private readonly followed: string[] = []

  constructor(request: LandingInit) {
    this.request = request
    this.root = realpathSync(request.folder)
  }

  /** @param path where the entry would land. */
  accepts(entry: Entry, path: string): boolean {
    const name = nameOf(path)
    if (isRepositoryName(name) || name.toLowerCase() === OWN_FOLDER) return false
    if (entry.kind === 'folder')
      return this.at(path)?.isDirectory() !== true || !isNodeFolder(`${this.root}/${path}`)
    // Behind a link of the user, `..` leads to a place outside of the folder.
    const link = this.followed.findLast((one) => isAtOrBelow(path, one))
    return (
      entry.kind !== 'link' ||
      link === undefined ||
      linkStaysInside(path.slice(link.length + 1), entry.target)
    )
  }

  /** Whether results may be placed in what has this name: a folder, or a link of the user that leads to one, for example on another disk. */
  enters(path: string): boolean {
    const here = this.at(path)
    if (here?.isSymbolicLink() !== true) return here?.isDirectory() === true
    const { sent, isResult } = this.request
    // A command that has seen the link and left a folder in its place has replaced it.
    if (sent.get(path)?.kind === 'link' || isResult?.(path) === true) return false
    const real = folderBehind(`${this.root}/${path}`)
    if (real === undefined) return false
    for (let at = real; !isAtOrBelow(this.root, at) && at !== '/'; at = dirname(at))
      if (isRepositoryName(nameOf(at)) || nameOf(at) === OWN_FOLDER || isNodeFolder(at)) return false
    this.followed.push(path)
    return true
  }

  /** Whether the file at `result` would change what populi or git do, if it got this name. */
  steers(result: string, path: string): boolean {
    const name = nameOf(path)
    if (!isSteeringName(name)) return false
    const location = `${this.root}/${path}`
    const [own, here] = [statIfExists(result), this.at(path)]
    if (here !== undefined && relationOf(location, result) === 'same') return false
    const isText = (stats: typeof own): boolean =>
      stats?.isFile() === true && stats.size <= LIMITS.writtenFileBytesMax
    if (!isText(own) || (here !== undefined && !isText(here))) return true
    return !isHarmless(name, here && readFileSync(location, 'utf8'), readFileSync(result, 'utf8'))
  }

  private at(path: string): ReturnType<typeof statIfExists> {
    try {
      return statIfExists(`${this.root}/${path}`)
    } catch (thrown) {
      // Placing it meets the same error, and reports it or chooses another name.
      if (codeOf(thrown) === '') throw thrown
      return undefined
    }
  }
}

const isNodeFolder = (folder: string): boolean =>
  NODE_FILES.every((name) => statIfExists(`${folder}/${name}`) !== undefined)

const folderBehind = (link: string): string | undefined =>
  tryRead(() => (statSync(link).isDirectory() ? realpathSync(link) : undefined))
