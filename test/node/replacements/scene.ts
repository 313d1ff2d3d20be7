/**
 * A user at `notebook`, the keeper `nas` and the worker `desk` in virtual time, with the real control handlers and the real features for
 * keepers and for calls to other machines. `desk` is the only voter and never fails. No task has a folder.
 */

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CodedError, type PeerId, present, type Random, toCodedError } from '../../../src/base/index.ts'
import { anywhereFeature } from '../../../src/features/anywhere/index.ts'
import { filesFeature } from '../../../src/features/files/index.ts'
import { FEATURES } from '../../../src/features/index.ts'
import { keepersFeature } from '../../../src/features/keepers/index.ts'
import type { Call } from '../../../src/node/control/call.ts'
import { ControlDispatcher } from '../../../src/node/control/control.ts'
import { CORE_CALLS, type CoreClient } from '../../../src/node/control/index.ts'
import type { Host, NodeFeature } from '../../../src/node/host.ts'
import { CoreControlHandlers } from '../../../src/node/local/local-control.ts'
import type { MeshNodeInit } from '../../../src/node/mesh/mesh-node.ts'
import { allTaskOptions } from '../../../src/node/task-options/index.ts'
import { TEST_CONFIG, VirtualMesh, type VirtualNode } from '../support/virtual-mesh.ts'

export type Side = 'notebook' | 'nas'

const MACHINES = ['desk', 'notebook', 'nas']
const TASK_OPTIONS = allTaskOptions(FEATURES)
const CONFIG = {
  leaseTtlMs: 30_000,
  paths: {},
  timings: { ...TEST_CONFIG.timings, raftTickMs: 250, stableLearnerMs: 1e12 },
}
const DOWN_MS = 300
/** The latency of the virtual network. */
const MESSAGE_MS = 2
const NEVER = new Promise<never>(() => undefined)
const ignore = () => undefined

export class ReplacementScene {
  /** The machine that has the tasks in its journal. */
  readonly submitter: Side
  readonly lines: string[] = []
  mesh = undefined as unknown as VirtualMesh
  private readonly random: Random
  private readonly root = mkdtempSync(join(tmpdir(), 'populi-replacements-'))
  private readonly hosts = new Map<string, Host>()
  private readonly stops: (() => unknown)[] = []
  /** A machine crashes when its number reaches zero. Each write counts twice: before and after it reaches the disk. */
  private readonly fuses = new Map<Side, number>()

  constructor(random: Random, submitter: Side) {
    this.random = random
    this.submitter = submitter
  }

  get time() {
    return this.mesh.time
  }

  get records() {
    return this.mesh.get(this.submitter).node.submitter.records()
  }

  get spans() {
    return this.mesh.nodes.flatMap(({ executor }) => executor.spans)
  }

  get client(): CoreClient {
    return this.hostOf('notebook').control.as('user', CORE_CALLS)
  }

  async start(cores: number) {
    await VirtualMesh.start(MACHINES, CONFIG, {}, {}, {}, (mesh) => {
      this.mesh = mesh
      mesh.beforeStart = (node, init) => this.addFeatures(node, init)
      for (const name of MACHINES) mesh.facts.set(name, { capabilities: { cpu_cores: cores } })
      mesh.machines.set('desk', {
        total: { cores, memoryMib: 65_536 },
        availableMib: () => 65_536,
        usedMibOf: () => 0,
        busyCores: () => 0,
        isOnBattery: () => false,
      })
    })
    for (const side of ['notebook', 'nas'] as const) this.delayWrites(side)
    await this.untilWhole()
    // A worker takes no task before it has heard from the leader.
    await this.time.run(2000)
  }

  async stop() {
    for (const { time } of this.mesh.nodes) time.end()
    for (const stop of this.stops) await stop()
    rmSync(this.root, { recursive: true })
  }

  log(line: string) {
    this.lines.push(`${this.time.now()} ${line}`)
  }

  untilWhole() {
    const seesAll = ({ up, node }: VirtualNode) =>
      up &&
      node.membership.members().filter(({ record, status }) => record && status === 'alive').length ===
        MACHINES.length
    return this.time.until(
      'the mesh is whole',
      () => this.mesh.leader() !== undefined && this.mesh.nodes.every(seesAll),
      120_000,
    )
  }

  /** Resolves with `undefined` after an error, and never if the laptop crashes first. */
  async type<Answer>(
    what: string,
    call: (client: CoreClient) => Promise<Answer>,
  ): Promise<Answer | undefined> {
    const { time } = this.mesh.get('notebook')
    this.log(what)
    try {
      const answer = await call(this.client)
      if (time.isOver) return await NEVER
      this.log(`${what} → ${Object(answer).taskId} ${Object(answer).source ?? ''}`)
      return answer
    } catch (thrown) {
      if (time.isOver) return await NEVER
      const error = toCodedError(thrown)
      this.log(`${what} → ${error.code}: ${error.message}`)
      if (!(thrown instanceof CodedError)) this.mesh.failures.push(error)
      return undefined
    }
  }

