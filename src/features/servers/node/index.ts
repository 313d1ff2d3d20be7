import { join } from 'node:path'
import { keepsCopy, serverKeyOf, tryOrUndefined } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { buildTaskView, type FeatureParts, type Host } from '../../../node/index.ts'
import { DownServers } from './down-servers.ts'
import { ServerKeys } from './server-key.ts'

const CHECK_MS = 5000
const RECORD_NAMES_MS = 60_000

export function create(host: Host): FeatureParts {
  const down = new DownServers(host)
  const keys = new ServerKeys({
    path: join(host.dataDir, 'servers.json'),
    self: host.identity,
    existing: (typed) => host.core.existing(typed),
    listTasks: () => [
      ...host.node.submitter
        .records()
        .filter(({ demand, typedOn }) => serverKeyOf(demand.resources) && typedOn === undefined)
        .map(buildTaskView),
      ...(host.hooks
        .one('handedTasks')?.()
        .filter(({ server }) => server) ?? []),
    ],
  })
  // After a failed write, the journal still has the tasks for the next try.
  const recordNames = (): void => void tryOrUndefined(() => keys.recordNames())
  return {
    handlers: {},
    completeRequest: async (request) => (keepsData(host, request) ? keys.assign(request) : request),
    ready: () => {
      recordNames()
      host.onStop(host.scheduler.every(RECORD_NAMES_MS, recordNames))
      host.onStop(down.start(CHECK_MS))
    },
    recordFields: () => down.recordFields,
    problems: () => down.problems,
  }
}

function keepsData({ node, core, registry }: Host, { demand, on = '' }: RunRequest): boolean {
  if (!keepsCopy(demand?.resources) || node.rights.role !== 'admin') return false
  return registry.peerOf(core.existing(on)) !== undefined
}
