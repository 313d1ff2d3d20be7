/** JSON encoding for the control socket and some peer requests. */
import type { z } from 'zod'
import { CodedError } from '../../base/index.ts'

/** Serialises `undefined` as `null`, because JSON has no `undefined`. */
export function toJson(value: unknown): string {
  return JSON.stringify(value, (_, field: unknown) => (field === undefined ? null : field))
}

/** @throws CodedError `wire.malformed` */
export function fromJson<Schema extends z.ZodType>(
  schema: Schema,
  text: string,
  what: string,
  options?: { readonly jitless: boolean },
): z.output<Schema> {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (cause) {
    throw new CodedError('wire.malformed', { what, reason: 'not JSON' }, { cause })
  }
  const result = schema.safeParse(value, options)
  if (result.success) return result.data
  throw new CodedError('wire.malformed', { what, reason: describeFirstIssue(result.error) })
}

export function describeFirstIssue(error: z.ZodError): string {
  const issue = error.issues[0]
  if (issue === undefined) return 'does not fit'
  return issue.path.length === 0 ? issue.message : `${issue.path.join('.')}: ${issue.message}`
}
