/** Tells which files the programs of this machine have open or mounted. Such a program keeps the old file when a new one takes its name. */

import { relative } from 'node:path'
import { filesOpenForWriting, listBoundPaths, type WriteModeByPath } from '../../../os/index.ts'
import { type FileUse, loadFileUseProbe, loadLockProbe } from '../../../os/native/index.ts'

const probe = loadFileUseProbe()
const isLocked = loadLockProbe()

export class OpenFiles {
  private readonly folder: string
  private mounted: ReadonlySet<string> | undefined
  private listed: WriteModeByPath | undefined

  constructor(folder: string) {
    this.folder = folder
  }

  /** The paths in the folder that are bind-mounted elsewhere. */
  get bound(): ReadonlySet<string> {
    this.mounted ??= listBoundPaths(this.folder)
    return this.mounted
  }

  /** @param location a regular file in the folder. */
  useOf(location: string): FileUse {
    if (this.bound.has(relative(this.folder, location))) return 'writes'
    const use = probe(location)
    if (use !== undefined) return use
    this.listed ??= filesOpenForWriting(this.folder)
    return this.listed.has(location) || isLocked(location) ? 'writes' : 'none'
  }
}
