/**
 * The messages between the node and a function host. A call goes to the host's input as one frame. Its result comes
 * back *in the host's output*, behind a mark of random bytes that only this call has. So everything that the handler
 * printed comes before the result, and ends where the mark begins. The mark goes to both outputs, because there is no
 * order between two pipes.
 *
 * Rejected: a socket beside the pipes. The output would still need a mark for the end of each call. The socket would
 * need a path, which is limited in length, and permissions. And a call could begin before the guardian has its
 * deadline.
 */
import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { serializedErrorSchema } from '../protocol.ts'

/** The length of the random delimiter that ends a call's output. It is long enough that no program prints it by chance. */
export const OUTPUT_DELIMITER_BYTES = 16

export const functionCallMessageSchema = z.strictObject({
  /** The random delimiter that the host prints after this call's output, in hex. */
  mark: z.string().length(2 * OUTPUT_DELIMITER_BYTES),
  inputJson: z.string(),
  taskId: z.string(),
  fencingToken: z.number().optional(),
  traceparent: z.string().optional(),
})
export type FunctionCallMessage = z.output<typeof functionCallMessageSchema>

export const callResultSchema = z.strictObject({
  /** The return value of a call that succeeded. */
  valueJson: z.string().max(LIMITS.envelopeBytesMax).optional(),
  error: serializedErrorSchema.optional(),
  /** The error's stack trace. It goes to the node's log only, never to the submitter. */
  stack: z.string().optional(),
  /** Whether the host process must not be reused: its module failed to load, or the handler left child processes, which are killed with the host. */
  isSpent: z.boolean(),
})
export type CallResult = z.output<typeof callResultSchema>
