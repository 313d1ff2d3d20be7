/**
 * Several composed nodes over a virtual clock and network and over stores in memory. It is the same `MeshNode` as in
 * production, without processes and sockets. Time passes only in `run`.
 */

import { taskIds } from '../../../simulations/world/incarnation.ts'
import { MemoryDisk, openMemoryStores } from '../../../simulations/world/memory-disk.ts'
import { VirtualGpus } from '../../../simulations/world/virtual-gpus.ts'
import type { AuthorityCommand } from '../../../src/authority/commands.ts'
import { encodeProposal, type RosterEntry } from '../../../src/authority/index.ts'
import {
  CodedError,
  isLimitBlocker,
  type NodeId,
  type PeerId,
  Random,
  type Role,
  silentLogger,
  type UnixMs,
  unixMs,
} from '../../../src/base/index.ts'
import type {
  Execution,
  ExecutionEnd,
  ExecutionSpec,
  LeftoverExecution,
  OutputReader,
} from '../../../src/exec/index.ts'
import { create as createSchedules } from '../../../src/features/schedules/node/index.ts'
import type { NodeRecord } from '../../../src/membership/index.ts'
import type { NodeConfig } from '../../../src/node/config/index.ts'
import type { EventSink, NewEvent } from '../../../src/node/events/node-events.ts'
import { type Identity, SigningKey } from '../../../src/node/identity/index.ts'
import { MemberRegistry } from '../../../src/node/members/member-registry.ts'
import { HookSet } from '../../../src/node/mesh/hooks.ts'
import type { MeshNodeInit } from '../../../src/node/mesh/mesh-node.ts'
import { MeshNode } from '../../../src/node/mesh/mesh-node.ts'
import type { MachineResourceMeter } from '../../../src/node/worker/reservations.ts'
import { bootstrapLog } from '../../../src/raft/index.ts'
import type { ListableMetaStore } from '../../../src/store/index.ts'
import { standInKeys } from './order-keys.ts'
import { VirtualNetwork, VirtualTransport } from './virtual-network.ts'
import { Incarnation, VirtualTime } from './virtual-time.ts'

/**
 * Commands are functions of virtual time: `sleep MS`, `fail MS`, `takes MIB`, `forever`, `print N CHUNK_BYTES`, `lines N EVERY_MS`.
 * `says MS INDEX` prints its array index; every seventh member takes that long, and the one with that index fails.
 * A command with a grace period of its own uses all of it.
 * An interrupt ends them at once, except for `saves MS N CHUNK_BYTES`, which then prints and ends after that time.
 */
export class VirtualExecutor {
  /** Spans in which something was executed, by the clock of this machine, for the check that a task has one owner. */
  readonly spans: {
    key: string
    from: number
    to: number | undefined
    env: ExecutionSpec['env']
    argv: readonly string[]
  }[] = []
  /** Programs that this machine does not have. */
  readonly lacks = new Set<string>()
  /** Every command fails at once. */
  isBroken = false
  /** Tells the node of an end as soon as its process can receive it. */
  tell: (work: () => void) => void = (work) => work()
  private readonly time: VirtualTime
  private readonly stops = new Set<(cause: ExecutionEnd['cause']) => void>()

  constructor(time: VirtualTime) {
    this.time = time
  }

