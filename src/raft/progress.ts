/**
 * A leader's view of one follower's log, and flow control for that follower (thesis §10.2.1; etcd's `tracker`).
 *
 * `probe`: the leader does not know where the two logs meet. It sends one message, and waits for its answer or for that
 * of the next heartbeat.
 * `replicate`: the logs meet at `matchIndex`. Messages are sent without waiting, as far as the limits on messages and
 * bytes allow. A rejection means that a message was lost or overtaken, and leads back to `probe`.
 * `snapshot`: the entries that the follower lacks are compacted. It gets a snapshot, and no entries until the snapshot
 * has succeeded or failed; then a probe finds out where the logs meet. The follower's acknowledgement may be lost, so
 * after each answer to a heartbeat an empty append asks for it again.
 */
import { type LogIndex, logIndex, type Term } from '../base/index.ts'
import type { RaftOptions } from './options.ts'

/** The state of one follower, as its leader knows it. */
export interface FollowerProgressView {
  /** The last index that is known to be on the follower's disk. */
  readonly matchIndex: LogIndex
  /** The next entry to send. */
  readonly nextIndex: LogIndex
  /**
   * `probe`: one message at a time, until the leader finds where the logs match. `replicate`: pipelined appends. `snapshot`: no entries
   * until the follower has received a snapshot.
   */
  readonly mode: 'probe' | 'replicate' | 'snapshot'
  /** Whether the follower has responded since the last CheckQuorum. */
  readonly active: boolean
  /** The number of unacknowledged append messages. */
  readonly inflight: number
}

/** The message that should be sent to a follower now. */
type NextMessage = 'append' | 'snapshot' | 'nothing'

/** The properties of the leader's own log that decide what may be sent. */
interface LogMarks {
  readonly baseIndex: LogIndex
  readonly lastIndex: LogIndex
  readonly commitIndex: LogIndex
}

/** The Raft options that control the flow of append messages to a follower. */
export type AppendFlowOptions = Pick<RaftOptions, 'maxInflightAppends' | 'maxInflightBytes' | 'commitUpdate'>

interface LogEnd {
  readonly index: LogIndex
  readonly term: Term
}

interface Inflight {
  readonly lastIndex: LogIndex
  readonly bytes: number
}

export class FollowerProgress implements FollowerProgressView {
  matchIndex: LogIndex = logIndex(0)
  nextIndex: LogIndex
  mode: FollowerProgressView['mode'] = 'probe'
  active: boolean
  /** The newest heartbeat round that the follower answered. */
  answeredRound = 0
  private readonly rules: AppendFlowOptions
  /** In-flight appends that carry entries, oldest first. */
  private readonly window: Inflight[] = []
  private inflightBytes = 0
  /** In `probe` mode: a probe is in flight. */
  private waiting = false
  /** True if the latest entries or snapshot were not acknowledged in time. The leader then sends an empty append to check whether they arrived. */
  private isAckOverdue = false
  /** In `snapshot` mode: the last index and term of the in-flight snapshot; absent until the driver provides one. */
  private snapshotEnd: LogEnd | undefined
  /** The highest commit index sent to the follower in an append. Reset when in-flight messages count as lost. */
  private commitSent = logIndex(0)
  /** True if the commit index must be sent to the follower even without new entries. */
  private isCommitUpdateDue = false
  /** The follower acknowledged entries since the last round of heartbeats. */
  private isInTouch = false

  constructor(nextIndex: LogIndex, active: boolean, rules: AppendFlowOptions) {
    this.nextIndex = nextIndex
    this.active = active
    this.rules = rules
  }

  get inflight(): number {
    return this.window.length
  }

  get wantsSnapshot(): boolean {
    return this.mode === 'snapshot' && this.snapshotEnd === undefined
  }

  get snapshotUnderWay(): LogEnd | undefined {
    return this.mode === 'snapshot' ? this.snapshotEnd : undefined
  }

  /** Decides what to send to the follower next. An unresponsive follower gets no snapshot, because snapshots are expensive. */
  next({ baseIndex, lastIndex, commitIndex }: LogMarks): NextMessage {
    if (this.mode === 'snapshot') return this.isAckOverdue && !this.wantsSnapshot ? 'append' : 'nothing'
    if (this.mode === 'probe' && this.waiting) return 'nothing'
    if (this.nextIndex <= baseIndex) return this.active ? 'snapshot' : 'nothing'
    const tellsCommit =
      this.commitSent < commitIndex && (this.rules.commitUpdate === 'at-once' || this.isCommitUpdateDue)
    const isDue = this.mode === 'probe' || this.isAckOverdue || tellsCommit
    return isDue || this.mayCarryEntries(lastIndex) ? 'append' : 'nothing'
  }

  /** Whether the follower has the whole log and was told how far it is committed. */
  isCaughtUp({ lastIndex, commitIndex }: LogMarks): boolean {
    return this.mode === 'replicate' && this.matchIndex === lastIndex && this.commitSent >= commitIndex
  }

  /** Whether the follower is in `replicate` mode and has not been sent the current commit index yet. */
  awaitsCommitUpdate({ commitIndex }: LogMarks): boolean {
    return this.mode === 'replicate' && this.commitSent < commitIndex
  }

  /** Sends the commit index even if there are no entries to send with it. */
  tellCommit(): void {
    this.isCommitUpdateDue = true
  }

