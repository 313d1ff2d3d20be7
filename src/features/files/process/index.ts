/**
 * Scans folders and transfers trees of files between machines. A separate process does the work, so that a large folder
 * delays no heartbeat. Two such processes talk over TLS with a key that their nodes have exchanged.
 *
 *   FilesClient ══ IPC ══ files-main ── FilesOperationRunner ══ TLS ══ files-main of another machine
 */
export { staysInsideFolder } from './disk.ts'
export { FilesClient } from './files-client.ts'
export {
  type CopySummary,
  type DatasetSummary,
  type FilesOpRequest,
  type FilesOpResult,
  type FileTreeDescriptor,
  type Progress,
  progressSchema,
  type ResultDownloadRequest,
  type ScanRequest,
  type ScanSummary,
  type ServedTreeAccess,
  type StoredFilesListing,
  type SyncedCopy,
  servedTreeAccessSchema,
  type TransferSource,
} from './operations.ts'
export { warnAboutExpiringFiles } from './store/displaced-files.ts'
export { helloForNewTree } from './transfer/wire.ts'
