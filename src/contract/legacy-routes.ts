/**
 * The routes of the legacy HTTP interface: all 17 paths of its OpenAPI document, and the statistics of the queue that its command line uses. Other routes of
 * the old server are not offered, for the reasons in [ADR 0023](../../docs/decisions/0023-facade-deviations.md).
 */
import {
  ackRequestShape,
  bootstrapAnswerShape,
  bootstrapRequestShape,
  claimRenewRequestShape,
  deliverAnswerShape,
  deliverRequestShape,
  grantAnswerShape,
  grantRequestShape,
  inboxAnswerShape,
  inboxRequestShape,
  leasesAnswerShape,
  leaveRequestShape,
  maintenanceRequestShape,
  quarantineRequestShape,
  queueStatsAnswerShape,
  releaseRequestShape,
  renewRequestShape,
  revokeRequestShape,
} from './legacy-shapes.ts'
import { nodeListAnswerShape, nodeRecordShape } from './node-shapes.ts'
import { type LegacyErrorResponse, legacyErrorResponse, ROUTE_ERROR_RESPONSES } from './refusals.ts'
import type { ObjectShape } from './shape.ts'

/**
 * A route's access level. `admin` accepts the mesh and admin tokens, `worker` also the worker token, and `deliver` also the submitter
 * token (but not the worker's). `open` needs no token.
 */
export type RouteAccessLevel = 'open' | 'worker' | 'deliver' | 'admin'

export interface LegacyRoute {
  readonly method: 'GET' | 'POST'
  readonly path: string
  readonly summary: string
  readonly group: RouteAccessLevel
  /** The 403 response for a token that is not allowed on this route. */
  readonly forbidden: LegacyErrorResponse
  /** `undefined` when the route ignores the request body. */
  readonly request: ObjectShape | undefined
  /** `undefined` when the route answers with status 204 and no body. */
  readonly answer: ObjectShape | undefined
  readonly refusals: Readonly<Record<string, LegacyErrorResponse>>
}

type Facts = Omit<LegacyRoute, 'forbidden' | 'request' | 'answer' | 'method'>

const WHO = {
  open: '',
  worker: 'populi: worker/mesh/admin token required for',
  deliver: 'populi: submitter/mesh/admin token required for',
  admin: 'populi: mesh/admin bearer required for',
} as const satisfies Readonly<Record<RouteAccessLevel, string>>

function get<const Of extends Facts, const Answer extends ObjectShape>(
  what: string,
  facts: Of,
  answer: Answer,
) {
  return { method: 'GET', ...facts, request: undefined, answer, forbidden: forbidden(facts, what) } as const
}

function post<
  const Of extends Facts,
  const Request extends ObjectShape,
  const Answer extends ObjectShape | undefined = undefined,
>(what: string, facts: Of, request: Request, answer?: Answer) {
  return {
    method: 'POST',
    ...facts,
    request,
    answer: answer as Answer,
    forbidden: forbidden(facts, what),
  } as const
}

const forbidden = ({ group }: Facts, what: string): LegacyErrorResponse =>
  legacyErrorResponse(403, `${WHO[group]} ${what}`)

const path = <const Rest extends string>(rest: Rest) => `/v1/populi/${rest}` as const

const { registration, order } = ROUTE_ERROR_RESPONSES

