/**
 * Scans folders and transfers trees of files between machines. A separate process does the work, so that a large folder
 * delays no heartbeat. Two such processes talk over TLS with a key that their nodes have exchanged.
 *
 *   FilesClient ── FilesProcess ══ IPC ══ files-main ── FilesWork ══ TLS ══ files-main of another machine
 */
export { staysIn, tryRead } from './disk.ts'
export { FilesClient } from './files-client.ts'
export {
  type Copied,
  type CopyRequest,
  type Filled,
  type FillRequest,
  type Held,
  type Home,
  type HomeRequest,
  type KeptList,
  type Progress,
  progressSchema,
  type Request,
  type ScanRequest,
  type ScanSummary,
  type Served,
  type Source,
  servedSchema,
  type Tree,
} from './operations.ts'
export type { GitState } from './transfer/wire.ts'
export { Turns } from './turns.ts'
