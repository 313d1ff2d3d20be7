import type { z } from 'zod'
import type { StoredMessage } from '../../../http/index.ts'

/** The parsed payload of a message; `undefined` for a payload of another shape. */
export function parsedPayload<Value>(
  schema: z.ZodType<Value>,
  { payload }: Pick<StoredMessage, 'payload'>,
): Value | undefined {
  try {
    return schema.safeParse(JSON.parse(payload)).data
  } catch {
    return undefined
  }
}