  run(spec: ExecutionSpec, onOutput: OutputReader): Execution {
    if (spec.argv[0] === 'too-many')
      throw new CodedError('limit.exceeded', { what: 'executions', got: 2, max: 1 })
    const span = {
      key: String(spec.env['POPULI_TASK_ID']),
      from: this.time.now() as number,
      to: undefined as number | undefined,
      env: spec.env,
      argv: spec.argv,
    }
    this.spans.push(span)
    let end: (value: ExecutionEnd) => void = () => undefined
    const ended = new Promise<ExecutionEnd>((resolve) => {
      end = resolve
    })
    let killAt = spec.deadline.killAt as number
    const finish = (
      cause: ExecutionEnd['cause'],
      exitCode?: number,
      more: Partial<ExecutionEnd> = {},
    ): void => {
      if (span.to !== undefined) return
      span.to = this.time.now()
      this.stops.delete(stop)
      this.tell(() => end({ exitCode, signal: undefined, cause, quiet: true, ...more }))
    }
    const stop = (cause: ExecutionEnd['cause']): void => finish(cause)
    this.stops.add(stop)
    const [name, amount = '0', size = '0'] = spec.argv
    if (this.lacks.has(name)) {
      const error = new CodedError('exec.not_found', { command: name, where: '/bin' }).toShape()
      finish('spawn-failed', undefined, { error })
    }
    if (this.isBroken) this.time.after(1, () => finish('exited', 1))
    if (name === 'sleep') this.time.after(Number(amount), () => finish('exited', 0))
    if (name === 'fail') this.time.after(Number(amount), () => finish('exited', 3))
    if (name === 'says') {
      const index = Number(spec.env['POPULI_ARRAY_INDEX'])
      const said = onOutput('stdout', new TextEncoder().encode(`${index}\n`))
      void said.then(() =>
        this.time.after(index % 7 === 0 ? Number(amount) : 1, () =>
          finish('exited', index === Number(size) ? 3 : 0),
        ),
      )
    }
    if (name === 'takes') {
      const fits = Number(amount) <= (spec.limits?.memoryMib ?? Number.POSITIVE_INFINITY)
      this.time.after(1, () =>
        fits ? finish('exited', 0) : finish('exited', undefined, { signal: 'SIGKILL', shortage: 'limit' }),
      )
    }
    if (name === 'print')
      void this.print(Number(amount), Number(size), onOutput).then(() => finish('exited', 0))
    if (name === 'lines') {
      const isOver = () => span.to !== undefined
      void this.lines(Number(amount), Number(size), onOutput, isOver).then(() => finish('exited', 0))
    }
    const watch = (): void => {
      if (span.to !== undefined) return
      if (this.time.now() >= killAt) finish('deadline')
      else this.time.after(Math.max(5, Math.min(500, killAt - this.time.now() - 5)), watch)
    }
    watch()
    return {
      executionId: spec.executionId,
      started: this.lacks.has(name) ? Promise.reject(new Error('not started')) : Promise.resolve({ pid: 1 }),
      ended,
      extend: (deadline) => {
        killAt = deadline.killAt
      },
      end: () => void this.time.after(spec.graceMs ?? 1, () => finish('killed-on-order')),
      interrupt: () => void this.save(spec, onOutput).then(() => finish('killed-on-order', 0)),
    }
  }

  /** The machine is gone, or its guardian saw the node die: everything ends now. */
  killAll(): void {
    for (const stop of [...this.stops]) stop('guardian-lost')
  }

  private async save({ argv }: ExecutionSpec, onOutput: OutputReader): Promise<void> {
    const [ms = 1, count = 0, size = 0] = argv[0] === 'saves' ? argv.slice(1).map(Number) : []
    await this.print(count, size, onOutput)
    await new Promise<void>((resolve) => this.time.after(ms, resolve))
  }

  /** `1`, `2`, … on lines of their own. */
  private async lines(
    count: number,
    everyMs: number,
    onOutput: OutputReader,
    isOver: () => boolean,
  ): Promise<void> {
    for (let at = 1; at <= count; at++) {
      await new Promise<void>((resolve) => this.time.after(everyMs, resolve))
      if (isOver()) return
      await onOutput('stdout', new TextEncoder().encode(`${at}\n`))
    }
  }

  private async print(count: number, size: number, onOutput: OutputReader): Promise<void> {
    for (let at = 0; at < count; at++) await onOutput('stdout', new Uint8Array(size).fill(at % 256))
  }
}

export interface VirtualNode {
  readonly name: string
  readonly peer: PeerId
  readonly disk: MemoryDisk
  readonly executor: VirtualExecutor
  readonly gpus: VirtualGpus
  /** The events of all runs of this node. */
  readonly events: NewEvent[]
  /** Gets the events instead of `events`. */
  log?: EventSink | undefined
  node: MeshNode
  schedules: ReturnType<typeof createSchedules>
  meta: ListableMetaStore
  transport: VirtualTransport
  registry: MemberRegistry
  up: boolean
  life: number
  time: Incarnation
}

export const TEST_CONFIG = {
  leaseTtlMs: 3000,
  bindsTasks: true,
  commandsEnv: {},
  driftRatio: 0.01,
  leaseClock: 'auto',
  stopGraceMs: 500,
  remote: { remoteExecute: true, leaseGating: true, lends: true, because: [] },
  preset: 'lan',
  gatesOpen: false,
  isScored: true,
  voterPolicy: 'auto',
  witness: false,
  timings: {
    raftTickMs: 25,
    raftHeartbeatTicks: 2,
    raftLearnerHeartbeatTicks: 40,
    raftIdlePace: 4,
    raftIdleHeartbeatTicks: 16,
    raftElectionTicks: 12,
    deadVoterMs: 60_000,
    stableLearnerMs: 500,
    shrinkVotersMs: 24 * 3_600_000,
  },
} as unknown as NodeConfig

