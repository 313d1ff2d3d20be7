/**
 * Drives the membership core: feeds it gossip, messages, connections, the roster and time, and carries out its decisions.
 *
 * The core reports its next deadline (`dueAt`), and one timer is kept for the earliest deadline. From a late tick the core infers that
 * this process was paused. Effects are carried out in decision order, even when an effect closes a connection and so triggers another
 * decision.
 *
 * The codec validates every message before the core sees it. A malformed message is
 * dropped and counted by error code.
 */
import {
  type BootMs,
  type Clock,
  CodedError,
  type ErrorCode,
  type Logger,
  nodeId,
  type PeerId,
  type Random,
  toCodedError,
  type UnixMs,
  unreachable,
} from '../../base/index.ts'
import {
  type AdminOrdersMessage,
  decodeGossip,
  decodeStreamMessage,
  encodeGossip,
  encodeStreamMessage,
  type MemberChanged,
  type MemberRoster,
  Membership,
  type MembershipEffect,
  type MembershipInput,
  type MembershipOptions,
  type MemberView,
  type NodeRecord,
} from '../../membership/index.ts'
import type { RecordSigner } from '../identity/index.ts'
import { DialOnDemandQueue } from '../transport/demand-queue.ts'
import type { Scheduler, StopTimer, Transport } from '../transport/ports.ts'
import type { PeerLinkMonitor } from './link-watch.ts'
import type { MemberRegistry } from './member-registry.ts'

/** How often to check this node's own record for changes, such as its running tasks or addresses. */
const RECORD_POLL_MS = 1000
/** Caps the timer delay to avoid overflow. In practice something is always due sooner. */
const POLL_MS_MAX = 60_000

interface MembershipDriverInit {
  readonly transport: Transport
  readonly registry: MemberRegistry
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly random: Random
  readonly logger: Logger
  /** This node's generation: a persisted counter that increases with every start. */
  readonly life: number
  /** Persists a new generation number and resolves once it is on disk. */
  readonly keepGeneration: (generation: number) => Promise<void>
  readonly options: MembershipOptions
  readonly farOptions?: MembershipOptions
  /** The authority's clock, which decides when time-limited memberships expire. */
  readonly authorityNow: () => UnixMs
  /** The time that the clocks of most admins have reached. */
  readonly majorityNow?: () => UnixMs
  readonly signer: RecordSigner
  readonly links: PeerLinkMonitor
  readonly ownRecord: () => NodeRecord
  /** Called when another node's record changes. The record may contain newer addresses. */
  readonly onRecord: (peer: PeerId, record: NodeRecord) => void
  /** Receives admin orders, which share the gossip topic but bypass the membership core. */
  readonly onOrders: (from: PeerId, message: AdminOrdersMessage) => void
  readonly onChanged: (change: MemberChanged) => void
  readonly fatal: (error: CodedError) => void
}

export class MembershipDriver {
  private readonly init: MembershipDriverInit
  private readonly outbox: DialOnDemandQueue
  private readonly refusedCounts = new Map<ErrorCode, number>()
  private readonly effects: MembershipEffect[] = []
  private readonly watchers: ((peer: PeerId) => void)[] = []
  private readonly core: Membership
  private isDraining = false
  /** True while effects wait for a new generation to be persisted. */
  private isHeld = false
  private armed: { readonly at: BootMs; readonly cancel: StopTimer } | undefined
  private cancelPoll: StopTimer | undefined
  private lastRecord = ''
  private lastCounters = ''
  private isStopped = false

