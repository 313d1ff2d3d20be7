/**
 * The lease authority at this node. It applies committed entries to the state machine. While this node leads, it also
 * proposes the requested commands and expires leases. When the leader is replaced, its open proposals fail at once, so
 * that the requesters ask the next leader instead of waiting for a timeout.
 */
import {
  type AuthorityAnswer,
  type AuthorityEvent,
  type AuthorityStateMachine,
  type ClientCommand,
  decodeSnapshot,
  encodeProposal,
  LeaseExpiry,
  type Proposal,
  type RequestId,
  type StateStore,
} from '../../authority/index.ts'
import {
  type BootMs,
  type Clock,
  CodedError,
  LIMITS,
  type Logger,
  type LogIndex,
  limitExceeded,
  type PeerId,
  type Term,
  type UnixMs,
  unreachable,
} from '../../base/index.ts'
import { type Entry, type ProposeResult, RAFT_DEFAULTS, type RaftCore } from '../../raft/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'

interface PendingProposal {
  readonly term: Term
  readonly proposedAt: BootMs
  readonly resolve: (answer: AuthorityAnswer) => void
  readonly reject: (error: CodedError) => void
}

/** How often leases are checked for expiry: a small fraction of the shortest TTL. */
const EXPIRY_TICK_MS = 50
/** The minimum interval between saves of the state machine. After a restart, at most one interval's entries, plus one, are replayed. */
const SAVE_PAUSE_MS = 250
/** How long `leaderUpdate` waits if a different leader is already known. The short delay prevents a tight retry loop. */
const KNOWN_LEADER_MS = 25

interface LeaderWait {
  readonly notLeader: PeerId | undefined
  readonly end: () => void
}

interface AuthorityDriverInit {
  readonly core: RaftCore
  readonly machine: AuthorityStateMachine
  readonly store: StateStore
  readonly clock: Clock
  /** Converts a timestamp from the wall clock of `peer` to that of this node. */
  readonly timeHere: (peer: PeerId, time: UnixMs) => UnixMs
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly driftRatio: number
  readonly onEvent: (event: AuthorityEvent) => void
  /** Wakes the Raft driver after a proposal. */
  readonly kick: () => void
}

export class AuthorityDriver {
  private readonly init: AuthorityDriverInit
  private readonly expiry: LeaseExpiry
  private readonly pending = new Map<LogIndex, PendingProposal>()
  private readonly leaderWaits = new Set<LeaderWait>()
  private readonly appliedWaits: AppliedWaits
  /** The current term, if this node is the leader and has applied an entry from that term. Otherwise `undefined`. */
  private governing: Term | undefined
  private cancelTick: StopTimer | undefined
  private savedAt = Number.NEGATIVE_INFINITY

  constructor(init: AuthorityDriverInit) {
    this.init = init
    this.expiry = new LeaseExpiry(init.driftRatio)
    this.appliedWaits = new AppliedWaits(init.scheduler, init.machine.appliedIndex)
  }

  get machine(): AuthorityStateMachine {
    return this.init.machine
  }

  /** The leader, as far as this node knows. */
  get leader(): PeerId | undefined {
    return this.init.core.leader
  }

