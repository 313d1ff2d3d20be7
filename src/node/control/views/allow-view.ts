/** The request and response for adding listen interfaces and peer addresses to a running node (`populi up --on`, `--peer-address`). */
import { z } from 'zod'
import { list, text } from './fields.ts'

/** Both fields are unparsed lists from the command line, and may be empty. */
export const peerAccessRequestSchema = z.object({ on: text, addresses: text })
export type PeerAccessRequest = z.infer<typeof peerAccessRequestSchema>

export const peerAccessSchema = z.lazy(() =>
  z.object({
    /** The complete value of `peer.on`. Empty when the node listens on `peer.host`. */
    on: list(text),
    /** The peer addresses from the request. */
    addresses: list(text),
    isChanged: z.boolean(),
    /** Whether the change survives a restart. False if a startup flag or environment variable overrides `populi.toml`. */
    isKept: z.boolean(),
  }),
)
export type PeerAccessView = z.infer<typeof peerAccessSchema>
