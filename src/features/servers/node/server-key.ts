import { createHash, randomUUID } from 'node:crypto'
import { isServer, serverKeyOf } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { buildTaskView, type Host } from '../../../node/index.ts'

/** The tag and digest of an image, which an update changes. */
const IMAGE_VERSION = /(:[^/@]*)?(@.*)?$/

/**
 * Gives a new server its key, which stands for its machine, its folder or else its image, and its name or else its command. So the same
 * `submit` finds the data again without any record of the earlier task. A retry has its key already.
 */
export function withServerKey(
  { node, identity, core, registry, hooks }: Host,
  request: RunRequest,
): RunRequest {
  const { demand = {}, name, argv, env, folder, on = '' } = request
  const { resources } = demand
  if (!isServer(resources) || serverKeyOf(resources) !== undefined || node.rights.role !== 'admin')
    return request
  const worker = registry.peerOf(core.existing(on))
  if (worker === undefined || node.features.lacks(worker, 'option:server')) return request
  const source = folder?.path ?? resources?.image?.replace(IMAGE_VERSION, '')
  const usual = hash([identity.peerId, core.existing(on), source, name ?? [argv, env, folder?.inside]])
  const tasks = [
    ...node.submitter.unfinished().map(({ task }) => buildTaskView(task.record)),
    ...(hooks.one('handedTasks')?.() ?? []),
  ]
  // A second server beside the first has data of its own.
  const isTaken = tasks.some(({ server, endedUnixMs }) => server === usual && endedUnixMs === undefined)
  const extra = { ...resources?.extra, server: isTaken ? hash([randomUUID()]) : usual }
  return { ...request, demand: { ...demand, resources: { ...resources, extra } } }
}

const hash = (parts: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 32)
