/** Audits the requests that change the mesh's nodes or their permissions. Heartbeats, messages and a client's own leases are routine, and are not recorded. */
import { toCodedError } from '../base/index.ts'
import type { EndpointRequest } from './endpoint.ts'
import type { EnrolHandler } from './enrol-endpoint.ts'
import type { LegacyHandlers } from './legacy-endpoint.ts'
import { Refused } from './reply.ts'

export interface HttpAudit {
  record(
    change: { who: string; action: string; subject: string; isFrequent: boolean },
    failure?: string,
  ): void
}

/** The actions that the audit log treats as frequent, like all failures, so that a looping client or a token guesser cannot evict rare entries. */
const FREQUENT: ReadonlySet<string> = new Set(['client.join', 'client.leave'])

async function recorded<Answer>(
  audit: HttpAudit,
  address: string,
  [action, subject]: readonly [string, string],
  handle: () => Promise<Answer>,
): Promise<Answer> {
  const change = { who: `http ${address}`, action, subject }
  try {
    const answer = await handle()
    audit.record({ ...change, isFrequent: FREQUENT.has(action) })
    return answer
  } catch (thrown) {
    const failure = thrown instanceof Refused ? `http.${thrown.reply.status}` : toCodedError(thrown).code
    audit.record({ ...change, isFrequent: true }, failure)
    throw thrown
  }
}

export const withEnrolAudit =
  (enrol: EnrolHandler, audit: HttpAudit): EnrolHandler =>
  (request, from) =>
    recorded(audit, from, ['node.join', request.nodeId], () => enrol(request, from))

export function withLegacyAudit(handlers: LegacyHandlers, audit: HttpAudit): LegacyHandlers {
  const change =
    <Request, Answer>(
      handler: (request: Request, call: EndpointRequest) => Promise<Answer>,
      describe: (request: Request) => readonly [action: string, subject: string],
    ) =>
    (request: Request, call: EndpointRequest): Promise<Answer> =>
      recorded(audit, call.remoteAddress, describe(request), () => handler(request, call))
  return {
    ...handlers,
    join: change(handlers.join, ({ id }) => ['client.join', id]),
    leave: change(handlers.leave, ({ id }) => ['client.leave', id]),
    bootstrap: change(handlers.bootstrap, () => ['token.exchange', '']),
    revoke: change(handlers.revoke, ({ lease_id }) => ['lease.revoke', lease_id]),
    quarantine: change(handlers.quarantine, ({ node_id, quarantined }) => [
      quarantined ? 'node.quarantine' : 'node.quarantine_off',
      node_id,
    ]),
    maintenance: change(handlers.maintenance, ({ node_id, maintenance }) => [
      maintenance ? 'node.maintenance' : 'node.maintenance_off',
      node_id,
    ]),
  }
}
