/** Legacy HTTP handlers for listing nodes, and for join, heartbeat and leave. */
import type { Clock } from '../base/index.ts'
import { LEGACY_ROUTES, ROUTE_ERROR_RESPONSES, type ValueOfShape } from '../contract/index.ts'
import { toLegacyJson } from './json-writer.ts'
import type { LegacyHandlers } from './legacy-endpoint.ts'
import type { LegacyMesh, LegacyNodeRecord } from './legacy-mesh.ts'
import { Refused } from './reply.ts'

const record = LEGACY_ROUTES.join.answer

export interface RegistryOptions {
  /** The exact `scope_id` that a node must send to register. `undefined` accepts any. */
  readonly scopeId: string | undefined
  /** Nodes that have not been seen for longer than this are not listed; 0 lists all. */
  readonly staleAfterMs: number
}

export function createNodeRegistryHandlers(
  mesh: LegacyMesh,
  { scopeId, staleAfterMs }: RegistryOptions,
  clock: Clock,
): Pick<LegacyHandlers, 'nodes' | 'join' | 'heartbeat' | 'leave' | 'queueStats'> {
  /** Checks the scope of a record that a node has sent, and strips its `quarantined` flag, which only admins may set. */
  const registration = (said: ValueOfShape<typeof record>): LegacyNodeRecord => {
    if (scopeId !== undefined && said.scope_id !== scopeId)
      throw new Refused(ROUTE_ERROR_RESPONSES.registration.otherScope)
    const { quarantined: _, ...rest } = said
    return rest
  }
  return {
    nodes: async () => {
      const [nodes, stats] = await Promise.all([mesh.nodes(), mesh.queueStats()])
      const written = nodes.map((node) => toLegacyJson(record, node))
      const oldest = staleAfterMs > 0 ? clock.wall() - staleAfterMs : 0
      return {
        schema_version: 1,
        nodes: written.filter((node) => node.last_seen_unix_ms >= oldest),
        queue_depth: stats.count,
      }
    },
    join: async (said) => toLegacyJson(record, await mesh.join(registration(said))),
    heartbeat: async (said) => toLegacyJson(record, await mesh.heartbeat(registration(said))),
    leave: async ({ id }) => {
      if (!(await mesh.leave(id))) throw new Refused(ROUTE_ERROR_RESPONSES.leave.unknown)
    },
    queueStats: async () => {
      const { count, byKind, byPriority } = await mesh.queueStats()
      return { pending_count: count, pending_by_kind: byKind, pending_by_priority: byPriority }
    },
  }
}