export const LEGACY_ROUTES = {
  nodes: get(
    'node list',
    { path: path('nodes'), group: 'worker', refusals: {}, summary: 'List all nodes of the mesh' },
    nodeListAnswerShape,
  ),
  join: post(
    'join',
    {
      path: path('join'),
      group: 'worker',
      refusals: registration,
      summary: 'Register a node, replacing its earlier record',
    },
    nodeRecordShape,
    nodeRecordShape,
  ),
  heartbeat: post(
    'heartbeat',
    {
      path: path('heartbeat'),
      group: 'worker',
      refusals: registration,
      summary: 'Report that a node is alive; an unknown node joins',
    },
    nodeRecordShape,
    nodeRecordShape,
  ),
  leave: post(
    'leave',
    {
      path: path('leave'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.leave,
      summary: 'Remove a node that joined over HTTP; its leases expire',
    },
    leaveRequestShape,
  ),
  bootstrap: post(
    '',
    {
      path: path('bootstrap/exchange'),
      group: 'open',
      refusals: ROUTE_ERROR_RESPONSES.bootstrap,
      summary: 'Exchange a one-time token for the mesh token',
    },
    bootstrapRequestShape,
    bootstrapAnswerShape,
  ),
  deliver: post(
    'a2a/deliver',
    {
      path: path('a2a/deliver'),
      group: 'deliver',
      refusals: ROUTE_ERROR_RESPONSES.deliver,
      summary: 'Deliver a message to the mailbox of an agent',
    },
    deliverRequestShape,
    deliverAnswerShape,
  ),
  inbox: post(
    'a2a/inbox',
    {
      path: path('a2a/inbox'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.inbox,
      summary: 'List the messages of an agent, newest first, or claim one for a node',
    },
    inboxRequestShape,
    inboxAnswerShape,
  ),
  ack: post(
    'a2a/ack',
    {
      path: path('a2a/ack'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.ack,
      summary: 'Acknowledge a message',
    },
    ackRequestShape,
  ),
  claimRenew: post(
    'lease renew',
    {
      path: path('a2a/lease-renew'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.claimRenew,
      summary: 'Renew the claim of a node on a message',
    },
    claimRenewRequestShape,
  ),
  grant: post(
    'exec lease grant',
    {
      path: path('exec/lease/grant'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.grant,
      summary: 'Grant the lease for a scope key; its holder gets the same lease again',
    },
    grantRequestShape,
    grantAnswerShape,
  ),
  renew: post(
    'exec lease renew',
    {
      path: path('exec/lease/renew'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.renew,
      summary: 'Renew a lease',
    },
    renewRequestShape,
  ),
  release: post(
    'exec lease release',
    {
      path: path('exec/lease/release'),
      group: 'worker',
      refusals: ROUTE_ERROR_RESPONSES.release,
      summary: 'Release a lease',
    },
    releaseRequestShape,
  ),
  leases: get(
    'exec lease list',
    {
      path: path('exec/leases'),
      group: 'admin',
      refusals: {},
      summary: 'List the live leases in the order in which they were granted',
    },
    leasesAnswerShape,
  ),
  quarantine: post(
    'quarantine',
    {
      path: path('admin/quarantine'),
      group: 'admin',
      refusals: order,
      summary: 'Put a node in quarantine, or end the quarantine',
    },
    quarantineRequestShape,
  ),
  maintenance: post(
    'maintenance',
    {
      path: path('admin/maintenance'),
      group: 'admin',
      refusals: order,
      summary: 'Put a node in maintenance, or end the maintenance',
    },
    maintenanceRequestShape,
  ),
  revoke: post(
    'exec lease revoke',
    {
      path: path('admin/exec-lease/revoke'),
      group: 'admin',
      refusals: ROUTE_ERROR_RESPONSES.revoke,
      summary: 'Revoke a lease',
    },
    revokeRequestShape,
  ),
  queueStats: get(
    'queue stats',
    {
      path: path('queue/stats'),
      group: 'worker',
      refusals: {},
      summary: 'Count the messages that wait to be claimed',
    },
    queueStatsAnswerShape,
  ),
} as const satisfies Readonly<Record<string, LegacyRoute>>

/** The value of the `x-populi-feature` header on every response. The legacy server sent the same list. */
export const LEGACY_FEATURES_HEADER = [
  'mesh-auth-v1',
  'a2a-observe-v1',
  'quarantine-v1',
  'maintenance-v1',
  'maintenance-deadline-v1',
  'lease-renew-v1',
  'exec-lease-v1',
  'exec-lease-admin-revoke-v1',
  'exec-lease-persist-v1',
  'a2a-inbox-limit-v1',
  'jwt-bearer-v1',
  'result-attest-v1',
  'detached-results-v1',
].join(',')
