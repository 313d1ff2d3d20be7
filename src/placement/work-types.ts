/**
 * Which kind of work may be sent over which kind of connection. `npm run rewrite` writes `docs/reference/work-types.md` from these tables, and
 * `eligibility.ts` applies them.
 */
import type { Reason, WorkType } from '../base/index.ts'

/** Kinds of connections to a node. */
export const CONNECTION_KINDS = {
  local: 'the node where the task was submitted',
  lan: 'the same machine or your own local network',
  overlay: 'over networks of others: WireGuard, Tailscale, the internet or a relay',
  cloud: 'a rented machine (`node.provider`), over any connection',
} as const
export type ConnectionKind = keyof typeof CONNECTION_KINDS

/** Defines each rule used in `WORK_TYPE_MATRIX`: its description, and the reason reported if a node fails it. All remote rules require lease gating. */
export const WORK_TYPE_RULES = {
  allowed: { means: 'may run there, with or without the lease authority', otherwise: undefined },
  lease_gated: { means: 'may run there under a lease', otherwise: undefined },
  gated: {
    means: 'may run there under a lease if `placement.openGates` is on',
    otherwise: 'work_type_gated',
  },
  pilot: {
    means:
      'may run there under a lease if the node was requested by name, or for `collectives` with `--machines`',
    otherwise: 'work_type_by_name_only',
  },
  out_of_scope: { means: 'may not run there', otherwise: 'work_type_out_of_scope' },
} as const satisfies Record<string, { readonly means: string; readonly otherwise: Reason | undefined }>
type Rule = keyof typeof WORK_TYPE_RULES

/**
 * Training over an overlay is gated, because it transfers more data than its owner may expect and its lease depends on a third-party
 * network. Collectives may not use an overlay, because they are as slow as their slowest connection.
 */
export const WORK_TYPE_MATRIX: Readonly<Record<WorkType, Readonly<Record<ConnectionKind, Rule>>>> = {
  agent: { local: 'allowed', lan: 'lease_gated', overlay: 'lease_gated', cloud: 'pilot' },
  inference: { local: 'allowed', lan: 'lease_gated', overlay: 'lease_gated', cloud: 'pilot' },
  training: { local: 'allowed', lan: 'lease_gated', overlay: 'gated', cloud: 'pilot' },
  collectives: { local: 'allowed', lan: 'pilot', overlay: 'out_of_scope', cloud: 'out_of_scope' },
}

export function isWorkTypeAllowed(
  workType: WorkType,
  surface: ConnectionKind,
  { gatesOpen, isNamed }: { readonly gatesOpen: boolean; readonly isNamed: boolean },
): boolean {
  const rule = WORK_TYPE_MATRIX[workType][surface]
  return rule === 'gated' ? gatesOpen : rule === 'pilot' ? isNamed : rule !== 'out_of_scope'
}
