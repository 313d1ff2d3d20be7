/**
 * Carries out what the Raft core asks for (`src/raft/ready.ts`). The disk, the state machine and the network work at the same time.
 * Messages leave at once, because the core releases none that depends on an unfinished write. At most one write and one apply are
 * under way. Everything that arrives meanwhile is stepped at once and goes into the next write or apply (group commit).
 *
 * Proposals and messages within one turn of the event loop make one `Ready`, and one frame per peer.
 *
 * A failed write ends the node's part in consensus for good, because after a failed fsync nobody knows what is on the disk. A
 * failure to apply an entry is equally fatal.
 */
import {
  CodedError,
  LIMITS,
  type Logger,
  type LogIndex,
  type PeerId,
  present,
  toCodedError,
} from '../../base/index.ts'
import {
  decodeRaftFrame,
  type Entry,
  encodeRaftFrames,
  type LogBase,
  type RaftCore,
  type RaftMessage,
  type ReadId,
  type Ready,
  type ReadyWrite,
  type Snapshot,
} from '../../raft/index.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'
import { RaftTickTimer } from './raft-ticks.ts'
import { decodeSnapshotFrame, encodeSnapshotFrame, SnapshotReceiver } from './snapshot-frames.ts'
import { SnapshotSender } from './snapshot-sender.ts'

interface RaftDriverInit {
  readonly core: RaftCore
  readonly transport: Transport
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly tickMs: number
  /** The factor by which Raft timeouts are stretched while machines are overloaded. */
  readonly slowness: () => number
  /** Returns a promise while the disk rollback check with `peer` is pending (`introductions.ts`); check again after it resolves. `undefined`: Raft may proceed. */
  readonly untilMet: (peer: PeerId) => Promise<void> | undefined
  /** Called when a message from the leader proves that this node's disk has lost entries. */
  readonly hasForgotten: (leader: PeerId) => void
  /** Resolves when the write is durable. A snapshot in it replaces the log and the state's records in the same step. */
  readonly writeLog: (write: ReadyWrite) => Promise<void>
  /** Called just before committed entries are applied. Proposals made in this callback are sent before the applying begins. */
  readonly committed: () => void
  /** Applies committed entries in order. The next batch is passed only after the promise resolves. */
  readonly apply: (entries: readonly Entry[]) => Promise<void>
  /** The current state of the state machine, and the index of the last entry in it. */
  readonly makeSnapshot: () => { readonly index: LogIndex; readonly data: Uint8Array }
  /** Validates a snapshot before anything is written. @throws CodedError if the state machine cannot install it. */
  readonly checkSnapshot: (snapshot: Snapshot) => void
  /** Replaces the state machine's state with the snapshot. Called once the snapshot is on disk, and never while entries are being applied. */
  readonly installSnapshot: (snapshot: Snapshot) => void
  /** Lets the store compact the log up to `base`, once it has saved the effects of all earlier entries. */
  readonly compact: (base: LogBase) => Promise<void>
  /** Called when the Raft role, the leader or the replication progress may have changed. */
  readonly observe: () => void
  /** Called when consensus cannot continue in this process. */
  readonly fatal: (error: CodedError) => void
}

interface PendingRead {
  /** The read index; `undefined` until a quorum has confirmed the leadership. */
  index: LogIndex | undefined
  readonly resolve: () => void
  readonly reject: (error: CodedError) => void
}

export class RaftDriver {
  private readonly init: RaftDriverInit
  private readonly sender: SnapshotSender
  private readonly receiver = new SnapshotReceiver()
  private readonly reads = new Map<ReadId, PendingRead>()
  /** Writes, applies and compactions in progress. */
  private readonly underWay = new Set<Promise<void>>()
  private readonly ticks: RaftTickTimer
  private isKicked = false
  /** True while this node is out of consensus: before `start`, after `stop`, and between `pause` and the next `start`. */
  private stopped = true
  /** Set by `stop` or a failure. The driver cannot be restarted afterwards. */
  private isOver = false
  /** Committed entries, to be applied at the end of this event-loop iteration. */
  private committed: readonly Entry[] = []

