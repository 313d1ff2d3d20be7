/** The peer requests of an absence test, in the order in which they are sent. */

import { z } from 'zod'
import { absent, nodeIdField, optional, peerIdField } from '../../../node/control/index.ts'
import { EMPTY_OBJECT_SCHEMA, jsonBodyCodec, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { absenceDurationSchema, absenceSchema, reconnectReportSchema } from '../spec.ts'

/** Asks an admin to start and observe an absence test. Sent by the machine where the command was run. */
export const OBSERVE_ABSENCE = peerRequest('absence.observe', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ peer: peerIdField, nodeId: nodeIdField, forMs: absenceDurationSchema })),
  output: jsonBodyCodec(absenceSchema),
})

/** Tells the machine under test to disconnect for `forMs`. Sent by the observer. */
export const BEGIN_ABSENCE = peerRequest('absence.leave', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ forMs: absenceDurationSchema })),
  output: jsonBodyCodec(EMPTY_OBJECT_SCHEMA),
})

/**
 * The state of the machine under test. `leaving`: about to disconnect. `cut`: meant to be disconnected. `back`: reconnected, with a
 * `report` once its tasks settle.
 */
const whereaboutsSchema = z.object({
  state: z.enum(['leaving', 'cut', 'back']),
  report: optional(reconnectReportSchema),
})
export type AbsenteeState = z.infer<typeof whereaboutsSchema>

/** Polls the state of the machine under test. Sent by the observer whenever that machine is reachable. */
export const GET_ABSENTEE_STATE = peerRequest('absence.where', {
  roles: ADMIN,
  input: jsonBodyCodec(EMPTY_OBJECT_SCHEMA),
  output: jsonBodyCodec(whereaboutsSchema),
})

/** Asks for the status of a machine's latest absence test. Sent to every admin, because any of them may be the observer. */
export const GET_ABSENCE_VERDICT = peerRequest('absence.verdict', {
  roles: ADMIN,
  input: jsonBodyCodec(z.object({ peer: peerIdField })),
  output: jsonBodyCodec(absent(absenceSchema)),
})
