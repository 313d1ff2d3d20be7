/**
 * The reason of a rejection from libp2p. Some rejections are events or aggregates instead of errors, and some have no
 * message.
 */
export function describeLibp2pError(thrown: unknown): string {
  if (thrown instanceof AggregateError)
    return thrown.errors.map(describeLibp2pError).join('; ') || thrown.message
  if (thrown instanceof Error) return thrown.message || thrown.name
  if (thrown instanceof Event)
    return 'error' in thrown ? describeLibp2pError(thrown.error) : `event "${thrown.type}"`
  return String(thrown)
}
