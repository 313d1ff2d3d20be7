import { LIMITS } from '../base/index.ts'
import { enrolAnswerSchema, enrolRequestSchema } from './enrol.ts'
import type { LEGACY_ROUTES } from './legacy-routes.ts'
import { wordsAnswerSchema, wordsConfirmationSchema, wordsInviteSchema, wordsOpeningSchema } from './words.ts'

/** Routes that need no token, except that the metrics routes require one from remote callers. */
export const ROUTES = {
  /** Part of the legacy interface. Only shows that the server answers. */
  health: { method: 'GET', path: '/health', answerText: 'ok\n' },
  /** Not part of the legacy interface. Returns the OpenAPI document. */
  openapi: { method: 'GET', path: '/openapi.json' },
  /** Not part of the legacy interface. Prometheus metrics for this node, or for the node in the `node` query parameter. */
  metrics: { method: 'GET', path: '/metrics' },
  /** Not part of the legacy interface. The nodes of the mesh, as `http_sd_configs` of Prometheus reads them. */
  metricsTargets: { method: 'GET', path: '/metrics/targets' },
  /** Not part of the legacy interface. Admits a machine that proves that it knows an invite. Errors have the form `ErrorBody`. */
  enrol: {
    method: 'POST',
    path: '/v1/populi/enrol',
    bodyBytesMax: LIMITS.enrolRequestBytesMax,
    request: enrolRequestSchema,
    answer: enrolAnswerSchema,
  },
  /** Not part of the legacy interface. Starts the key exchange for a three-word invite. Errors have the form `ErrorBody`. */
  words: {
    method: 'POST',
    path: '/v1/populi/words',
    bodyBytesMax: LIMITS.wordsRequestBytesMax,
    request: wordsOpeningSchema,
    answer: wordsAnswerSchema,
  },
  /** Not part of the legacy interface. Gives a machine that knows the words an invite. Errors have the form `ErrorBody`. */
  wordsProof: {
    method: 'POST',
    path: '/v1/populi/words/proof',
    bodyBytesMax: LIMITS.wordsRequestBytesMax,
    request: wordsConfirmationSchema,
    answer: wordsInviteSchema,
  },
} as const

type Routes = typeof LEGACY_ROUTES & typeof ROUTES
/** Method and path of each route. */
export type RouteName = {
  [Name in keyof Routes]: `${Routes[Name]['method']} ${Routes[Name]['path']}`
}[keyof Routes]
