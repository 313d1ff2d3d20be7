/** The peer requests of an absence test, in the order in which they are sent. */

import { z } from 'zod'
import { absent, nodeIdField, optional, peerIdField } from '../../../node/control/index.ts'
import { json, NO_FIELDS, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { absenceSchema, absenceSpan, returnSchema } from '../spec.ts'

/** From the machine where the command was run to the observer. */
export const OBSERVE = peerRequest('absence.observe', {
  roles: ADMIN,
  input: json(z.object({ peer: peerIdField, nodeId: nodeIdField, forMs: absenceSpan })),
  output: json(absenceSchema),
})

/** From the observer to the machine under test. */
export const LEAVE = peerRequest('absence.leave', {
  roles: ADMIN,
  input: json(z.object({ forMs: absenceSpan })),
  output: json(NO_FIELDS),
})

/** `leaving`: not disconnected yet. `cut`: should be disconnected, but answers. `back`: reconnected; `report` follows once its tasks settle. */
const whereaboutsSchema = z.object({
  state: z.enum(['leaving', 'cut', 'back']),
  report: optional(returnSchema),
})
export type Whereabouts = z.infer<typeof whereaboutsSchema>

/** From the observer to the machine under test, whenever that machine is reachable. */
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
