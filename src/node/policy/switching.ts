/** Connects the kill switches with the parts of the node that obey them. */
import type { MeshNode } from '../mesh/mesh-node.ts'
import type { OpenedNode } from '../open-node.ts'
import { SwitchControl } from './switch-control.ts'
import type { Transport } from '../transport/ports.ts'

type Opened = Pick<OpenedNode, 'switches' | 'book' | 'clock' | 'events' | 'audit'> & {
  readonly identity: Pick<OpenedNode['identity'], 'nodeId'>
}

export function switchingParts(
  opened: Opened,
  { rpc, rights, features, membership, queue, worker, submitter, schedules }: MeshNode,
  transport: Transport,
  followMesh: () => Promise<void>,
): Pick<Opened, 'switches'> & { readonly switchControl: SwitchControl } {
  const switchControl = new SwitchControl({
    ...opened,
    ...{ self: opened.identity.nodeId, rpc, rights, transport, followMesh },
    isTooOld: (peer) => features.lacks(peer, 'switch_orders'),
    followWork: () => {
      membership.refreshRecord()
      queue.policyChanged()
      if (!opened.switches.isOn('remote')) worker.lendingEnded()
    },
    endRemoteTasks: () => {
      worker.endTasksOfOthers()
      schedules.host.endRunsOfOthers()
      for (const submission of submitter.unfinished()) {
        const { attempt } = submission.task.record
        if (attempt?.mayExecute === true && attempt.peer !== transport.self) submission.cancel()
      }
    },
  })
  return { switches: opened.switches, switchControl }
}
