/** Connects the routes, workers and orchestrators of legacy clients with the core. */

import type { Socket } from 'node:net'
import { buildLegacyPeerId } from '../../../authority/index.ts'
import { CodedError, LIMITS, unixMs } from '../../../base/index.ts'
import { LEGACY_ROUTES, type RouteName } from '../../../contract/index.ts'
import {
  blake3Hex,
  hasConfiguredCredentials,
  type LegacyMesh,
  type LegacyOptions,
  type StoredMessage,
} from '../../../http/index.ts'
import { findNewWorkBlocker } from '../../../membership/index.ts'
import { type FullNodeConfig, loadFacadeCredentials } from '../../../node/config/index.ts'
import { buildCaution, type RunRequest } from '../../../node/control/index.ts'
import { LegacyResultSigner } from '../../../node/identity/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { ROLE_TABLE } from '../../../node/roles/index.ts'
import { findClientUid } from '../../../os/index.ts'
import type { FallbackPolicy } from '../../../task/index.ts'
import type { LEGACY_CALLS } from '../spec.ts'
import { HubImport } from './hub-import.ts'
import type { LegacyExecutionDeps } from './legacy-execution.ts'
import {
  buildLegacyWorkerEnv,
  hasMissedHeartbeats,
  LegacyExecutor,
  parseLegacyWorker,
} from './legacy-executor.ts'
import { createLegacyMesh } from './legacy-mesh.ts'
import { decodeMailMessage } from './legacy-messages.ts'
import { OrchestratorInboxWorker } from './legacy-work.ts'
import { RecentClients } from './recent-clients.ts'

export interface LegacyService {
  readonly mesh: LegacyMesh
  readonly clients: RecentClients
}

export function create(host: Host): FeatureParts<typeof LEGACY_CALLS, LegacyService> {
  const { config, node, audit, clock, switches } = host
  const mesh = meshOf(host)
  const clients = new RecentClients(clock)
  const credentials = loadFacadeCredentials(config)
  const hub = new HubImport({ ...host, ...config, messagesMax: config.facade.messagesMax })
  const isOpenToAll = (): boolean =>
    config.facade.legacy &&
    node.rights.role === 'admin' &&
    config.facade.otherAccounts &&
    !hasConfiguredCredentials(credentials)
  return {
    handlers: { importHub: (request) => hub.take(request) },
    service: { mesh, clients },
    start: () => startLegacyWork(host),
    executor: new LegacyExecutor(host.executor, () => handOverParts(host)),
    redirect: (...all) => toLegacyWorker(host, ...all),
    problems: () => (isOpenToAll() ? [buildCaution(OPEN_TO_ALL)] : []),
    facade: {
      legacy: config.facade.legacy
        ? { ...credentials, mesh, audit, options: legacyOptions(config) }
        : undefined,
      isOwnAccount: config.facade.otherAccounts ? undefined : isOwnAccount,
      refusal: (route) => switchedOff(switches, route),
      onRequest: (route, address) => {
        if (CLIENT_ROUTES.has(route)) clients.heard(address)
      },
    },
  }
}

const OPEN_TO_ALL =
  'every account of this machine can quarantine machines and revoke leases over HTTP; to allow only your own, set `facade.otherAccounts = false` in populi.toml and restart the node'

/** If `target` is a legacy worker, retargets the request at this node, whose executor passes the task on to that worker. */
function toLegacyWorker(
  { config, node, identity }: Host,
  request: RunRequest,
  target: string,
  fallback: FallbackPolicy,
): RunRequest | undefined {
  const found = node.authority.machine.legacy.nodes.get(target)
  const worker = found && parseLegacyWorker(config, target, found.record)
  if (worker === undefined) return undefined
  const { env, demand = {} } = request
  if (node.hooks.one('isOutsideCanary')?.({ demand }))
    throw new CodedError('rollout.outside', { node: worker.nodeId })
  if (demand.resources?.image !== undefined)
    throw new CodedError('container.legacy_worker', { node: worker.nodeId })
  const [name] = demand.resources?.paths ?? []
  if (name !== undefined) throw new CodedError('path.missing', { node: worker.nodeId, name })
  return {
    ...request,
    fallback,
    on: identity.nodeId,
    env: { ...env, ...buildLegacyWorkerEnv(worker, fallback) },
  }
}

/** Cached per socket: a client sends many requests over one connection, and reading the kernel's socket table takes a millisecond. */
const accounts = new WeakMap<Socket, Promise<boolean>>()

function isOwnAccount(socket: Socket): Promise<boolean> {
  const known =
    accounts.get(socket) ?? findClientUid(socket).then((uid) => uid === 0 || uid === process.geteuid?.())
  accounts.set(socket, known)
  return known
}

