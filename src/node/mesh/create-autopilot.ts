import type { PeerId } from '../../base/index.ts'
import { obstacleOf } from '../../membership/index.ts'
import type { RaftCore } from '../../raft/index.ts'
import type { AuthorityDriver } from '../authority/authority-driver.ts'
import { AutopilotDriver } from '../authority/autopilot-driver.ts'
import type { FeatureGate } from '../authority/feature-gate.ts'
import type { RaftDriver } from '../authority/raft-driver.ts'
import { kindOf, type VoterWish, voterWish, wishOfRecord } from '../authority/voter-wish.ts'
import type { ExpulsionDuties } from '../joining/expulsion-duties.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { HookSet } from './hooks.ts'
import type { MeshNodeInit } from './mesh-node-init.ts'

/** The parts of the node that the autopilot uses. */
interface Parts {
  readonly core: RaftCore
  readonly rpc: Rpc
  readonly authority: AuthorityDriver
  readonly membership: MembershipDriver
  readonly features: FeatureGate
  readonly orders: OrdersDriver
  readonly expulsions: ExpulsionDuties
  readonly hooks: HookSet
}

/** @param node some of its parts are made later than the autopilot. */
export function createAutopilot(
  { clock, logger, config, identity, book }: MeshNodeInit,
  node: Parts,
  raft: () => Pick<RaftDriver, 'kick' | 'readBarrier'>,
): AutopilotDriver {
  const { stableLearnerMs, deadVoterMs, shrinkVotersMs } = config.timings
  const wishOf = (peer: PeerId): VoterWish => {
    const standing = node.orders.standing(peer)
    if (peer === identity.peerId)
      return voterWish({ policy: config.voterPolicy, isWitness: config.witness }, standing)
    return voterWish(wishOfRecord(node.membership.member(peer)?.record), standing)
  }
  return new AutopilotDriver({
    core: node.core,
    machine: node.authority.machine,
    clock,
    logger: logger.child({ room: 'authority' }),
    options: {
      stabilizationMs: stableLearnerMs,
      deadVoterDelayMs: deadVoterMs,
      shrinkDelayMs: shrinkVotersMs,
    },
    // A peer without a record, such as a client of the authority, is no machine that can keep the log.
    isConnected: (peer) => node.membership.isThere(peer) && node.features.canReadState(peer),
    wishOf,
    kindOf: (peer) =>
      kindOf(
        node.membership.member(peer)?.record,
        node.orders.standing(peer),
        book.endOf(peer) !== undefined,
      ),
    isBarred: (peer) =>
      obstacleOf(node.orders.standing(peer)) !== undefined ||
      node.hooks.all('isUnfitToLead').some((isUnfit) => isUnfit(peer)),
    mayFollow: (peer) => book.isAdmin(peer) && !node.orders.isOut(peer),
    duties: () => {
      node.expulsions.tick()
      for (const tick of node.hooks.all('onLeaderTick')) tick()
      node.authority.enableIfKnown('own_keys')
    },
    rpc: node.rpc,
    member: (peer) => node.membership.member(peer),
    kick: () => raft().kick(),
    readBarrier: () => raft().readBarrier(),
  })
}