  constructor(init: RaftDriverInit) {
    this.init = init
    const { core, transport, scheduler, tickMs, slowness } = init
    this.ticks = new RaftTickTimer({ core, scheduler, tickMs, slowness, onTicks: () => this.pump() })
    this.sender = new SnapshotSender({
      scheduler,
      send: (peer, frame) => transport.send(peer, 'snapshot', frame),
      failed: (peer) => {
        this.core.snapshotFailed(peer)
        this.kick()
      },
    })
    transport.onMessage('raft', (from, bytes) => this.receive(from, bytes))
    transport.onMessage('snapshot', (from, bytes) => this.receiveSnapshot(from, bytes))
    transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') this.loseContact(peer)
    })
  }

  get core(): RaftCore {
    return this.init.core
  }

  start(): void {
    if (this.isOver) return
    this.stopped = false
    this.ticks.start()
    this.kick()
  }

  /** Resolves when all pending writes are on disk. */
  async stop(): Promise<void> {
    this.isOver = true
    this.end()
    await Promise.allSettled(this.underWay)
  }

  /** Stops taking part in Raft until the next `start`, because this node's disk has lost data. Resolves when pending writes have finished. */
  async pause(): Promise<void> {
    this.end()
    this.committed = []
    this.core.resign()
    this.init.observe()
    await Promise.allSettled(this.underWay)
  }

  /** Schedules processing of the core's output after a proposal or message. Calls within one event-loop iteration are batched. */
  kick(): void {
    if (this.stopped || this.isKicked) return
    this.isKicked = true
    this.init.scheduler.after(0, () => {
      this.isKicked = false
      this.pump()
    })
  }

  /**
   * Waits until the local state machine has every write acknowledged before this call, so that a read is linearizable.
   * @throws CodedError `authority.not_leader` if this node is not the leader, has not caught up since its election, or is deposed
   * meanwhile; `authority.overloaded`
   */
  readBarrier(): Promise<void> {
    const result = this.core.readIndex()
    if (!result.accepted) {
      const isFull = result.reason === 'too-many-reads'
      throw isFull ? new CodedError('authority.overloaded') : this.notLeader()
    }
    this.kick()
    return new Promise((resolve, reject) => {
      this.reads.set(result.id, { index: undefined, resolve, reject })
    })
  }

  private pump(): void {
    if (this.stopped) return
    try {
      while (this.core.hasReady()) this.carryOut(this.core.ready())
      if (this.committed.length > 0) this.run(this.apply())
      this.init.observe()
      if (!this.stopped) this.ticks.wait()
    } catch (thrown) {
      this.fail(thrown)
    }
  }

  private carryOut(ready: Ready): void {
    const { write, committedEntries, compaction, snapshotsWanted, reads, roleChange } = ready
    this.send(ready.messages)
    if (write !== undefined) this.run(this.write(write))
    if (committedEntries.length > 0) {
      this.committed = committedEntries
      this.init.committed()
    }
    if (compaction !== undefined) this.run(this.init.compact(compaction))
    if (roleChange !== undefined && roleChange.role !== 'leader') this.sender.forgetAll()
    for (const { id, index } of reads) present(this.reads.get(id), 'a confirmed read').index = index
    // Fail unconfirmed reads on any role change, even a re-election in a new term, because this node was not the leader in between.
    if (roleChange !== undefined) this.failReads()
    this.settleReads()
    this.provideSnapshots(snapshotsWanted)
  }

  private async write(write: ReadyWrite): Promise<void> {
    // Yield so that outgoing messages reach the sockets before the slower work of encoding the batch for the disk.
    await Promise.resolve()
    await this.init.writeLog(write)
    if (this.isOver) return
    if (write.snapshot !== undefined) {
      this.init.installSnapshot(write.snapshot)
      this.init.logger.info({ index: write.snapshot.index }, 'a snapshot has replaced the log of this node')
    }
    if (this.stopped) return
    this.core.writeDone()
    this.pump()
  }

  private async apply(): Promise<void> {
    const entries = this.committed
    this.committed = []
    // Start messages and writes first, so that peers and the disk work in parallel while this process applies entries.
    await Promise.resolve()
    if (this.stopped) return
    await this.init.apply(entries)
    if (this.stopped) return
    this.core.applied(present(entries.at(-1), 'last applied entry').index)
    this.settleReads()
    this.pump()
  }

  private run(work: Promise<void>): void {
    const done = work.catch((thrown: unknown) => this.fail(thrown)).finally(() => this.underWay.delete(done))
    this.underWay.add(done)
  }

  private fail(thrown: unknown): void {
    if (this.isOver) return
    this.isOver = true
    this.end()
    this.init.fatal(toCodedError(thrown))
  }

  private end(): void {
    this.stopped = true
    this.ticks.stop()
    this.sender.forgetAll()
    this.failReads()
    for (const { reject } of this.reads.values()) reject(this.notLeader())
    this.reads.clear()
  }

  /** Rejects the reads that are still waiting for a quorum to confirm this node's leadership. */
  private failReads(): void {
    for (const [id, { index, reject }] of this.reads) {
      if (index !== undefined) continue
      this.reads.delete(id)
      reject(this.notLeader())
    }
  }

  private settleReads(): void {
    if (this.reads.size === 0) return
    const { appliedIndex } = this.core.status
    for (const [id, { index, resolve }] of this.reads) {
      if (index === undefined || index > appliedIndex) continue
      this.reads.delete(id)
      resolve()
    }
  }

  private notLeader(): CodedError {
    return new CodedError('authority.not_leader', { peer: this.core.status.self })
  }

  private loseContact(peer: PeerId): void {
    this.sender.forget(peer)
    this.receiver.forget(peer)
    if (this.stopped) return
    this.ticks.catchUp()
    this.core.loseContact(peer)
    this.kick()
  }

  private receive(from: PeerId, bytes: Uint8Array): void | Promise<void> {
    if (this.stopped) return
    const met = this.init.untilMet(from)
    if (met !== undefined) return this.hold(from, met, () => this.receive(from, bytes))
    this.ticks.catchUp()
    for (const message of decodeRaftFrame(bytes)) this.step(from, message)
    // Re-arm the timer even without a `Ready`, as after most heartbeat replies, because Raft's next deadline may now be earlier.
    if (this.core.hasReady()) this.kick()
    else this.ticks.wait()
  }

  /** Delays a frame until the rollback check is over. It is dropped if the connection has closed, because the check then ends without an answer. */
  private async hold(from: PeerId, met: Promise<void>, receive: () => void | Promise<void>): Promise<void> {
    await met
    if (this.init.transport.isConnected(from)) await receive()
  }

  /** @returns whether the core handled the message. */
  private step(from: PeerId, message: RaftMessage): boolean {
    if (message.from !== from) {
      this.init.logger.warn(
        { peer: from, claimed: message.from },
        'refused a raft message that names another sender',
      )
      return false
    }
    const result = this.core.step(message)
    if (result.outcome === 'refused') {
      this.init.logger.warn({ peer: from, type: message.type, reason: result.reason }, 'raft message refused')
      if (message.type === 'heartbeat-request' && result.reason === 'beyond-log') this.init.hasForgotten(from)
    }
    return result.outcome === 'handled'
  }

  private receiveSnapshot(from: PeerId, bytes: Uint8Array): void | Promise<void> {
    if (this.stopped) return
    const met = this.init.untilMet(from)
    if (met !== undefined) return this.hold(from, met, () => this.receiveSnapshot(from, bytes))
    const frame = decodeSnapshotFrame(bytes)
    if (frame.type === 'refused') {
      this.sender.refused(from, frame.transfer)
      return
    }
    const whole = this.receiver.take(from, frame)
    if (whole === 'incomplete') return
    this.ticks.catchUp()
    const isTaken = whole !== 'refused' && this.takeSnapshot(from, whole)
    if (isTaken) this.kick()
    else {
      const refusal = encodeSnapshotFrame({ type: 'refused', transfer: frame.transfer })
      this.init.transport.send(from, 'snapshot', refusal)
    }
  }

  private takeSnapshot(from: PeerId, whole: Uint8Array): boolean {
    try {
      const messages = decodeRaftFrame(whole)
      for (const message of messages)
        if (message.type === 'install-snapshot') this.init.checkSnapshot(message.snapshot)
      return messages.every((message) => this.step(from, message))
    } catch (thrown) {
      this.init.logger.warn({ peer: from, err: toCodedError(thrown) }, 'snapshot refused')
      return false
    }
  }

  private send(messages: readonly RaftMessage[]): void {
    const perPeer = new Map<PeerId, RaftMessage[]>()
    for (const message of messages) {
      // Drop messages until this process has introduced itself, or the peer would attribute them to this node's previous process.
      if (this.init.untilMet(message.to) !== undefined) continue
      if (message.type === 'install-snapshot') {
        this.sendSnapshot(message)
        continue
      }
      const list = perPeer.get(message.to)
      if (list === undefined) perPeer.set(message.to, [message])
      else list.push(message)
    }
    for (const [peer, list] of perPeer) {
      // The send result is ignored, because Raft resends messages that are lost to a closed connection or a full queue.
      for (const frame of encodeRaftFrames(list)) this.init.transport.send(peer, 'raft', frame)
    }
  }

  private sendSnapshot(message: RaftMessage): void {
    const [bytes] = encodeRaftFrames([message])
    this.sender.start(message.to, present(bytes, 'an encoded snapshot'))
  }

  private provideSnapshots(peers: readonly PeerId[]): void {
    let snapshot: ReturnType<RaftDriverInit['makeSnapshot']> | undefined
    for (const peer of peers) {
      const isMet = this.init.untilMet(peer) === undefined
      if (!isMet || !this.sender.hasCapacity) {
        // The snapshot is retried when the peer answers the next heartbeat.
        this.core.snapshotFailed(peer)
        continue
      }
      snapshot ??= this.init.makeSnapshot()
      const got = snapshot.data.byteLength
      const max = LIMITS.snapshotBytesMax
      if (got > max) {
        // Do not call `snapshotFailed`, so that the oversized snapshot is retried only after the peer reconnects.
        this.init.logger.error(
          { peer, got, max },
          'this peer cannot catch up, because the snapshot that it needs is too large',
        )
        continue
      }
      this.init.logger.info({ peer, index: snapshot.index, bytes: got }, 'sending a snapshot')
      this.core.provideSnapshot(peer, snapshot)
    }
  }
}
