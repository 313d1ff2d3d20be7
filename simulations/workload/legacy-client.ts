/**
 * A legacy client. It joins over HTTP, and then sends each request to any node, even to one that is just failing. It
 * exchanges messages with others, and holds leases of keys that nodes want too.
 *
 * The client is not a machine of this world and never fails. Its clock is real time. It calls the production
 * `LegacyMesh` of a node, as the façade would. A node that dies while it answers sends nothing.
 */

import { type PeerId, present, type Random, toCodedError } from '../../src/base/index.ts'
import { createLegacyMesh } from '../../src/features/legacy/node/index.ts'
import type { MeshNode } from '../../src/node/index.ts'
import type { World } from '../world/world.ts'
import { LegacyAgent } from './legacy-agent.ts'
import { LegacyHolder } from './legacy-holder.ts'
import type { LegacyMesh, LegacyWork, LegacyWorkload, Reply } from './legacy-request.ts'

/** Longer than a node keeps trying, so that its answer counts if there is one. */
const SILENCE_MS = 10_000
const MESSAGES_MAX = 50_000
/** Every other error means that no answer is possible at the moment. */
const REFUSALS: ReadonlySet<string> = new Set([
  'lease.held',
  'lease.cooling',
  'lease.unknown',
  'lease.not_holder',
  'mail.unknown',
])

interface LegacyClientInit {
  readonly world: World
  readonly name: string
  readonly leaseTtlMs: number
  readonly driftRatio: number
  readonly workload: LegacyWorkload
  readonly random: Random
}

export class LegacyClient {
  private readonly init: LegacyClientInit
  private readonly agent: LegacyAgent
  private holder: LegacyHolder | undefined
  private readonly meshes = new WeakMap<MeshNode, LegacyMesh>()
  private asking = 0
  private isStopped = false

  constructor(init: LegacyClientInit) {
    this.init = init
    this.agent = new LegacyAgent({ ...init, ask: (work) => this.ask(work) })
  }

  start(): void {
    const { world, random, workload } = this.init
    world.queue.after(random.float() * 2 * workload.pauseMs, () => {
      if (this.asking === 0) void this.step()
      this.start()
    })
  }

  /** Starts nothing new. It keeps reading messages, because other clients may have to repeat theirs. */
  stop(): void {
    this.isStopped = true
    this.holder?.stop()
  }

  get isAtRest(): boolean {
    return this.asking === 0 && this.agent.isDone && (this.holder?.isAtRest ?? true)
  }

  private async step(): Promise<void> {
    if (this.holder === undefined) return this.join()
    if (this.isStopped) return this.agent.finish()
    if (this.init.random.float() < 0.4) await this.holder.step()
    else await this.agent.step()
  }

  private async join(): Promise<void> {
    const { name, world } = this.init
    const record = { id: name, capabilities: {}, version: '1', last_seen_unix_ms: 0 }
    let peer: PeerId | undefined
    await this.ask(async (mesh, node) => {
      await mesh.join(record)
      peer = node.authority.machine.peerOf(name)
    })
    if (peer === undefined || this.holder !== undefined) return
    world.observe({ type: 'node-declared', node: peer, name })
    this.holder = new LegacyHolder({ ...this.init, peer, ask: (work) => this.ask(work) })
    if (this.isStopped) this.holder.stop()
  }

  /** Sends a request to any running node, as a client does that knows all addresses. */
  private async ask<Value>(work: LegacyWork<Value>): Promise<Reply<Value>> {
    const { world, random } = this.init
    const nodes = world.machines.flatMap(({ running }) => running ?? [])
    const node = nodes[random.integer(0, Math.max(0, nodes.length - 1))]
    if (node === undefined) return { kind: 'lost' }
    this.asking += 1
    const silence = new Promise<Reply<Value>>((resolve) =>
      world.queue.after(SILENCE_MS, () => resolve({ kind: 'lost' })),
    )
    const answer = work(this.meshOf(node), node).then(
      (value): Reply<Value> => ({ kind: 'value', value }),
      (thrown: unknown): Reply<Value> => {
        const { code } = toCodedError(thrown)
        return REFUSALS.has(code) ? { kind: 'refused', code } : { kind: 'lost' }
      },
    )
    const reply = await Promise.race([answer, silence])
    this.asking -= 1
    return reply
  }

  private meshOf(node: MeshNode): LegacyMesh {
    const known = this.meshes.get(node)
    if (known !== undefined) return known
    const { world, leaseTtlMs } = this.init
    const machine = world.machines.find(({ running }) => running === node)
    const process = present(machine?.process, 'the process of a node that runs')
    const mesh = createLegacyMesh({
      node,
      clock: process,
      scheduler: process,
      leaseTtlMs,
      messagesMax: MESSAGES_MAX,
      nameOf: () => undefined,
    })
    this.meshes.set(node, mesh)
    return mesh
  }
}
