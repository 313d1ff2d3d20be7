/** Connects the kill switches with the parts of the node that obey them. */
import type { NodeId } from '../../base/index.ts'
import type { MeshNode } from '../mesh/mesh-node.ts'
import type { Transport } from '../transport/ports.ts'
import { SwitchControl, type SwitchControlInit } from './switch-control.ts'

type Opened = Pick<SwitchControlInit, 'switches' | 'registry' | 'clock' | 'events' | 'audit'> & {
  readonly identity: { readonly nodeId: NodeId }
}

export function createSwitchControl(
  opened: Opened,
  { rpc, rights, membership, queue, worker, submitter, hooks }: MeshNode,
  transport: Transport,
  followMesh: () => Promise<void>,
): SwitchControl {
  return new SwitchControl({
    ...opened,
    self: opened.identity.nodeId,
    rpc,
    rights,
    transport,
    followMesh,
    followWork: () => {
      membership.refreshRecord()
      queue.policyChanged()
      if (!opened.switches.isOn('remote')) worker.lendingEnded()
    },
    endRemoteTasks: () => {
      worker.endTasksOfOthers()
      for (const tell of hooks.all('onRemoteWorkEnded')) tell()
      for (const submission of submitter.unfinished()) {
        const { attempt, typedOn } = submission.task.record
        // A kept task is remote work even if it runs on its keeper.
        if (attempt?.mayExecute === true && (attempt.peer !== transport.self || typedOn !== undefined))
          submission.cancel()
      }
    },
  })
}