  /** Resolves when a leader other than `notLeader` is known, or after `timeoutMs`, so that callers need not poll during an election. */
  leaderUpdate(notLeader: PeerId | undefined, timeoutMs: number): Promise<void> {
    if (this.leaderWaits.size >= LIMITS.leaderWaitsMax) return Promise.resolve()
    const waitMs = this.knowsOtherLeader(notLeader) ? Math.min(timeoutMs, KNOWN_LEADER_MS) : timeoutMs
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        this.leaderWaits.delete(wait)
        resolve()
      }
      const wait: LeaderWait = { notLeader, end }
      const cancel = this.init.scheduler.after(waitMs, end)
      this.leaderWaits.add(wait)
    })
  }

  /** Whether this node is the leader and is caught up: it has applied an entry of its own term, and so everything that earlier leaders committed. */
  get governs(): boolean {
    return this.governing !== undefined
  }

  /**
   * Proposes a command in the name of `requester`; resolves when it was applied.
   * @throws CodedError `authority.not_leader`, `authority.overloaded`, `authority.dropped`.
   */
  propose(
    requester: PeerId,
    request: RequestId | undefined,
    command: ClientCommand,
  ): Promise<AuthorityAnswer> {
    // Expire due leases first, so that a legacy client that waited until a lease's stated expiry finds the key free.
    if (command.type === 'exec.grant' || command.type === 'exec.renew') this.expireDue()
    return this.append({
      requester,
      ...(request === undefined ? {} : { request }),
      atUnixMs: this.init.clock.wall(),
      command: this.inOwnTime(requester, command),
    })
  }

  /** Proposes a command with this leader as the requester, without retries. @throws the same errors as `propose`. */
  proposeOwn(command: Proposal['command']): Promise<AuthorityAnswer> {
    const { core, clock } = this.init
    return this.append({ requester: core.status.self, atUnixMs: clock.wall(), command })
  }

  /** Converts an invite's expiry to the leader's clock, because replicas compare it with the timestamp of the leader's proposals. */
  private inOwnTime(requester: PeerId, command: ClientCommand): ClientCommand {
    if (command.type !== 'invite.create') return command
    return { ...command, expiresUnixMs: this.init.timeHere(requester, command.expiresUnixMs) }
  }

  /** Resolves when this node has applied everything up to `index`. @throws CodedError `operation.timeout` */
  applied(index: LogIndex, timeoutMs: number): Promise<void> {
    return this.appliedWaits.until(index, timeoutMs)
  }

  /**
   * Applies committed entries and answers their requesters at once, because the entries are durable on a quorum and a restart replays
   * them. The state is saved later, so a record that changes several times in quick succession is written only once.
   */
  async apply(entries: readonly Entry[]): Promise<void> {
    const { machine } = this.init
    const events: AuthorityEvent[] = []
    for (const entry of entries) {
      if (entry.index <= machine.appliedIndex) continue
      if (entry.kind === 'command') events.push(...this.applyCommand(entry))
      else machine.skip(entry.index)
    }
    if (this.init.clock.now() - this.savedAt >= SAVE_PAUSE_MS) await this.save()
    for (const event of events) this.init.onEvent(event)
    this.appliedWaits.reached(machine.appliedIndex)
  }

  /** Persists the state machine's changes together with the applied index. The log can then be compacted up to that index, and a restart resumes there. */
  async save(): Promise<void> {
    const { machine, store, clock } = this.init
    this.savedAt = clock.now()
    await store.commit(machine.appliedIndex, machine.takeChanges())
  }

  private applyCommand(entry: Entry): readonly AuthorityEvent[] {
    const { machine, logger } = this.init
    const { answer, events, error } = machine.apply(entry.index, entry.term, entry.data)
    if (error !== undefined)
      logger.error(
        { index: entry.index, reason: error.message },
        'an entry of the replicated log cannot be applied, so all nodes skip it',
      )
    const pending = this.pending.get(entry.index)
    if (this.governing !== undefined) for (const event of events) this.track(event, pending?.proposedAt)
    this.pending.delete(entry.index)
    if (pending?.term === entry.term) pending.resolve(answer)
    else pending?.reject(new CodedError('authority.dropped'))
    return events
  }

  private track(event: AuthorityEvent, proposedAt: BootMs | undefined): void {
    if (event.type === 'lease-ended') this.expiry.forget(event.lease.leaseId)
    if (event.type === 'lease-granted' || event.type === 'lease-renewed') {
      const isOfClient = event.lease.client !== undefined && proposedAt !== undefined
      this.expiry.start(event.lease, isOfClient ? proposedAt : this.init.clock.now())
      this.startTicks()
    }
  }

  /** Called when the Raft role or the commit index may have changed. */
  observe(): void {
    const { role, term, appliedInTerm } = this.init.core.status
    const governs = role === 'leader' && appliedInTerm
    if (governs && this.governing !== term) {
      this.governing = term
      this.expiry.begin(this.init.machine.leases(), this.init.clock.now())
      this.startTicks()
      this.init.logger.info({ term }, 'this node is now the leader of the lease authority')
    } else if (!governs && this.governing !== undefined) {
      this.governing = undefined
      this.expiry.end()
      this.init.logger.info({ term }, 'this node is not the leader of the lease authority any more')
    }
    if (role !== 'leader') this.dropPending()
    for (const { notLeader, end } of this.leaderWaits) if (this.knowsOtherLeader(notLeader)) end()
  }

  private knowsOtherLeader(notLeader: PeerId | undefined): boolean {
    const { leader } = this
    return leader !== undefined && leader !== notLeader
  }

  /** Starts the lease expiry timer, which stops by itself when no leases are left. */
  private startTicks(): void {
    this.cancelTick ??= this.init.scheduler.every(EXPIRY_TICK_MS, () => {
      if (this.expiry.isIdle) this.stopTicks()
      else this.expireDue()
    })
  }

  private stopTicks(): void {
    this.cancelTick?.()
    this.cancelTick = undefined
  }

  /** The current state, for a follower whose missing entries have been removed by log compaction. */
  snapshot(): { readonly index: LogIndex; readonly data: Uint8Array } {
    return { index: this.init.machine.appliedIndex, data: this.init.machine.snapshot() }
  }

  /** @throws CodedError if the snapshot cannot be installed on this node. */
  check(data: Uint8Array): void {
    decodeSnapshot(data)
  }

  /** Replaces the state with that of a snapshot, which is on disk already. */
  install(index: LogIndex, data: Uint8Array): void {
    for (const event of this.init.machine.install(decodeSnapshot(data), index)) this.init.onEvent(event)
    this.appliedWaits.reached(index)
    // The snapshot comes from a later leader, so this node's pending proposals are all obsolete.
    this.dropPending()
  }

  /** Fails all open proposals, because the node is stopping. */
  stop(): void {
    this.governing = undefined
    this.stopTicks()
    this.dropPending()
    for (const { end } of this.leaderWaits) end()
  }

  /** Proposes the expiry of due leases, one batch at a time. The next batch follows at once, without waiting for a tick. */
  private expireDue(): void {
    const { clock, logger } = this.init
    const batch = this.expiry.due(clock.now())
    if (batch.length === 0 || this.governing === undefined) return
    const command = { type: 'lease.expire' as const, term: this.governing, leases: [...batch] }
    const settled = (outcome: 'applied' | 'failed'): void => {
      this.expiry.settled(batch, outcome, clock.now())
      this.expireDue()
    }
    this.proposeOwn(command).then(
      () => settled('applied'),
      (error: unknown) => {
        logger.debug({ err: error }, 'expiry was not proposed; tried again later')
        settled('failed')
      },
    )
  }

  private async append(proposal: Proposal): Promise<AuthorityAnswer> {
    const { core } = this.init
    if (this.pending.size >= LIMITS.proposalsPendingMax) throw new CodedError('authority.overloaded')
    const result = core.propose(encodeProposal(proposal))
    if (!result.accepted) throw refusal(result.reason, core.status.self)
    return new Promise((resolve, reject) => {
      const proposedAt = this.init.clock.now()
      this.pending.set(result.index, { term: result.term, proposedAt, resolve, reject })
      this.init.kick()
    })
  }

  private dropPending(): void {
    const dropped = [...this.pending.values()]
    this.pending.clear()
    for (const { reject } of dropped) reject(new CodedError('authority.dropped'))
  }
}

