/** Three nodes in virtual time with the real features for files, keepers and servers, over real folders, and one fault. */

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CodedError, type PeerId, present, Random } from '../../src/base/index.ts'
import { anywhereFeature } from '../../src/features/anywhere/index.ts'
import { filesFeature } from '../../src/features/files/index.ts'
import { SamePath } from '../../src/features/files/node/same-path/same-path.ts'
import { FEATURES } from '../../src/features/index.ts'
import { keepersFeature } from '../../src/features/keepers/index.ts'
import { serversFeature } from '../../src/features/servers/index.ts'
import type { Call } from '../../src/node/control/call.ts'
import { ControlDispatcher } from '../../src/node/control/control.ts'
import { CORE_CALLS } from '../../src/node/control/index.ts'
import type { Host, NodeFeature } from '../../src/node/host.ts'
import { CoreControlHandlers } from '../../src/node/local/local-control.ts'
import type { MeshNodeInit } from '../../src/node/mesh/mesh-node.ts'
import { allTaskOptions } from '../../src/node/task-options/index.ts'
import { TEST_CONFIG, VirtualMesh, type VirtualNode } from '../node/support/virtual-mesh.ts'
import { type Command, runCommandsOn } from './commands.ts'
import type { DiskCall } from './disk-calls.ts'
import { type FilesProcess, runFilesProcessesIn, systemError } from './files-process.ts'

/** A write fails `once`, `briefly` or `from-then-on`, or is the `last` of its process, or of all processes of its machine. Or a `read` fails once. */
export const WAYS = ['once', 'briefly', 'from-then-on', 'last', 'crash', 'read'] as const

export interface Fault {
  readonly way: (typeof WAYS)[number]
  /** The number of the write or read, counted over all machines. */
  readonly at: number
}

/** Shorter than a pause between two tries, and longer than all quick tries together. */
const FAULT_MS: Partial<Record<Fault['way'], number>> = { briefly: 300, 'from-then-on': 45_000 }
const DOWN_MS = 3000
const MACHINES = ['nas', 'notebook', 'desk']
// The commands here use no remembered paths, and virtual time would run on while the real disk is searched for them.
SamePath.prototype.choosePath = async () => undefined

const USED = [filesFeature, anywhereFeature, keepersFeature, serversFeature] as readonly NodeFeature[]
const TASK_OPTIONS = allTaskOptions(FEATURES)
const CONFIG = {
  leaseTtlMs: 120_000,
  paths: {},
  commandsEnv: {},
  timings: { ...TEST_CONFIG.timings, raftTickMs: 250, stableLearnerMs: 1e12 },
}
const ignore = () => undefined
const realNow = Date.now

export class World {
  readonly root = mkdtempSync(join(tmpdir(), 'populi-faults-'))
  readonly folder = join(this.root, 'project')
  readonly random: Random
  readonly processes = new Set<FilesProcess>()
  readonly programs = new Map<string, (command: Command) => void>()
  readonly commands: Command[] = []
  readonly calls = { writes: [] as string[], reads: [] as string[] }
  readonly lines: string[] = []
  readonly violations: string[] = []
  readonly fault: Fault | undefined
  /** With an even seed, every scene goes through a keeper. */
  readonly keeper: string | undefined
  /** The call that has failed first. */
  struck: string | undefined
  isArmed = false
  mesh = undefined as unknown as VirtualMesh
  private broken: { machine: string; code: string; untilMs: number } | undefined
  private readonly hosts = new Map<string, Host>()
  private readonly stops: (() => unknown)[] = []

  constructor(seed: number, fault?: Fault) {
    this.random = new Random(seed)
    this.fault = fault
    this.keeper = seed % 2 === 0 ? 'nas' : undefined
  }

  get time() {
    return this.mesh.time
  }

  async start() {
    mkdirSync(this.folder)
    runFilesProcessesIn(this)
    await VirtualMesh.start(MACHINES, CONFIG, {}, {}, {}, (mesh) => {
      this.mesh = mesh
      mesh.net.factsOf = () => ({ path: 'lan', remoteAddress: '127.0.0.1' })
      mesh.beforeStart = (node, init) => this.addFeatures(node, init)
    })
    Date.now = () => realNow() + this.time.now()
    this.time.whenIdle = () => this.runCalls()
    runCommandsOn(this.mesh.get('desk').executor, this.time, (command) => {
      this.log(`desk starts ${command.spec.argv[0]} as ${command.spec.executionId} in ${command.spec.cwd}`)
      this.commands.push(command)
      this.programs.get(command.spec.argv[0])?.(command)
    })
    await this.until('the mesh is formed', () => this.mesh.leader() !== undefined && this.isWhole())
  }

  async stop() {
    for (const { time } of this.mesh.nodes) time.end()
    for (const { node } of this.mesh.nodes) for (const stop of node.hooks.all('onWorkStop')) stop()
    for (const stop of this.stops) stop()
    await this.runCalls()
    rmSync(this.root, { recursive: true })
  }

  hostOf(machine: string) {
    return present(this.hosts.get(machine), 'a host')
  }

  log(line: string) {
    this.lines.push(`${this.time.now()} ${line.replaceAll(`${this.root}/`, '')}`)
  }

  expect(holds: boolean, violation: string) {
    if (!holds) this.violations.push(violation)
  }

