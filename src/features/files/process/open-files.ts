/** Tells which files the programs of this machine have open. Such a program keeps the old file when a new one takes its name. */

import { filesOpenForWriting, type WriteModeByPath } from '../../../os/index.ts'
import { type FileUse, loadFileUseProbe } from '../../../os/native/index.ts'

const probe = loadFileUseProbe()

export class OpenFiles {
  private readonly folder: string
  private listed: WriteModeByPath | undefined

  constructor(folder: string) {
    this.folder = folder
  }

  /** @param location a regular file in the folder. */
  useOf(location: string): FileUse {
    const use = probe(location)
    if (use !== undefined) return use
    this.listed ??= filesOpenForWriting(this.folder)
    return this.listed.has(location) ? 'writes' : 'none'
  }
}
