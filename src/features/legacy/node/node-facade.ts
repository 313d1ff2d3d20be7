import type { Socket } from 'node:net'
import { type Clock, CodedError, type Logger, unixMs } from '../../../base/index.ts'
import { LEGACY_ROUTES, type RouteName } from '../../../contract/index.ts'
import {
  auditedEnrol,
  createFacade,
  type EnrolHandler,
  type Facade,
  type LegacyOptions,
  type MetricsHandler,
  type WordsHandler,
} from '../../../http/index.ts'
import { reachableAddresses } from '../../../net/interfaces/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import type { Audit } from '../../../node/audit/audit.ts'
import { loadSecrets, type WholeConfig } from '../../../node/config/index.ts'
import { servesOtherAccounts } from '../../../node/data-dir/own-account.ts'
import { accountOf } from '../../../os/linux/sockets.ts'
import type { RosterBook } from '../../../node/members/roster-book.ts'
import type { Rights } from '../../../node/roles/rights.ts'
import { ROLE_TABLE } from '../../../node/roles/role-table.ts'
import type { Scheduler } from '../../../node/transport/ports.ts'
import type { LegacyNodeParts } from './legacy-authority.ts'
import { createLegacyMesh } from './legacy-mesh.ts'
import { createLegacyWork, type LegacyWorkParts } from './legacy-work-parts.ts'
import type { RecentClients } from './recent-clients.ts'

interface NodeFacadeInit {
  readonly config: WholeConfig
  readonly node: LegacyNodeParts & { readonly rights: Rights }
  readonly enrolment: { readonly enrol: EnrolHandler }
  readonly words: WordsHandler
  readonly metrics: MetricsHandler
  readonly book: RosterBook
  readonly stores: { readonly meta: MetaStore }
  readonly audit: Audit
  readonly clients: RecentClients
  readonly switches: { isOn(name: 'clients' | 'join'): boolean }
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly logger: Logger
}

/**
 * Creates the façade of a node from its settings and environment variables. @throws CodedError `config.invalid` for a
 * secret that cannot be read.
 */
export function createNodeFacade(init: NodeFacadeInit): Facade {
  const { config, book, enrolment, words, metrics, clock, logger, node } = init
  const { legacy, rate, tls, signatureKeys, messagesMax } = config.facade
  const mesh = createLegacyMesh({
    ...init,
    leaseTtlMs: config.leaseTtlMs,
    messagesMax,
    nameOf: (peer) => book.nodeIdOf(peer),
  })
  const credentials = { secrets: loadSecrets(process.env), signatureKeys: new Set(signatureKeys) }
  const parts = { ...credentials, mesh, audit: init.audit, options: legacyOptions(config) }
  const enrol = auditedEnrol((request, from) => enrolment.enrol(request, from), init.audit)
  return createFacade({
    ...{ enrol, words, legacy: legacy ? parts : undefined, rate, tls, clock, logger },
    ownAddresses: reachableAddresses,
    isOwnAccount: servesOtherAccounts(config, init.stores.meta) ? undefined : isOwnAccount,
    metrics: { ...credentials, mesh, handler: metrics },
    refusal: (route) => node.rights.refusalHere(ROLE_TABLE.route[route]) ?? switchedOff(init, route),
    onRequest: (route, address) => {
      if (OF_CLIENTS.has(route)) init.clients.heard(address)
    },
  })
}

/** A client sends many requests over one connection, and the kernel's table takes a millisecond to read. */
const accounts = new WeakMap<Socket, Promise<boolean>>()

function isOwnAccount(socket: Socket): Promise<boolean> {
  const known =
    accounts.get(socket) ?? accountOf(socket).then((uid) => uid === 0 || uid === process.geteuid?.())
  accounts.set(socket, known)
  return known
}

const routeName = ({ method, path }: { readonly method: string; readonly path: string }): string =>
  `${method} ${path}`
const OF_CLIENTS = new Set(Object.values(LEGACY_ROUTES).map(routeName))
const OF_JOIN = new Set([LEGACY_ROUTES.join, LEGACY_ROUTES.heartbeat].map(routeName))

/** Older clients get status 503, after which they try again. */
function switchedOff({ switches }: NodeFacadeInit, route: RouteName): CodedError | undefined {
  if (!OF_CLIENTS.has(route)) return undefined
  const name = OF_JOIN.has(route) ? 'join' : 'clients'
  return switches.isOn(name) ? undefined : new CodedError('switch.off', { name })
}

/**
 * Executes tasks of old orchestrators here while this node lends, if the owner has set a command for them. @returns a function that stops it.
 */
export function startLegacyWork(parts: LegacyWorkParts, rights: Rights): () => Promise<void> {
  const { workCommand } = parts.config.facade
  if (workCommand === undefined) return async () => undefined
  const refusal = rights.refusalHere(ROLE_TABLE.command['mail.claim'])
  if (refusal !== undefined) {
    parts.logger.warn({ err: refusal }, 'this node runs no tasks of older programs')
    return async () => undefined
  }
  const work = createLegacyWork(parts, workCommand)
  work.start()
  return async () => work.stop()
}

function legacyOptions({ facade }: WholeConfig): LegacyOptions {
  const {
    scopeId,
    staleAfterMs,
    bodyBytesMax,
    resultVerifyKey: key,
    bootstrapExpiresUnixMs: expires,
  } = facade
  return {
    scopeId,
    staleAfterMs,
    bodyBytesMax,
    resultVerifyKey: key === undefined ? undefined : Buffer.from(key, 'hex'),
    bootstrapExpiresUnixMs: expires === undefined ? undefined : unixMs(expires),
  }
}
