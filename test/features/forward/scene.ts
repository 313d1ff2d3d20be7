/** Two nodes with real connections, and nothing of a node but its forwards. The tests own every other part. */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { expect } from 'vitest'
import {
  CodedError,
  nodeId,
  type PeerId,
  present,
  Random,
  SystemClock,
  silentLogger,
  type TaskId,
} from '../../../src/base/index.ts'
import { FILES_STREAM } from '../../../src/features/files/node/messages.ts'
import { Forwards } from '../../../src/features/forward/node/forwards.ts'
import type { ForwardNotice, ForwardRequest } from '../../../src/features/forward/spec.ts'
import type { AdminState } from '../../../src/membership/index.ts'
import { peerIdOfSeed } from '../../../src/net/identity.ts'
import { MeshNetwork } from '../../../src/net/index.ts'
import { PROTOCOLS } from '../../../src/net/protocols.ts'
import type { NewEvent } from '../../../src/node/events/node-events.ts'
import type { GuestSandboxPolicy } from '../../../src/node/index.ts'
import { Rpc } from '../../../src/node/peers/rpc.ts'
import { StreamRouter, spliceToLoopbackPort } from '../../../src/node/peers/stream-router.ts'
import { ALLOW_ALL_ROLE_GUARD } from '../../../src/node/roles/role-checker.ts'
import { SystemScheduler } from '../../../src/node/transport/ports.ts'
import type { TaskRecord } from '../../../src/task/index.ts'
import { SCOPE, seeds, WAIT } from '../../net/support.ts'

const FREE: AdminState = { isQuarantined: false, isRetired: false, maintenance: undefined }

interface Machine {
  readonly name: string
  readonly peer: PeerId
  readonly network: MeshNetwork
  readonly streams: StreamRouter
  readonly forwards: Forwards
  readonly events: NewEvent[]
  readonly remote: {
    remoteExecute: boolean
    leaseGating: boolean
    lends: boolean
    because: readonly string[]
  }
}

export interface Opened {
  readonly notices: readonly ForwardNotice[]
  /** Resolves when the port is open. */
  readonly port: Promise<number>
  readonly ended: Promise<void>
  close(): void
}

export class Scene {
  readonly desk: Machine
  readonly attic: Machine
  /** Both nodes know the same orders. */
  readonly adminStates = new Map<PeerId, AdminState>()
  readonly tasks = new Map<string, { record: Pick<TaskRecord, 'state' | 'attempt'> }>()
  areCallersGuests = false
  findLoopback: GuestSandboxPolicy['findLoopback'] = async () => undefined
  private readonly servers: Server[] = []
  private readonly sockets = new Set<Socket>()
  private readonly opened: Opened[] = []

  constructor() {
    const [one, other] = seeds(2).map((seed) => present(seed, 'a seed'))
    const roster = new Map([
      [peerIdOfSeed(present(one, 'a seed')), 'desk'],
      [peerIdOfSeed(present(other, 'a seed')), 'attic'],
    ])
    this.desk = this.machine(present(one, 'a seed'), roster)
    this.attic = this.machine(present(other, 'a seed'), roster)
    this.attic.remote.lends = true
  }

  async start(): Promise<this> {
    await this.desk.network.start()
    await this.attic.network.start()
    for (const [from, to] of [
      [this.desk, this.attic],
      [this.attic, this.desk],
    ] as const)
      from.network.setPeers([{ peer: to.peer, addresses: to.network.addresses() }])
    await this.meet()
    return this
  }

  async meet(): Promise<void> {
    const { desk, attic } = this
    await expect.poll(() => desk.network.isConnected(attic.peer), WAIT).toBe(true)
    await expect.poll(() => attic.network.isConnected(desk.peer), WAIT).toBe(true)
  }

  /** Machines with the role submitter, and whether a task of theirs runs. */
  readonly submitters = new Map<PeerId, boolean>()

  /** The port of the files process of both machines. */
  filesPort: number | undefined

  async stop(): Promise<void> {
    for (const forward of this.opened) forward.close()
    for (const socket of this.sockets) socket.destroy()
    for (const server of this.servers) server.close()
    for (const { forwards, network } of [this.desk, this.attic]) {
      forwards.stop()
      await network.stop()
    }
  }

