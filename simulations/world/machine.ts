/**
 * One machine of the world: its clock, its disk, its guardian, and a sequence of processes that each run a whole
 * production `MeshNode`. `boot` contains everything that the simulator knows about how a node is composed.
 */

import {
  CodedError,
  type LeaseId,
  type PeerId,
  type Random,
  type ScopeKey,
  silentLogger,
  type TaskId,
} from '../../src/base/index.ts'
import { create as createSchedules } from '../../src/features/schedules/node/index.ts'
import type { NodeConfig } from '../../src/node/config/index.ts'
import {
  HookSet,
  type MemberRegistry,
  MeshNode,
  type MeshNodeInit,
  type PeerEvent,
} from '../../src/node/index.ts'
import type { RaftOptions } from '../../src/raft/index.ts'
import type { JournalWrite } from '../../src/task/index.ts'
import type { ObservedFact } from '../observation.ts'
import type { Endpoint } from './connection.ts'
import type { EventQueue } from './event-queue.ts'
import { ExpulsionTap } from './expulsion-tap.ts'
import { identityOf, ORDER_KEYS, peerOf } from './foundation.ts'
import { watchNotices } from './hand-over-tap.ts'
import type { HardwareClock } from './hardware-clock.ts'
import { type Incarnation, newGeneration, taskIds } from './incarnation.ts'
import { Keeping } from './keeping.ts'
import type { MemoryDisk } from './memory-disk.ts'
import type { Network } from './network.ts'
import { SavedRoster } from './saved-roster.ts'
import type { Damage, VirtualDisk } from './virtual-disk.ts'
import { VirtualGpus } from './virtual-gpus.ts'
import type { VirtualGuardian } from './virtual-guardian.ts'
import type { VirtualProcess } from './virtual-process.ts'
import { type StepListener, VirtualSteps } from './virtual-steps.ts'
import { VirtualSurvivors } from './virtual-survivors.ts'

/** No machine of a simulation forges records, so signatures are not needed. */
const RECORD_SIGNER = { sign: () => new Uint8Array(64), verify: () => true }

const LAN_LINK = {
  path: 'lan',
  remoteAddress: '192.0.2.2',
  local: { address: '192.0.2.1', interfaceName: 'eth0' },
} as const

/** Number of remembered messages about tasks from each peer, which the fault `echo` may repeat. */
export const ECHOES_MAX = 32

/** Time after which the service manager restarts a node that has ended itself. */
const RESTART_AFTER_MS = { min: 300, max: 2000 } as const
/** Interval at which a new process checks whether the previous guardian has ended. */
const GUARDIAN_WAIT_MS = 20
/** Time for an orderly stop of a node, in addition to the grace time of its commands. */
const STOP_TIMEOUT_MS = 3000

export interface MachineInit {
  readonly name: string
  readonly queue: EventQueue
  readonly network: Network
  readonly random: Random
  readonly clock: HardwareClock
  readonly disk: VirtualDisk
  readonly config: NodeConfig
  readonly raftOptions: Partial<RaftOptions>
  /** Names of the machines that it knows at its first start. */
  readonly knows: readonly string[]
  readonly observe: (fact: ObservedFact) => void
  readonly keyOfLease: Map<LeaseId, ScopeKey>
  readonly taskOfKey: Map<string, TaskId>
  /** The node did something that no fault excuses. */
  readonly defect: (message: string) => void
  /** The machine runs on a copy of another machine's folder, and has to stop when it learns of that. */
  readonly isDouble?: boolean
  /** See `Plan.hasSurvivors`. */
  readonly hasSurvivors?: boolean | undefined
  readonly hasRelays?: boolean | undefined
}

/** Process numbers of a copied machine start here, so that they differ from those of the original. */
const GENERATIONS_OF_DOUBLES = 1000

