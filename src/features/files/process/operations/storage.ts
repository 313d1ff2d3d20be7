/** On any machine: the disk space that all roles use. */
import {
  type CleanUpRequest,
  type CleanUpSummary,
  hasFiles,
  type ListingRequest,
  type StoredFilesListing,
  sizeOnDisk,
} from '../copies/task-file-storage.ts'
import type { FilesParts } from '../parts.ts'

export const buildStorageOperations = ({ store, storage, collection }: FilesParts) => ({
  async listStoredFiles(request: ListingRequest): Promise<StoredFilesListing> {
    const listing = await storage.list(request)
    const stored = store.content.list()
    return {
      ...listing,
      results: listing.results.filter(hasFiles),
      displaced: { path: store.displaced.root, ...(await sizeOnDisk(store.displaced.root)) },
      stored: { files: stored.length, bytes: Math.round(stored.reduce((sum, { bytes }) => sum + bytes, 0)) },
    }
  },

  /** Deletes expired files, and evicts copies if space is short. */
  async cleanUp(request: CleanUpRequest): Promise<CleanUpSummary> {
    await collection.collectAllBut(request.executions)
    const cleaned = await storage.cleanUp(request)
    store.expireResults(request.clockSpans ?? [])
    // Stored results are evicted last, because unlike folder copies they cannot be uploaded again.
    const bytes = store.evict(cleaned.copies < request.copiesMin ? Number.POSITIVE_INFINITY : 0)
    return { ...cleaned, bytes: cleaned.bytes + bytes }
  },
})
