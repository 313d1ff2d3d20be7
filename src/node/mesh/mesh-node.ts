/**
 * Composes one node from its drivers. All I/O is injected through `MeshNodeInit`, so the same composition runs on libp2p and LevelDB and
 * in a simulation. Constructors start nothing. `start` goes from the lowest layer up, and `stop` goes in reverse.
 */

import {
  type AuthorityEvent,
  AuthorityStateMachine,
  decodeSnapshot,
  expirySpanMs,
  type SavedAuthorityState,
} from '../../authority/index.ts'
import {
  type Clock,
  CodedError,
  type LimitBlocker,
  type Logger,
  type PeerId,
  present,
  type Random,
  type TaskId,
  type UnixMs,
} from '../../base/index.ts'
import type { LeftoverExecution } from '../../exec/index.ts'
import {
  findNewWorkBlocker,
  hasUnreliableClock,
  type NodeRecord,
  resolveMembershipPreset,
} from '../../membership/index.ts'
import {
  RAFT_DEFAULTS,
  RaftCore,
  type RaftOptions,
  type ReadyWrite,
  type SavedLog,
} from '../../raft/index.ts'
import type { NodeStores } from '../../store/index.ts'
import type { AuditRecorder } from '../audit/audit.ts'
import { AuthorityClient } from '../authority/authority-client.ts'
import { AuthorityDriver } from '../authority/authority-driver.ts'
import { registerAuthorityRpcs } from '../authority/authority-service.ts'
import { AUTOPILOT_TICK_MS, AutopilotDriver } from '../authority/autopilot-driver.ts'
import { DiskRollbackGuard } from '../authority/disk-history.ts'
import { RaftDriver } from '../authority/raft-driver.ts'
import { TakeoverDriver } from '../authority/takeovers.ts'
import {
  classifyVoterCandidate,
  effectiveVoterPreference,
  readVoterPreference,
  type VoterPreference,
} from '../authority/voter-wish.ts'
import type { NodeConfig } from '../config/index.ts'
import { EventRecorder } from '../events/event-sources.ts'
import type { EventSink } from '../events/node-events.ts'
import { SuspendDetector } from '../events/suspend-detector.ts'
import type { Identity, RecordSigner } from '../identity/index.ts'
import type { ExpulsionEnforcer } from '../joining/expulsion-duties.ts'
import { AddressTable } from '../members/address-table.ts'
import { createOrdersDriver } from '../members/create-orders.ts'
import { LegacyOrderSubjects } from '../members/legacy-subjects.ts'
import { PeerLinkMonitor } from '../members/link-watch.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import { MembershipDriver } from '../members/membership-driver.ts'
import { findMissingPath } from '../members/missing-path.ts'
import type { AdminOrderSigner } from '../members/order-judge.ts'
import { buildAdminStateFields } from '../members/order-views.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import { OtherProtocolTable } from '../members/other-protocols.ts'
import { BootClockMonitor } from '../members/own-clock.ts'
import { MeshRelayRules } from '../members/relay-rules.ts'
import { RosterExchange } from '../members/roster-exchange.ts'
import type { MachineTraitStore } from '../members/trait-table.ts'
import { Rpc } from '../peers/rpc.ts'
import { StreamRouter } from '../peers/stream-router.ts'
import { ClockSkewTracker } from '../peers/wall-clocks.ts'
import { WorkerClockCache } from '../peers/worker-clocks.ts'
import { RoleChecker } from '../roles/role-checker.ts'
import { TaskBinder } from '../submitter/binder.ts'
import { readMachineFromRecord } from '../submitter/candidates.ts'
import { QueueDriver } from '../submitter/queue-driver.ts'
import { RecoveredTaskRollCall } from '../submitter/roll-call.ts'
import { Submitter } from '../submitter/submitter.ts'
import type { TaskIdGenerator } from '../submitter/task-ids.ts'
import { NO_SECRETS } from '../submitter/task-secrets.ts'
import { createRoleCheckedTransport } from '../transport/guarded-transport.ts'
import type { ByteStreams, Scheduler, StopTimer, Transport } from '../transport/ports.ts'
import { listRequiredRaftPeers, RequiredConnections } from '../transport/required-connections.ts'
import { TaskMessageChannel } from '../transport/task-link.ts'
import { CHANGE_TIMEOUT_RPC, PREPARE_TASK_RPC } from '../worker/queue-requests.ts'
import { WorkerRankRegistry } from '../worker/rank-registry.ts'
import { type MachineResourceMeter, ResourceReservations } from '../worker/reservations.ts'
import { RestartingTasks } from '../worker/restarting-tasks.ts'
import { Worker } from '../worker/worker.ts'
import {
  type ContainerVolumes,
  type FunctionExecutor,
  NO_FUNCTIONS,
  NO_GPU_ALLOCATOR,
  type TaskGpuAllocator,
  TERMINATION_PROOF_MS,
  type WorkerContext,
} from '../worker/worker-context.ts'
import { dispatchAuthorityEvent, OrphanedLeases } from './authority-events.ts'
import { startExpulsionHandling } from './expulsion-effects.ts'
import type { HookSet } from './hooks.ts'

