/** The peer requests of an absence test, in the order in which they are sent. */

import { z } from 'zod'
import { absent, nodeIdField, optional, peerIdField } from '../../../node/control/index.ts'
import { jsonBodyCodec, NO_FIELDS, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { absenceDurationSchema, absenceSchema, returnReportSchema } from '../spec.ts'

/** From the machine where the command was run to the observer. */
export const OBSERVE_ABSENCE = peerRequest('absence.observe', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ peer: peerIdField, nodeId: nodeIdField, forMs: absenceDurationSchema })),
  output: jsonBodyCodec(absenceSchema),
})

/** From the observer to the machine under test. */
export const BEGIN_ABSENCE = peerRequest('absence.leave', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ forMs: absenceDurationSchema })),
  output: jsonBodyCodec(NO_FIELDS),
})

/** `leaving`: not disconnected yet. `cut`: should be disconnected, but answers. `back`: reconnected; `report` follows once its tasks settle. */
const whereaboutsSchema = z.object({
  state: z.enum(['leaving', 'cut', 'back']),
  report: optional(returnReportSchema),
})
export type AbsenteeState = z.infer<typeof whereaboutsSchema>

/** From the observer to the machine under test, whenever that machine is reachable. */
export const GET_ABSENTEE_STATE = peerRequest('absence.where', {
  roles: ADMIN,
  input: jsonBodyCodec(NO_FIELDS),
  output: jsonBodyCodec(whereaboutsSchema),
})

/** To every admin, because any of them may be the observer. */
export const GET_ABSENCE_VERDICT = peerRequest('absence.verdict', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ peer: peerIdField })),
  output: jsonBodyCodec(absent(absenceSchema)),
})