const routeName = ({ method, path }: { readonly method: string; readonly path: string }): string =>
  `${method} ${path}`
const CLIENT_ROUTES = new Set(Object.values(LEGACY_ROUTES).map(routeName))
const JOIN_ROUTES = new Set([LEGACY_ROUTES.join, LEGACY_ROUTES.heartbeat].map(routeName))

/** Returns an error if the route is switched off. Its HTTP status is 503, which makes legacy clients retry. */
function switchedOff(switches: Host['switches'], route: RouteName): CodedError | undefined {
  if (!CLIENT_ROUTES.has(route)) return undefined
  const name = JOIN_ROUTES.has(route) ? 'join' : 'clients'
  return switches.isOn(name) ? undefined : new CodedError('switch.off', { name })
}

/** Runs the tasks of legacy orchestrators while this node lends, if the owner has configured a command for them. */
function startLegacyWork(host: Host): void {
  const { workCommand } = host.config.facade
  if (workCommand === undefined) return
  const refusal = host.node.rights.refusalHere(ROLE_TABLE.command['mail.claim'])
  if (refusal !== undefined) {
    host.logger.warn({ err: refusal }, 'this node runs no tasks of legacy orchestrators')
    return
  }
  const work = createLegacyWork(host, workCommand)
  work.start()
  host.onStop(() => work.stop())
}

function legacyOptions({ facade }: FullNodeConfig): LegacyOptions {
  const { resultVerifyKey: key, bootstrapExpiresUnixMs: expires } = facade
  return {
    scopeId: facade.scopeId,
    staleAfterMs: facade.staleAfterMs,
    bodyBytesMax: facade.bodyBytesMax,
    resultVerifyKey: key === undefined ? undefined : Buffer.from(key, 'hex'),
    bootstrapExpiresUnixMs: expires === undefined ? undefined : unixMs(expires),
  }
}

function createLegacyWork(host: Host, command: string): OrchestratorInboxWorker {
  const { config, identity, node, logger } = host
  const { workAgent } = config.facade
  const key = new LegacyResultSigner(identity.key.exportSeed())
  const agent = String(workAgent)
  const publicKey = Buffer.from(key.publicKey).toString('hex')
  logger.info({ agent, publicKey }, 'this node runs tasks of legacy orchestrators while it lends')
  return new OrchestratorInboxWorker({
    agent,
    command,
    nodeId: identity.nodeId,
    mesh: meshOf(host),
    inbox: () => readLocalInbox(host, agent),
    submitter: node.submitter,
    attest: async (payload) => {
      const payloadBlake3Hex = await blake3Hex(Buffer.from(payload))
      const signature = key.sign(Buffer.from(payloadBlake3Hex, 'hex'))
      return { payloadBlake3Hex, workerSignature: Buffer.from(signature).toString('base64') }
    },
    leaseTtlMs: config.leaseTtlMs,
    remote: config.remote,
    scheduler: host.scheduler,
    logger: logger.child({ room: 'legacy' }),
  })
}

/** Builds the dependencies that `LegacyExecution` needs to run a task on a legacy worker. */
function handOverParts(host: Host): LegacyExecutionDeps {
  const { node, clock, scheduler } = host
  return {
    mesh: meshOf(host),
    inbox: (agent) => readLocalInbox(host, agent),
    takesWork: (nodeId) => {
      const found = node.authority.machine.legacy.nodes.get(nodeId)
      if (found === undefined || hasMissedHeartbeats(found.seenUnixMs, node.authorityNow)) return false
      return findNewWorkBlocker(node.orders.adminState(buildLegacyPeerId(found.since))) === undefined
    },
    clock,
    scheduler,
  }
}

function meshOf(host: Host): LegacyMesh {
  const { config, registry } = host
  const { leaseTtlMs, facade } = config
  return createLegacyMesh({
    ...host,
    leaseTtlMs,
    messagesMax: facade.messagesMax,
    nameOf: (peer) => registry.nodeIdOf(peer),
  })
}

/** Inboxes are polled several times a second, so each message is decoded only once. */
const decodedMessages = new WeakMap<object, StoredMessage>()

/** Reads a whole inbox from the local replica, without the claims on its messages. */
export function readLocalInbox({ node }: Host, agent: string): StoredMessage[] {
  const { mailbox } = node.authority.machine.legacy
  return mailbox.list(agent, Number.POSITIVE_INFINITY, LIMITS.mailboxRowsMax).map((message) => {
    const decoded = decodedMessages.get(message) ?? decodeMailMessage(message, undefined)
    decodedMessages.set(message, decoded)
    return decoded
  })
}

// Exported for simulations, which run legacy clients without the rest of this feature.
export { createLegacyMesh }
