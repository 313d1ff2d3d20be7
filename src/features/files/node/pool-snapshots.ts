/** Handles the control call `snapshot`. All processes of a pool share one folder snapshot, so they see the same files (promise P12). */

import { CodedError, present } from '../../../base/index.ts'
import { formatPathsByCause } from '../core/index.ts'
import type { FilesClient } from '../process/index.ts'
import type { SnapshotRequest, SnapshotView } from '../spec.ts'
import type { SubmitterFiles } from './submitter-files.ts'

const CHANGED = 'the folder has changed since the first call of this pool, and only a new pool gets'
const LEFT_OUT = 'not uploaded unless `with_` names them'
const UNSAVED = 'the store has no space for the largest files, so do not change them while the pool runs'

export async function handleSnapshotRequest(
  home: SubmitterFiles,
  client: FilesClient,
  { does, request, untilUnixMs = Number.MAX_VALUE }: SnapshotRequest,
): Promise<SnapshotView> {
  const { folder } = request
  if (does === 'take' && folder !== undefined) {
    const taken = await home.scan({ ...request, attached: false, folder: { ...folder, snapshot: undefined } })
    const { leftOut = [], warnings = [], unsaved } = taken.sent ?? {}
    const ignored = leftOut.flatMap(({ path, because }) =>
      because === 'ignored' || because === 'leads_out' ? path : [],
    )
    return {
      id: present(taken.request.names, 'the id of a snapshot').taskId,
      warnings: [...warnings, ...formatPathsByCause({ [LEFT_OUT]: ignored }), ...(unsaved ? [UNSAVED] : [])],
    }
  }
  const id = folder?.snapshot
  if (id === undefined)
    throw new CodedError('input.invalid', {
      field: 'folder',
      got: '',
      accepts: 'a folder, with `snapshot` unless one is taken',
    })
  if (does === 'release') await client.call('forget', { task: id, only: 'snapshot' })
  const edits = does === 'compare' ? await client.call('edits', { task: id, untilUnixMs }) : []
  return { id, warnings: edits.map((path) => `${CHANGED}: ${path}`) }
}
