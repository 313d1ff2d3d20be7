/** The messages of an absence, in their order. */

import { z } from 'zod'
import { absent, nodeIdField, optional, peerIdField } from '../../../node/control/index.ts'
import { json, NO_FIELDS, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { absenceSchema, absenceSpan, returnSchema } from '../spec.ts'

/** From the machine where the command was typed to the observer. */
export const OBSERVE = peerRequest('absence.observe', {
  roles: ADMIN,
  input: json(z.object({ peer: peerIdField, nodeId: nodeIdField, forMs: absenceSpan })),
  output: json(absenceSchema),
})

/** From the observer to the machine. */
export const LEAVE = peerRequest('absence.leave', {
  roles: ADMIN,
  input: json(z.object({ forMs: absenceSpan })),
  output: json(NO_FIELDS),
})

/** `leaving`: it has not cut its connections yet. `cut`: it answers although it has. `back`: the report follows when its tasks have settled. */
const whereaboutsSchema = z.object({
  state: z.enum(['leaving', 'cut', 'back']),
  report: optional(returnSchema),
})
export type Whereabouts = z.infer<typeof whereaboutsSchema>

/** From the observer to the machine, whenever it can be reached. */
export const WHERE = peerRequest('absence.where', {
  roles: ADMIN,
  input: json(NO_FIELDS),
  output: json(whereaboutsSchema),
})

/** To every admin, because any of them may be the observer. */
export const VERDICT = peerRequest('absence.verdict', {
  roles: ADMIN,
  input: json(z.object({ peer: peerIdField })),
  output: json(absent(absenceSchema)),
})
