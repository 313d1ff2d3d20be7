/** The form in which a task's record has the parts of its environment. */

import { gunzipSync, gzipSync } from 'node:zlib'
import type { z } from 'zod'
import { CodedError, LIMITS, toCodedError } from '../../../base/index.ts'

export const pack = (value: unknown): string => gzipSync(JSON.stringify(value)).toString('base64')

/** @throws CodedError `environment.build_failed` */
export function unpack<Value>(schema: z.ZodType<Value>, text: string): Value {
  try {
    const bytes = gunzipSync(Buffer.from(text, 'base64'), {
      maxOutputLength: LIMITS.unpackedEnvironmentBytesMax,
    })
    return schema.parse(JSON.parse(bytes.toString()))
  } catch (cause) {
    throw new CodedError(
      'environment.build_failed',
      { reason: 'its record is malformed' },
      { cause: toCodedError(cause) },
    )
  }
}
