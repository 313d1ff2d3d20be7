/** Connects the parts that admit new machines with the node. */

import { answerSearches } from '../mdns/index.ts'
import { Enrolment } from './joining/enrolment.ts'
import { standingOf } from './joining/invite-standing.ts'
import { ShownInvite } from './joining/shown-invite.ts'
import type { MeshNode } from './mesh/mesh-node.ts'
import type { OpenedNode } from './open-node.ts'

export function createEnrolment(
  opened: OpenedNode,
  node: MeshNode,
  where: { readonly ownAddresses: () => readonly string[]; readonly urls: () => readonly string[] },
): Enrolment {
  return new Enrolment({
    ...opened,
    ...where,
    heldRootKey: () => node.rootKeys.rootKey,
    authority: node.client,
    driver: node.authority,
    members: () => node.membership.members(),
    isRetired: (peer) => node.orders.standing(peer).isRetired,
    isOut: node.orders.isOut,
    expulsions: node.expulsions,
    addresses: node.addresses,
    authorityNow: () => node.authorityNow,
    logger: opened.logger.child({ room: 'enrolment' }),
  })
}

export function createShownInvite(
  opened: OpenedNode,
  node: MeshNode,
  urls: () => readonly string[],
): ShownInvite {
  const { identity, book, logger } = opened
  const { expulsions, authority } = node
  const known = { self: identity.peerId, machine: authority.machine, book, expulsions }
  return new ShownInvite({
    ...opened,
    urls,
    standing: (invite) => standingOf(invite, known),
    answerSearches,
    logger: logger.child({ room: 'enrolment' }),
  })
}
