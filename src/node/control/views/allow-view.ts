/** Further networks and addresses for a running node (`populi up --on`, `--peer-address`). */
import { z } from 'zod'
import { list, text } from './fields.ts'

/** Both are lists as a person has typed them, and may be empty. */
export const allowRequestSchema = z.object({ on: text, addresses: text })
export type AllowRequest = z.infer<typeof allowRequestSchema>

export const allowSchema = z.object({
  /** The whole of `peer.on`. Empty when the node listens on `peer.host`. */
  on: list(text),
  /** The entries that were given. */
  addresses: list(text),
  isChanged: z.boolean(),
  /** False when a flag or variable of the node's start overrules `populi.toml`. */
  isKept: z.boolean(),
})
export type AllowView = z.infer<typeof allowSchema>