export class Machine implements Endpoint {
  readonly name: string
  readonly peer: PeerId
  readonly clock: HardwareClock
  readonly disk: VirtualDisk
  private readonly init: MachineInit
  private readonly random: Random
  private readonly roster: SavedRoster
  private readonly expulsions: ExpulsionTap
  private lives = 0
  private ops = 0
  private current: Incarnation | undefined
  private lastGuardian: VirtualGuardian | undefined
  /** The newest guardian, and earlier ones that had commands when it started. */
  private guardians: readonly Pick<Incarnation, 'guardian' | 'guardianProcess'>[] = []
  private readonly survivors: VirtualSurvivors | undefined
  /** Whether to start the node again when the stopping process has ended. */
  private isWanted = false
  /** The simulator has damaged the disk, so the node may refuse it. */
  private isDamaged = false
  /** The owner is creating a new store. The machine stays off until then. */
  private isInRepair = false
  /** When the last process ended, the store was rebuilt and the group had not taken the machine back yet. */
  private wasRejoining = false
  /** The last messages about tasks that this machine received, in all its processes, by sender. */
  private readonly echoes = new Map<PeerId, Uint8Array[]>()
  /** Records that replace those in the submitter's journal at the next start. */
  olderTasks: readonly JournalWrite[] = []
  readonly gpus = new VirtualGpus()
  /** If set, the node takes folders and images. */
  onStep: StepListener | undefined
  steps: VirtualSteps | undefined
  guests: readonly PeerId[] = []
  /** Whether it takes the tasks that others hand over. */
  isKeeper = true
  /** The node never starts again, even if a start was pending. */
  hasLeft = false
  /** Called for each node that has finished its start. */
  onRunning: (node: MeshNode) => void = () => undefined
  /** Called when everything on the disk is lost, or replaced by an older copy. */
  onEmptied: () => void = () => undefined

  constructor(init: MachineInit) {
    this.init = init
    this.name = init.name
    this.peer = peerOf(init.name)
    this.clock = init.clock
    this.disk = init.disk
    this.disk.tellProcess = (work) => this.take(work)
    this.random = init.random
    this.survivors = init.hasSurvivors ? new VirtualSurvivors() : undefined
    this.roster = new SavedRoster(init.knows)
    this.expulsions = new ExpulsionTap(this.peer, init.observe)
    if (init.isDouble) this.lives = GENERATIONS_OF_DOUBLES
  }

  get life(): number {
    return this.lives
  }

  get isUp(): boolean {
    return this.current !== undefined
  }

  get isAwake(): boolean {
    return !this.clock.isAsleep
  }

  /** Whether the log was damaged, and the group has not taken the machine back since. */
  get isWithoutLog(): boolean {
    return this.isDamaged || this.isInRepair || (this.current?.stores?.rejoin.isPending ?? this.wasRejoining)
  }

  get schedules(): Incarnation['schedules'] {
    return this.running && this.current?.schedules
  }

  get keeping(): Incarnation['keeping'] {
    return this.running && this.current?.keeping
  }

  /** The node, if it is awake, has finished its start and is not stopping. */
  get running(): MeshNode | undefined {
    const { current } = this
    return current?.isServing && this.isAwake ? current.node : undefined
  }

  /** Number of lease operations of this node that wait for an answer. */
  get openOperations(): number {
    return this.current?.tap.openOperations ?? 0
  }

  /** The current process. Callbacks through it use its clock, and never happen after its end. */
  get process(): VirtualProcess | undefined {
    return this.current?.process
  }

  /** Reads one key at the authority, as an observed operation. */
  async view(key: ScopeKey, deadlineMs: number): Promise<void> {
    await this.current?.tap.view(key, deadlineMs)
  }

  get executor() {
    const { current } = this
    return current?.guardian.executorFor(current.process)
  }

  /** The message about a task that `from` sent to this machine `back` messages ago. */
  heard(from: PeerId, back: number): Uint8Array | undefined {
    return this.echoes.get(from)?.at(-1 - back)
  }