/** The injected dependencies of a node, including all I/O. */
export interface MeshNodeInit
  extends Pick<WorkerContext, 'executor' | 'images' | 'survivors' | 'explainInterruption' | 'loginPath'> {
  /** The folder of the node's files, for messages to its owner. Absent in a simulation. */
  readonly dataDir?: string
  readonly identity: Identity
  readonly config: NodeConfig
  readonly stores: NodeStores
  readonly savedLog: SavedLog
  readonly savedState: SavedAuthorityState
  readonly transport: Transport
  /** Raw byte streams to other nodes. Absent in a simulation. */
  readonly streams?: ByteStreams
  /** Finds a TCP port for a command. Absent in a simulation. */
  readonly freePort?: () => Promise<number>
  /** The reasons why this machine cannot enforce resource limits. Absent in a simulation, which enforces none. */
  readonly limitBlockers?: readonly LimitBlocker[]
  /** Runs function tasks. Set only when the node is embedded in a program as a library. */
  readonly functions?: FunctionExecutor
  readonly volumes?: ContainerVolumes
  /** Assigns GPUs to tasks. Absent on a machine without GPUs. */
  readonly devices?: TaskGpuAllocator
  /** Measures the machine's resources for reservations. Absent if nothing can be reserved, as in most simulations. */
  readonly machine?: MachineResourceMeter | undefined
  /** Features add their hooks after the node is constructed. */
  readonly hooks: HookSet
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly random: Random
  readonly taskIds: TaskIdGenerator
  /** Overrides the defaults, so that a simulation can compact the log after a few entries. */
  readonly raftOptions?: Partial<RaftOptions>
  readonly logger: Logger
  readonly events: EventSink
  /** The audit log. Absent in a simulation. */
  readonly audit?: Pick<AuditRecorder, 'record'>
  /** This node's generation: a persisted counter that increases with every start. */
  readonly life: number
  /** Persists a new, higher value of the generation (`life`). */
  readonly keepGeneration: (generation: number) => Promise<void>
  readonly recordSigner: RecordSigner
  readonly registry: MemberRegistry
  /** The last known labels, fleet role and GPU kinds of each machine. Absent in a simulation. */
  readonly traits?: MachineTraitStore
  readonly ownRecord: (runningTasks: number) => NodeRecord
  /** Overrides how admin orders are signed and verified. For simulations, which have no real keys. */
  readonly orderKeys?: AdminOrderSigner
  /** Called when the node cannot go on: a store failed, or an invariant is broken. */
  readonly fatal: (error: CodedError) => void
}

