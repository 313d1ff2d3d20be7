/** Connects the routes, workers and orchestrators of legacy clients with the core. */

import type { Socket } from 'node:net'
import { CodedError, unixMs } from '../../../base/index.ts'
import { LEGACY_ROUTES, type RouteName } from '../../../contract/index.ts'
import type { LegacyMesh, LegacyOptions } from '../../../http/index.ts'
import { isProtected } from '../../../http/index.ts'
import { credentialsOf, type WholeConfig } from '../../../node/config/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { type Host, type Parts, servesOtherAccounts } from '../../../node/index.ts'
import { type Rights, ROLE_TABLE } from '../../../node/roles/index.ts'
import { accountOf } from '../../../os/index.ts'
import type { Fallback } from '../../../task/index.ts'
import type { LEGACY_CALLS } from '../spec.ts'
import { HubImport } from './hub-import.ts'
import { LegacyExecutor, legacyWorkerOf, variablesFor } from './legacy-executor.ts'
import { createLegacyWork, handOverParts, type LegacyWorkParts, meshOf } from './legacy-work-parts.ts'
import { RecentClients } from './recent-clients.ts'

export interface LegacyService {
  readonly mesh: LegacyMesh
  readonly clients: RecentClients
}

export function create(host: Host): Parts<typeof LEGACY_CALLS, LegacyService> {
  const { config, node, stores, audit, clock, switches } = host
  const mesh = meshOf(host)
  const clients = new RecentClients(clock)
  const credentials = credentialsOf(config)
  const hub = new HubImport({ ...host, ...config, messagesMax: config.facade.messagesMax })
  const isOpenToAll = (): boolean =>
    config.facade.legacy &&
    node.rights.role === 'admin' &&
    servesOtherAccounts(config, stores.meta) &&
    !isProtected(credentials)
  return {
    handlers: { importHub: (request) => hub.take(request) },
    service: { mesh, clients },
    start: () => host.onStop(startLegacyWork(host, node.rights)),
    executor: new LegacyExecutor(host.executor, () => handOverParts(host)),
    redirect: (...all) => toLegacyWorker(host, ...all),
    cautions: () => (isOpenToAll() ? [OPEN_TO_ALL] : []),
    facade: {
      legacy: config.facade.legacy
        ? { ...credentials, mesh, audit, options: legacyOptions(config) }
        : undefined,
      isOwnAccount: servesOtherAccounts(config, stores.meta) ? undefined : isOwnAccount,
      refusal: (route) => switchedOff(switches, route),
      onRequest: (route, address) => {
        if (CLIENT_ROUTES.has(route)) clients.heard(address)
      },
    },
  }
}

const OPEN_TO_ALL =
  'every account of this machine can quarantine machines and revoke leases over HTTP; to allow only your own, set `facade.otherAccounts = false` in populi.toml and restart the node'

/** A task for a legacy worker is submitted to this node, whose executor hands it over. */
function toLegacyWorker(
  { config, node, identity }: Host,
  request: RunRequest,
  target: string,
  fallback: Fallback,
): RunRequest | undefined {
  const found = node.authority.machine.legacy.nodes.get(target)
  const old = found && legacyWorkerOf(config, target, found.record)
  if (old === undefined) return undefined
  const { env, demand = {} } = request
  if (node.queue.isOutsideCanary({ demand })) throw new CodedError('rollout.outside', { node: old.nodeId })
  const [name] = demand.resources?.paths ?? []
  if (name !== undefined) throw new CodedError('path.missing', { node: old.nodeId, name })
  return { ...request, fallback, on: identity.nodeId, env: { ...env, ...variablesFor(old, fallback) } }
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
const CLIENT_ROUTES = new Set(Object.values(LEGACY_ROUTES).map(routeName))
const JOIN_ROUTES = new Set([LEGACY_ROUTES.join, LEGACY_ROUTES.heartbeat].map(routeName))

/** Legacy clients retry after the status 503 of this error. */
function switchedOff(switches: Host['switches'], route: RouteName): CodedError | undefined {
  if (!CLIENT_ROUTES.has(route)) return undefined
  const name = JOIN_ROUTES.has(route) ? 'join' : 'clients'
  return switches.isOn(name) ? undefined : new CodedError('switch.off', { name })
}

/** Runs the tasks of legacy orchestrators while this node lends, if the owner has configured a command for them. */
function startLegacyWork(parts: LegacyWorkParts, rights: Rights): () => Promise<void> {
  const { workCommand } = parts.config.facade
  if (workCommand === undefined) return async () => undefined
  const refusal = rights.refusalHere(ROLE_TABLE.command['mail.claim'])
  if (refusal !== undefined) {
    parts.logger.warn({ err: refusal }, 'this node runs no tasks of legacy orchestrators')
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

export { createLegacyMesh } from './legacy-mesh.ts'
