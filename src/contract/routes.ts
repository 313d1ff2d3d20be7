import { LIMITS } from '../base/index.ts'
import { enrolAnswerSchema, enrolRequestSchema } from './enrol.ts'
import type { LEGACY_ROUTES } from './legacy-routes.ts'
import {
  wordsExchangeProofSchema,
  wordsExchangeReplySchema,
  wordsExchangeStartSchema,
  wordsInviteSchema,
} from './words.ts'

/** Routes that need no token, except that the metrics routes require one from remote callers. */
export const ROUTES = {
  /** A liveness check that only shows that the server responds. Part of the legacy interface. */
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
    request: wordsExchangeStartSchema,
    answer: wordsExchangeReplySchema,
  },
  /** Completes the three-word exchange: verifies the proof and returns the invite. Errors are `ErrorBody`. Not part of the legacy interface. */
  wordsProof: {
    method: 'POST',
    path: '/v1/populi/words/proof',
    bodyBytesMax: LIMITS.wordsRequestBytesMax,
    request: wordsExchangeProofSchema,
    answer: wordsInviteSchema,
  },
} as const

type Routes = typeof LEGACY_ROUTES & typeof ROUTES
/** The union of all routes as strings, such as `GET /health`. */
export type RouteName = {
  [Name in keyof Routes]: `${Routes[Name]['method']} ${Routes[Name]['path']}`
}[keyof Routes]