/** A node with the resources that the commands of its owner need. */
export interface NodeParts
  extends Pick<MeshNodeInit, 'identity' | 'config' | 'registry' | 'clock' | 'scheduler'> {
  readonly node: MeshNode
}

const NO_STREAMS: ByteStreams = {
  onStream: () => undefined,
  open: (peer) => Promise.reject(new CodedError('net.peer_unreachable', { peer })),
}

export class MeshNode {
  readonly hooks: HookSet
  readonly rights: RoleChecker
  readonly core: RaftCore
  readonly orphanedLeases: OrphanedLeases
  readonly rpc: Rpc
  readonly streams: StreamRouter
  readonly authority: AuthorityDriver
  readonly autopilot: AutopilotDriver
  readonly client: AuthorityClient
  readonly addresses: AddressTable
  readonly membership: MembershipDriver
  readonly links: PeerLinkMonitor
  readonly otherProtocols: OtherProtocolTable
  readonly relays: MeshRelayRules
  readonly ranks: WorkerRankRegistry
  readonly worker: Worker
  readonly reservations: ResourceReservations
  readonly submitter: Submitter
  readonly queue: QueueDriver
  readonly binder: TaskBinder
  readonly rollCall: RecoveredTaskRollCall
  readonly orders: OrdersDriver
  readonly absences: SuspendDetector
  readonly wallClocks: ClockSkewTracker
  readonly disks: DiskRollbackGuard
  readonly expulsions: ExpulsionEnforcer
  readonly takeovers: TakeoverDriver
  readonly events: EventRecorder
  private readonly init: MeshNodeInit
  private readonly raft: RaftDriver
  private readonly answer: ReturnType<typeof registerAuthorityRpcs>
  private readonly requiredConnections: RequiredConnections
  private readonly link: TaskMessageChannel
  private readonly restarting: RestartingTasks
  private readonly clocks: WorkerClockCache
  private readonly ownClock: BootClockMonitor
  private cancelAutopilot: StopTimer | undefined
  private stopping = false