export class VirtualMesh {
  readonly time = new VirtualTime()
  readonly nodes: VirtualNode[] = []
  readonly net = new VirtualNetwork(this.time)
  readonly failures = this.net.failures
  private readonly names: readonly string[]
  private readonly rootKey = SigningKey.generate()
  private readonly taskIds = taskIds(new Random(1))
  /** Additional fields of the node's record. The node checks them once a second, as in production. */
  readonly facts = new Map<string, Partial<NodeRecord>>()
  /** Machines that give out cores and memory; checked when one boots. */
  readonly machines = new Map<string, MachineResourceMeter>()
  /** For machines with a wrong wall clock. */
  readonly wallAheadMs: ReadonlyMap<string, number>
  /** Machines that are no admins, with what their credentials say; checked when a machine boots. */
  readonly roles: Map<string, Role>
  /** Until when machines belong to the mesh, by name; each machine reads it when it boots. */
  readonly ends = new Map<string, number>()

  /** Adds further features to a node that boots. */
  beforeStart: ((node: VirtualNode, init: MeshNodeInit) => Promise<void>) | undefined

  private constructor(
    names: readonly string[],
    wallAheadMs: Readonly<Record<string, number>>,
    roles: Readonly<Record<string, Role>>,
  ) {
    this.names = names
    this.roles = new Map(Object.entries(roles))
    this.wallAheadMs = new Map(Object.entries(wallAheadMs))
  }

  static async start(
    names: readonly string[],
    config: Partial<NodeConfig> = {},
    wallAheadMs: Readonly<Record<string, number>> = {},
    _versions: Readonly<Record<string, never>> = {},
    roles: Readonly<Record<string, Role>> = {},
    prepare: (mesh: VirtualMesh) => void = () => undefined,
  ): Promise<VirtualMesh> {
    const mesh = new VirtualMesh(names, wallAheadMs, roles)
    prepare(mesh)
    const roster = names.map((name) => entryOf(name))
    for (const [at, name] of names.entries()) {
      const disk = new MemoryDisk()
      const peer = peerOf(name)
      const stores = await openMemoryStores(disk, { create: true })
      if (at === 0) await stores.log.append(foundation(roster))
      await stores.close()
      const executor = new VirtualExecutor(mesh.time)
      mesh.nodes.push({
        name,
        peer,
        disk,
        executor,
        gpus: new VirtualGpus(),
        events: [],
        up: false,
        life: 0,
      } as unknown as VirtualNode)
      await mesh.boot(name, config)
    }
    return mesh
  }

  get(name: string): VirtualNode {
    const found = this.nodes.find((node) => node.name === name)
    if (found === undefined) throw new RangeError(`no node ${name}`)
    return found
  }

  peers(): PeerId[] {
    return this.nodes.map(({ peer }) => peer)
  }

  leader(): VirtualNode | undefined {
    return this.nodes.find(({ up, node }) => up && node.authority.governs)
  }

  /** @param leftovers executions from before the restart that the guardian found. All others are proven to be gone. */
  async boot(
    name: string,
    config: Partial<NodeConfig> = {},
    leftovers: readonly LeftoverExecution[] = [],
  ): Promise<void> {
    const entry = this.get(name)
    const stores = await openMemoryStores(entry.disk, { create: false })
    const life = new Incarnation(this.time, this.wallAheadMs.get(name))
    const transport = new VirtualTransport(entry.peer, life, this.net)
    const registry = new MemberRegistry({
      // Nothing is signed here, so every credential counts as one of this machine.
      verify: ({ nodeId }) => ({
        role: this.roles.get(nodeId) ?? 'admin',
        issuer: entry.peer,
        endUnixMs: this.ends.get(nodeId) as UnixMs | undefined,
      }),
      save: () => Promise.resolve(),
      logger: silentLogger,
    })
    registry.add(this.names.map(entryOf))
    entry.registry = registry
    entry.meta = stores.meta
    transport.mayConnect = (peer) => registry.isAdmitted(peer)
    entry.time = life
    entry.executor.tell = (work) => life.take(work)
    entry.life += 1
    entry.gpus.reset()
    entry.transport = transport
    const init: MeshNodeInit = {
      hooks: new HookSet(),
      identity: this.identityOf(entry),
      config: { ...TEST_CONFIG, ...config },
      stores,
      savedLog: await stores.log.load(),
      savedState: await stores.state.load(),
      transport,
      executor: entry.executor,
      devices: entry.gpus,
      machine: this.machines.get(name),
      limitBlockers: this.facts.get(name)?.limit_obstacles?.filter(isLimitBlocker) ?? [],
      clock: life,
      scheduler: life,
      random: new Random(this.nodes.indexOf(entry) * 100 + entry.life),
      taskIds: this.taskIds,
      logger: silentLogger,
      events: { record: (event) => (entry.log ? entry.log.record(event) : entry.events.push(event)) },
      life: entry.life,
      keepGeneration: (later) => {
        entry.life = later
        return Promise.resolve()
      },
      recordSigner: { sign: () => new Uint8Array(64), verify: () => true },
      registry,
      ownRecord: (runningTasks) => ({
        id: name,
        capabilities: {},
        version: '0',
        last_seen_unix_ms: 0,
        remote_execute: true,
        running_tasks: runningTasks,
        ...entry.gpus.fields(),
        ...this.facts.get(name),
      }),
      orderKeys: standInKeys(entry.peer),
      fatal: (error) => {
        if (!life.isOver) this.failures.push(error)
      },
    }
    entry.node = new MeshNode(init)
    entry.schedules = createSchedules({ ...init, node: entry.node })
    entry.node.hooks.add(entry.schedules)
    if (this.beforeStart) await this.beforeStart(entry, init)
    entry.up = true
    this.net.attach(transport)
    await entry.node.start(leftovers)
  }