  constructor(init: MembershipDriverInit) {
    this.init = init
    const { transport, scheduler, registry } = init
    this.endTimes()
    this.core = this.createCore()
    this.outbox = new DialOnDemandQueue(transport, scheduler, 'membership')
    transport.onGossip((from, bytes) => {
      const message = this.checked(from, () => decodeGossip(bytes))
      if (message?.type === 'orders') this.init.onOrders(from, message)
      else if (message !== undefined) this.step({ type: 'gossip', from, message })
    })
    transport.onMessage('membership', (from, bytes) => {
      const message = this.checked(from, () => decodeStreamMessage(bytes))
      if (message !== undefined) this.step({ type: 'message', from, message })
    })
    transport.onPeer((event) => {
      const { peer } = event
      if (event.type === 'connected') this.step({ type: 'connection_opened', peer })
      // A relayed connection also closes with its relay, so that is no sign of the peer's end.
      else
        this.step({ type: 'connection_closed', peer, byPeer: event.byPeer && !init.links.wasRelayed(peer) })
    })
    const rosterChanged = (): void => this.step({ type: 'roster', roster: this.roster() })
    registry.onAdded(rosterChanged)
    registry.onGone(rosterChanged)
  }

  members(): readonly MemberView[] {
    return this.core.members()
  }

  member(peer: PeerId): MemberView | undefined {
    return this.core.member(peer)
  }

  /** As `Membership.localHealth`. */
  get localHealth(): number {
    return this.core.localHealth
  }

  /** Whether requests can be sent to the peer: it is connected and has announced itself, or it is `alive` and can be dialled. */
  isReachable(peer: PeerId): boolean {
    const { transport } = this.init
    const status = this.member(peer)?.status ?? 'unseen'
    if (transport.isConnected(peer)) return status !== 'unseen'
    return transport.canReach(peer) && status === 'alive'
  }

  /** Calls `watcher` whenever the status or the record of another member has changed. */
  watch(watcher: (peer: PeerId) => void): void {
    this.watchers.push(watcher)
  }

  /** Number of messages that were refused before the core saw them, by code. */
  get refused(): ReadonlyMap<ErrorCode, number> {
    return this.refusedCounts
  }

  start(): void {
    this.refreshRecord()
    this.tick()
    this.cancelPoll = this.init.scheduler.every(RECORD_POLL_MS, () => {
      this.endTimes()
      this.refreshRecord()
    })
  }

  /** Announces that this node is leaving, so that peers do not mark it `suspect`. */
  stop(): void {
    this.cancelPoll?.()
    this.step({ type: 'leave' })
    this.isStopped = true
    this.armed?.cancel()
  }

  private endTimes(): void {
    const { registry, transport, authorityNow, majorityNow } = this.init
    registry.endTimes(authorityNow(), transport.self, majorityNow)
  }

  private createCore(): Membership {
    const { transport, life, options, farOptions, random, clock, signer } = this.init
    return new Membership({
      self: transport.self,
      life,
      options,
      farOptions,
      roster: this.roster(),
      random: random.fork(),
      now: clock.now(),
      signRecord: (statement) => signer.sign(statement),
      verifyRecord: (peer, statement, signature) => signer.verify(peer, statement, signature),
    })
  }

  private checked<Message>(from: PeerId, decoded: () => Message): Message | undefined {
    try {
      return decoded()
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      const count = (this.refusedCounts.get(thrown.code) ?? 0) + 1
      this.refusedCounts.set(thrown.code, count)
      this.init.logger.debug({ peer: from, err: thrown, count }, 'a message about members was refused')
      return undefined
    }
  }

  /** Announces this node's record if it has changed. Counter changes wait for the next heartbeat, and timestamps are ignored. */
  refreshRecord(): void {
    const record = this.init.ownRecord()
    const { memory_free_bytes, gpu_free_mib, amd_gpu_free_mib, files_room_bytes, other_use, ...rest } = record
    const text = JSON.stringify({ ...rest, last_seen_unix_ms: 0, gpu_readiness_checked_unix_ms: 0 })
    const counters = JSON.stringify([
      memory_free_bytes,
      gpu_free_mib,
      amd_gpu_free_mib,
      files_room_bytes,
      other_use,
    ])
    const canWait = text === this.lastRecord
    if (canWait && counters === this.lastCounters) return
    this.lastRecord = text
    this.lastCounters = counters
    this.step({ type: 'record', record, canWait })
  }

  private step(input: MembershipInput): void {
    if (this.isStopped) return
    this.decided(this.core.step(input, this.init.clock.now()))
  }

