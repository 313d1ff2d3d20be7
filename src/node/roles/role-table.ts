/**
 * The roles that may send each message of the core protocols (ADR 0049). The tables are keyed by the message types, so a new message
 * without a row does not compile. Control calls, peer requests and streams name their roles where they are declared. `role-checker.ts` enforces
 * all of them.
 *
 * A worker only runs commands for other machines. A submitter submits commands and reads their output and results, but runs none. An
 * admin may do everything.
 */
import type { ClientCommand } from '../../authority/index.ts'
import type { Role } from '../../base/index.ts'
import type { RouteName } from '../../contract/index.ts'
import type { OrderField } from '../../membership/index.ts'
import type { Protocol } from '../../net/index.ts'
import type { TaskMessage } from '../../task/index.ts'

export type Roles = readonly Role[]

export const ALL: Roles = ['admin', 'worker', 'submitter']
export const ADMIN: Roles = ['admin']
/** The roles that run commands. */
export const EXECUTING_ROLES: Roles = ['admin', 'worker']
/** The roles that submit commands. */
export const SUBMITTING_ROLES: Roles = ['admin', 'submitter']

/** The roles that may use each peer protocol. `raft` and `snapshot` are for admins, because only admins replicate the authority's log. */
const protocol = {
  raft: ADMIN,
  snapshot: ADMIN,
  rpc: ALL,
  task: ALL,
  membership: ALL,
} as const satisfies Record<Protocol, Roles>

const gossip = {
  /** The topic for node records and admin orders. Open to all roles, because these carry their issuer's signature. */
  members: ALL,
} as const satisfies Record<string, Roles>

/** The roles that may send each type of task message. */
const task = {
  remote_task_envelope: SUBMITTING_ROLES,
  remote_task_renewed: SUBMITTING_ROLES,
  remote_task_output_ack: SUBMITTING_ROLES,
  remote_task_input: SUBMITTING_ROLES,
  remote_task_keys: SUBMITTING_ROLES,
  remote_task_window: SUBMITTING_ROLES,
  remote_task_result_ack: SUBMITTING_ROLES,
  remote_task_cancel: SUBMITTING_ROLES,
  remote_task_bind: SUBMITTING_ROLES,
  remote_task_ack: EXECUTING_ROLES,
  remote_task_started: EXECUTING_ROLES,
  remote_task_renew: EXECUTING_ROLES,
  remote_task_output: EXECUTING_ROLES,
  remote_task_input_read: EXECUTING_ROLES,
  remote_task_files: EXECUTING_ROLES,
  remote_task_result: EXECUTING_ROLES,
} as const satisfies Record<TaskMessage['type'], Roles>

/** The roles that may propose each command to the authority's log. The state machine separately checks who holds a lease. */
const command = {
  'session.open': ALL,
  'lease.grant': SUBMITTING_ROLES,
  'lease.renew': ALL,
  'lease.release': ALL,
  'lease.revoke': ADMIN,
  'invite.create': ADMIN,
  'roster.admit': ADMIN,
  'legacy.join': ADMIN,
  'legacy.beat': ADMIN,
  'legacy.leave': ADMIN,
  'legacy.degrade': ADMIN,
  'mail.deliver': ADMIN,
  'mail.claim': ADMIN,
  'mail.renew': ADMIN,
  'mail.acknowledge': ADMIN,
  'exec.grant': ADMIN,
  'exec.renew': ADMIN,
  'exec.release': ADMIN,
  'once.use': ADMIN,
  'schedule.put': ADMIN,
  'schedule.remove': ADMIN,
  'schedule.pause': ADMIN,
  'schedule.run': ADMIN,
  'schedule.cancel': ADMIN,
  /** Only for a scheduled run that the leader has assigned to the sender. */
  'schedule.lease': EXECUTING_ROLES,
} as const satisfies Record<ClientCommand['type'], Roles>

/** The roles that may issue each admin order. `own …` is an order about the issuer itself, which is how a machine leaves the mesh. */
const order = {
  quarantine: ADMIN,
  maintenance: ADMIN,
  retire: ADMIN,
  expel: ADMIN,
  freeze: ADMIN,
  'own quarantine': ADMIN,
  'own maintenance': ADMIN,
  'own freeze': ADMIN,
  'own retire': ALL,
  'own expel': ALL,
} as const satisfies Record<OrderField | `own ${OrderField}`, Roles>

/** The roles that a machine must have to serve each HTTP route. Legacy routes need the replicated state, which only admins have. */
const route = {
  'GET /health': ALL,
  'GET /openapi.json': ALL,
  'GET /metrics': ALL,
  'GET /metrics/targets': ALL,
  'POST /v1/populi/enrol': ADMIN,
  'POST /v1/populi/words': ADMIN,
  'POST /v1/populi/words/proof': ADMIN,
  'GET /v1/populi/nodes': ADMIN,
  'POST /v1/populi/join': ADMIN,
  'POST /v1/populi/heartbeat': ADMIN,
  'POST /v1/populi/leave': ADMIN,
  'POST /v1/populi/bootstrap/exchange': ADMIN,
  'POST /v1/populi/a2a/deliver': ADMIN,
  'POST /v1/populi/a2a/inbox': ADMIN,
  'POST /v1/populi/a2a/ack': ADMIN,
  'POST /v1/populi/a2a/lease-renew': ADMIN,
  'POST /v1/populi/exec/lease/grant': ADMIN,
  'POST /v1/populi/exec/lease/renew': ADMIN,
  'POST /v1/populi/exec/lease/release': ADMIN,
  'GET /v1/populi/exec/leases': ADMIN,
  'POST /v1/populi/admin/quarantine': ADMIN,
  'POST /v1/populi/admin/maintenance': ADMIN,
  'POST /v1/populi/admin/exec-lease/revoke': ADMIN,
  'GET /v1/populi/queue/stats': ADMIN,
} as const satisfies Record<RouteName, Roles>

export const ROLE_TABLE = { protocol, gossip, task, command, order, route }
