/** Legacy HTTP handlers for execution leases, quarantine and maintenance. */
import { type Clock, LIMITS, type UnixMs, unixMs } from '../base/index.ts'
import { ROUTE_ERROR_RESPONSES } from '../contract/index.ts'
import type { LegacyHandlers } from './legacy-endpoint.ts'
import type { ExecLease, LegacyMesh } from './legacy-mesh.ts'
import { Refused } from './reply.ts'
import { requireText } from './trimmed.ts'

type Names = 'grant' | 'renew' | 'release' | 'leases' | 'revoke' | 'quarantine' | 'maintenance'

/** The cap on `maintenance_for_ms`: one week. */
const MAINTENANCE_FOR_MS_MAX = 604_800_000

export function createLeaseHandlers(mesh: LegacyMesh, clock: Clock): Pick<LegacyHandlers, Names> {
  return {
    grant: async (request) => {
      const { scopeKeyBlank, scopeKeyLong, claimerBlank } = ROUTE_ERROR_RESPONSES.grant
      const scopeKey = requireText(request.scope_key, scopeKeyBlank)
      if (Buffer.byteLength(scopeKey) > LIMITS.scopeKeyBytesMax) throw new Refused(scopeKeyLong)
      return rowOf(await mesh.grant(scopeKey, requireText(request.claimer_node_id, claimerBlank)))
    },
    renew: async (request) => {
      const { leaseBlank, claimerBlank } = ROUTE_ERROR_RESPONSES.renew
      const leaseId = requireText(request.lease_id, leaseBlank)
      await mesh.renew(leaseId, requireText(request.claimer_node_id, claimerBlank))
    },
    release: async (request) => {
      const { leaseBlank, claimerBlank } = ROUTE_ERROR_RESPONSES.release
      const leaseId = requireText(request.lease_id, leaseBlank)
      await mesh.release(leaseId, requireText(request.claimer_node_id, claimerBlank))
    },
    leases: async () => ({ leases: (await mesh.leases()).map(rowOf) }),
    revoke: async ({ lease_id }) =>
      mesh.revoke(requireText(lease_id, ROUTE_ERROR_RESPONSES.revoke.leaseBlank)),
    quarantine: async ({ node_id, quarantined }) =>
      mesh.quarantine(requireText(node_id, ROUTE_ERROR_RESPONSES.order.nodeBlank), quarantined),
    maintenance: async ({ node_id, maintenance: on, maintenance_until_unix_ms, maintenance_for_ms }) => {
      const nodeId = requireText(node_id, ROUTE_ERROR_RESPONSES.order.nodeBlank)
      const until = on ? endOf(clock.wall(), maintenance_until_unix_ms, maintenance_for_ms) : undefined
      await mesh.maintenance(nodeId, on, until)
    },
  }
}

/** When maintenance ends: at `untilUnixMs` if that is in the future, otherwise after `forMs`. `undefined` means no end. */
function endOf(now: UnixMs, untilUnixMs = 0, forMs = 0): UnixMs | undefined {
  if (untilUnixMs > now) return unixMs(untilUnixMs)
  return forMs > 0 ? unixMs(now + Math.min(forMs, MAINTENANCE_FOR_MS_MAX)) : undefined
}

/** Converts a lease to its legacy JSON form, with the field order that the API contract specifies. */
const rowOf = ({ leaseId, scopeKey, holderNodeId, expiresUnixMs }: ExecLease) => ({
  lease_id: String(leaseId),
  scope_key: scopeKey,
  holder_node_id: holderNodeId,
  expires_unix_ms: expiresUnixMs,
})
