/**
 * Removes secrets from log lines, by the name of the field, at any depth. No code should log a secret in the first
 * place; this is a second line of defence. Raw bytes are never written, whatever their name.
 */
import { CodedError } from '../base/index.ts'

const REDACTED = '[redacted]'
/** The nesting depth at which logged values are cut off. Deeper than any real field, and stops recursion in circular structures. */
const DEPTH_MAX = 8
/** The field names to redact, ignoring case, hyphens and underscores. Excludes `token`, because a lease's fencing token is public. */
const SECRET_NAMES: ReadonlySet<string> = new Set([
  'authorization',
  'bearertoken',
  'bootstraptoken',
  'cookie',
  'derivedkey',
  'invite',
  'proof',
])
const SECRET_ENDINGS = ['secret', 'password', 'privatekey']

/** A copy of `value` in which secrets are replaced and errors and bytes are described. */
function redacted(value: unknown, depth = 0): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (depth > DEPTH_MAX) return '[too deep]'
  if (value instanceof Error) return describeError(value, depth)
  if (ArrayBuffer.isView(value)) return `[${value.byteLength} bytes]`
  if (Array.isArray(value)) return value.map((item) => redacted(item, depth + 1))
  return redactedFields(value, depth)
}

export function redactedFields(fields: object, depth = 0): Record<string, unknown> {
  const entries = Object.entries(fields).map(([name, value]) => [
    name,
    isSecret(name) ? REDACTED : redacted(value, depth + 1),
  ])
  return Object.fromEntries(entries)
}

function isSecret(name: string): boolean {
  const plain = name.toLowerCase().replace(/[-_]/g, '')
  return SECRET_NAMES.has(plain) || SECRET_ENDINGS.some((ending) => plain.endsWith(ending))
}

function describeError(error: Error, depth: number): Record<string, unknown> {
  return {
    type: error.name,
    ...(error instanceof CodedError && { code: error.code }),
    message: error.message,
    stack: error.stack,
    ...(error.cause !== undefined && { cause: redacted(error.cause, depth + 1) }),
  }
}
