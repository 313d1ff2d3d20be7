/**
 * Detects that the data directory of a running node was deleted, moved or replaced. Without this check the node would keep running and
 * hold its ports, but persist nothing that it acknowledges.
 */

import { type Stats, statSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { CodedError, LIMITS } from '../../base/index.ts'
import { systemErrorCode } from '../control/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import { storePath } from './folder.ts'
import { checkDataDirAccess } from './folder-access.ts'

export class DataDirWatch {
  private readonly dataDir: string
  /** The path of LevelDB's LOCK file. LevelDB keeps it open, so on any file system its inode changes only if the file is replaced. */
  private readonly lock: string
  private readonly held: Stats

  /** Call this after the store was opened. */
  constructor(dataDir: string) {
    this.dataDir = dataDir
    this.lock = join(storePath(dataDir), 'LOCK')
    this.held = statSync(this.lock)
  }

  start(scheduler: Scheduler, onGone: (error: CodedError) => void): StopTimer {
    const tell = (): void => {
      cancel()
      onGone(this.gone())
    }
    const cancel = scheduler.every(LIMITS.folderPollMs, () => {
      stat(this.lock).then(
        (found) => this.isHeld(found) || tell(),
        (cause: unknown) => isAbsent(cause) && tell(),
      )
    })
    return cancel
  }

  /** Called after a failed write. Returns an error if the data directory is gone or inaccessible. */
  poll(): CodedError | undefined {
    try {
      if (!this.isHeld(statSync(this.lock))) return this.gone()
      checkDataDirAccess(this.dataDir, { command: 'up' })
      return undefined
    } catch (cause) {
      if (isAbsent(cause)) return this.gone()
      return cause instanceof CodedError ? cause : undefined
    }
  }

  private isHeld({ dev, ino }: Stats): boolean {
    return dev === this.held.dev && ino === this.held.ino
  }

  private gone(): CodedError {
    return new CodedError('store.gone', { path: this.dataDir })
  }
}

const isAbsent = (cause: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes(systemErrorCode(cause))
