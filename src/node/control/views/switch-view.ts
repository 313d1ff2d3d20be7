/** The kill switches of a machine (`populi switch`), and the result of their drill. */
import { z } from 'zod'
import { absent, list, number, optional, text } from './fields.ts'

export const SWITCH_NAMES = ['remote', 'scoring', 'clients', 'join', 'mesh'] as const
export type SwitchName = (typeof SWITCH_NAMES)[number]

const changeSchema = z.lazy(() =>
  z.object({
    name: z.enum(SWITCH_NAMES),
    on: z.boolean(),
    /** Only for `remote`: applies the change to all machines of the mesh. */
    everywhere: optional(z.boolean()),
    /** Only for the `remote` switch: also stop the tasks that are already running. */
    now: optional(z.boolean()),
  }),
)
export type SwitchChange = z.infer<typeof changeSchema>

export const switchRequestSchema = z.object({ change: optional(changeSchema) })
export type SwitchRequest = z.infer<typeof switchRequestSchema>

export const switchesSchema = z.lazy(() =>
  z.object({
    /** The state of each kill switch. `because` lists the reasons why it is off, as text for the user. */
    switches: list(z.object({ name: z.enum(SWITCH_NAMES), on: z.boolean(), because: list(text) })),
    /** Whether the latest mesh-wide change turned the `remote` switch off. */
    isOffEverywhere: z.boolean(),
    /** After a change with `everywhere`: the outcome on each of the other machines. */
    told: absent(
      z.object({
        /** How long it took until the last successful machine had confirmed the change. */
        tookMs: number,
        machines: list(
          z.object({
            node: text,
            outcome: z.enum(['obeyed', 'away', 'failed']),
            error: absent(text),
          }),
        ),
      }),
    ),
  }),
)
export type SwitchesView = z.infer<typeof switchesSchema>
