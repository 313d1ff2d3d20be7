/** The messages of an absence, in their order. */
import { z } from 'zod'
import { absenceSchema, absenceSpan, returnSchema } from '../control/views/absence-view.ts'
import { absent, nodeIdField, optional, peerIdField } from '../control/views/fields.ts'
import { Question } from './fleet-context.ts'

/** From the machine where the command was typed to the observer. */
export const OBSERVE = new Question(
  'absence.observe',
  z.object({ peer: peerIdField, nodeId: nodeIdField, forMs: absenceSpan }),
  absenceSchema,
)

/** From the observer to the machine. */
export const LEAVE = new Question('absence.leave', z.object({ forMs: absenceSpan }), z.object({}))

/** `leaving`: it has not cut its connections yet. `cut`: it answers although it has. `back`: the report follows when its tasks have settled. */
const whereaboutsSchema = z.object({
  state: z.enum(['leaving', 'cut', 'back']),
  report: optional(returnSchema),
})
export type Whereabouts = z.infer<typeof whereaboutsSchema>

/** From the observer to the machine, whenever it can be reached. */
export const WHERE = new Question('absence.where', z.object({}), whereaboutsSchema)

/** To every admin, because any of them may be the observer. */
export const VERDICT = new Question('absence.verdict', z.object({ peer: peerIdField }), absent(absenceSchema))
