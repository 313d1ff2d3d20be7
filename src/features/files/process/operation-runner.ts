/**
 * Joins the tables in `operations/`, one for each role. An operation is a function from a request to a result, both of which must survive
 * JSON. The node imports only their types, so it loads none of their code (ADR 0141).
 */

import { present } from '../../../base/index.ts'
import { mapDiskError } from './disk.ts'
import { buildCopyOperations } from './operations/copies.ts'
import { buildDownloadOperations } from './operations/downloads.ts'
import { buildSnapshotOperations } from './operations/snapshots.ts'
import { buildStorageOperations } from './operations/storage.ts'
import { buildTransferOperations } from './operations/transfers.ts'
import { type FilesParts, openParts } from './parts.ts'
import type { FilesOperationContext } from './transfer/transfer.ts'

type Operation = (request: never, running: FilesOperationContext) => unknown

const buildOperations = (parts: FilesParts) => ({
  ...buildSnapshotOperations(parts),
  ...buildCopyOperations(parts),
  ...buildDownloadOperations(parts),
  ...buildTransferOperations(parts),
  ...buildStorageOperations(parts),
})

type Operations = ReturnType<typeof buildOperations>
export type OperationName = keyof Operations
export type FilesOpRequest<Name extends OperationName> = Parameters<Operations[Name]>[0]
export type FilesOpResult<Name extends OperationName> = Awaited<ReturnType<Operations[Name]>>

export class FilesOperationRunner {
  private readonly parts: FilesParts
  private readonly operations: Readonly<Record<string, Operation>>

  /** @param folder the `files` subfolder of the node's data directory. */
  constructor(folder: string) {
    this.parts = openParts(folder)
    this.operations = buildOperations(this.parts)
  }

  async execute(name: string, request: unknown, running: FilesOperationContext): Promise<unknown> {
    const operation = present(this.operations[name], `the operation ${name}`)
    try {
      // JSON has no `undefined`.
      return (await operation(request as never, running)) ?? null
    } catch (cause) {
      throw mapDiskError(cause, this.parts.root)
    }
  }

  /** @returns whether any results were deferred. */
  async placeDeferredResults(): Promise<boolean> {
    const { store, downloads } = this.parts
    const folders = store.deferred.listFolders()
    for (const folder of folders) await downloads.placeDeferred(folder)
    return folders.length > 0
  }
}