  /** Whether there are unsent entries and the in-flight limits allow sending more. */
  mayCarryEntries(lastIndex: LogIndex): boolean {
    const { maxInflightAppends, maxInflightBytes } = this.rules
    return (
      this.mode !== 'snapshot' &&
      this.nextIndex <= lastIndex &&
      this.window.length < maxInflightAppends &&
      this.inflightBytes < maxInflightBytes
    )
  }

  /** Records that an append was sent. @param bytes the total size of its entries. */
  sent(entryCount: number, bytes: number, commitIndex: LogIndex): void {
    this.commitSent = commitIndex
    this.isCommitUpdateDue = false
    this.isAckOverdue = false
    if (this.mode === 'probe') {
      this.waiting = true
      return
    }
    if (entryCount === 0) return
    this.nextIndex = logIndex(this.nextIndex + entryCount)
    this.window.push({ lastIndex: logIndex(this.nextIndex - 1), bytes })
    this.inflightBytes += bytes
  }

  /** Switches the follower to `snapshot` mode. The caller then requests the snapshot from the driver. */
  askForSnapshot(): void {
    this.forgetInflight()
    this.mode = 'snapshot'
    this.snapshotEnd = undefined
  }

  /** Records that the requested snapshot was sent. */
  snapshotSent(end: LogEnd): void {
    this.snapshotEnd = end
    this.isAckOverdue = false
  }

  /**
   * Returns to `probe` mode after a failed snapshot or a closed connection. The next heartbeat response triggers the probe. If a snapshot
   * was sent, probing starts after its last index, because it may have arrived.
   */
  startOver(): void {
    if (this.mode === 'replicate') this.becomeProbe(logIndex(this.matchIndex + 1))
    else this.becomeProbe(logIndex(Math.max(this.nextIndex, (this.snapshotUnderWay?.index ?? 0) + 1)))
    this.waiting = true
  }

  /** Called after compaction. A probe that would target a compacted entry moves to the new start of the log. */
  logWasCut(baseIndex: LogIndex): void {
    if (this.mode === 'probe') this.nextIndex = logIndex(Math.max(this.nextIndex, baseIndex + 1))
  }

  /** Records the follower's acknowledgement of all entries up to `matchIndex`. Returns whether the match index advanced. */
  accepted(matchIndex: LogIndex, baseIndex: LogIndex): boolean {
    const hasAdvanced = matchIndex > this.matchIndex
    if (this.mode !== 'replicate' && matchIndex >= this.matchIndex) {
      // Snapshot mode ends as soon as the logs match, even if a different snapshot made them match.
      if (this.mode === 'probe' || matchIndex >= baseIndex) this.becomeReplicate(matchIndex)
      else if (matchIndex >= (this.snapshotEnd?.index ?? Number.POSITIVE_INFINITY))
        this.becomeProbe(logIndex(matchIndex + 1))
    }
    if (hasAdvanced) this.matchIndex = matchIndex
    this.isInTouch ||= hasAdvanced
    if (this.nextIndex <= matchIndex) this.nextIndex = logIndex(matchIndex + 1)
    this.free(matchIndex)
    return hasAdvanced
  }

  /**
   * The follower's log differs from the leader's at `rejectedIndex`, but may match at `agreeIndex`. A rejection of anything but the
   * in-flight message is stale and ignored. So is a rejection of an acknowledged entry: either it is stale or the follower has lost its
   * disk, and retrying at once would loop forever.
   */
  rejected(rejectedIndex: LogIndex, agreeIndex: LogIndex): void {
    if (rejectedIndex <= this.matchIndex || this.mode === 'snapshot') return
    if (this.mode === 'replicate') {
      this.becomeProbe(logIndex(this.matchIndex + 1))
      return
    }
    if (rejectedIndex !== this.nextIndex - 1) return
    this.becomeProbe(logIndex(Math.max(this.matchIndex, Math.min(agreeIndex, rejectedIndex - 1)) + 1))
  }

  /**
   * Begins a round of heartbeats. Returns `in-touch` when the follower has acknowledged entries since the last round,
   * so that it needs no heartbeat.
   */
  beginRound(): 'in-touch' | 'silent' {
    const { isInTouch } = this
    this.isInTouch = false
    return isInTouch ? 'in-touch' : 'silent'
  }

  /** Records a heartbeat response. Entries that are still unacknowledged at this point are treated as possibly lost. */
  answeredHeartbeat(lastIndex: LogIndex, round: number): void {
    this.answeredRound = Math.max(this.answeredRound, round)
    this.waiting = false
    if (this.matchIndex < lastIndex) this.isAckOverdue = true
  }

  private becomeProbe(nextIndex: LogIndex): void {
    this.forgetInflight()
    this.mode = 'probe'
    this.nextIndex = nextIndex
    this.waiting = false
  }

  private becomeReplicate(matchIndex: LogIndex): void {
    this.mode = 'replicate'
    this.nextIndex = logIndex(matchIndex + 1)
  }

  private forgetInflight(): void {
    this.window.length = 0
    this.inflightBytes = 0
    this.commitSent = logIndex(0)
  }

  private free(matchIndex: LogIndex): void {
    let freed = 0
    for (const { lastIndex, bytes } of this.window) {
      if (lastIndex > matchIndex) break
      this.inflightBytes -= bytes
      freed++
    }
    this.window.splice(0, freed)
  }
}