  async until(what: string, holds: () => boolean, ms = 300_000) {
    for (const end = this.time.now() + ms; !holds(); await this.time.run(200))
      if (this.time.now() > end) throw new RangeError(`stuck: ${what}`)
  }

  /** Every process of the machine dies, and its node starts again. The files stay as they are. */
  crash(machine: string, downMs = DOWN_MS) {
    const node = this.mesh.get(machine)
    if (!node.up) return
    this.log(`${machine} crashes`)
    this.mesh.kill(machine)
    for (const stop of node.node.hooks.all('onWorkStop')) stop()
    for (const process of this.processes) if (process.machine === machine) process.removeAllListeners().kill()
    for (const command of this.commands)
      if (machine === 'desk' && command.state === 'running') command.state = 'interrupted'
    this.time.after(downMs, () => void this.mesh.boot(machine, CONFIG))
  }

  /** As `populi down`, and a start some seconds later. */
  async restart(machine: string) {
    await this.until('the node is up', () => this.isWhole())
    const { node, time } = this.mesh.get(machine)
    void node.stop(Promise.resolve()).then(() => time.after(10, () => this.crash(machine)))
    await this.until('the node stops', () => time.isOver)
  }

  async heal() {
    this.isArmed = false
    await this.until(
      'the fault is over',
      () => this.time.now() > (this.broken?.untilMs ?? 0) && this.isWhole(),
    )
  }

  findLastingError(machine: string) {
    const { broken } = this
    return broken?.machine === machine && this.time.now() < broken.untilMs ? broken.code : undefined
  }

  beforeCall(process: FilesProcess, call: DiskCall) {
    const { fault } = this
    const { machine } = process
    const isRead = call.kind === 'read'
    const lasting = this.findLastingError(machine)
    if (lasting && (lasting === 'ENOSPC' ? call.kind === 'grow' : !isRead)) throw systemError(lasting, call)
    if (!this.isArmed) return
    const text = `${machine} ${call.name} ${call.target.replace(`${this.root}/`, '')}`
    const count = this.calls[isRead ? 'reads' : 'writes'].push(text)
    if (count !== fault?.at || isRead !== (fault.way === 'read')) return
    const isFull = !isRead && call.kind !== 'change' && this.random.integer(0, 2) > 0
    const lastsMs = FAULT_MS[fault.way]
    const code = isFull ? 'ENOSPC' : lastsMs ? 'EROFS' : 'EIO'
    this.struck = text
    this.log(`FAULT ${fault.way} ${code} ${this.struck}`)
    if (lastsMs) this.broken = { machine, code, untilMs: this.time.now() + lastsMs }
    if (fault.way === 'last') process.kill()
    else if (fault.way === 'crash') this.crash(machine)
    else throw systemError(code, call)
  }

  private isWhole() {
    return this.mesh.nodes.every(
      ({ up, node }) =>
        up &&
        node.membership.members().filter(({ record, status }) => record && status === 'alive').length ===
          MACHINES.length,
    )
  }

  /** Virtual time stands still while a files process works. */
  private async runCalls() {
    while ([...this.processes].some(({ inbox, running }) => inbox.length + running.size > 0)) {
      for (const process of this.processes) if (process.inbox.length > 0) process.deliver()
      await new Promise((resolve) => setImmediate(resolve))
    }
    for (const process of this.processes) if (process.isDead) process.dispose()
  }

  /** As `composeNode`, without the network, the guardian and the audit log. */
  private async addFeatures({ name, node, transport }: VirtualNode, init: MeshNodeInit) {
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
    const core = new CoreControlHandlers({ ...init, node } as never)
    const services = new Map<NodeFeature, unknown>()
    const host = {
      ...init,
      ...{ node, dataDir, audit, control, core, network: transport, taskOptions: TASK_OPTIONS },
      listening: { onPeerHosts: ignore },
      awake: { during: (work: unknown) => work },
      clockHistory: { spans: () => [], measureAge: () => 0 },
      onStop: (step: () => unknown) => this.stops.push(step),
      use: (feature: NodeFeature) => services.get(feature),
    } as unknown as Host
    control.add(CORE_CALLS, core)
    for (const feature of FEATURES.filter((one) => USED.includes(one))) {
      const { handlers, service, ...hooks } = await (await feature.load()).create(host)
      control.add(feature.calls, handlers)
      services.set(feature, service)
      node.hooks.add(hooks)
    }
    Object.assign(present(host.use(anywhereFeature), 'a feature').forwarding, { callAt: this.callAt })
    this.hosts.set(name, host)
  }

  /** The virtual network has no byte streams, so a forwarded call goes straight to its handler. */
  private readonly callAt = async (peer: PeerId, call: Call, args: unknown[]) => {
    const { name, time } = present(
      this.mesh.nodes.find((one) => one.peer === peer),
      'a node',
    )
    const lost = Promise.withResolvers<never>()
    const stop = this.time.every(
      500,
      () => time.isOver && lost.reject(new CodedError('net.peer_unreachable', { peer: name })),
    )
    const answer = time.isOver ? lost.promise : this.hostOf(name).control.handlerOf(call)(...args)
    return { submitter: name, ...Object(await Promise.race([answer, lost.promise]).finally(stop)) }
  }
}
