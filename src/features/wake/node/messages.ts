/** The requests between nodes about waking. Only nodes with the protocol feature `waking` get them. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { NO_FIELDS, peerRequest } from '../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../node/roles/index.ts'

/** Names only the machine. The receiver takes the addresses from that machine's own record. */
export const SEND_PACKET = peerRequest('wake.send', {
  roles: SUBMITTING_ROLES,
  input: z.object({ node: z.string().max(LIMITS.idBytesMax) }),
  output: z.object({ isSent: z.boolean() }),
})

/** A response proves that the machine is awake. The request says whether a packet was sent, because a machine cannot detect what woke it. */
export const CONFIRM_AWAKE = peerRequest('wake.confirm', {
  roles: SUBMITTING_ROLES,
  input: z.object({ wasPacketSent: z.boolean() }),
  output: NO_FIELDS,
})