  constructor(given: MeshNodeInit) {
    const { init, rights } = guardedInit(given)
    const { transport, scheduler, logger, registry } = init
    this.init = init
    this.hooks = init.hooks
    this.rights = rights
    this.events = new EventRecorder(init.events, scheduler, (peer) => registry.nodeIdOf(peer))
    this.link = new TaskMessageChannel(transport, scheduler, logger.child({ room: 'task' }), rights)
    this.rpc = new Rpc(transport, scheduler, logger.child({ room: 'rpc' }), rights, init.clock.wall())
    this.rpc.nameOf = (peer) => init.registry.nameOf(peer)
    this.rpc.buildUnreachableError = (peer) => this.buildUnreachableError(peer)
    this.rpc.audit = (change) => init.audit?.record(change)
    this.streams = new StreamRouter(init.streams ?? NO_STREAMS, rights)
    this.clocks = new WorkerClockCache({ ...init, rpc: this.rpc })
    this.ownClock = new BootClockMonitor(init, this)
    this.wallClocks = new ClockSkewTracker({ ...init, rpc: this.rpc, onSample: this.ownClock.take })
    this.absences = new SuspendDetector({ ...init, self: init.identity.nodeId })
    this.core = createRaftCore(init)
    this.orphanedLeases = new OrphanedLeases(scheduler, init.config.driftRatio)
    this.authority = this.createAuthority()
    this.raft = this.createRaftDriver()
    this.client = this.createClient()
    this.disks = new DiskRollbackGuard(init, this.diskParts())
    this.autopilot = createAutopilot(init, this, () => this.raft)
    this.takeovers = new TakeoverDriver(init, this, this.events, () => this.raft.kick())
    this.answer = registerAuthorityRpcs({
      rpc: this.rpc,
      driver: this.authority,
      autopilot: this.autopilot,
      core: this.core,
      logger: logger.child({ room: 'authority' }),
      readBarrier: () => this.raft.readBarrier(),
      tellCommit: (peer) => {
        this.core.tellCommit(peer)
        this.raft.kick()
      },
      rights,
      isAdmin: (peer) => registry.isAdmin(peer),
      refuseBarred: (from, command) => this.orders.refuseBarred(from, command, this.expulsions),
      checkKey: (from, command) => this.takeovers.keys.check(from, command),
      onForgotten: (peer) => this.disks.generations.forget(peer),
    })
    new RosterExchange({ rpc: this.rpc, transport, registry, logger: logger.child({ room: 'roster' }) })
    this.orders = createOrdersDriver(
      { ...init, rights, clocks: this.wallClocks },
      this.rpc,
      new LegacyOrderSubjects(this.authority.machine),
    )
    this.addresses = new AddressTable({ meta: init.stores.meta, roster: registry, logger })

    const serves = (peer: PeerId): boolean => peer === transport.self || init.config.remote.lends
    this.reservations = new ResourceReservations({
      ...init,
      rpc: this.rpc,
      serves,
      devices: init.devices ?? NO_GPU_ALLOCATOR,
      isGuest: (peer) => this.isGuest(peer),
      onChanged: () => this.membership.refreshRecord(),
      describe: (execution) => this.worker.attemptTable.executing(execution)?.describeAsHolder(),
      preempt: (execution, by) => this.worker.attemptTable.executing(execution)?.preempt(by),
    })
    this.restarting = this.createRestartingTasks()
    this.ranks = new WorkerRankRegistry({ ...init, rpc: this.rpc })
    this.worker = this.createWorker()
    this.rpc.handle(PREPARE_TASK_RPC, (request, from) => this.worker.preparations.poll(from, request))
    this.rpc.handle(CHANGE_TIMEOUT_RPC, (request, from) => this.worker.changeTimeout(from, request))
    this.queue = new QueueDriver(this.init, this)
    this.binder = new TaskBinder({ ...init, clocks: this.clocks }, this)
    this.rollCall = this.createRollCall()
    this.submitter = this.createSubmitter()
    this.links = new PeerLinkMonitor({
      transport,
      nameOf: (peer) => registry.nodeIdOf(peer),
      events: init.events,
      logger: logger.child({ room: 'membership' }),
    })
    this.membership = this.createMembership()
    this.otherProtocols = this.createOtherProtocols()
    this.relays = new MeshRelayRules(init, this)
    transport.setRelayRules?.(this.relays)
    this.requiredConnections = new RequiredConnections({
      transport,
      scheduler,
      needs: [
        () => listRequiredRaftPeers(this.core.status),
        () => this.worker.submitters(),
        () => this.submitter.workers(),
      ],
    })
    this.expulsions = startExpulsionHandling(init, this)
  }

  /** @param leftovers executions that ran when the node stopped, as the guardian found them. */
  async start(leftovers: readonly LeftoverExecution[] = []): Promise<void> {
    await this.worker.start(leftovers)
    // The last node may have ended between an expulsion and the stop of that machine's commands.
    for (const peer of [...this.worker.submitters()])
      if (peer !== this.init.transport.self && this.orders.isOut(peer)) this.worker.submitterExpelled(peer)
    await this.submitter.start()
    this.restarting.start()
    this.link.open()
    for (const tell of this.hooks.all('onWorkStart')) tell()
    this.disks.start()
    this.membership.start()
    this.requiredConnections.start()
    this.orders.start()
    this.wallClocks.start()
    this.absences.start()
  }

