/**
 * What each role may do: for everything that one machine can ask of another, and for everything that a person or program can ask of the node on its
 * own machine, the roles that may ask it (ADR 0049). `rights.ts` enforces the table. The types of its rows come from the code, so a new message without
 * a row does not compile.
 *
 * A worker runs commands for the others and nothing else. A submitter gives commands, reads their output and results, and runs none. An admin may do
 * everything.
 */
import type { ClientCommand } from '../../authority/index.ts'
import type { Role } from '../../base/index.ts'
import type { RouteName } from '../../contract/index.ts'
import type { OrderField } from '../../membership/index.ts'
import type { Protocol } from '../../net/index.ts'
import type { TaskMessage } from '../../task/index.ts'

type Roles = readonly Role[]

const ALL: Roles = ['admin', 'worker', 'submitter']
const ADMIN: Roles = ['admin']
/** The roles that run commands. */
const RUNS: Roles = ['admin', 'worker']
/** The roles that give commands. */
const GIVES: Roles = ['admin', 'submitter']

/** Long-lived streams of messages between two nodes. Only admins keep the authority's log. */
const protocol = {
  raft: ADMIN,
  snapshot: ADMIN,
  rpc: ALL,
  task: ALL,
  membership: ALL,
} as const satisfies Record<Protocol, Roles>

const gossip = {
  /** Records of machines, and admin orders, which have the signature of their issuer. */
  members: ALL,
} as const satisfies Record<string, Roles>

const stream = {
  /** One connection to a forwarded port. */
  forward: GIVES,
  /** Files that the other node serves for this one. */
  files: ALL,
  /** Requests for the models that the other node shares. */
  models: GIVES,
} as const satisfies Record<string, Roles>

/** Requests between two nodes. */
const request = {
  'absence.leave': ADMIN,
  'absence.observe': ADMIN,
  'absence.verdict': ADMIN,
  'absence.where': ADMIN,
  'artifacts.fetch': GIVES,
  'artifacts.put': RUNS,
  'authority.read': ADMIN,
  'authority.rejoin': ALL,
  'authority.request': ALL,
  'authority.round_trips': ADMIN,
  'authority.view': ALL,
  'doctor.call_back': ALL,
  'doctor.machine': ADMIN,
  'files.checkpoints': GIVES,
  'files.copy': ADMIN,
  'files.end_copy': ADMIN,
  'files.kept': ADMIN,
  'files.locate': ADMIN,
  'files.release': ALL,
  'files.serve': ALL,
  'fleet.needs': ADMIN,
  'forward.close': GIVES,
  'forward.closed': RUNS,
  'forward.open': GIVES,
  'group.lead': GIVES,
  'group.watch': RUNS,
  'identity.root-key': ADMIN,
  'metrics.read': ADMIN,
  'models.clear': GIVES,
  'models.list': GIVES,
  'orders.compare': ALL,
  'orders.fetch': ALL,
  'orders.tell': ALL,
  /** Names of tasks are not for a rented worker. */
  'overview.part': GIVES,
  'raft.introduce': ALL,
  'raft.name': ALL,
  'reactions.claim': GIVES,
  'reactions.event': ALL,
  'reactions.mute': ADMIN,
  'roster.list': ALL,
  'roster.tell': ADMIN,
  'schedules.keep': ADMIN,
  'schedules.output': ADMIN,
  'schedules.own': ADMIN,
  'schedules.run': ADMIN,
  'tasks.cancel': ADMIN,
  'switch.order': ADMIN,
  'takeover.begin': ADMIN,
  'takeover.is_new': ADMIN,
  'takeover.look': ADMIN,
  'worker.clock': ALL,
  'worker.tasks': GIVES,
} as const satisfies Record<string, Roles>

/** What `files.serve` and `files.release` ask for. */
const tree = {
  /** The folder and the checkpoints that the worker of a task needs. */
  sent: RUNS,
  checkpoints: RUNS,
  /** The results and checkpoints of a task, for its submitter. */
  held: GIVES,
  checkpoint: GIVES,
  made: GIVES,
  complete: GIVES,
  /** Any file, for `populi cp`. */
  path: ADMIN,
  /** A file that the user of the asked machine is copying to the asking one. */
  'given path': ALL,
} as const satisfies Record<string, Roles>

