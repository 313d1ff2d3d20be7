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
import type { PlacementGpu } from './devices.ts'
import type { ConnectionKind } from './work-types.ts'

/** The properties of a task that placement uses. */
export interface PlacementTask {
  /** The machine on which the user submitted the task. Set only if that machine handed the task over to this node. */
  readonly typedOn?: NodeId | undefined
  readonly id: TaskId
  /** The group of a rank, whose turn at the worker it takes. */
  readonly rankOf?: TaskId | undefined
  /** The requested node; `undefined` when any node may run the task. */
  readonly on: NodeId | undefined
  /** The task needs this many machines at once. `on`: the requested ones, in the order of their ranks. */
  readonly group?: { readonly size: number; readonly on?: readonly NodeId[] | undefined } | undefined
  /** The function that the task calls, which only some nodes offer; `undefined` for a command. */
  readonly function: string | undefined
  readonly workType: WorkType
  readonly resources: Resources
  /** True for an array member that reserves one core by default, because the user did not ask for any. */
  readonly isFiller?: boolean | undefined
  /** True for a task that nobody watches, and that no schedule has started. It leaves the last slots of a worker free. */
  readonly isBackground?: boolean | undefined
  /** How many short array members may be offered per reserved core. The extra ones queue at the worker. */
  readonly overbooking?: number | undefined
  /** True if a staged rollout of remote execution is in progress and does not include this task yet. */
  readonly isOutsideCanary?: boolean
  /** The task may restart on another machine when its worker is lost. `unless-bound`: not if the attempt is bound (`task/binding.ts`). */
  readonly moves?: 'always' | 'unless-bound' | undefined
  /** The machines rejected by feature filters, each with a human-readable reason. */
  readonly rejected?: ReadonlyMap<PeerId, string>
  /** The machines that have the task's image, if the user has built it. */
  readonly imageOn?: readonly string[]
  /** The machines to which its folder was sent before. */
  readonly filesOn?: ReadonlySet<PeerId> | undefined
  /** The machines that have begun to prepare it. */
  readonly preparedOn?: readonly PeerId[]
  /** The workers that are slow to prepare it, or have failed to. It gets one only if no other is free. */
  readonly lateOn?: readonly PeerId[]
  readonly hasSecrets?: boolean
  /** What a machine with the role worker gets only if it is named or trusted. */
  readonly privateInputs?: readonly string[]
  /** The user has not typed `on`: it comes from `--everywhere`, or from an earlier attempt. */
  readonly isOnImplied?: boolean
  /** Replaces `Candidate.isTrusted` for a task that another machine has handed over. */
  readonly trustedWorkers?: readonly string[] | undefined
  readonly adminsOnly?: boolean | undefined
  /** Naming a worker does not give it the private inputs. */
  readonly trustedOnly?: boolean | undefined
  /** The size of the uploaded folder; 0 when it is not known. */
  readonly filesBytes: number
}

/** The hardware of a machine, as the node itself has measured it. Only the labels and paths come from its owner. */
export interface MachineCapabilities {
  readonly gpus: readonly PlacementGpu[]
  /** The names of the cards that its driver no longer reports. */
  readonly missingGpus?: readonly string[] | undefined
  readonly driver: string | undefined
  readonly cuda: string | undefined
  readonly cpus: number | undefined
  readonly labels: readonly string[]
  /** The names in the `[paths]` section of the machine's settings. */
  readonly paths?: readonly string[] | undefined
  /** Why the machine's NVIDIA GPUs cannot be listed, if so. `amdProblem` is the same for AMD GPUs. */
  readonly gpuProblem?: Reason | undefined
  readonly amdProblem?: Reason | undefined
  /** The kinds of the machine's GPUs, including GPUs whose driver has a problem. */
  readonly gpuKinds?: readonly GpuKind[]
  /** The container engine: `podman` or `docker`. */
  readonly engine?: string | undefined
  readonly isEngineDown?: boolean
  /** The reasons why the machine cannot enforce CPU or memory limits (see `findLimitBlockers`). */
  readonly limitBlockers?: readonly string[] | undefined
}

/** The cores and memory of a machine. */
export interface Capacity {
  readonly total: ResourceAmount
  /** Cores and memory used without a reservation, mostly by the owner's programs. Only the memory is subtracted from what tasks can reserve. */
  readonly otherUse: ResourceAmount
  readonly reserved: ResourceAmount
  /** The resources counted for overbooked array members. Each counts only a fraction, because several are offered for one core. */
  readonly overbooked: ResourceAmount
  /** The number of tasks with reserved cores. `plainTasks` counts the tasks without. */
  readonly reservingTasks: number
  readonly plainTasks: number
  /** Other submitters' tasks run on the worker, or its reservation queue is not empty. */
  readonly isContested: boolean
  /** The resource shortage for which the worker has just refused a task. Its node record does not show the shortage yet. */
  readonly shortage?: Reason | undefined
  /** Waiting tasks that have reached the front of the worker's reservation queue. */
  readonly heldFor?: readonly TaskId[] | undefined
  readonly isOnBattery: boolean
}

/** What is known of a worker's queue for GPUs. */
export interface GpuLine {
  /** The uuids of the GPUs that it holds back for waiting tasks. */
  readonly held: readonly string[]
  /** This node's tasks that have their turn, with their GPUs. */
  readonly ready: Readonly<Record<string, readonly string[]>>
  /** This node's tasks for which it holds some GPUs until more are free. */
  readonly draining: readonly TaskId[]
}