  /** Stops tasks first, while leases can still be released and results sent. */
  async stop(timeout: Promise<void>, keepsTasks = false): Promise<void> {
    this.stopping = true
    // Suspend the worker before `onWorkStop`, which stops the features that collect a command's results.
    if (keepsTasks) this.worker.suspend()
    for (const tell of this.hooks.all('onWorkStop').toReversed()) tell()
    this.restarting.stop()
    this.disks.stop()
    await this.submitter.stop(timeout)
    this.binder.stop()
    this.queue.stop()
    const { savingMs } = this.worker
    const saving = Promise.withResolvers<void>()
    const stopSavingTimer = savingMs === 0 ? undefined : this.init.scheduler.after(savingMs, saving.resolve)
    const overdue = savingMs === 0 ? timeout : saving.promise
    await Promise.race([this.worker.stop(keepsTasks), overdue])
    await Promise.race([this.autopilot.handOver(), overdue])
    stopSavingTimer?.()
    this.membership.stop()
    this.requiredConnections.stop()
    this.orders.stop()
    this.wallClocks.stop()
    this.absences.stop()
    this.cancelAutopilot?.()
    this.client.stop()
    this.rpc.stop()
    this.authority.stop()
    await this.raft.stop()
    await Promise.all([
      this.addresses.saved(),
      this.init.registry.saved(),
      this.orders.saved(),
      this.disks.generations.saved(),
    ])
  }

  /** The leader's wall clock, which timestamps the replicated state. */
  get authorityNow(): UnixMs {
    return this.wallClocks.nowAt(this.authority.leader)
  }

  /** Whether the peer is connected or can be dialled on demand. */
  canReach(peer: PeerId): boolean {
    return this.init.transport.canReach(peer)
  }

  /** Says that this node lacks a network path to a peer which may well be running, and what to do. */
  describeMissingPath(peer: PeerId): string | undefined {
    const missing = this.findMissingPath(peer)
    return missing && `${missing.message}; ${missing.hint}`
  }

  findMissingPath(peer: PeerId): CodedError | undefined {
    return this.otherProtocols.greetingOf(peer) ? undefined : findMissingPath(this.init, this, peer)
  }

  /** The error names the cause if that is known, but keeps the code `net.peer_unreachable`, on which scripts match. */
  private buildUnreachableError(peer: PeerId): CodedError {
    const code = 'net.peer_unreachable'
    const cause = this.otherProtocols.find(peer) ?? this.findMissingPath(peer)
    const details = { peer: this.rpc.nameOf(peer) }
    return cause ? CodedError.fromShape({ ...cause.toShape(), code }, details) : new CodedError(code, details)
  }

  /** Called when the Raft role, leader or log progress may have changed. */
  private observeAuthority(): void {
    this.authority.observe()
    this.autopilot.observe()
    this.events.authorityObserved(this.core.status)
    this.disks.generations.heard()
    this.rollCall.observe()
    const leads = this.authority.governs && !this.stopping
    for (const tell of this.hooks.all('onAuthorityChanged')) tell(leads)
    if (leads === (this.cancelAutopilot !== undefined)) return
    this.cancelAutopilot?.()
    this.cancelAutopilot = leads
      ? this.init.scheduler.every(AUTOPILOT_TICK_MS, () => this.autopilot.tick())
      : undefined
  }

  private diskParts(): ConstructorParameters<typeof DiskRollbackGuard>[1] {
    const { core, rpc, raft, client, authority, events } = this
    return { core, rpc, raft, client, authority, events, membership: () => this.membership }
  }

  private createAuthority(): AuthorityDriver {
    const { clock, scheduler, logger, config, stores, savedState } = this.init
    return new AuthorityDriver({
      core: this.core,
      machine: new AuthorityStateMachine(savedState),
      store: stores.state,
      clock,
      timeHere: this.wallClocks.here,
      scheduler,
      logger: logger.child({ room: 'authority' }),
      driftRatio: config.driftRatio,
      onEvent: (event) => this.onAuthorityEvent(event),
      kick: () => this.raft.kick(),
    })
  }

  private onAuthorityEvent(event: AuthorityEvent): void {
    this.events.authorityEvent(event)
    dispatchAuthorityEvent(event, this.init.registry, this)
    for (const tell of this.hooks.all('onAuthorityEvent')) tell(event)
    // An ended lease may have freed capacity, so retry placing the queued tasks.
    if (event.type === 'lease-ended') this.queue.changed()
  }

