/**
 * The routes of the legacy HTTP interface: all 17 paths of its OpenAPI document, and the statistics of the queue that its command line uses. Other routes of
 * the old server are not offered, for the reasons in [ADR 0023](../../docs/decisions/0023-facade-deviations.md).
 */
import {
  ackRequest,
  bootstrapAnswer,
  bootstrapRequest,
  claimRenewRequest,
  deliverAnswer,
  deliverRequest,
  grantAnswer,
  grantRequest,
  inboxAnswer,
  inboxRequest,
  leasesAnswer,
  leaveRequest,
  maintenanceRequest,
  quarantineRequest,
  queueStatsAnswer,
  releaseRequest,
  renewRequest,
  revokeRequest,
} from './legacy-shapes.ts'
import { nodeRecord, registryFile } from './node-shapes.ts'
import { type Refusal, ROUTE_REFUSALS, refusal } from './refusals.ts'
import type { ObjectShape } from './shape.ts'

/**
 * A route's access level. `admin` accepts the mesh and admin tokens, `worker` also the worker token, and `deliver` also the submitter
 * token (but not the worker's). `open` needs no token.
 */
export type RouteGroup = 'open' | 'worker' | 'deliver' | 'admin'

export interface LegacyRoute {
  readonly method: 'GET' | 'POST'
  readonly path: string
  readonly summary: string
  readonly group: RouteGroup
  /** The 403 response for a token that is not allowed on this route. */
  readonly forbidden: Refusal
  /** `undefined` when the route ignores the request body. */
  readonly request: ObjectShape | undefined
  /** `undefined` when the route answers with status 204 and no body. */
  readonly answer: ObjectShape | undefined
  readonly refusals: Readonly<Record<string, Refusal>>
}

type Facts = Omit<LegacyRoute, 'forbidden' | 'request' | 'answer' | 'method'>

const WHO = {
  open: '',
  worker: 'populi: worker/mesh/admin token required for',
  deliver: 'populi: submitter/mesh/admin token required for',
  admin: 'populi: mesh/admin bearer required for',
} as const satisfies Readonly<Record<RouteGroup, string>>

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

const forbidden = ({ group }: Facts, what: string): Refusal => refusal(403, `${WHO[group]} ${what}`)

const path = <const Rest extends string>(rest: Rest) => `/v1/populi/${rest}` as const

const { registration, order } = ROUTE_REFUSALS

export const LEGACY_ROUTES = {
  nodes: get(
    'node list',
    { path: path('nodes'), group: 'worker', refusals: {}, summary: 'List all nodes of the mesh' },
    registryFile,
  ),
  join: post(
    'join',
    {
      path: path('join'),
      group: 'worker',
      refusals: registration,
      summary: 'Register a node, replacing its earlier record',
    },
    nodeRecord,
    nodeRecord,
  ),
  heartbeat: post(
    'heartbeat',
    {
      path: path('heartbeat'),
      group: 'worker',
      refusals: registration,
      summary: 'Report that a node is alive; an unknown node joins',
    },
    nodeRecord,
    nodeRecord,
  ),
  leave: post(
    'leave',
    {
      path: path('leave'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.leave,
      summary: 'Remove a node that joined over HTTP; its leases expire',
    },
    leaveRequest,
  ),
  bootstrap: post(
    '',
    {
      path: path('bootstrap/exchange'),
      group: 'open',
      refusals: ROUTE_REFUSALS.bootstrap,
      summary: 'Exchange a one-time token for the mesh token',
    },
    bootstrapRequest,
    bootstrapAnswer,
  ),
  deliver: post(
    'a2a/deliver',
    {
      path: path('a2a/deliver'),
      group: 'deliver',
      refusals: ROUTE_REFUSALS.deliver,
      summary: 'Deliver a message to the mailbox of an agent',
    },
    deliverRequest,
    deliverAnswer,
  ),
  inbox: post(
    'a2a/inbox',
    {
      path: path('a2a/inbox'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.inbox,
      summary: 'List the messages of an agent, newest first, or claim one for a node',
    },
    inboxRequest,
    inboxAnswer,
  ),
  ack: post(
    'a2a/ack',
    {
      path: path('a2a/ack'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.ack,
      summary: 'Acknowledge a message',
    },
    ackRequest,
  ),
  claimRenew: post(
    'lease renew',
    {
      path: path('a2a/lease-renew'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.claimRenew,
      summary: 'Renew the claim of a node on a message',
    },
    claimRenewRequest,
  ),
  grant: post(
    'exec lease grant',
    {
      path: path('exec/lease/grant'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.grant,
      summary: 'Grant the lease for a scope key; its holder gets the same lease again',
    },
    grantRequest,
    grantAnswer,
  ),
  renew: post(
    'exec lease renew',
    {
      path: path('exec/lease/renew'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.renew,
      summary: 'Renew a lease',
    },
    renewRequest,
  ),
  release: post(
    'exec lease release',
    {
      path: path('exec/lease/release'),
      group: 'worker',
      refusals: ROUTE_REFUSALS.release,
      summary: 'Release a lease',
    },
    releaseRequest,
  ),
  leases: get(
    'exec lease list',
    {
      path: path('exec/leases'),
      group: 'admin',
      refusals: {},
      summary: 'List the live leases in the order in which they were granted',
    },
    leasesAnswer,
  ),
  quarantine: post(
    'quarantine',
    {
      path: path('admin/quarantine'),
      group: 'admin',
      refusals: order,
      summary: 'Put a node in quarantine, or end the quarantine',
    },
    quarantineRequest,
  ),
  maintenance: post(
    'maintenance',
    {
      path: path('admin/maintenance'),
      group: 'admin',
      refusals: order,
      summary: 'Put a node in maintenance, or end the maintenance',
    },
    maintenanceRequest,
  ),
  revoke: post(
    'exec lease revoke',
    {
      path: path('admin/exec-lease/revoke'),
      group: 'admin',
      refusals: ROUTE_REFUSALS.revoke,
      summary: 'Revoke a lease',
    },
    revokeRequest,
  ),
  queueStats: get(
    'queue stats',
    {
      path: path('queue/stats'),
      group: 'worker',
      refusals: {},
      summary: 'Count the messages that wait to be claimed',
    },
    queueStatsAnswer,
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