  crash(side: Side) {
    const { up, node } = this.mesh.get(side)
    if (!up) return
    this.log(`${side} crashes`)
    this.fuses.delete(side)
    this.mesh.kill(side)
    for (const stop of node.hooks.all('onWorkStop')) stop()
    this.time.after(DOWN_MS, () => void this.mesh.boot(side, CONFIG))
  }

  crashAtWrite(side: Side, halfWrites: number) {
    this.fuses.set(side, halfWrites)
  }

  defuse() {
    this.fuses.clear()
  }

  /** As `populi down`, and a start soon afterwards. */
  restart(side: Side) {
    const { up, node, time } = this.mesh.get(side)
    if (!up || node.submitter.isStopping) return
    this.log(`${side} stops`)
    void node.stop(new Promise((resolve) => time.after(50, resolve)))
    time.after(100, () => this.crash(side))
  }

  private hostOf(machine: string) {
    return present(this.hosts.get(machine), 'a host')
  }

  /** Writes take time, so that other things happen meanwhile. A process that dies during one never hears of its outcome. */
  private delayWrites(side: Side) {
    const { disk } = this.mesh.get(side)
    const write = disk.write.bind(disk)
    disk.write = async (engine, operations) => {
      const burn = async () => {
        const left = (this.fuses.get(side) ?? Number.POSITIVE_INFINITY) - 1
        if (disk.isHeldBy(engine)) this.fuses.set(side, left)
        if (disk.isHeldBy(engine) && left === 0) this.crash(side)
        if (!disk.isHeldBy(engine)) await NEVER
      }
      await new Promise<void>((resolve) => this.mesh.get(side).time.after(this.random.integer(1, 6), resolve))
      await burn()
      await write(engine, operations)
      await burn()
    }
  }

  /** As `composeNode`, without the network, the guardian, the audit log and the files process. */
  private async addFeatures(own: VirtualNode, init: MeshNodeInit) {
    const { name, node, transport, time } = own
    const dataDir = join(this.root, name)
    mkdirSync(dataDir, { recursive: true })
    const audit = { record: ignore, attempt: (_: unknown, work: () => unknown) => work() }
    const control = new ControlDispatcher(audit as never, (id, call, args) => {
      for (const answer of node.submitter.get(id) ? [] : node.hooks.all('answerForTask')) {
        const answered = answer(id, call, args)
        if (answered !== undefined) return answered
      }
      return undefined
    })
    const shared = { ...init, node, taskOptions: TASK_OPTIONS }
    const core = new CoreControlHandlers(shared as never)
    const services = new Map<unknown, unknown>([
      [filesFeature, { keeperFiles: {}, resumesWithLeftFiles: async () => false }],
    ])
    const host = {
      ...shared,
      ...{ dataDir, audit, control, core, network: transport },
      awake: { during: (work: unknown) => work },
      clockHistory: { spans: () => [], measureAge: () => 0 },
      onStop: (step: () => unknown) => this.stops.push(step),
      use: (feature: NodeFeature) => services.get(feature),
    } as unknown as Host
    control.add(CORE_CALLS, core)
    for (const feature of [anywhereFeature, keepersFeature] as readonly NodeFeature[]) {
      const { handlers, service, ...hooks } = await (await feature.load()).create(host)
      control.add(feature.calls, handlers)
      services.set(feature, service)
      node.hooks.add(hooks)
    }
    // The virtual network has no byte streams, so a forwarded call goes straight to its handler.
    const callAt = async (peer: PeerId, call: Call, args: unknown[]) => {
      const other = present(
        this.mesh.nodes.find((one) => one.peer === peer),
        'a node',
      )
      const { time: life } = other
      const lost = Promise.withResolvers<never>()
      const stop = time.every(
        500,
        () => life.isOver && lost.reject(new CodedError('net.peer_unreachable', { peer: other.name })),
      )
      const travel = () => new Promise<void>((resolve) => time.after(MESSAGE_MS, resolve))
      const answer = new Promise<void>((resolve) => life.after(MESSAGE_MS, resolve))
        .then(() => this.hostOf(other.name).control.handlerOf(call)(...args))
        .then(
          (value) => travel().then(() => value),
          (error) => travel().then(() => Promise.reject(error)),
        )
      return { submitter: other.name, ...Object(await Promise.race([answer, lost.promise]).finally(stop)) }
    }
    Object.assign(present(host.use(anywhereFeature), 'a feature').forwarding, { callAt })
    this.hosts.set(name, host)
  }
}