  private createRaftDriver(): RaftDriver {
    const { stores, logger, config } = this.init
    return new RaftDriver({
      ...this.init,
      core: this.core,
      logger: logger.child({ room: 'raft' }),
      tickMs: config.timings.raftTickMs,
      slowness: () => 1 + this.membership.localHealth,
      untilMet: (peer) => this.disks.untilMet(peer),
      hasForgotten: (leader) => this.disks.hasForgotten(leader),
      writeLog: (write) => writeLog(stores, write),
      committed: () => this.client.committed(),
      apply: (entries) => this.authority.apply(entries),
      makeSnapshot: () => this.authority.snapshot(),
      checkSnapshot: ({ data }) => this.authority.check(data),
      installSnapshot: ({ index, data }) => this.authority.install(index, data),
      compact: async (base) => {
        await this.authority.save()
        await stores.log.compact(base)
      },
      observe: () => this.observeAuthority(),
    })
  }

  private createClient(): AuthorityClient {
    const { transport, random } = this.init
    return new AuthorityClient({
      ...this.init,
      rpc: this.rpc,
      random: random.fork(),
      knownLeader: () => this.authority.leader,
      leaderUpdate: (notLeader, timeoutMs) => this.authority.leaderUpdate(notLeader, timeoutMs),
      answerHere: (request) => this.answer(transport.self, request),
      mayKnowLeader: (peer) => this.init.registry.isAdmin(peer),
    })
  }

  /** A change of the GPUs is announced at once, and not with the next refresh of the record. */
  gpusChanged(): void {
    this.reservations.advance()
    this.membership.refreshRecord()
  }

  isGuest(peer: PeerId): boolean {
    return this.hooks.one('guests')?.list().includes(peer) === true
  }

  private createWorker(): Worker {
    const { logger, config, stores, identity } = this.init
    return new Worker({
      ...this.init,
      functions: this.init.functions ?? NO_FUNCTIONS,
      devices: this.init.devices ?? NO_GPU_ALLOCATOR,
      executor: { run: (...all) => (this.hooks.one('executor') ?? this.init.executor).run(...all) },
      idleCopies: () => this.hooks.one('idleCopies'),
      listFeatureSteps: (init) => this.hooks.all('steps').flatMap((list) => list(init)),
      guestRefusal: (submitter) => this.hooks.one('guests')?.refusal(submitter),
      isGuest: (peer) => this.isGuest(peer),
      confine: (record, spec) => this.hooks.one('guests')?.confine(record, spec) ?? spec,
      reservations: this.reservations,
      restarting: this.restarting,
      groups: this.ranks,
      authority: this.client,
      journal: stores.workerJournal,
      outputs: stores.outputs.worker,
      link: this.link,
      logger: logger.child({ room: 'worker' }),
      events: this.events,
      sleptMs: this.absences.recentMs,
      stopBudget: { graceMs: config.stopGraceMs, proofMs: TERMINATION_PROOF_MS },
      adminState: () => this.orders.adminState(identity.peerId),
      upgradeState: (state) => this.hooks.one('upgradeReattachState')?.(state),
      isAdmin: (peer) => this.init.registry.isAdmin(peer),
      scope: identity.scopeId,
    })
  }

  private createRestartingTasks(): RestartingTasks {
    return new RestartingTasks({
      ...this.init,
      rpc: this.rpc,
      meta: this.init.stores.meta,
      idleCopies: () => this.hooks.one('idleCopies'),
      runningFor: (submitter) => this.worker.runningFor(submitter),
      isExpelled: (peer) => this.init.registry.isKnown(peer) && !this.init.registry.isAdmitted(peer),
      isOver: (id) => this.submitter.get(String(id) as TaskId)?.isSettled !== false,
    })
  }

