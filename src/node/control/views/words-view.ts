import { z } from 'zod'
import { absent, list, text, unixMsField } from './fields.ts'

export const wordsRequestSchema = z.object({
  /** An invite that this node has made. */
  invite: text,
  /** `true` for the first call. The following ones ask how it stands, and get new words for those that were void because of wrong guesses. */
  isNew: z.boolean(),
})
export type WordsRequest = z.infer<typeof wordsRequestSchema>

export const wordsSchema = z.object({
  /** Three words that stand for the invite. They are a secret. Absent when there are none, for the reason in `ended`. */
  words: absent(text),
  ended: absent(z.enum(['unreachable', 'joined', 'expired', 'replaced', 'guessed'])),
  /** The machine that has joined with the invite. */
  joined: absent(text),
  expiresUnixMs: unixMsField,
  /** The addresses that a person types on a machine that does not find this one. */
  addresses: list(text),
})
export type WordsView = z.infer<typeof wordsSchema>
