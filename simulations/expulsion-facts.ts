/** Facts about machines that were stolen and expelled. They are part of `Observation`, whose rules apply. */
import type { LeaseId, LogIndex, PeerId, ScopeKey } from '../src/base/index.ts'

/** A thief has the machine, or it is his own. It is declared once, before he does anything with it. */
interface MachineStolen {
  readonly type: 'machine-stolen'
  readonly node: PeerId
}

/** The node has learned of expulsions. Contains all that it knows, whether or not they count: who expelled whom. */
interface ExpulsionsKnown {
  readonly type: 'expulsions-known'
  readonly node: PeerId
  readonly expulsions: readonly (readonly [issuer: PeerId, subject: PeerId])[]
  /** Machines that somebody has expelled, and that belong to the mesh for this node nevertheless. */
  readonly kept: readonly PeerId[]
}

/** A message of a machine that somebody has expelled reached the protocols of this node. */
interface ExpelledHeard {
  readonly type: 'expelled-heard'
  readonly node: PeerId
  readonly from: PeerId
  readonly protocol: string
}

/** The node let a machine of the thief join with an invite. */
interface ThiefAdmitted {
  readonly type: 'thief-admitted'
  readonly node: PeerId
  readonly guest: PeerId
}

/** What the node says at the end of the run: the machines of the mesh, the voters, and those that may do no work. */
interface MeshSeen {
  readonly type: 'mesh-seen'
  readonly node: PeerId
  readonly members: readonly PeerId[]
  readonly voters: readonly PeerId[]
  readonly barred: readonly PeerId[]
}

/** The node begins a new log, because the majority of the votes is expelled. It may crash before the log is on its disk. */
interface TookOver {
  readonly type: 'took-over'
  readonly node: PeerId
  /** The first index and the first term. */
  readonly index: LogIndex
  /** Machines that do not belong to the mesh for this node. */
  readonly expelled: readonly PeerId[]
  /** The leases with which the new log begins. */
  readonly leases: readonly {
    readonly leaseId: LeaseId
    readonly key: ScopeKey
    readonly holder: PeerId
    readonly ttlMs: number
    readonly isRevoked: boolean
  }[]
}

/** The node has recorded which machines could not be reached when it took over, and how long it waits for unknown leases. */
interface TakeoverWaived {
  readonly type: 'takeover-waived'
  readonly node: PeerId
  readonly silent: readonly PeerId[]
  readonly waitMs: number
}

export type ExpulsionFact =
  MachineStolen | ExpulsionsKnown | ExpelledHeard | ThiefAdmitted | MeshSeen | TookOver | TakeoverWaived
