/** Our side of `bench tasks` and `bench cancel`: each node runs in a program of the bench that embeds it. */
import { assert, present } from '../../src/base/index.ts'
import type { DemoNode } from '../testbeds/demo-node.ts'
import { PopuliCluster } from './populi-cluster.ts'
import { childrenOf } from './process-usage.ts'
import { EmbeddedNode, type NodeGiver } from './task-process.ts'

interface Roles {
  readonly submitter: NodeGiver
  readonly workerPid: number
  readonly guardianPid: number
}

export class EmbeddedCluster extends PopuliCluster {
  private readonly embedded: EmbeddedNode[] = []

  protected override newNode(init: ConstructorParameters<typeof DemoNode>): DemoNode {
    const node = new EmbeddedNode(this.sources, ...init)
    this.embedded.push(node)
    return node
  }

  /**
   * Chooses a submitter and a worker of which neither leads. So all requests to the authority cross the network, as for
   * most pairs of nodes in a real mesh.
   */
  async roles(): Promise<Roles> {
    const leader = await this.leader()
    assert(leader >= 0, 'a leader')
    const [first, second] = this.embedded.filter((_, index) => index !== leader)
    const submitter = present(first, 'a submitter')
    const worker = present(second, 'a worker')
    const [guardianPid] = childrenOf(worker.pid)
    return {
      submitter: await submitter.giver(worker.name),
      workerPid: worker.pid,
      guardianPid: present(guardianPid, 'the guardian of the worker'),
    }
  }
}
