/**
 * Our side: nodes that are created and started as a user would (init, invite, join, up), and one more machine for the
 * load.
 */

import { z } from 'zod'
import { present } from '../../src/base/index.ts'
import type { StatusView } from '../../src/node/control/index.ts'
import { controlClient } from '../testbeds/control-client.ts'
import type { DemoNode } from '../testbeds/demo-node.ts'
import { type Contestant, freePorts, until } from './contestant.ts'
import { LoadProcess } from './load-process.ts'
import type { FacadeOperation } from './lock-service.ts'
import { SourceNode, type Sources, TODAY } from './sources.ts'

const invite = z.looseObject({ invite: z.string() })

/** The autopilot creates groups of 1, 3 or 5 voters. All other nodes are learners. */
const VOTERS_MAX = 5
/** Enough for a few nodes; more nodes get extra time. */
const READY_WITHIN_MS = 60_000
const READY_WITHIN_MS_PER_NODE = 5_000

export class PopuliCluster implements Contestant {
  readonly name: string
  readonly version: string
  protected readonly sources: Sources
  private readonly folder: string
  private readonly count: number
  private readonly env: Readonly<Record<string, string>>
  private readonly loads: LoadProcess[] = []
  nodes: readonly DemoNode[] = []
  /** The machine that the load process acts as. */
  private asker: DemoNode | undefined

  constructor(folder: string, count: number, env: Readonly<Record<string, string>> = {}, sources = TODAY) {
    this.name = sources.name
    this.version = sources.version
    this.sources = sources
    this.folder = folder
    this.count = count
    this.env = env
  }

  async start(): Promise<void> {
    const ports = await freePorts(this.count * 2)
    this.nodes = Array.from({ length: this.count }, (_, index) => {
      const [peer = 0, facade = 0] = ports.slice(index * 2)
      return this.newNode([this.folder, `node-${index}`, this.env, { peer, facade }])
    })
    const [founder, ...others] = this.nodes
    const first = present(founder, 'at least one node')
    await first.cli(['init', '--node-id', first.name])
    await first.up()
    for (const node of others) {
      await enrol(first, node)
      await node.up()
    }
    await this.healthy()
  }

  async openLoad(): Promise<LoadProcess> {
    const all = await Promise.all(this.nodes.map(statusOf))
    const servers = all.map(({ peerId, peerAddresses }) => ({ peer: peerId, addresses: peerAddresses }))
    this.asker ??= await this.newAsker()
    const load = await LoadProcess.start(
      { kind: 'populi', dataDir: this.asker.dataDir, servers },
      this.sources.root,
    )
    this.loads.push(load)
    return load
  }

  /** Starts old clients at the façade of the node that leads. */
  async openHttpLoad(operation: FacadeOperation): Promise<LoadProcess> {
    const { facadeUrls } = await statusOf(this.node(await this.leader()))
    const server = new URL(present(facadeUrls[0], 'a façade')).host
    const load = await LoadProcess.start({ kind: 'http', server, operation })
    this.loads.push(load)
    return load
  }

  async leader(): Promise<number> {
    const { authority } = await statusOf(this.node(0))
    return this.nodes.findIndex(({ name }) => name === authority.leader)
  }

  pids(): readonly number[] {
    return this.nodes.map(({ pid }) => pid)
  }

  async kill(server: number): Promise<void> {
    await this.node(server).end('SIGKILL')
  }

  async revive(server: number): Promise<void> {
    await this.node(server).up()
    await this.healthy()
  }

  /** @returns the milliseconds from the start of the process until it reports that it is ready. */
  async restart(server: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<number> {
    await this.node(server).end(signal)
    const from = performance.now()
    await this.node(server).up()
    const tookMs = performance.now() - from
    await this.healthy()
    return tookMs
  }

  async end(): Promise<void> {
    await Promise.all(this.loads.map((load) => load.end()))
    await Promise.all(this.nodes.map((node) => node.end('SIGTERM')))
  }

  protected newNode(init: ConstructorParameters<typeof DemoNode>): DemoNode {
    return new SourceNode(this.sources, ...init)
  }

  private node(server: number): DemoNode {
    return present(this.nodes[server], 'a node')
  }

  private async newAsker(): Promise<DemoNode> {
    const asker = new SourceNode(this.sources, this.folder, 'asker')
    await enrol(this.node(0), asker)
    return asker
  }

  /**
   * Waits until all nodes have their final roles, know the same leader, see each other, and have the same log except
   * for the latest grants.
   */
  async healthy(): Promise<void> {
    const withinMs = READY_WITHIN_MS + this.count * READY_WITHIN_MS_PER_NODE
    await until(`${this.count} nodes have their places and have caught up`, withinMs, async () => {
      const all: StatusView[] = []
      // One after another, and only up to the first unhealthy node: each status costs work at the node and at the
      // leader, and there may be many nodes.
      for (const node of this.nodes) {
        const one = await statusOf(node).catch(() => undefined)
        if (one === undefined || !this.isHealthy(one)) return false
        all.push(one)
      }
      const commits = all.map(({ authority }) => authority.commitIndex)
      const leaders = new Set(all.map(({ authority }) => authority.leader))
      return leaders.size === 1 && Math.max(...commits) - Math.min(...commits) < 1000
    })
  }

  private isHealthy({ authority, members }: StatusView): boolean {
    const { leader, voters, learners } = authority
    return (
      leader !== undefined &&
      voters.length === Math.min(this.count, VOTERS_MAX) &&
      voters.length + learners.length === this.count &&
      members.alive === this.count
    )
  }
}

const statusOf = ({ dataDir }: DemoNode): Promise<StatusView> => controlClient(dataDir).status()

async function enrol(founder: DemoNode, node: DemoNode): Promise<void> {
  const made = await founder.json(invite, ['invite'])
  await node.cli(['join', '-', '--node-id', node.name], made.invite)
}