  private createRollCall(): RecoveredTaskRollCall {
    return new RecoveredTaskRollCall({
      ...this.init,
      rpc: this.rpc,
      meta: this.init.stores.meta,
      runningFor: (submitter) => this.worker.runningFor(submitter),
      isDiskOlder: () => this.disks.reason === 'older',
    })
  }

  private createSubmitter(): Submitter {
    const { random, logger, stores } = this.init
    return new Submitter({
      ...this.init,
      clocks: this.clocks,
      rpc: this.rpc,
      sleptMs: this.absences.recentMs,
      authority: this.client,
      journal: stores.submitterJournal,
      outputs: stores.outputs.submitter,
      link: this.link,
      logger: logger.child({ room: 'submitter' }),
      events: this.events,
      random: random.fork(),
      spanMs: (ttlMs) => expirySpanMs(ttlMs, this.ownClock.driftRatio),
      rights: this.rights,
      onEnded: (id) => {
        for (const tell of this.hooks.all('onTaskEnded')) tell(id)
      },
      onForgotten: (records) => Promise.all(this.hooks.all('onTasksForgotten').map((tell) => tell(records))),
      queue: this.queue,
      runsSchedulesOf: (author) => this.hooks.all('runsSchedulesOf').some((runs) => runs(author)),
      folders: () => this.hooks.one('folders'),
      results: () => this.hooks.one('results'),
      secrets: () => this.hooks.one('secrets') ?? NO_SECRETS,
      binder: this.binder,
      rankCommand: (...all) => this.hooks.one('rankCommand')?.(...all),
      rollCall: this.rollCall,
    })
  }

  private createOtherProtocols(): OtherProtocolTable {
    const { stores, logger, ownRecord } = this.init
    return new OtherProtocolTable({
      ...this.init,
      meta: stores.meta,
      logger: logger.child({ room: 'membership' }),
      ownVersion: () => ownRecord(0).version,
      onChanged: () => this.queue.changed(),
    })
  }

  private createMembership(): MembershipDriver {
    const { transport, random, logger, config, registry } = this.init
    return new MembershipDriver({
      ...this.init,
      random: random.fork(),
      logger: logger.child({ room: 'membership' }),
      signer: this.init.recordSigner,
      links: this.links,
      onChanged: (change) => {
        this.events.memberChanged(change)
        // In a large mesh, the upgraded machine may connect only to others.
        if (change.to === 'alive') this.otherProtocols.forget(change.peer)
        this.queue.changed()
      },
      ...resolveMembershipPreset(config.preset),
      authorityNow: () => this.authorityNow,
      majorityNow: () =>
        this.wallClocks.majorityNow((peer) => registry.isAdmin(peer) && registry.endOf(peer) === undefined),
      ownRecord: () => ({
        ...this.init.ownRecord(this.worker.running),
        ...this.reservations.recordFields(this.worker.running),
        ...buildAdminStateFields(this.orders.adminState(transport.self)),
        ...Object.assign({}, ...this.hooks.all('recordFields').map((fields) => fields())),
        ...this.ownClock.recordFields(),
        rejoining: this.disks.reason,
        copy_at: this.disks.copyAddress,
        ...(!config.bindsTasks && { needs_leases: true }),
      }),
      onOrders: (from, message) => this.orders.hear(from, message),
      onRecord: (peer, record) => {
        this.addresses.learn(peer, record)
        this.init.traits?.learn(peer, record, readMachineFromRecord(record).gpuKinds)
        this.disks.heardRecord(peer, record)
        this.queue.changed()
      },
    })
  }
}

/** Derives the peers' rights from the roster, and wraps the transport so that it enforces them. */
function guardedInit(given: MeshNodeInit): { readonly init: MeshNodeInit; readonly rights: RoleChecker } {
  const { transport, registry, logger } = given
  const rights = new RoleChecker({
    self: transport.self,
    roleOf: (peer) => registry.roleOf(peer),
    nameOf: (peer) => registry.nodeIdOf(peer),
  })
  const guarded = createRoleCheckedTransport(transport, rights, logger.child({ room: 'net' }))
  return { init: { ...given, transport: guarded }, rights }
}

