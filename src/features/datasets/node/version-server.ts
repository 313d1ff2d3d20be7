/** On the worker: tells other machines which states it has, and serves them to the workers of a task. */

import { CodedError, type PeerId, parsePeerId } from '../../../base/index.ts'
import { buildPeerContext, findOutboundAccessError, type Host } from '../../../node/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import type { FilesService } from '../../files/index.ts'
import { CONFIRM_DATASET, LIST_VERSIONS, SERVE_VERSION } from './messages.ts'
import { ANSWER_MS_MAX } from './source.ts'
import { type DatasetStore, deriveKey } from './store.ts'
import type { DatasetVersions } from './versions.ts'

export function serveVersions(
  host: Host,
  files: () => FilesService,
  store: DatasetStore,
  versions: DatasetVersions,
): void {
  const { rpc, rights } = host.node
  const context = buildPeerContext(host)
  rpc.handle(LIST_VERSIONS, async ({ source, path }) => {
    const key = deriveKey(source, path)
    return {
      versions: store
        .listComplete(key)
        .map(({ summary: { state }, checkedUnixMs }) => ({ state, checkedUnixMs })),
      isFetching: versions.isFetching(key),
    }
  })
  rpc.handle(SERVE_VERSION, async ({ source, path, state, copy, task, submitter }, worker) => {
    const user = parsePeerId(submitter)
    const findError = (isOpen: boolean): CodedError | undefined =>
      (user === source ? undefined : rights.refusal(user, ADMIN)) ??
      findOutboundAccessError(context, 'files', worker, isOpen)
    const refusal = findError(false)
    if (refusal !== undefined) throw refusal
    await rpc.request(user, CONFIRM_DATASET, { path, task, worker, source }, ANSWER_MS_MAX)
    const version = store.find(deriveKey(source, path), state)
    if (version === undefined || !(await versions.isIntact(version)))
      throw new CodedError('dataset.state_gone', { name: path, source: rpc.nameOf(source as PeerId), state })
    return await files().paths.serve(
      worker,
      { kind: 'path', path: version.folder, copy },
      { findError, describe: (real) => ({ kind: 'version', path: real, reader: `${worker} ${copy}` }) },
    )
  })
}