  /** Names of the machines in its roster. */
  get known(): readonly string[] {
    return this.roster.names
  }

  isAdmitted(peer: PeerId): boolean {
    return this.roster.isAdmitted(peer)
  }

  get relayRules(): Endpoint['relayRules'] {
    return this.current?.transport.relayRules
  }

  dials(peer: PeerId): boolean {
    return this.current?.transport.want(peer) === true
  }

  /** The roster of the current process. */
  get registry(): MemberRegistry | undefined {
    return this.current?.registry
  }

  take(work: () => void): void {
    this.current?.process.take(work)
  }

  tellPeer(event: PeerEvent): void {
    this.current?.transport.tellPeer(event)
  }

  deliver(from: PeerId, protocol: string, bytes: Uint8Array): void | Promise<void> {
    if (protocol === 'task') this.keepEcho(from, bytes)
    this.expulsions.heard(from, protocol)
    return this.current?.transport.deliver(from, protocol, bytes)
  }

  /** The network drops gossip whose author is not admitted, whichever peer relays it. */
  deliverGossip(from: PeerId, bytes: Uint8Array): void {
    if (!this.isAdmitted(from)) return
    this.expulsions.heard(from, 'gossip')
    this.current?.transport.deliverGossip(from, bytes)
  }

  start(): void {
    if (this.current?.isStopping) this.isWanted = true
    if (this.current !== undefined || this.isInRepair || this.hasLeft) return
    this.isWanted = false
    if (this.lastGuardian?.isTerminated === false) {
      this.init.queue.after(GUARDIAN_WAIT_MS, () => this.start())
      return
    }
    const life = this.begin()
    this.current = life
    this.boot(life).catch((thrown: unknown) => this.gaveUp(life, thrown))
  }

  /** SIGKILL or a power failure: there is no orderly end, and the write under way reaches the disk or not. */
  kill(how: 'process' | 'power'): void {
    const life = this.current
    if (life === undefined) return how === 'power' ? this.endGuardians() : undefined
    this.wake()
    const batch = this.disk.crash()
    this.init.observe({ type: 'fault', node: this.peer, what: `crash (${how}), batch under way: ${batch}` })
    this.ended(life, 'crash', how === 'power')
  }

  /** The power fails, and the disk is damaged afterwards. */
  damage(damage: Damage): void {
    this.wake()
    this.isDamaged = true
    const what = this.disk.damage(damage)
    this.init.observe({ type: 'fault', node: this.peer, what: `disk ${damage}: ${what}` })
    if (this.current !== undefined) this.ended(this.current, 'crash', true)
    else this.endGuardians()
    if (damage !== 'emptied') return
    this.init.observe({ type: 'journal-lost', node: this.peer })
    this.onEmptied()
  }

  /** Replaces the folder by an older copy. */
  restore(copy: MemoryDisk): void {
    this.kill('process')
    this.disk.putBack(copy)
    this.init.observe({ type: 'wiped', node: this.peer, isRestored: true })
    this.onEmptied()
  }

  /** Stops the node in good order. A restart leaves detached commands to the next node. */
  stop(isRestart = false): void {
    const life = this.current
    const node = life?.node
    if (life === undefined || node === undefined || life.isStopping) return
    if (isRestart) this.wake()
    life.isServing = false
    life.isStopping = true
    life.keepsTasks = isRestart
    this.reportLeaving(isRestart)
    const { stopGraceMs } = this.init.config
    const timeout = new Promise<void>((resolve) => life.process.after(stopGraceMs + STOP_TIMEOUT_MS, resolve))
    void node
      .stop(timeout, isRestart)
      .then(() => life.stores?.close())
      .then(
        () => this.ended(life, 'stop', false),
        (thrown: unknown) => this.gaveUp(life, thrown),
      )
  }

  suspend(): void {
    if (this.current === undefined || this.clock.isAsleep) return
    this.clock.suspend()
    for (const { guardian } of this.guardians) guardian.fellAsleep()
    this.init.network.fellAsleep(this.peer)
  }

