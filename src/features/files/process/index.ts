/**
 * Scans folders and transfers trees of files between machines. A separate process does the work, so that a large folder
 * delays no heartbeat. Two such processes talk over TLS with a key that their nodes have exchanged.
 *
 *   FilesClient ══ IPC ══ files-main ── operations/ ══ TLS ══ files-main of another machine
 */

export type { SyncedCopy } from './copies/fill.ts'
export type { StoredFilesListing } from './copies/task-file-storage.ts'
export type { WantedDataset } from './datasets/installed-datasets.ts'
export type { DatasetSummary } from './datasets/source.ts'
export { staysInsideFolder } from './disk.ts'
export { FilesClient } from './files-client.ts'
export type { FilesOpRequest, FilesOpResult } from './operation-runner.ts'
export type { ResultDownloadRequest } from './placing/download-request.ts'
export {
  type Progress,
  progressSchema,
  RUNNING_SAVE,
  type ServedTreeAccess,
  servedTreeAccessSchema,
  type TransferSource,
} from './protocol.ts'
export type { FileTreeDescriptor } from './served-trees.ts'
export { warnAboutExpiringFiles } from './store/displaced-files.ts'
export type { FolderScan, ScanSummary } from './store/snapshot-request.ts'
export type { CopySummary } from './transfer/copy.ts'
export { helloForNewTree } from './transfer/wire.ts'
