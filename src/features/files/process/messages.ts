/** The messages between a node and its files process. */
import { z } from 'zod'
import { isErrorCode } from '../../../base/index.ts'
import { OPERATIONS, type OperationName, progressSchema } from './operations.ts'

const call = z.int().min(0)

/** From the node. The request is checked by the schema of its operation. */
export const questionSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('call'),
    call,
    operation: z.custom<OperationName>((name) => typeof name === 'string' && Object.hasOwn(OPERATIONS, name)),
    request: z.unknown(),
  }),
  z.strictObject({ kind: z.literal('abort'), call }),
])
export type Question = z.infer<typeof questionSchema>

/** From the process. */
export const answerSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('progress'), call, progress: progressSchema }),
  z.strictObject({ kind: z.literal('result'), call, result: z.unknown() }),
  z.strictObject({
    kind: z.literal('error'),
    call,
    error: z.strictObject({ code: z.string().refine(isErrorCode), message: z.string(), hint: z.string() }),
  }),
])
export type Answer = z.infer<typeof answerSchema>
