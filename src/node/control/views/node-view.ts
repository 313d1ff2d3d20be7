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
  text,
  unixMsField,
} from './fields.ts'

const memberStatus = z.enum(['alive', 'suspect', 'dead', 'left'])
export type MemberStatus = z.infer<typeof memberStatus>

/** GPUs that get no work. */
const gpusWithheld = list(
  z.object({
    uuid: text,
    /** A code of the reason vocabulary. */
    reason: text,
    /** The processes that use the device, or what the driver said. Only the node itself knows it. */
    detail: absent(text),
    sinceUnixMs: unixMsField,
  }),
)
export type WithheldGpuView = z.infer<typeof gpusWithheld>[number]

/** A node that was started before an update does not send them. */
const labels = list(text).default([])

export const authoritySchema = z.object({
  role: z.enum(['leader', 'follower', 'candidate', 'learner', 'none']),
  leader: absent(nodeIdField),
  term: count,
  commitIndex: count,
  appliedIndex: count,
  voters: list(nodeIdField),
  /** Nodes that follow the log without a vote. */
  learners: list(nodeIdField),
  /** The leader's advice about the voters, for people. Absent when there is nothing to recommend. */
  advice: absent(text),
})
export type AuthorityView = z.infer<typeof authoritySchema>

/** A current problem that a person can fix. It is listed only while it lasts. */
export const bannerSchema = z.object({
  /** A code of the reason vocabulary or of an error; `warning` for those of `populi status`. */
  code: text,
  node: absent(nodeIdField),
  /** The device, the path or the clock that it is about. */
  subject: absent(text),
  schedule: optional(text),
  fault: text,
  remedy: absent(text),
})
export type BannerView = z.infer<typeof bannerSchema>

export const statusSchema = z.object({
  nodeId: nodeIdField,
  peerId: peerIdField,
  scopeId: scopeIdField,
  version: text,
  /** The rights of this machine in the mesh. Absent when an older node answers. */
  role: optional(z.enum(ROLES)),
  pid: number,
  dataDir: text,
  upMs: number,
  facadeUrls: list(text),
  /** Empty when no interface has the address on which the node listens. */
  peerAddresses: list(text),
  labels,
  authority: authoritySchema,
  members: z.record(memberStatus, count).readonly(),
  unfinishedTasks: count,
  /** Executions of this node's guardian. */
  runningHere: count,
  remoteExecute: z.object({ enabled: z.boolean(), reason: text }),
  gpusWithheld,
  /** Nodes whose wall clock differs from this one's by seconds or more. Negative: their clock is behind. */
  clocksApart: list(z.object({ node: nodeIdField, aheadMs: number })).optional(),
  /** Warnings for the owner, in whole sentences that say what to do. */
  warnings: optional(list(text)),
  /** Everything that is wrong in the mesh, the warnings included. Absent when a node before 0.3 answers. */
  problems: optional(list(bannerSchema)),
})
export type StatusView = z.infer<typeof statusSchema>

const linkPath = z.enum(['loopback', 'lan', 'overlay', 'internet', 'relayed'])

const linkSchema = z.object({
  /** The kind of network that the connection uses. Absent without a connection. */
  path: absent(linkPath),
  remoteAddress: absent(text),
  /** The better path that the connection had before. */
  downgradedFrom: absent(linkPath),
  /** Round trip of this node's own probes, smoothed, and its variation. */
  rttMs: absent(number),
  rttVariationMs: absent(number),
  /** Probes fail while other nodes reach it. `to_peer`: it does not hear this node; `from_peer`: this node does not hear it. */
  fault: absent(z.enum(['to_peer', 'from_peer', 'both'])),
  /** Short messages arrive there and long ones do not, so the MTU is wrong. Absent when that is not so. */
  losesLong: optional(z.boolean()),
})

/** The admin orders about a node, as far as the answering node knows them. */
const nodeOrdersSchema = z.object({
  quarantined: z.boolean(),
  retired: z.boolean(),
  /** By an order, or by the fleet role `legacy`. Absent when it is not. */
  frozen: optional(z.boolean()),
  maintenance: z.boolean(),
  maintenanceUntilUnixMs: absent(unixMsField),
  drainDeadlineUnixMs: absent(unixMsField),
  /** The node's own record says the same: the orders have reached it, and `runningTasks` was counted after that. */
  isFollowed: z.boolean(),
})
export type NodeOrdersView = z.infer<typeof nodeOrdersSchema>

export const nodeSchema = z.object({
  nodeId: nodeIdField,
  peerId: peerIdField,
  self: z.boolean(),
  /** `legacy`: the node joined over HTTP. Nobody probes it; `lastSeenAgoMs` tells when it last spoke. */
  status: z.enum([...memberStatus.options, 'unseen', 'legacy']),
  incarnation: number,
  /** It is gone, and the mesh may wake it. */
  isAsleep: optional(z.boolean()),
  /** Age of the last contact. Absent for `unseen`, and 0 for this node. */
  lastSeenAgoMs: absent(number),
  authority: z.enum(['leader', 'voter', 'learner', 'none']),
  /** Absent for an admin, which may do everything. */
  role: optional(z.enum(['worker', 'submitter'])),
  /** Its setting `node.role`. */
  fleetRole: optional(text),
  /** Until when it belongs to the mesh. Absent when its invite has set no end. */
  untilUnixMs: optional(unixMsField),
  remoteExecute: z.boolean(),
  /** It is a Mac, which runs no commands. */
  runsNoCommands: optional(z.boolean()),
  /** It sleeps and travels. */
  isLaptop: optional(z.boolean()),
  runningTasks: count,
  /** Absent when an older node answers. Free memory is also absent while the machine is away. */
  cores: optional(count),
  freeMemoryBytes: optional(count),
  /** The cores that the machine gives out, and how many of them tasks have reserved. Absent for older versions. */
  givenCores: optional(number),
  reservedCores: optional(number),
  addresses: list(text),
  /** The names in its `[paths]`. */
  paths: optional(list(text)),
  labels,
  version: absent(text),
  /**
   * Absent when all is well. `older`, `lost`: the disk has forgotten votes or log entries, and the node has no vote until the others have
   * taken it back. `doubled`: two machines run with this identity.
   */
  disk: optional(z.enum(['older', 'lost', 'doubled'])),
  /**
   * Features that the answering node knows and this one's version does not. `isNeeded`: the mesh uses them already, so the node is too old to
   * take part until it is updated; else they stay off in the whole mesh. Absent when there are none.
   */
  update: optional(z.object({ isNeeded: z.boolean(), features: list(text) })),
  /** The connection from this node. Absent for this node itself, and where nothing is known. */
  link: absent(linkSchema),
  orders: nodeOrdersSchema,
  gpusWithheld,
  /** How far its wall clock is ahead of the answering node's; negative: behind. Absent where they agree, or nothing is known. */
  clockAheadMs: number.optional(),
  /** Why leases cannot rely on its boot clock: `wsl`, `unreliable` by its setting, or it was seen `behind` or `ahead`. */
  unreliableClock: text.optional(),
})
export type NodeView = z.infer<typeof nodeSchema>

export const nodesSchema = list(nodeSchema)