/** Messages about one task. */
const task = {
  remote_task_envelope: GIVES,
  remote_task_renewed: GIVES,
  remote_task_output_ack: GIVES,
  remote_task_input: GIVES,
  remote_task_keys: GIVES,
  remote_task_window: GIVES,
  remote_task_result_ack: GIVES,
  remote_task_cancel: GIVES,
  remote_task_bind: GIVES,
  remote_task_ack: RUNS,
  remote_task_started: RUNS,
  remote_task_renew: RUNS,
  remote_task_output: RUNS,
  remote_task_input_read: RUNS,
  remote_task_files: RUNS,
  remote_task_result: RUNS,
} as const satisfies Record<TaskMessage['type'], Roles>

/** Commands of the authority's log. The state machine checks who holds a lease. */
const command = {
  'session.open': ALL,
  'lease.grant': GIVES,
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
  /** Only for the run that the leader has given to the machine. */
  'schedule.lease': RUNS,
} as const satisfies Record<ClientCommand['type'], Roles>

/** Admin orders, by their issuer. `own …`: about the machine that gives the order, which leaves the mesh with it. */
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

/** Calls of the command line, over the socket of the node on the same machine. */
const control = {
  'GET /v1/status': ALL,
  'GET /v1/nodes': ALL,
  'GET /v1/leases': ALL,
  'GET /v1/gpus': ALL,
  'GET /v1/overview': ALL,
  /** Each call of the page needs the role of the call here that does the same. */
  'POST /v1/page/links': ALL,
  'POST /v1/page/browsers': ALL,
  'GET /v1/orders': ALL,
  'GET /v1/tasks': ALL,
  'GET /v1/tasks/:id': GIVES,
  'GET /v1/tasks/:id/explanation': GIVES,
  'POST /v1/plan': GIVES,
  'POST /v1/tasks': GIVES,
  'POST /v1/tasks/:id/cancel': GIVES,
  'POST /v1/tasks/:id/retry': GIVES,
  'POST /v1/tasks/:id/input': GIVES,
  'POST /v1/tasks/:id/keys': GIVES,
  'POST /v1/tasks/:id/window': GIVES,
  'POST /v1/tasks/:id/leave': GIVES,
  'POST /v1/tasks/:id/artifacts': GIVES,
  'POST /v1/tasks/:id/files': GIVES,
  'POST /v1/tasks/:id/logs': GIVES,
  'POST /v1/tasks/:id/wait': GIVES,
  'POST /v1/run': GIVES,
  'POST /v1/forward': GIVES,
  'POST /v1/copy': ADMIN,
  'POST /v1/files': ALL,
  /** A task that was submitted on another machine. */
  'POST /v1/cancel': ADMIN,
  'POST /v1/leases/revoke': ADMIN,
  'POST /v1/gpus/release': ALL,
  'POST /v1/orders': ADMIN,
  /** Every machine may end its own absence. The rest needs the role of `absence.observe`. */
  'POST /v1/absence': ALL,
  'POST /v1/depends': ADMIN,
  'POST /v1/doctor': ALL,
  'POST /v1/expulsions/plan': ADMIN,
  /** Every machine may leave. The rows of the orders decide the rest. */
  'POST /v1/expulsions': ALL,
  'POST /v1/lend': RUNS,
  'POST /v1/models': ALL,
  'POST /v1/reactions': ALL,
  'POST /v1/reactions/test': ALL,
  'POST /v1/schedules': ADMIN,
  'POST /v1/schedules/logs': ADMIN,
  'POST /v1/hub': ADMIN,
  'POST /v1/backup': ADMIN,
  /** `--everywhere` needs the role of `switch.order`. */
  'POST /v1/switches': ALL,
  'POST /v1/rollout': ALL,
  'POST /v1/invites': ADMIN,
  'POST /v1/words': ADMIN,
  'POST /v1/events': ALL,
  'POST /v1/events/follow': ALL,
  'POST /v1/stop': ALL,
} as const satisfies Record<string, Roles>

/**
 * Routes of the façade, by the role of the machine that serves them. Those of the older contract need the replicated state, which only admins have.
 */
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

export const ROLE_TABLE = { protocol, gossip, stream, request, tree, task, command, order, control, route }
export type Kind = keyof typeof ROLE_TABLE
/** The names of the rows of one kind. */
export type NameOf<Of extends Kind> = keyof (typeof ROLE_TABLE)[Of] & string
