/** The settings that `populi invite --like` hands on. They give no rights, so they travel in the text of the invite. */
import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'

export const traitsSchema = z.object({
  labels: z.array(z.string().max(LIMITS.labelCharsMax)).max(LIMITS.labelsMax).readonly(),
  /** The successor of a machine on its way out is not `legacy` itself. */
  fleetRole: z.enum(['production', 'workstation']).optional().catch(undefined),
})
export type Traits = z.output<typeof traitsSchema>