  wake(): void {
    if (!this.clock.isAsleep) return
    this.clock.wake()
    this.current?.process.goOn()
    for (const { guardianProcess } of this.guardians) guardianProcess.goOn()
    this.init.network.wokeUp(this.peer)
  }

  /** Whether the network currently maps the identity to this machine, and not to a copy of it. */
  private get hasItsIdentity(): boolean {
    return this.init.network.endpoint(this.peer) === this
  }

  private begin(): Incarnation {
    this.lives += 1
    const life = newGeneration({
      ...this.init,
      peer: this.peer,
      number: this.lives,
      guardianRandom: this.random.fork(),
      nextOp: () => ++this.ops,
      uncaught: (thrown) => this.gaveUp(life, thrown),
    })
    this.lastGuardian = life.guardian
    this.guardians = [...this.guardians.filter(({ guardian }) => !guardian.isIdle), life]
    return life
  }

  private keepEcho(from: PeerId, message: Uint8Array): void {
    const kept = this.echoes.get(from) ?? []
    this.echoes.set(from, kept)
    kept.push(message)
    if (kept.length > ECHOES_MAX) kept.shift()
  }

  private async boot(life: Incarnation): Promise<void> {
    const { config, raftOptions, network } = this.init
    const { process, transport, tap, taskTap, guardian } = life
    const opened = await this.disk.open()
    const [savedLog, savedState] = [await opened.log.load(), await opened.state.load()]
    if (this.olderTasks.length > 0) await opened.submitterJournal.write(this.olderTasks)
    if (process.isOver) return
    this.olderTasks = []
    this.isDamaged = false
    this.disk.isSound()
    tap.began(life.number, savedLog, savedState)
    const stores = { ...tap.stores(opened), ...taskTap.stores(opened) }
    const registry = this.roster.open(this.peer, () => network.cameUp(this.peer))
    this.steps = this.onStep && new VirtualSteps(process, this.onStep)
    const init: MeshNodeInit = {
      ...this.steps?.parts,
      hooks: new HookSet(),
      identity: identityOf(this.name),
      config,
      stores,
      savedLog,
      savedState,
      transport,
      executor: guardian.executorFor(process),
      devices: this.gpus,
      ...this.survivors?.connect(life),
      clock: process,
      scheduler: process,
      random: this.random.fork(),
      taskIds: taskIds(this.random.fork()),
      raftOptions,
      logger: silentLogger,
      events: { record: (event) => this.expulsions.recorded(event) },
      life: life.number,
      // The next process of this machine has a higher number in any case.
      keepGeneration: () => Promise.resolve(),
      recordSigner: RECORD_SIGNER,
      orderKeys: ORDER_KEYS,
      registry,
      ownRecord: (runningTasks) => ({
        id: this.name,
        capabilities: {},
        version: '0',
        last_seen_unix_ms: process.wall(),
        remote_execute: config.remote.lends,
        running_tasks: runningTasks,
        voter_policy: config.voterPolicy,
        witness: config.witness,
        ...(config.deviceClass === 'laptop' && { laptop: true }),
        ...this.gpus.fields(),
        ...(this.steps && { container_engine: 'podman' }),
      }),
      fatal: (error) => this.gaveUp(life, error),
    }
    const node = new MeshNode(init)
    this.gpus.reset()
    if (this.gpus.devices.length > 0) transport.link = LAN_LINK
    this.gpus.onChanged = () => node.gpusChanged()
    node.hooks.add({
      ...this.steps?.createHooks(),
      guests: {
        list: () => this.guests,
        refusal: () => undefined,
        confine: (_, spec) => spec,
        mayBeGuest: async () => false,
        findLoopback: async () => undefined,
      },
    })
    const schedules = createSchedules({ ...init, node })
    node.hooks.add(schedules)
    life.schedules = schedules.service
    life.keeping = new Keeping({
      name: this.name,
      node,
      clock: process,
      scheduler: process,
      lends: () => this.isKeeper,
      meta: watchNotices(this.peer, stores.meta, (fact) => !process.isOver && this.init.observe(fact)),
    })
    life.stores = stores
    life.node = node
    life.registry = registry
    tap.attach(node)
    if (this.init.hasRelays) this.reportDeaths(node)
    this.expulsions.attach(node, registry)
    if (this.hasItsIdentity) network.cameUp(this.peer)
    await node.start()
    if (process.isOver || life.isStopping) return
    life.isServing = true
    this.onRunning(node)
  }