  /** A program that listens on a free port of loopback, or on `port`. */
  async program(onConnection: (socket: Socket) => void, port = 0, host = '127.0.0.1'): Promise<number> {
    const server = createServer({ allowHalfOpen: true }, (socket) => onConnection(this.keep(socket)))
    this.servers.push(server)
    await new Promise<void>((resolve) => server.listen({ port, host }, resolve))
    return (server.address() as AddressInfo).port
  }

  /** A port on which nothing listens. A connection that begins there keeps other programs from getting it. */
  async silentPort(): Promise<number> {
    const port = await this.program(() => undefined)
    const holder = this.keep(connect({ port, host: '127.0.0.1', localAddress: '127.0.0.1', localPort: 0 }))
    await once(holder, 'connect')
    return present(holder.localPort, 'a port')
  }

  /** Ends the program that was started last. */
  async endProgram(): Promise<void> {
    const server = present(this.servers.pop(), 'a program')
    await new Promise((resolve) => server.close(resolve))
  }

  async connect(port: number | Promise<number>, host = '127.0.0.1'): Promise<Socket> {
    const socket = connect({ port: await port, host, allowHalfOpen: true })
    return this.keep(socket)
  }

  /** `populi forward` on the desk. */
  open(request: Partial<ForwardRequest> & Pick<ForwardRequest, 'port'>, machine = this.desk): Opened {
    const notices: ForwardNotice[] = []
    const leave = new AbortController()
    const port = Promise.withResolvers<number>()
    const ended = machine.forwards.run(
      { to: 'attic', localPort: 0, socket: undefined, ...request },
      async (notice) => {
        notices.push(notice)
        if (notice.type === 'open') port.resolve(notice.localPort ?? 0)
      },
      leave.signal,
    )
    ended.catch(port.reject)
    port.promise.catch(() => undefined)
    const opened = { notices, port: port.promise, ended, close: () => leave.abort() }
    this.opened.push(opened)
    return opened
  }

  private keep(socket: Socket): Socket {
    this.sockets.add(socket)
    return socket.on('error', () => undefined)
  }

  private machine(seed: Uint8Array, roster: ReadonlyMap<PeerId, string>): Machine {
    const clock = new SystemClock()
    const scheduler = new SystemScheduler()
    const network = new MeshNetwork({
      privateKeySeed: seed,
      scopeId: SCOPE,
      listen: ['/ip4/127.0.0.1/tcp/0'],
      isAdmitted: (peer) => roster.has(peer),
      logger: silentLogger,
      random: new Random(seed[0] ?? 0),
      clock,
      settings: { dialGraceMs: 300, redialMsMin: 20, redialMsMax: 500 },
    })
    const rpc = new Rpc(network, scheduler, silentLogger)
    for (const protocol of PROTOCOLS) if (protocol !== 'rpc') network.onMessage(protocol, () => undefined)
    const events: NewEvent[] = []
    const remote = { remoteExecute: true, leaseGating: true, lends: false, because: [] }
    const streams = new StreamRouter(network.streams, ALLOW_ALL_ROLE_GUARD)
    streams.handle(FILES_STREAM, (_, stream) => spliceToLoopbackPort(stream, this.filesPort))
    const forwards = new Forwards({
      rpc,
      transport: network,
      streams,
      scheduler,
      clock,
      remote,
      events: { record: (event) => events.push(event) },
      adminState: (peer) => this.adminStates.get(peer) ?? FREE,
      nameOf: (peer) => roster.get(peer) ?? peer,
      peerOf: (name) => [...roster].find(([, node]) => node === name)?.[0],
      noSuchNode: (node) => new CodedError('task.no_such_node', { node }),
      findTask: (id: TaskId) => {
        const task = this.tasks.get(id)
        if (task === undefined) throw new CodedError('task.unknown', { taskId: id })
        return { task }
      },
      describeMissingPath: () => undefined,
      mayBeGuest: async () => this.areCallersGuests,
      findLoopback: (...target) => this.findLoopback(...target),
      isAdmin: (peer) => !this.submitters.has(peer),
      hasTaskHere: (peer) => this.submitters.get(peer) === true,
      nodePorts: () => network.addresses().map((address) => Number(/\/tcp\/(\d+)/.exec(address)?.[1])),
    })
    return {
      name: nodeId(roster.get(network.self) ?? ''),
      peer: network.self,
      streams,
      network,
      forwards,
      events,
      remote,
    }
  }
}
