/** The requests between nodes about waking. Only nodes with the protocol feature `waking` get them. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { EMPTY_OBJECT_SCHEMA, peerRequest } from '../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../node/roles/index.ts'

/** Asks a peer to send a magic packet to `node`. The peer looks up the addresses in that node's own record. */
export const SEND_WAKE_PACKET = peerRequest('wake.send', {
  roles: SUBMITTING_ROLES,
  input: z.object({ node: z.string().max(LIMITS.idBytesMax) }),
  output: z.object({ isSent: z.boolean() }),
})

/** Checks that a machine is awake. `wasPacketSent` informs it that the mesh woke it, which it cannot detect by itself. */
export const CONFIRM_AWAKE = peerRequest('wake.confirm', {
  roles: SUBMITTING_ROLES,
  input: z.object({ wasPacketSent: z.boolean() }),
  output: EMPTY_OBJECT_SCHEMA,
})