/** The state of an offline machine that may be woken. */
export interface MachineSleepState {
  readonly state: 'asleep' | 'waking' | 'not_woken'
  /** A status message for the user, such as `desk is asleep; woken 20 s ago`. */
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
  /** If set, the node runs other machines' tasks only when they request it by name. The value is the reason. */
  readonly onlyByName?: 'frozen' | 'workstation' | undefined
  /** Says that the node speaks another protocol, with its version and the upgrade step. It counts as a machine that is off. */
  readonly otherProtocol?: string | undefined
  /** The node's role lets it submit commands but not run them. */
  readonly isSubmitter: boolean
  /** The node's role lets it run commands but not submit them. */
  readonly hasWorkerRole?: boolean
  /** Whether this node trusts the worker with secrets. */
  readonly isTrusted?: boolean
  /** The node's operating system is not supported for running commands, even local ones. */
  readonly runsNoCommands?: boolean
  /** Set if the submitter's tasks need a sandbox on this candidate and none is available. The value is the reason. */
  readonly noSandbox?: Reason | undefined
  /** Why the candidate cannot mount a folder at another path, and the cure. */
  readonly noMount?: string | undefined
  /** Whether the node accepts tasks from other nodes, according to its record. */
  readonly remoteExecute: boolean
  /** Remote work is switched off on the node, which `populi lend` does not change. */
  readonly isRemoteOff?: boolean
  readonly runningTasks: number
  /** True if the node's clock is unreliable, so it may keep using a lease that other nodes consider expired. */
  readonly hasUnreliableClock?: boolean
  /** True if the node refuses bound tasks and always requires a lease (its setting `lease.bind` is off). */
  readonly needsLeases?: boolean
  /** Free disk space for task files, from the node's record; `undefined` if not reported. */
  readonly filesFreeBytes: number | undefined
  /** Functions that the node offers, according to its record. */
  readonly functions: readonly string[]
  readonly surface: ConnectionKind
  /** Says that the submitter has no network path to the node, which may well be running. */
  readonly missingPath?: string | undefined
  /** The connection leads through a third machine. */
  readonly isRelayed?: boolean
  /** Round-trip time of probes; `undefined` when it was not measured. */
  readonly rttMs: number | undefined
  /** Whether the node's owner wants it used before or after other machines (its setting `remote.lending`). */
  readonly lending: 'first' | 'normal' | 'last'
  /** Absent for a worker without GPUs, or one that sleeps. */
  readonly gpuLine?: GpuLine | undefined
  /** The node's total, used and reserved cores and memory. `undefined` until it has reported them. */
  readonly capacity?: Capacity | undefined
  /** The candidate's GPU kinds as known before the placing node restarted. Used while `machine` is unknown. */
  readonly lastGpuKinds?: readonly GpuKind[] | undefined
  /** `undefined` until the node has reported its hardware. */
  readonly machine: MachineCapabilities | undefined
}

export interface PlacementPolicy {
  /** The machine that owns the task (default: this node). The task may run there even if that machine does not accept remote work. */
  readonly author?: PeerId
  /** If true, the task may run on this node only if this node accepts remote work (see `filling.ts`). */
  readonly sparesHome?: boolean
  /** Set if only this machine could run the task. The task then cannot move, so an unreliable clock on that machine is acceptable. */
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

/** A node's placement score, as penalty points per component. The lowest total wins. */
export interface PlacementScore {
  /** Minus one point per idle core. For a GPU task, plus one point per running task instead. */
  readonly load: number
  /** Points for the kind of connection and its round-trip time, and for a transfer that is still to come. */
  readonly link: number
  /** Points for GPUs and GPU memory that would stay unused, so that large machines are kept for large tasks. */
  readonly fit: number
  /** Points for the setting `remote.lending` of the node, and for running on battery. */
  readonly owner: number
  /** Points for slow GPUs. Absent if the task has none, or wants the smallest. */
  readonly speed?: number
}

/** Whether one candidate node may run the task, and why it was or was not chosen. */
export interface PlacementVerdict {
  readonly peer: PeerId
  readonly nodeId: NodeId
  readonly eligible: boolean
  /** Never empty. For a node that is not eligible, all reasons against it. For an eligible node, the reason why it was chosen or why another node was preferred. */
  readonly reasons: readonly Reason[]
  /** Only for a node that is not eligible: everything that must change, as one clause for each reason. */
  readonly conditions: readonly string[]
  /** Only for an eligible node: its points, of which the fewest win. */
  readonly score: PlacementScore | undefined
}

type Machines = readonly Pick<Candidate, 'peer' | 'nodeId'>[]

/** The result of placement: the chosen node, or the reason why there is none. `PlacementPlan` adds per-node details. */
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
      /** The node closest to eligible among those with only transient objections. If set, the task can wait. `detail` says why it is out of reach. */
      readonly nearest:
        | { readonly nodeId: NodeId; readonly reasons: readonly Reason[]; readonly detail?: string }
        | undefined
      /** For a task that needs several machines, the machines that it waits for. */
      readonly group?: Machines
    }

/** A placement decision, together with an explanation for every candidate node. */
export type PlacementPlan = PlacementChoice & {
  /** One verdict for each candidate, in the order of their node ids. */
  readonly verdicts: readonly PlacementVerdict[]
}
