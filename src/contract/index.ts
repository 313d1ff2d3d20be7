/**
 * contract: the routes of the HTTP façade and the shapes of its messages, as data without a server or client. Routes of the legacy interface must not
 * change, because old clients depend on them. Comments mark the routes that were added.
 */
export { fromBase64url, toBase64url } from './bytes-text.ts'
export { type EnrolAnswer, type EnrolRequest, enrolRequestSchema } from './enrol.ts'
export { type ErrorBody, errorBodySchema } from './error-body.ts'
export { findInvitesInText, INVITE_CHECKSUM_BYTES, INVITE_LENGTH_BYTES } from './invite-text.ts'
export { FLOAT_MAX } from './json-schema.ts'
export {
  LEGACY_FEATURES_HEADER,
  LEGACY_ROUTES,
  type LegacyRoute,
  type RouteAccessLevel,
} from './legacy-routes.ts'
export type { deliverRequestShape } from './legacy-shapes.ts'
export { buildOpenApiDocument } from './openapi.ts'
export { rawJson } from './raw-json.ts'
export { COMMON_ERROR_RESPONSES, type LegacyErrorResponse, ROUTE_ERROR_RESPONSES } from './refusals.ts'
export {
  REMOTE_TASK_CANCEL_TYPE,
  REMOTE_TASK_ENVELOPE_TYPE,
  REMOTE_TASK_RESULT_TYPE,
  type RemoteTaskEnvelope,
  type RemoteTaskResult,
  remoteTaskCancel,
  remoteTaskEnvelope,
  remoteTaskResult,
} from './remote-task.ts'
export { ROUTES, type RouteName } from './routes.ts'
export {
  type Field,
  type ObjectShape,
  object,
  required,
  type Shape,
  text,
  unsigned,
  type ValueOfShape,
} from './shape.ts'
export type { WordsExchangeProof, WordsExchangeReply, WordsExchangeStart, WordsInvite } from './words.ts'
