/** The kill switches of a machine (`populi switch`), and the result of their drill. */
import { z } from 'zod'
import { absent, list, number, optional, text } from './fields.ts'

export const SWITCH_NAMES = ['remote', 'scoring', 'clients', 'join', 'mesh'] as const
export type SwitchName = (typeof SWITCH_NAMES)[number]

const changeSchema = z.object({
  name: z.enum(SWITCH_NAMES),
  on: z.boolean(),
  /** Only for `remote`: applies the change to all machines of the mesh. */
  everywhere: optional(z.boolean()),
  /** Only for `remote`: running tasks end, too. */
  now: optional(z.boolean()),
})
export type SwitchChange = z.infer<typeof changeSchema>

export const switchRequestSchema = z.object({ change: optional(changeSchema) })
export type SwitchRequest = z.infer<typeof switchRequestSchema>

export const switchesSchema = z.object({
  /** `because` has one clause for each cause that keeps the switch off. */
  switches: list(z.object({ name: z.enum(SWITCH_NAMES), on: z.boolean(), because: list(text) })),
  /** Whether the newest order for all machines has switched remote work off. */
  isOffEverywhere: z.boolean(),
  /** How the other machines have answered a change with `everywhere`. */
  told: absent(
    z.object({
      /** The time until the last machine that applied the change had answered. */
      tookMs: number,
      machines: list(
        z.object({
          node: text,
          outcome: z.enum(['obeyed', 'away', 'too_old', 'failed']),
          error: absent(text),
        }),
      ),
    }),
  ),
})
export type SwitchesView = z.infer<typeof switchesSchema>
