import type { FeatureParts, Host } from '../../../node/index.ts'
import type { DASHBOARD_CALLS } from '../spec.ts'
import { Dashboard } from './dashboard.ts'

export function create(host: Host): FeatureParts<typeof DASHBOARD_CALLS> {
  const dashboard = new Dashboard({ ...host, rights: host.node.rights })
  return {
    handlers: {
      pageLink: (request) => dashboard.link(request),
      browsers: (request) => dashboard.signedIn(request),
    },
    ready: async () => {
      await dashboard.start()
      host.onStop(() => dashboard.stop())
    },
  }
}
