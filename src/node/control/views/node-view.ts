/** The nodes of the mesh (`populi nodes`), and the one that answers (`populi status`). */
import { z } from 'zod'
import { ROLES } from '../../../base/index.ts'
import {
  absent,
  count,
  list,
  nodeIdField,
  number,
  optional,
  peerIdField,
  scopeIdField,
  taskIdField,
  text,
  unixMsField,
} from './fields.ts'

const memberStatus = z.enum(['alive', 'suspect', 'dead', 'left'])
export type MemberStatus = z.infer<typeof memberStatus>

/** The GPUs that are currently withheld from tasks, each with the reason. */
const gpusWithheld = list(
  z.object({
    uuid: text,
    /** The reason code for withholding the GPU (docs/reference/reasons.md). */
    reason: text,
    /** The processes that use the device, or the driver's message. Other nodes tell only the name of a missing card. */
    detail: absent(text),
    sinceUnixMs: unixMsField,
  }),
)
export type WithheldGpuView = z.infer<typeof gpusWithheld>[number]

const labels = list(text)

export const authoritySchema = z.lazy(() =>
  z.object({
    role: z.enum(['leader', 'follower', 'candidate', 'learner', 'none']),
    leader: absent(nodeIdField),
    term: count,
    commitIndex: count,
    appliedIndex: count,
    voters: list(nodeIdField),
    /** Nodes that follow the log without a vote. */
    learners: list(nodeIdField),
    /** The leader's human-readable advice about the voters. Absent when there is nothing to recommend. */
    advice: absent(text),
  }),
)
export type AuthorityView = z.infer<typeof authoritySchema>

/** A current problem that a person can fix. It is listed only while it lasts. */
export const problemSchema = z.lazy(() =>
  z.object({
    /** A reason code or an error code, or `warning` for the warnings of `populi status`. */
    code: text,
    node: absent(nodeIdField),
    /** The affected device, path or clock. */
    subject: absent(text),
    /** The second machine of a problem that lies between this machine and another. */
    other: optional(nodeIdField),
    schedule: optional(text),
    /** The server that is down, and the line of its output that most likely says why. */
    taskId: optional(taskIdField),
    errorLine: optional(text),
    fault: text,
    remedy: absent(text),
  }),
)
export type ProblemView = z.infer<typeof problemSchema>

export const statusSchema = z.lazy(() =>
  z.object({
    nodeId: nodeIdField,
    peerId: peerIdField,
    scopeId: scopeIdField,
    version: text,
    /** The rights of this machine in the mesh. Absent if it is not in its own roster. */
    role: optional(z.enum(ROLES)),
    pid: number,
    dataDir: text,
    upMs: number,
    facadeUrls: list(text),
    /** The addresses at which peers can dial this node. Empty if no interface has the configured listen address. */
    peerAddresses: list(text),
    labels,
    authority: authoritySchema,
    members: z.record(memberStatus, count).readonly(),
    /** The machines that sleep and can be woken, each with the status under which `members` counts it, or `unseen`. */
    asleep: optional(list(z.object({ node: nodeIdField, status: text }))),
    unfinishedTasks: count,
    /** The number of tasks that are running on this node. */
    runningHere: count,
    /** How many of these two counts are connections and self-tests. Absent if there are none. */
    unlisted: optional(z.object({ unfinishedTasks: count, runningHere: count })),
    /** The tasks running here that a restart of the service would end. Absent if it would end all. */
    endedByRestart: list(count).optional(),
    remoteExecute: z.object({ enabled: z.boolean(), reason: text }),
    gpusWithheld,
    /** Nodes whose wall clock differs from this one's by seconds or more. Negative: their clock is behind. */
    clocksApart: list(z.object({ node: nodeIdField, aheadMs: number })).optional(),
    /** Warnings for the owner, in whole sentences that say what to do. */
    warnings: list(text),
    /** All current problems in the mesh, including `warnings`. */
    problems: list(problemSchema),
  }),
)
export type StatusView = z.infer<typeof statusSchema>

const linkPath = z.enum(['loopback', 'lan', 'overlay', 'internet', 'relayed'])

