/** Remembers the workers to which each folder was sent. They probably still have a copy. */

import { LIMITS, type PeerId } from '../../base/index.ts'
import { type TaskRecord, uploadedFolderOf, type Work } from '../../task/index.ts'

export class FolderLocations {
  private readonly listRecords: () => readonly TaskRecord[]
  private readonly byFolder = new Map<string, Set<PeerId>>()

  constructor(listRecords: () => readonly TaskRecord[]) {
    this.listRecords = listRecords
  }

  add(work: Work, peer: PeerId): void {
    this.find(work)?.add(peer)
  }

  find(work: Work): Set<PeerId> | undefined {
    const id = uploadedFolderOf(work)?.workspace
    if (id === undefined) return undefined
    const peers =
      this.byFolder.get(id) ??
      new Set(
        this.listRecords().flatMap((one) =>
          one.attempt?.started && uploadedFolderOf(one.work)?.workspace === id ? one.attempt.peer : [],
        ),
      )
    if (this.byFolder.size >= LIMITS.locatedFoldersMax) this.byFolder.clear()
    this.byFolder.set(id, peers)
    return peers
  }
}
