/** On a worker: the copy in which a command runs, from its upload to the deletion of its results. */
import { keepDiskReserve, releaseDiskReserveIfFull } from '../../../../os/index.ts'
import type { CollectRequest } from '../copies/collection.ts'
import { recordRefs } from '../copies/commits.ts'
import type { FillRequest } from '../copies/worker-copies.ts'
import { showDatasets, type WantedDataset } from '../datasets/installed-datasets.ts'
import { findWrittenFile, unwatchVersion, watchVersion } from '../datasets/written-files.ts'
import type { FilesParts } from '../parts.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'

type ShowRequest = {
  readonly execution: string
  readonly datasets: readonly WantedDataset[]
  readonly isServer: boolean
}

export function buildCopyOperations(parts: FilesParts) {
  const { root, copies, workerCopies, prefetched, collection, copyTrees, outgoing, storage } = parts
  return {
    prefetch: prefetched.fetch.bind(prefetched),
    reserveCopy: copies.reserve.bind(copies),
    takeCopy: workerCopies.take.bind(workerCopies),
    async fill(request: FillRequest, running: FilesOperationContext) {
      const filled = await workerCopies.fill(
        request,
        running,
        prefetched.open(request.prefetched, request.name),
      )
      keepDiskReserve(root)
      return filled
    },
    showDatasets: ({ execution, datasets, isServer }: ShowRequest) =>
      showDatasets(copies.get(execution), datasets, isServer, copies.listOfFolder(copies.get(execution))),
    watchVersion: ({ version }: { version: string }) => watchVersion(version),
    unwatchVersion: ({ version }: { version: string }) => unwatchVersion(version),
    findWrittenFile: async ({ version }: { version: string }) => ({ path: await findWrittenFile(version) }),
    shareCopy: workerCopies.share.bind(workerCopies),
    reenterCopy: workerCopies.reenter.bind(workerCopies),
    restoreCheckpoints: workerCopies.restore.bind(workerCopies),
    restoreRecentCheckpoints: workerCopies.restoreRecent.bind(workerCopies),
    startCopy: workerCopies.start.bind(workerCopies),
    releaseCopy: (request: { readonly execution: string }) =>
      workerCopies.release(request).finally(() => outgoing.forget(request.execution)),
    recordRefs: ({ execution }: { execution: string }) => recordRefs(copies.get(execution), execution),
    saveCheckpoints: workerCopies.saveCheckpoints.bind(workerCopies),
    listMadeFiles: copyTrees.listMade.bind(copyTrees),
    locatePath: copyTrees.locate.bind(copyTrees),
    collect(request: CollectRequest) {
      releaseDiskReserveIfFull(root)
      return collection.collect(request).finally(() => outgoing.forget(request.execution))
    },
    acknowledgeResults: workerCopies.acknowledge.bind(workerCopies),
    deleteResults: storage.deleteResults.bind(storage),
    deleteServerCopy: storage.deleteServerCopy.bind(storage),
  }
}