const linkSchema = z.lazy(() =>
  z.object({
    /** The kind of network that the connection uses. Absent without a connection. */
    path: absent(linkPath),
    remoteAddress: absent(text),
    /** The machine through which a relayed connection leads. Such a connection has no address. */
    relay: optional(nodeIdField),
    /** Set if the connection has fallen back to a worse network path: the path that it used before. */
    downgradedFrom: absent(linkPath),
    /** The smoothed round-trip time of this node's probes, and its variation. */
    rttMs: absent(number),
    rttVariationMs: absent(number),
    /** Set when probes fail although other nodes reach the peer. It names the direction in which messages are lost. */
    fault: absent(z.enum(['to_peer', 'from_peer', 'both'])),
    /** True if small messages reach the peer but large ones do not, which indicates a wrong MTU. Otherwise absent. */
    losesLong: optional(z.boolean()),
  }),
)

/** The admin orders about a node, as far as the answering node knows them. */
const nodeOrdersSchema = z.lazy(() =>
  z.object({
    quarantined: z.boolean(),
    retired: z.boolean(),
    /** True if the node is frozen by an admin order or by the fleet role `legacy`. Otherwise absent. */
    frozen: optional(z.boolean()),
    maintenance: z.boolean(),
    maintenanceUntilUnixMs: absent(unixMsField),
    drainDeadlineUnixMs: absent(unixMsField),
    /** True once the node has published a record that reflects these orders. Only then is its `runningTasks` count newer than the orders. */
    isFollowed: z.boolean(),
  }),
)
export type NodeOrdersView = z.infer<typeof nodeOrdersSchema>

export const nodeSchema = z.object({
  nodeId: nodeIdField,
  peerId: peerIdField,
  self: z.boolean(),
  /** `legacy`: the node joined over HTTP and is not probed; `lastSeenAgoMs` gives its last contact. */
  status: z.enum([...memberStatus.options, 'unseen', 'legacy']),
  incarnation: number,
  /** The node is offline, and the mesh may wake it. */
  isAsleep: optional(z.boolean()),
  /** Age of the last contact. Absent for `unseen`, and 0 for this node. */
  lastSeenAgoMs: absent(number),
  authority: z.enum(['leader', 'voter', 'learner', 'none']),
  /** The node's role, if it is restricted. Absent for an admin, which may do everything. */
  role: optional(z.enum(['worker', 'submitter'])),
  /** The node's `node.role` setting. */
  fleetRole: optional(text),
  /** When the node's membership expires. Absent if its invite set no limit. */
  untilUnixMs: optional(unixMsField),
  remoteExecute: z.boolean(),
  /** True for a Mac, which runs no commands. */
  runsNoCommands: optional(z.boolean()),
  /** The machine is expected to suspend and to change networks. */
  isLaptop: optional(z.boolean()),
  /** The account under which commands run. Absent until the node's record has arrived. */
  account: optional(text),
  runningTasks: count,
  /** `cores` is absent until the node's record has arrived, and `freeMemoryBytes` also while the machine is offline. */
  cores: optional(count),
  freeMemoryBytes: optional(count),
  /** The cores that the machine offers to tasks, and how many of them are reserved. Absent until its record has arrived. */
  givenCores: optional(number),
  reservedCores: optional(number),
  addresses: list(text),
  /** The names in the node's `[paths]` table. */
  paths: optional(list(text)),
  labels,
  version: absent(text),
  /**
   * A problem with the node's data directory, if any. `older`, `lost`: Raft votes or entries are missing, so the node cannot vote until
   * it rejoins. `doubled`: two machines run with this identity.
   */
  disk: optional(z.enum(['older', 'lost', 'doubled'])),
  /**
   * Present if the listed node speaks another protocol, and is therefore cut off. If `isNeeded`, it is the one to upgrade, and otherwise
   * the answering node is. `features` is always empty.
   */
  update: optional(
    z.object({ isNeeded: z.boolean(), features: list(text), protocol: count, advice: absent(text) }),
  ),
  /** The connection from the answering node. Absent for the answering node itself, or if unknown. */
  link: absent(linkSchema),
  orders: nodeOrdersSchema,
  gpusWithheld,
  /** How far the listed node's wall clock is ahead of the answering node's; negative: behind. Absent if there is no known skew. */
  clockAheadMs: number.optional(),
  /** Why leases cannot rely on the node's boot clock: `wsl`, configured as `unreliable`, or observed to run `behind` or `ahead`. */
  unreliableClock: text.optional(),
})
export type NodeView = z.infer<typeof nodeSchema>

export const nodesSchema = list(nodeSchema)