  private tick(): void {
    if (!this.isStopped) this.decided(this.core.tick(this.init.clock.now()))
  }

  private decided(effects: readonly MembershipEffect[]): void {
    this.effects.push(...effects)
    this.arm()
    this.drain()
  }

  /** Executes the queued effects in order. Nested calls return at once, because an effect can cause more effects to be queued. */
  private drain(): void {
    if (this.isDraining) return
    this.isDraining = true
    try {
      while (!this.isHeld) {
        const effect = this.effects.shift()
        if (effect === undefined) return
        this.carryOut(effect)
      }
    } finally {
      this.isDraining = false
    }
  }

  /**
   * Sets the timer for the core's next deadline. An earlier timer is kept, because waking up early is cheaper than a new timer at each
   * step.
   */
  private arm(): void {
    const { clock, scheduler } = this.init
    const now = clock.now()
    const at = Math.min(this.core.dueAt, now + POLL_MS_MAX) as BootMs
    if (this.armed !== undefined && this.armed.at <= at) return
    this.armed?.cancel()
    // Rounded up to whole milliseconds, because the runtime's timers round down and would fire too early.
    const cancel = scheduler.after(Math.max(1, Math.ceil(at - now)), () => {
      this.armed = undefined
      if (clock.now() >= this.core.dueAt) this.tick()
      else this.arm()
    })
    this.armed = { at, cancel }
  }

  private carryOut(effect: MembershipEffect): void {
    const { transport, links, logger } = this.init
    switch (effect.type) {
      case 'publish':
        this.publish(effect)
        return
      case 'send':
        this.send(effect)
        return
      case 'neighbours':
        links.setNeighbours(effect.peers)
        transport.setNeighbours(effect.peers)
        return
      case 'hang_up':
        logger.info({ peer: effect.peer, why: effect.why }, 'a useless connection was closed')
        transport.hangUp(effect.peer)
        return
      case 'record':
        for (const tell of this.watchers) tell(effect.peer)
        this.init.onRecord(effect.peer, effect.record)
        return
      case 'life':
        void this.takeGeneration(effect.life)
        return
      case 'link_fault':
        links.faultChanged(effect.peer, effect.fault)
        return
      case 'changed': {
        const { nodeId: member, from, to, cause, incarnation } = effect
        logger.info({ member, from, to, cause, incarnation }, 'member changed')
        if (to === 'suspect') transport.doubt?.(effect.peer)
        for (const tell of this.watchers) tell(effect.peer)
        this.init.onChanged(effect)
        return
      }
      default:
        unreachable(effect)
    }
  }

  private publish({ message }: Extract<MembershipEffect, { type: 'publish' }>): void {
    this.init.transport.publish(encodeGossip(message)).catch((thrown: unknown) => {
      this.init.logger.warn({ err: toCodedError(thrown) }, 'a gossip message could not be published')
    })
  }

  /** Sends a membership message, ignoring failures. The core treats an unsent message like a lost probe and times out. */
  private send({ peer, message, patienceMs: timeoutMs }: Extract<MembershipEffect, { type: 'send' }>): void {
    const { transport } = this.init
    const bytes = encodeStreamMessage(message)
    if (transport.isConnected(peer)) transport.send(peer, 'membership', bytes)
    else if (timeoutMs > 0 && this.outbox.send(peer, bytes, timeoutMs) === 'disconnected')
      this.outbox.hold(peer, bytes, timeoutMs)
  }

  /** Persists a new generation, chosen because peers remember a higher one than the disk. Other effects wait, so no generation is ever reused. */
  private async takeGeneration(generation: number): Promise<void> {
    this.init.logger.warn(
      { life: generation },
      'the mesh remembers a later start of this node than its disk does',
    )
    this.isHeld = true
    try {
      await this.init.keepGeneration(generation)
    } catch (thrown) {
      return this.init.fatal(toCodedError(thrown))
    }
    this.isHeld = false
    this.drain()
  }

  private roster(): MemberRoster {
    return new Map(this.init.registry.list().map((entry) => [entry.peer, nodeId(entry.nodeId)]))
  }
}
