import type { FeatureParts, Host } from '../../../node/index.ts'
import { DownServers } from './down-servers.ts'
import { withServerKey } from './server-key.ts'

const CHECK_MS = 5000

export function create(host: Host): FeatureParts {
  const down = new DownServers(host)
  return {
    handlers: {},
    prepare: async (request) => withServerKey(host, request),
    ready: () => host.onStop(down.start(CHECK_MS)),
    recordFields: () => down.recordFields,
    problems: () => down.problems,
  }
}
