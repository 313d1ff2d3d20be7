/**
 * Records the Raft state that each process of a peer has reported. Peers query it when they connect (`introductions.ts`).
 *
 * Each process of a node has a unique name, and sends it on each connection before it uses Raft. The disk state that its messages
 * reveal is stored under that name (`raft/pledges.ts`), in memory at once and on disk a moment later. The next process with the same
 * identity receives the highest state that its predecessors reported.
 *
 * If a process reconnects after another one with its identity has connected, the node is running twice: somebody copied its data
 * folder and started both. A delayed message is no proof of that, so the process must confirm its name over the current connection.
 */

import {
  type Clock,
  type CodedError,
  LIMITS,
  type Logger,
  type LogIndex,
  logIndex,
  type PeerId,
  parsePeerId,
  toCodedError,
} from '../../base/index.ts'
import { type DurabilityPledge, laterPledge, NO_PLEDGE, type RaftCore } from '../../raft/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import {
  decodePeerGenerations,
  encodePeerGenerations,
  INTRODUCE_PROCESS_RPC,
  type IntroductionReply,
  PROCESS_INSTANCE_ID_RPC,
  type ProcessInstanceId,
  type ProcessIntroduction,
} from './introduction-messages.ts'

const META_KEY = 'peer-lives'
/** Delay before saving. A power cut may lose what peers reported during this time. */
const SAVE_PAUSE_MS = 1000
const NAME_MS = 1000
/** How long a process that is still running needs, at most, to reconnect after a duplicate has displaced its connection. */
const SUCCESSION_MS = 3000
/** Two processes whose start times differ by no more than this count as simultaneous. Their unique names then decide which is the original. */
const TOGETHER_MS = 1000
/** How long a duplicated node is still reported after it was last detected. */
export const DUPLICATE_WARNING_MS = 600_000

interface PeerGeneration {
  readonly process: ProcessInstanceId
  /** When the process started, on this node's clock. `undefined` if it is known only from disk and has not connected since this node started. */
  readonly startedAt: number | undefined
  readonly addresses: readonly string[]
  readonly pledge: DurabilityPledge
  /** When the process was last known to be running. `undefined` if it closed the connection itself, as an exiting process does. */
  readonly seenAt: number | undefined
}

/** A node whose identity is used by two running processes. */
export interface DuplicatedPeer {
  readonly peer: PeerId
  /** The addresses of the original process, which keeps running, and of the duplicate, which must stop. */
  readonly addresses: readonly [readonly string[], readonly string[]]
}

interface Proof {
  readonly first: PeerGeneration
  readonly second: PeerGeneration
  readonly at: number
}

interface PeerGenerationsInit {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly core: Pick<RaftCore, 'pledges' | 'status'>
  readonly meta: MetaStore
  readonly onDoubled: (doubled: DuplicatedPeer) => void
  /** Called when the store failed. */
  readonly fatal: (error: CodedError) => void
}

export class PeerProcessHistory {
  private readonly init: PeerGenerationsInit
  /** The known processes of each peer, newest last. */
  private readonly processes = new Map<PeerId, readonly PeerGeneration[]>()
  private readonly proofs = new Map<PeerId, Proof>()
  private savedVersion = 0
  private isSaving = false

  constructor(init: PeerGenerationsInit) {
    this.init = init
    const { rpc, transport, clock, meta } = init
    const kept = meta.get(META_KEY)
    for (const { peer, lives } of kept === undefined ? [] : decodePeerGenerations(kept))
      this.processes.set(
        parsePeerId(peer),
        lives.map((generation) => ({
          ...generation,
          startedAt: undefined,
          seenAt: undefined,
          addresses: [],
        })),
      )
    transport.onPeer((event) => {
      if (event.type === 'connected') return
      // If this node closed the connection, for example because a new one replaced it, the peer's process may still be running.
      this.setLastSeen(event.peer, event.byPeer ? undefined : clock.now())
    })
    rpc.handle(INTRODUCE_PROCESS_RPC, (introduction, from) => this.meet(from, introduction))
  }

  /** Peers that were recently found to run as two processes. */
  doubled(): readonly DuplicatedPeer[] {
    const since = this.init.clock.now() - DUPLICATE_WARNING_MS
    return [...this.proofs]
      .filter(([, { at }]) => at >= since)
      .map(([peer, { first, second }]) => ({ peer, addresses: [first.addresses, second.addresses] }))
  }

  /** Discards the Raft state that `peer` reported. The peer is rejoining, so nothing depends on that state any more. */
  forget(peer: PeerId): void {
    this.init.core.pledges.forget(peer)
    const known = this.processes.get(peer) ?? []
    this.processes.set(
      peer,
      known.map((generation) => ({ ...generation, pledge: NO_PLEDGE })),
    )
    this.save()
  }

  /** Schedules a save if peers have reported new Raft state. */
  heard(): void {
    if (this.init.core.pledges.version === this.savedVersion || this.isSaving) return
    this.isSaving = true
    this.init.scheduler.after(SAVE_PAUSE_MS, () => {
      this.isSaving = false
      this.save()
    })
  }

  /** Resolves when all state that peers have reported is on disk. */
  async saved(): Promise<void> {
    if (this.init.core.pledges.version !== this.savedVersion) await this.write()
  }