/** Creates the driver that manages Raft voters and learners. @param node still under construction, so some fields are unset. */
function createAutopilot(
  { clock, logger, config, identity, registry, transport }: MeshNodeInit,
  node: MeshNode,
  raft: () => Pick<RaftDriver, 'kick' | 'readBarrier'>,
): AutopilotDriver {
  const { stableLearnerMs, deadVoterMs, shrinkVotersMs } = config.timings
  const wishOf = (peer: PeerId): VoterPreference => {
    const adminState = node.orders.adminState(peer)
    if (peer === identity.peerId)
      return effectiveVoterPreference({ policy: config.voterPolicy, isWitness: config.witness }, adminState)
    return effectiveVoterPreference(readVoterPreference(node.membership.member(peer)?.record), adminState)
  }
  return new AutopilotDriver({
    core: node.core,
    machine: node.authority.machine,
    clock,
    logger: logger.child({ room: 'authority' }),
    options: {
      stabilizationMs: stableLearnerMs,
      deadVoterDelayMs: deadVoterMs,
      shrinkDelayMs: shrinkVotersMs,
    },
    // A peer without a node record, such as a mere client of the authority, cannot replicate the log and counts as disconnected.
    isConnected: (peer) => node.membership.isReachable(peer),
    wishOf,
    kindOf: (peer) =>
      classifyVoterCandidate(
        node.membership.member(peer)?.record,
        node.orders.adminState(peer),
        registry.endOf(peer) !== undefined,
      ),
    isBarred: (peer) =>
      findNewWorkBlocker(node.orders.adminState(peer)) !== undefined ||
      hasUnreliableClock(node.membership.member(peer)?.record) ||
      node.hooks.all('isUnfitToLead').some((isUnfit) => isUnfit(peer)),
    mayFollow: (peer) => registry.isAdmin(peer) && !node.orders.isOut(peer),
    duties: () => {
      node.expulsions.tick()
      for (const tick of node.hooks.all('onLeaderTick')) tick()
    },
    rpc: node.rpc,
    transport,
    membership: () => node.membership,
    kick: () => raft().kick(),
    readBarrier: () => raft().readBarrier(),
  })
}

/** Creates the Raft core of a node from the state on its disk and the timings of its configuration. */
function createRaftCore(init: MeshNodeInit): RaftCore {
  const { identity, savedLog, savedState, config, random, raftOptions } = init
  const { raftElectionTicks, raftHeartbeatTicks, raftLearnerHeartbeatTicks } = config.timings
  const { raftIdlePace, raftIdleHeartbeatTicks } = config.timings
  return new RaftCore({
    self: identity.peerId,
    saved: savedLog,
    appliedIndex: savedState.appliedIndex,
    options: {
      ...RAFT_DEFAULTS,
      commitUpdate: 'each-tick',
      heartbeats: 'when-silent',
      ...raftOptions,
      electionTicks: raftElectionTicks,
      heartbeatTicks: raftHeartbeatTicks,
      learnerHeartbeatTicks: raftLearnerHeartbeatTicks,
      idlePace: raftIdlePace,
      idleHeartbeatTicks: raftIdleHeartbeatTicks,
    },
    random: random.fork(),
  })
}

/** Persists one Raft write. A snapshot replaces the log and the state's records together. */
function writeLog(stores: NodeStores, { snapshot, hardState, entries }: ReadyWrite): Promise<void> {
  if (snapshot === undefined) return stores.log.append({ hardState, entries })
  const { index, term, configuration, data } = snapshot
  return stores.installSnapshot({
    hardState: present(hardState, 'hard state of an installed snapshot'),
    base: { index, term, configuration },
    records: decodeSnapshot(data),
  })
}
