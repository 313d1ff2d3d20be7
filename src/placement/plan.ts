import type {
  GpuKind,
  NodeId,
  PeerId,
  Reason,
  ResourceAmount,
  Resources,
  TaskId,
  WorkType,
} from '../base/index.ts'
import type { Device } from './devices.ts'
import type { ConnectionKind } from './work-types.ts'

/** The properties of a task that placement uses. */
export interface PlacementTask {
  /** The machine on which the user submitted the task, if it handed the task to this node as its keeper. */
  readonly typedOn?: NodeId | undefined
  readonly id: TaskId
  /** The requested node; `undefined` when any node may run the task. */
  readonly on: NodeId | undefined
  /** The task needs this many machines at once. `on`: the requested ones, in the order of their ranks. */
  readonly group?: { readonly size: number; readonly on?: readonly NodeId[] | undefined } | undefined
  /** The function that the task calls, which only some nodes offer; `undefined` for a command. */
  readonly function: string | undefined
  readonly workType: WorkType
  readonly resources: Resources
  /** An array member that counts as one core although the user reserved none. */
  readonly isFiller?: boolean | undefined
  /** For short array members: how many may be offered for the same cores and queue at the worker. */
  readonly overbooking?: number | undefined
  /** Size of the command as JSON; 0 for a function call, whose size every node accepts. */
  readonly commandBytes: number
  /** Whether the command gets a terminal, or runs inside another task. */
  readonly isForNow: boolean
  /** A rollout is under way, and its stage does not include the task. */
  readonly isOutsideCanary?: boolean
  /** The task may restart on another machine when its worker is lost. `unless-bound`: not if the attempt is bound (`task/binding.ts`). */
  readonly moves?: 'always' | 'unless-bound' | undefined
  /** The machines rejected by feature filters, each with a human-readable reason. */
  readonly rejected?: ReadonlyMap<PeerId, string>
  readonly hasSecrets?: boolean
  readonly adminsOnly?: boolean | undefined
  /** A folder is uploaded with the command. */
  readonly hasFiles: boolean
  /** The size of the uploaded folder; 0 when it is not known. */
  readonly filesBytes: number
}

/** The hardware of a machine, as the node itself has measured it. Only the labels and paths come from its owner. */
export interface Machine {
  readonly gpus: readonly Device[]
  readonly driver: string | undefined
  readonly cuda: string | undefined
  readonly cpus: number | undefined
  readonly labels: readonly string[]
  /** The names in the `[paths]` section of the machine's settings. */
  readonly paths?: readonly string[] | undefined
  /** The reasons why the NVIDIA and the AMD GPUs of the machine are unknown. */
  readonly gpuProblem?: Reason | undefined
  readonly amdProblem?: Reason | undefined
  /** The kinds of the machine's GPUs, including GPUs whose driver has a problem. */
  readonly gpuKinds?: readonly GpuKind[]
  /** The container engine: `podman` or `docker`. */
  readonly engine?: string | undefined
  readonly isEngineDown?: boolean
  /** See `findLimitBlockers`. */
  readonly limitBlockers?: readonly string[] | undefined
}

/** The cores and memory of a machine. */
export interface Capacity {
  /** Whether the worker tracks reservations of cores and memory itself. Older versions report only their core count. */
  readonly isCounted: boolean
  readonly total: ResourceAmount
  /** Usage without a reservation, mostly by the owner's programs. These cores can still be reserved; this memory cannot. */
  readonly otherUse: ResourceAmount
  readonly reserved: ResourceAmount
  /** The share taken by short array members, several of which are offered for the same core. */
  readonly overbooked: ResourceAmount
  /** The number of tasks with reserved cores. `plainTasks` counts the tasks without. */
  readonly reservingTasks: number
  readonly plainTasks: number
  /** Other submitters' tasks run on the worker, or its reservation queue is not empty. */
  readonly isContested: boolean
  /** The worker has just refused a task for this reason, which its record does not show yet. */
  readonly shortage?: Reason | undefined
  /** Waiting tasks that have reached the front of the worker's reservation queue. */
  readonly heldFor?: readonly TaskId[] | undefined
  readonly isOnBattery: boolean
}

/** The state of an offline machine that may be woken. */
export interface MachineSleepState {
  readonly state: 'asleep' | 'waking' | 'not_woken'
  /** For people, such as `desk is asleep; woken 20 s ago`. */
  readonly notice: string
}

