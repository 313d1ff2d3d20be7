import { KiB, MiB } from '../units.ts'

/** The part of the limits about the HTTP façade. */
export const FACADE_LIMITS = {
  /** Requests to join per minute from one address: enough for a script of the owner, and too few for guessing. Above the limit, they are refused with `enrol.rate_limited`. */
  enrolPerMinuteMax: 30,
  /** Addresses whose requests to join are counted. Above the limit, the address that has been idle longest is forgotten. */
  enrolAddressesMax: 1024,
  /** Attempts with a wrong secret for one invite from one address within `enrolWrongProofWindowMs`. Above the limit, every attempt is refused with `enrol.rate_limited`, even one with the right secret. */
  enrolWrongProofsMax: 5,
  /** How long attempts with a wrong secret are counted: ten minutes, after which a person who copied the invite wrongly can try again. */
  enrolWrongProofWindowMs: 10 * 60_000,
  /** Pairs of invite and address whose wrong attempts are counted. Above the limit, the oldest pair is forgotten. */
  enrolWrongProofKeysMax: 1024,
  /** HTTP connections: enough for some hundred clients that keep theirs open. Above the limit, the connection whose client has been silent longest is closed. */
  facadeConnectionsMax: 1024,
  /** Time to receive the headers of an HTTP request. A slower client probably holds the connection open on purpose. */
  facadeHeadersMsMax: 5_000,
  /** Time to receive the body of an HTTP request. Legacy clients wait as long for their answer. */
  facadeRequestMsMax: 30_000,
  /** Time between two checks for HTTP requests that take too long. Each check wakes the process. */
  facadePollMs: 5_000,
  /** Time to answer an HTTP request. It is below `enrolAttemptMsMax`, so that the caller still receives the error `operation.timeout`. */
  facadeHandlerMsMax: 8_000,
  /** Time after which an idle HTTP connection is closed. Legacy clients close theirs after 90 s. The client must close first, or a request could be lost. */
  facadeIdleMsMax: 100_000,
  /** Request bodies and large answers of all HTTP connections together: a hundred requests of maximum size. Above the limit, requests are refused with status 503. */
  facadeBodiesBytesMax: 64 * MiB,
  /** The smallest value of the setting `facade.bodyBytesMax`. The legacy variable `VOX_MESH_HTTP_MAX_BODY_BYTES` has the same bound. */
  facadeBodyBytesMin: 2 * KiB,
  /** The largest value of the setting `facade.bodyBytesMax`. The legacy variable `VOX_MESH_HTTP_MAX_BODY_BYTES` has the same bound. A message in the mesh holds less, and a larger body is also refused with status 413. */
  facadeBodyBytesMax: 8 * MiB,
  /** Keys that may sign HTTP requests: one for each machine that still runs a legacy client. */
  facadeSignatureKeysMax: 64,
  /** HTTP clients whose requests are counted. Above the limit, the client that was counted longest ago is forgotten. */
  facadeClientsMax: 4096,
  /** Nesting of lists and objects in an HTTP request. The parser of the legacy server had the same limit. */
  jsonDepthMax: 127,
  /** Time that running HTTP requests get when the node stops. After it, their connections are closed. */
  facadeStopMsMax: 3_000,
} as const
