/** The mesh on the overlay network of this drill. */

import type { NodeView, RunEvent, StatusView } from '../../../src/node/control/index.ts'
import { type ControlClient, controlClient } from '../../testbeds/control-client.ts'
import { DemoNode } from '../../testbeds/demo-node.ts'
import { formMesh } from '../../testbeds/form-mesh.ts'
import { until } from '../waiting.ts'
import { HOST_NAMES, type HostName, type OverlayNetwork, prefixOf, tunnelOf } from './overlay-network.ts'

const PORTS = { peer: 9846, facade: 9847 }
/** Only decides when a failure is reported. */
const WITHIN_MS = 120_000
const POLL_MS = 100

export class OverlayWorld {
  readonly network: OverlayNetwork
  readonly nodes: Readonly<Record<HostName, DemoNode>>

  private constructor(network: OverlayNetwork, nodes: OverlayWorld['nodes']) {
    this.network = network
    this.nodes = nodes
  }

  /** @param others join desk. */
  static async make(
    network: OverlayNetwork,
    folder: string,
    others: readonly HostName[],
  ): Promise<OverlayWorld> {
    const nodeOf = (name: HostName): DemoNode => {
      const interfaces = name === 'box' ? tunnelOf(name) : `eth0,${tunnelOf(name)}`
      // Cellar is compared with box, which has no vote either while three machines are at home.
      const voter = name === 'cellar' ? 'never' : 'auto'
      const env = { POPULI_VOTER: voter, POPULI_PEER_ON: interfaces, POPULI_FACADE_LEGACY: 'false' }
      return new DemoNode(folder, name, env, PORTS, prefixOf(name))
    }
    const nodes = {
      desk: nodeOf('desk'),
      nas: nodeOf('nas'),
      attic: nodeOf('attic'),
      cellar: nodeOf('cellar'),
      box: nodeOf('box'),
    }
    await formMesh(
      nodes.desk,
      others.map((name) => nodes[name]),
      () => undefined,
    )
    return new OverlayWorld(network, nodes)
  }

  async end(): Promise<void> {
    for (const name of HOST_NAMES) await this.nodes[name].end('SIGKILL')
  }

  status(of: HostName): Promise<StatusView> {
    return this.client(of).status()
  }

  /** Waits until `from` has an answer of `to` over this connection. */
  async reaches(
    from: HostName,
    to: HostName,
    link: { readonly path?: string; readonly remoteAddress?: string } = {},
  ): Promise<void> {
    await this.until(`${from} reaches ${to} ${Object.values(link).join()}`, async () => {
      const seen = await this.seen(from, to)
      const isAsWanted = Object.entries(link).every(([key, value]) => seen?.link?.[key as 'path'] === value)
      return seen?.status === 'alive' && seen.link?.path !== undefined && isAsWanted
    })
  }

  until(what: string, condition: () => Promise<boolean>, pollMs = POLL_MS): Promise<void> {
    return until(what, WITHIN_MS, () => condition().catch(() => false), pollMs)
  }

  async statusOf(from: HostName, member: HostName): Promise<NodeView['status'] | undefined> {
    return (await this.seen(from, member))?.status
  }

  /** Runs a command from one machine on another. @returns what it printed. */
  async run(from: HostName, on: HostName, argv: readonly string[]): Promise<string> {
    let printed = ''
    const report = async (event: RunEvent): Promise<void> => {
      if (event.type === 'output') printed += Buffer.from(event.chunk).toString()
    }
    const request = { argv, on, env: {}, cwd: undefined, timeoutMs: undefined }
    await this.client(from).run(request, report, new AbortController().signal)
    return printed
  }

  /** Repeats a command with that much output until all of it arrives. */
  prints(from: HostName, on: HostName, bytes: number): Promise<void> {
    return this.until(`${bytes} bytes of output from ${on} arrive at ${from}`, async () => {
      const printed = await this.run(from, on, ['head', '-c', `${bytes}`, '/dev/zero'])
      return printed.length === bytes
    })
  }

  /** Waits until nas knows one of these machines as the leader. */
  leads(names: readonly HostName[]): Promise<void> {
    return this.until(`${names.join(' or ')} leads`, async () => {
      const { leader } = (await this.status('nas')).authority
      return names.some((name) => name === leader)
    })
  }

  private async seen(from: HostName, member: HostName): Promise<NodeView | undefined> {
    return (await this.client(from).nodes()).find(({ nodeId }) => nodeId === member)
  }

  private client(name: HostName): ControlClient {
    return controlClient(this.nodes[name].dataDir)
  }
}