/** Converts the reason why Raft rejected a proposal into an error for the requester. */
function refusal(reason: Exclude<ProposeResult, { accepted: true }>['reason'], self: PeerId): CodedError {
  switch (reason) {
    case 'too-large':
      return limitExceeded('a command for the authority', 'too large', `${RAFT_DEFAULTS.maxEntryBytes} bytes`)
    case 'too-many-uncommitted':
    case 'configuration-pending':
      return new CodedError('authority.overloaded')
    case 'not-leader':
    case 'transferring':
    case 'nothing-to-change':
    case 'invalid-change':
      return new CodedError('authority.not_leader', { peer: self })
    default:
      return unreachable(reason)
  }
}

interface Wait {
  readonly index: LogIndex
  readonly end: () => void
}

/** Lets readers wait until the local state machine has applied a given log index. */
class AppliedWaits {
  private readonly scheduler: Scheduler
  private readonly waits = new Set<Wait>()
  private applied: LogIndex

  constructor(scheduler: Scheduler, applied: LogIndex) {
    this.scheduler = scheduler
    this.applied = applied
  }

  /** @throws CodedError `operation.timeout`: this node is behind, or does not follow the log. */
  until(index: LogIndex, timeoutMs: number): Promise<void> {
    if (index <= this.applied) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const give = (settle: () => void) => (): void => {
        cancel()
        this.waits.delete(wait)
        settle()
      }
      const late = (): void =>
        reject(new CodedError('operation.timeout', { what: 'catching up with the authority', ms: timeoutMs }))
      const wait: Wait = { index, end: give(resolve) }
      const cancel = this.scheduler.after(timeoutMs, give(late))
      this.waits.add(wait)
    })
  }

  reached(applied: LogIndex): void {
    this.applied = applied
    for (const { index, end } of this.waits) if (index <= applied) end()
  }
}
