/** On any machine: serves trees, and fetches those that belong to no task: `populi cp`, models and data sets. */
import { DatasetCopies } from '../datasets/dataset-copies.ts'
import { inspectDataset } from '../datasets/source.ts'
import type { FilesParts } from '../parts.ts'
import { ServedTrees } from '../served-trees.ts'
import { type CopyRequest, copyTree, locateCopyRecords } from '../transfer/copy.ts'
import { HttpFileRelays } from '../transfer/relays.ts'
import { shortenIdleTimeoutForHost } from '../transfer/secure-channel.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'

export function buildTransferOperations(parts: FilesParts) {
  const { root, server } = parts
  const [trees, relays, datasets] = [new ServedTrees(parts), new HttpFileRelays(), new DatasetCopies()]
  return {
    listenOn: server.listenOn.bind(server),
    shortenTimeout: shortenIdleTimeoutForHost,
    serve: trees.serve.bind(trees),
    /** The hello and its reply are in base64. */
    answerHello: ({ id, hello }: { id: string; hello: string }) =>
      server.open(id, Buffer.from(hello, 'base64'))?.toString('base64') ?? null,
    stopServing: trees.stopServing.bind(trees),
    copy: async (request: CopyRequest, running: FilesOperationContext) =>
      (await copyTree({ ...request, records: locateCopyRecords(root, request.to) }, running)).copied,
    relay: relays.relay.bind(relays),
    endRelay: relays.end.bind(relays),
    inspectDataset,
    checkDataset: ({ version }: { version: string }) => datasets.check(version),
    syncDataset: datasets.sync.bind(datasets),
  }
}