  private save(): void {
    this.write().catch((thrown: unknown) => this.init.fatal(toCodedError(thrown)))
  }

  private async write(): Promise<void> {
    const { meta, core } = this.init
    this.savedVersion = core.pledges.version
    const peers = new Set([...this.processes.keys(), ...core.pledges.peers()])
    const kept = [...peers].map((peer) => ({
      peer,
      lives: this.generationsOf(peer)
        .filter(({ pledge }) => pledge.term > 0)
        .map(({ process, pledge }) => ({ process, pledge })),
    }))
    await meta.put(META_KEY, encodePeerGenerations(kept.filter(({ lives }) => lives.length > 0)))
  }

  private setLastSeen(peer: PeerId, seenAt: number | undefined): void {
    const known = this.processes.get(peer) ?? []
    const newest = known.at(-1)
    if (newest !== undefined) this.processes.set(peer, [...known.slice(0, -1), { ...newest, seenAt }])
  }

  /** The known processes of `peer`. The latest term and log position that Raft has seen from the peer are attributed to the newest process. */
  private generationsOf(peer: PeerId): readonly PeerGeneration[] {
    const known = this.processes.get(peer) ?? []
    const heard = this.init.core.pledges.of(peer)
    const newest = known.at(-1)
    // A peer whose introduction has timed out uses Raft anyway. Its process is recorded under the placeholder `unknown`.
    if (newest === undefined)
      return heard === NO_PLEDGE
        ? []
        : [{ process: 'unknown', startedAt: undefined, seenAt: undefined, addresses: [], pledge: heard }]
    return [...known.slice(0, -1), { ...newest, pledge: laterPledge(newest.pledge, heard) }]
  }

  private async meet(peer: PeerId, introduction: ProcessIntroduction): Promise<IntroductionReply> {
    const { clock, core } = this.init
    const { process, upMs, addresses } = introduction
    const known = this.generationsOf(peer)
    const before = known.at(-1)
    const own = known.find((generation) => generation.process === process)
    const others = known.filter((generation) => generation !== own)
    const now = clock.now()
    const pledge = own?.pledge ?? NO_PLEDGE
    const generation: PeerGeneration = { process, startedAt: now - upMs, addresses, pledge, seenAt: now }
    this.processes.set(peer, [...others, generation].slice(-LIMITS.peerGenerationsMax))
    // Reset the Raft state seen from this peer, so that only later messages are attributed to the process that has just connected.
    core.pledges.forget(peer)
    // A known process returning after a different one suggests a duplicate, unless the other is known only from disk and may have ended long ago.
    const isBack = own !== undefined && before !== own && before?.startedAt !== undefined
    if (isBack && (await this.confirmsName(peer, process))) this.recordDuplicate(peer, generation, before)
    return {
      process,
      pledge: others.reduce((most, { pledge }) => laterPledge(most, pledge), NO_PLEDGE),
      isSucceeding: others.some(
        (other) =>
          now - (other.seenAt ?? Number.NEGATIVE_INFINITY) < SUCCESSION_MS && isBefore(other, generation),
      ),
      othersVoteAt: this.othersVoteAt(peer),
      ...this.doubleOf(peer, process),
    }
  }

  private othersVoteAt(peer: PeerId): LogIndex {
    const { configuration, configurationIndex, commitIndex } = this.init.core.status
    const others = configuration.voters.filter((voter) => voter !== peer)
    return others.length > 0 && configurationIndex <= commitIndex ? configurationIndex : logIndex(0)
  }

  private async confirmsName(peer: PeerId, process: ProcessInstanceId): Promise<boolean> {
    const { rpc } = this.init
    try {
      return (await rpc.request(peer, PROCESS_INSTANCE_ID_RPC, undefined, NAME_MS)) === process
    } catch {
      return false
    }
  }

  private recordDuplicate(peer: PeerId, one: PeerGeneration, other: PeerGeneration): void {
    const { clock, logger, onDoubled } = this.init
    const [first, second] = isBefore(one, other) ? [one, other] : [other, one]
    const isKnown = this.proofs.get(peer)?.second.process === second.process
    this.proofs.set(peer, { first, second, at: clock.now() })
    if (isKnown) return
    logger.warn(
      { peer, goesOn: first.addresses, hasToStop: second.addresses },
      'two machines run with the same identity, because the data directory of a node was copied',
    )
    onDoubled({ peer, addresses: [first.addresses, second.addresses] })
  }

  private doubleOf(peer: PeerId, process: ProcessInstanceId): Pick<IntroductionReply, 'double'> {
    const proof = this.proofs.get(peer)
    if (proof === undefined) return {}
    const { first, second } = proof
    if (process === first.process) return { double: { addresses: second.addresses, isFirst: true } }
    if (process === second.process) return { double: { addresses: first.addresses, isFirst: false } }
    return {}
  }
}

/** Whether `one` started before `other`. The earlier process keeps running, because it is taken to be the original. */
function isBefore(one: PeerGeneration, other: PeerGeneration): boolean {
  // A process that is known only from disk is older than any process first seen in this run.
  const startedAt = (generation: PeerGeneration): number => generation.startedAt ?? Number.NEGATIVE_INFINITY
  const aheadMs = startedAt(other) - startedAt(one)
  return Math.abs(aheadMs) > TOGETHER_MS ? aheadMs > 0 : one.process < other.process
}
