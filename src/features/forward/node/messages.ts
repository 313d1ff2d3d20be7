/**
 * The messages of a forward. Requests open and close it. Each connection then has a byte stream of its own, whose header is the id of
 * the forward.
 */

import { z } from 'zod'
import {
  EMPTY_OBJECT_SCHEMA,
  peerErrorSchema,
  peerRequest,
  STREAM_HEADER_CHARS,
  type StreamKind,
} from '../../../node/peers/index.ts'
import { EXECUTING_ROLES, SUBMITTING_ROLES } from '../../../node/roles/index.ts'

const id = z.string().length(STREAM_HEADER_CHARS)

export const OPEN_FORWARD = peerRequest('forward.open', {
  roles: SUBMITTING_ROLES,
  // `taskId` selects the loopback of a guest's task.
  input: z.object({
    id,
    port: z.number().int().min(1).max(65_535),
    taskId: z
      .string()
      .regex(/^\d{1,20}$/)
      .optional(),
  }),
  // `listens`: whether a program is listening on the port. Absent if the operating system does not report that.
  output: z.object({ listens: z.boolean().optional() }),
})
export const CLOSE_FORWARD = peerRequest('forward.close', {
  roles: SUBMITTING_ROLES,
  input: z.object({ id }),
  output: EMPTY_OBJECT_SCHEMA,
})
/** Tells the node that opened the forward why it has ended. */
export const FORWARD_CLOSED = peerRequest('forward.closed', {
  roles: EXECUTING_ROLES,
  input: z.object({ id, error: peerErrorSchema }),
  output: EMPTY_OBJECT_SCHEMA,
})

export const FORWARD_STREAM: StreamKind = { name: 'forward', roles: SUBMITTING_ROLES, header: undefined }