  /** SIGKILL: nothing is sent, the guardian ends the executions, and unsynced writes are lost. */
  kill(name: string): void {
    const entry = this.get(name)
    entry.up = false
    entry.time.end()
    entry.executor.killAll()
    entry.disk.crash()
    this.net.detach(entry.peer)
  }

  /** SIGSTOP: the kernel keeps the connections, and the process does nothing. */
  stop(name: string): void {
    this.get(name).time.stop()
  }

  /** SIGCONT. */
  goOn(name: string): void {
    const { time, peer } = this.get(name)
    time.goOn()
    this.net.wentOn(peer)
  }

  /** Closes or opens the link between two nodes. */
  link(a: string, b: string, open: boolean): void {
    this.net.link(this.get(a).peer, this.get(b).peer, open)
  }

  /** The link goes silent: messages are lost, and neither end is told. */
  silence(a: string, b: string): void {
    this.silenceOneWay(a, b)
    this.silenceOneWay(b, a)
  }

  silenceOneWay(from: string, to: string): void {
    this.net.silence(this.get(from).peer, this.get(to).peer)
  }

  /** The link works again, whatever was done to it. */
  restore(a: string, b: string): void {
    this.net.restore(this.get(a).peer, this.get(b).peer)
  }

  /** Pairs of executions of one task that ran at the same time. There must be none. */
  overlaps(): readonly string[] {
    const spans = this.nodes.flatMap(({ executor }) => executor.spans)
    const found: string[] = []
    for (const [at, one] of spans.entries()) {
      for (const other of spans.slice(at + 1)) {
        const [first, second] = one.from <= other.from ? [one, other] : [other, one]
        const isOver = (first.to ?? Number.POSITIVE_INFINITY) <= second.from
        if (one.key === other.key && !isOver)
          found.push(`${one.key}: ${first.from}–${first.to}, ${second.from}–`)
      }
    }
    return found
  }

  private identityOf({ peer, name }: VirtualNode): Identity {
    const { publicKey: rootPublicKey } = this.rootKey
    return { peerId: peer, nodeId: name, scopeId: 'scope', rootPublicKey } as unknown as Identity
  }
}

export const peerOf = (name: string): PeerId => `12D3KooW${name.padEnd(44, 'x')}` as PeerId

export function entryOf(name: string): RosterEntry {
  return {
    peer: peerOf(name),
    nodeId: name as NodeId,
    statement: new Uint8Array(1),
    signature: new Uint8Array(1),
    addresses: [],
  }
}

/** The founder's log, with itself as the only voter and every node in the roster. */
function foundation(roster: readonly RosterEntry[]) {
  const [founder] = roster
  if (founder === undefined) throw new RangeError('a mesh has a founder')
  const first = bootstrapLog(founder.peer)
  const commands = roster.flatMap((entry, at): AuthorityCommand[] =>
    at === 0
      ? [{ type: 'roster.found', entry } as const]
      : [
          {
            type: 'invite.create',
            inviteId: `i${at}`,
            derivedKey: new Uint8Array(1),
            expiresUnixMs: unixMs(9e15),
          } as const,
          { type: 'roster.admit', inviteId: `i${at}`, entry } as const,
        ],
  )
  const entries = commands.map((command, at) => ({
    index: (at + 2) as never,
    term: 1 as never,
    kind: 'command' as const,
    data: encodeProposal({ requester: founder.peer, atUnixMs: unixMs(1), command }),
  }))
  return {
    hardState: { term: 1 as never, vote: undefined, commitIndex: (entries.length + 1) as never },
    entries: [...first.entries, ...entries],
  }
}
