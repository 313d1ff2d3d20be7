/** The parts of the node that `populi depends` and `populi absence` use, and how they ask other machines. */

import { type Clock, CodedError, LIMITS, type NodeId, type PeerId } from '../../../base/index.ts'
import type { MemberRegistry, MeshNode } from '../../../node/index.ts'
import type { PeerRequest } from '../../../node/peers/index.ts'
import type { SchedulesView } from '../../schedules/spec.ts'

export interface Machine {
  readonly peer: PeerId
  readonly nodeId: NodeId
}

export interface FleetContext {
  readonly self: Machine
  readonly registry: MemberRegistry
  readonly clock: Clock
  readonly node: MeshNode
  readonly schedules: () => {
    ask(request: { does: 'list' }): Promise<SchedulesView>
    catchUp(): Promise<boolean>
  }
}

/** This timeout is long enough for a busy machine, and short enough for an interactive command. */
export const REQUEST_TIMEOUT_MS = 5000

export const canSendFleetRequest = ({ node, self }: FleetContext, peer: PeerId): boolean =>
  peer === self.peer || node.canReach(peer)

export const truncateFleetText = (text: string): string =>
  text.slice(0, LIMITS.fleetTextCharsMax).toWellFormed()

/** Awaits `work`, and turns a `CodedError` into `undefined`. Other errors are rethrown. */
export const undefinedOnCodedError = <Value>(work: Promise<Value>): Promise<Value | undefined> =>
  work.catch((thrown: unknown) => {
    if (thrown instanceof CodedError) return undefined
    throw thrown
  })

/** Sends a request to the machines and returns their answers, omitting machines that are unreachable or fail. */
export async function requestFromMachines<Asked, Answer>(
  context: FleetContext,
  machines: readonly Machine[],
  request: PeerRequest<Asked, unknown, never, Answer>,
  asked: NoInfer<Asked>,
): Promise<ReadonlyMap<PeerId, Answer>> {
  const answers = new Map<PeerId, Answer>()
  const waiting = machines.filter(({ peer }) => canSendFleetRequest(context, peer)).values()
  const askInTurn = async (): Promise<void> => {
    for (const { peer } of waiting) {
      const answer = await undefinedOnCodedError(
        context.node.rpc.request(peer, request, asked, REQUEST_TIMEOUT_MS),
      )
      if (answer !== undefined) answers.set(peer, answer)
    }
  }
  await Promise.all(Array.from({ length: LIMITS.fleetAskedAtOnceMax }, askInTurn))
  return answers
}
