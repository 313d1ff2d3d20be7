import { join } from 'node:path'
import { tryOrUndefined } from '../../../base/index.ts'
import { makeFolderSync } from '../../../os/index.ts'
import { ResultCollection } from './copies/collection.ts'
import { CopyBaselines } from './copies/copy-baselines.ts'
import { CopyTrees } from './copies/copy-trees.ts'
import { FolderCopies } from './copies/folder-copies.ts'
import { HeldResults } from './copies/held-results.ts'
import { OutgoingCheckpoints } from './copies/outgoing-checkpoints.ts'
import { PrefetchedFiles } from './copies/prefetched-files.ts'
import { RecentResults } from './copies/recent-results.ts'
import { TaskFileStorage } from './copies/task-file-storage.ts'
import { WorkerCopies } from './copies/worker-copies.ts'
import { Downloads } from './placing/downloads.ts'
import { Checkpoints } from './store/checkpoints.ts'
import { FolderSnapshotStore } from './store/store.ts'
import { TaskFolders } from './store/task-folder.ts'
import { TreeServer } from './transfer/tree-server.ts'

export type FilesParts = ReturnType<typeof openParts>

/** The objects that the roles of the files process share. @param root the `files` subfolder of the node's data directory. */
export function openParts(root: string) {
  // On a full disk, the first write reports the error.
  tryOrUndefined(() => makeFolderSync(root))
  const store = new FolderSnapshotStore(root)
  const folders = new TaskFolders(store)
  const checkpoints = new Checkpoints(join(root, 'checkpoints'), folders)
  const copies = new FolderCopies(join(root, 'workspaces'))
  const baselines = new CopyBaselines(root)
  const held = new HeldResults(join(root, 'held'))
  const recent = new RecentResults()
  const prefetched = new PrefetchedFiles(join(root, 'prefetched'), copies, baselines, held)
  return {
    root,
    store,
    folders,
    checkpoints,
    copies,
    prefetched,
    workerCopies: new WorkerCopies(copies, baselines, held, recent),
    collection: new ResultCollection(copies, baselines, held, recent),
    copyTrees: new CopyTrees(copies, baselines, held),
    outgoing: new OutgoingCheckpoints(root, copies, baselines),
    storage: new TaskFileStorage(root, copies, held, prefetched),
    downloads: new Downloads(store, folders, checkpoints, held),
    server: new TreeServer(),
  }
}