/** One node of the mesh, as seen by the node that places the task. */
export interface Candidate {
  readonly peer: PeerId
  readonly nodeId: NodeId
  /** Whether this is the node that places the task. */
  readonly self: boolean
  /** The status of the node in the membership protocol. */
  readonly status: 'unseen' | 'alive' | 'suspect' | 'dead' | 'left'
  readonly connected: boolean
  readonly sleep?: MachineSleepState | undefined
  /** The admin order that keeps new tasks from the node; `undefined` when there is none. */
  readonly barredBy: 'quarantined' | 'retired' | 'maintenance' | undefined
  /** Why the node takes a task of another submitter only if the task requests the node by name. */
  readonly onlyByName?: 'frozen' | 'workstation' | undefined
  /** Whether the node's version is too old for the mesh, so that it gets no leases. */
  readonly isOutdated: boolean
  /** The node's role lets it submit commands but not run them. */
  readonly isSubmitter: boolean
  /** The node's role lets it run commands but not submit them. */
  readonly hasWorkerRole?: boolean
  /** The node's operating system is not supported for running commands, even local ones. */
  readonly runsNoCommands?: boolean
  /** Why the candidate cannot sandbox the task, if the placing node is a guest on it. */
  readonly noSandbox?: Reason | undefined
  /** Whether the node accepts tasks from other nodes, according to its record. */
  readonly remoteExecute: boolean
  /** Remote work is switched off on the node, which `populi lend` does not change. */
  readonly isRemoteOff?: boolean
  readonly runningTasks: number
  /** The size of the largest command that the node accepts. */
  readonly commandBytesMax: number
  /** Whether the node can run a command in a pseudo-terminal. */
  readonly hasTerminals: boolean
  /** Whether the node can be one of several machines of a task. */
  readonly joinsGroups?: boolean
  /** The node's leases may last longer than other nodes assume. */
  readonly hasUnreliableClock?: boolean
  /** The node's setting `lease.bind` is off. */
  readonly needsLeases?: boolean
  readonly knowsImages?: boolean
  readonly takesSecrets?: boolean
  /** Whether the node accepts files with commands. */
  readonly takesFiles: boolean
  /** Free disk space for task files, from the node's record; `undefined` if not reported. */
  readonly filesFreeBytes: number | undefined
  /** Functions that the node offers, according to its record. */
  readonly functions: readonly string[]
  readonly surface: ConnectionKind
  /** Round-trip time of probes; `undefined` when it was not measured. */
  readonly rttMs: number | undefined
  /** The setting `remote.lending` of the node, according to its record. */
  readonly lending: 'first' | 'normal' | 'last'
  /** The waiting task for which the node is reserved; `undefined` when it is not reserved. */
  readonly reservedFor: TaskId | undefined
  /** `undefined` while the number of its cores is unknown. */
  readonly capacity?: Capacity | undefined
  /** The candidate's GPU kinds as known before the placing node restarted. Used while `machine` is unknown. */
  readonly lastGpuKinds?: readonly GpuKind[] | undefined
  /** `undefined` until the node has reported its hardware. */
  readonly machine: Machine | undefined
}

export interface PlacementPolicy {
  /** The task's owner, if this node places it on another's behalf (default: this node). Only the owner need not accept remote work. */
  readonly author?: PeerId
  /** This node is eligible only if it accepts remote work (`filling.ts`). */
  readonly sparesHome?: boolean
  /** The only machine that could run the task, which therefore cannot move elsewhere. */
  readonly onlyMachine?: PeerId
  /** The setting `remote.execute` of this node. */
  readonly remoteExecuteEnabled: boolean
  /** The setting `remote.leaseGating` of this node. Without it, no task may run on another node. */
  readonly leaseGatingEnabled: boolean
  /** The setting `placement.openGates` of this node, which opens the gated cells of `WORK_TYPE_MATRIX`. */
  readonly gatesOpen: boolean
  /** Whether nodes are ranked by all parts of their score, or only by their load. */
  readonly isScored: boolean
  /** Peers that were already tried for this task. */
  readonly exclude: ReadonlySet<PeerId>
}

/** The points of a node. Fewer are better. */
export interface Score {
  /** One point less for each idle core. For a task with GPUs: one point for each running task. */
  readonly load: number
  /** Points for the kind of connection and its round-trip time. */
  readonly link: number
  /** Points for GPUs and GPU memory that would stay unused, so that large machines are kept for large tasks. */
  readonly fit: number
  /** Points for the setting `remote.lending` of the node, and for running on battery. */
  readonly owner: number
}

/** The result for one candidate. */
export interface Verdict {
  readonly peer: PeerId
  readonly nodeId: NodeId
  readonly eligible: boolean
  /** Never empty. For a node that is not eligible, all reasons against it. For an eligible node, the reason why it was chosen or why another node was preferred. */
  readonly reasons: readonly Reason[]
  /** Only for a node that is not eligible: everything that must change, as one clause for each reason. */
  readonly conditions: readonly string[]
  /** Only for an eligible node: its points, of which the fewest win. */
  readonly score: Score | undefined
}

type Machines = readonly Pick<Candidate, 'peer' | 'nodeId'>[]

/** A decision without the verdicts. */
export type PlacementChoice =
  | {
      readonly surface: ConnectionKind
      readonly peer: PeerId
      readonly nodeId: NodeId
      readonly reason: Reason
      /** All machines of a task that needs several, by rank. */
      readonly group?: Machines
    }
  /** No node can run the task as requested. The caller refuses with `reason` or waits, but never runs the task on a node that was not requested. */
  | {
      readonly surface: 'none'
      readonly reason: Reason
      /** The node that is closest to being eligible, if all reasons against it can go away by themselves. Then the task can wait. */
      readonly nearest: { readonly nodeId: NodeId; readonly reasons: readonly Reason[] } | undefined
      /** For a task that needs several machines, the machines that it waits for. */
      readonly group?: Machines
    }

/** A decision with its verdicts. */
export type PlacementPlan = PlacementChoice & {
  /** One verdict for each candidate, in the order of their node ids. */
  readonly verdicts: readonly Verdict[]
}