  private reportDeaths({ membership }: MeshNode): void {
    const dead = new Set<PeerId>()
    membership.watch((peer) => {
      if (membership.member(peer)?.status !== 'dead') return void dead.delete(peer)
      if (!dead.has(peer)) this.init.observe({ type: 'taken-for-dead', node: this.peer, peer })
      dead.add(peer)
    })
  }

  /** The node cannot continue, which is correct only if its store failed because of the disk. */
  private gaveUp(life: Incarnation, thrown: unknown): void {
    if (this.current !== life) return
    const code = thrown instanceof CodedError ? thrown.code : 'internal'
    const reason = thrown instanceof Error ? thrown.message : String(thrown)
    const { observe, queue, defect } = this.init
    observe({ type: 'fault', node: this.peer, what: `the node gave up: ${code}: ${reason}` })
    if (code === 'node.doubled' && this.init.isDouble) return this.ended(life, 'failed', false)
    const isRefusal = life.node === undefined && code !== 'store.write_failed'
    const isExcused = code === 'store.write_failed' || (isRefusal && this.isDamaged)
    // After a stop that ran out of time, the remaining work finds a closed store. The process ends at that moment.
    if (!isExcused && !life.isStopping)
      defect(`${this.name}: ${thrown instanceof Error ? thrown.stack : reason}`)
    this.disk.crash()
    this.ended(life, 'failed', false)
    const { min, max } = RESTART_AFTER_MS
    const delayMs = this.random.integer(min, max)
    if (isRefusal) this.repairAfter(delayMs)
    else queue.after(delayMs, () => this.start())
  }

  /** Runs `populi store rejoin`, as the owner does after reading the error. */
  private repairAfter(delayMs: number): void {
    this.isInRepair = true
    this.init.queue.after(delayMs, () => {
      void this.disk.rebuild().then(() => {
        this.init.observe({ type: 'wiped', node: this.peer })
        this.isInRepair = false
        this.wasRejoining = true
        this.start()
      })
    })
  }

  private reportLeaving(keepsTasks: boolean): void {
    if (this.survivors !== undefined) this.init.observe({ type: 'node-leaving', node: this.peer, keepsTasks })
  }

  private endGuardians(): void {
    this.reportLeaving(false)
    this.survivors?.guardiansGone()
    for (const { guardian, guardianProcess } of this.guardians) {
      guardian.powerLost()
      guardianProcess.end()
    }
  }

  private ended(life: Incarnation, how: 'crash' | 'stop' | 'failed', powerIsGone: boolean): void {
    if (this.current !== life) return
    if (life.node !== undefined) this.init.observe({ type: 'life-ended', node: this.peer, how })
    life.tap.end()
    life.taskTap.end()
    life.process.end()
    if (powerIsGone || (how === 'stop' && !life.keepsTasks && this.survivors !== undefined))
      this.endGuardians()
    else {
      this.reportLeaving(life.keepsTasks)
      life.guardian.nodeGone()
      this.survivors?.nodeGone()
    }
    this.wasRejoining = life.stores?.rejoin.isPending ?? this.wasRejoining
    this.current = undefined
    if (this.hasItsIdentity) this.init.network.wentDown(this.peer, powerIsGone)
    if (this.isWanted) this.init.queue.after(GUARDIAN_WAIT_MS, () => this.start())
  }
}
