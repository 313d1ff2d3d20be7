import { z } from 'zod'
import { absent, list, text, unixMsField } from './fields.ts'

export const joinCodeRequestSchema = z.lazy(() =>
  z.object({
    /** An invite that this node has made. */
    invite: text,
    /** True for the first call. Later calls poll the status, and get new words if wrong guesses have invalidated the old ones. */
    isNew: z.boolean(),
  }),
)
export type JoinCodeRequest = z.infer<typeof joinCodeRequestSchema>

export const joinCodeViewSchema = z.lazy(() =>
  z.object({
    /** The secret three-word join code for the invite. If it is absent, `ended` says why. */
    words: absent(text),
    ended: absent(z.enum(['unreachable', 'joined', 'expired', 'replaced', 'guessed'])),
    /** The machine that has joined with the invite. */
    joined: absent(text),
    expiresUnixMs: unixMsField,
    /** Addresses for the user to enter if the joining machine cannot discover this one. */
    addresses: list(text),
  }),
)
export type JoinCodeView = z.infer<typeof joinCodeViewSchema>
