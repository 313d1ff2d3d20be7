/**
 * Starts a node in a data directory. It opens the files (`open-node.ts`), composes the node over libp2p, LevelDB and
 * the guardian, and then accepts calls of its owner and of legacy clients. All started parts are stopped in reverse
 * order, also when a later step fails.
 */

import { join, resolve } from 'node:path'
import { CodedError, FEATURES, type Feature, LIMITS, type Logger, toCodedError } from '../base/index.ts'
import {
  claimDelegation,
  type Delegation,
  type FunctionHandler,
  type FunctionRegistry,
  NO_DELEGATION,
} from '../exec/index.ts'
import { ALL_CALLS, type NodeControlClient } from '../features/index.ts'
import { FilesClient } from '../features/files/process/index.ts'
import type { Facade } from '../http/index.ts'
import type { NodeRecord } from '../membership/index.ts'
import type { MeshNetwork } from '../net/index.ts'
import { freePort } from '../net/index.ts'
import { Artifacts } from '../features/artifacts/node/artifacts.ts'
import type { KeepAwake } from './awake/keep-awake.ts'
import { copyOfMesh } from '../features/backup/node/mesh-copy.ts'
import { type ConfigFlags, loadConfig, type NodeConfig, type WholeConfig } from './config/index.ts'
import { Control } from './control/control.ts'
import { ControlServer } from './control/control-server.ts'
import type { StatusView } from './control/index.ts'
import { Dashboard } from '../features/dashboard/node/dashboard.ts'
import { checkFolder } from './data-dir/folder-access.ts'
import { type WithheldDevice, withheldFields } from './devices/withheld-devices.ts'
import { createEnrolment, createShownInvite } from './enrolling.ts'
import { seenBefore } from './events/last-seen.ts'
import { examiningParts } from '../features/doctor/node/index.ts'
import { createExecutionParts, type ExecutionParts } from './execution-parts.ts'
import { Expelling } from './mesh/expelling.ts'
import { type FleetParts, fleetParts } from '../features/fleet/node/index.ts'
import { Forwards } from '../features/forward/node/forwards.ts'
import { keepRootKey, recordSigner } from './identity/index.ts'
import { HubImport } from '../features/legacy/node/hub-import.ts'
import { handOverParts, LegacyExecutor } from '../features/legacy/node/legacy-work-parts.ts'
import { createNodeFacade, startLegacyWork } from '../features/legacy/node/node-facade.ts'
import { Lifecycle } from './lifecycle.ts'
import { Listening } from './listening.ts'
import { LocalControl } from './local/local-control.ts'
import { createMetrics } from '../features/metrics/node/index.ts'
import { keepLife } from './members/life-store.ts'
import type { RosterBook } from './members/roster-book.ts'
import { MeshNode } from './mesh/mesh-node.ts'
import { createModels } from '../features/models/node/index.ts'
import type { Models } from '../features/models/node/models.ts'
import { createNetwork, facadeDoor, keepConnected, peerDoor } from './networking.ts'
import { type OpenedNode, openNode } from './open-node.ts'
import { MeshOverview } from '../features/overview/node/mesh-overview.ts'
import { createRules } from '../features/reactions/node/index.ts'
import type { RuleControl } from '../features/reactions/node/rule-control.ts'
import { rolloutParts } from '../features/rollout/node/index.ts'
import { createKeepAwake } from './staying-awake.ts'
import { noSuchNode } from './submitter/placing.ts'
import { unpredictableTaskIds } from './submitter/task-ids.ts'
import { startTracing } from '../features/otel/node/index.ts'
import { VERSION } from './version.ts'
import { warningsOf } from './local/warnings.ts'

/** The parts that an embedding program supplies. */
interface Program {
  /** Registered before the node takes any work. */
  readonly functions: Readonly<Record<string, FunctionHandler | URL>>
  /** Replaces the node's own log. */
  readonly logger: Logger | undefined
}

export interface RunningNode {
  readonly control: NodeControlClient
  /** The status at the moment when everything was running. */
  readonly ready: StatusView
  /** Resolves after `stop`; rejects with the `CodedError` that made the node stop by itself. */
  readonly stopped: Promise<void>
  stop(): Promise<void>
}

/** A running node, with the parts that only a program in the same process can use. */
export interface EmbeddableNode extends RunningNode {
  readonly node: MeshNode
  readonly functions: FunctionRegistry
  readonly config: NodeConfig
  readonly book: RosterBook
}

/**
 * @throws CodedError `store.absent`, `store.in_use`, `store.corrupt`, `net.port_in_use`, `config.*`, …
 */
export async function startNode(options: {
  dataDir: string
  flags: ConfigFlags
  program?: Program
}): Promise<EmbeddableNode> {
  const { program } = options
  const dataDir = resolve(options.dataDir)
  checkFolder(dataDir, { command: 'up' })
  const flagsFrom = program === undefined ? 'command line' : 'program'
  const readConfig = (): WholeConfig =>
    loadConfig({ dataDir, env: process.env, flags: options.flags, flagsFrom })
  const config = readConfig()
  const lifecycle = new Lifecycle(config)
  try {
    const up = await bringUp(dataDir, { config, readConfig }, lifecycle, program)
    return { ...up, stopped: lifecycle.stopped, stop: () => lifecycle.stop() }
  } catch (thrown) {
    await lifecycle.unwind()
    throw thrown
  }
}

interface Composed extends ExecutionParts, FleetParts {
  readonly network: MeshNetwork
  readonly facade: Facade
  readonly node: MeshNode
  readonly forwards: Forwards
  readonly models: Models
  readonly awake: KeepAwake
  readonly listening: Listening
  readonly dashboard: Dashboard
  readonly artifacts: Artifacts
  readonly rules: RuleControl
  readonly control: LocalControl
  readonly calls: Control
}

async function bringUp(
  dataDir: string,
  { config, readConfig }: { config: WholeConfig; readConfig: () => WholeConfig },
  lifecycle: Lifecycle,
  program: Program | undefined,
): Promise<Omit<EmbeddableNode, 'stopped' | 'stop'>> {
  const opened = await openNode(dataDir, config, lifecycle, program?.logger)
  // The control group of a program that embeds the node belongs to that program.
  const delegation = program === undefined ? await claimDelegation(opened.logger) : NO_DELEGATION
  const composed = await compose(opened, readConfig, lifecycle, delegation)
  const { network, guardian, devices, gpus, executor, facade, node, functions, control } = composed
  for (const [name, handler] of Object.entries(program?.functions ?? {})) functions.register(name, handler)
  recordStart(opened)
  lifecycle.onStop(async () => recordLife(opened, 'node:stopped'))
  devices.start()
  void gpus.start()
  lifecycle.onStop(async () => devices.stop())
  const leftovers = await guardian.start()
  lifecycle.onStop(() => guardian.stop())
  await network.start()
  lifecycle.onStop(() => network.stop())
  const { listening } = composed
  await listening.add(peerDoor(network, config), { host: config.peerHost })
  lifecycle.onStop(async () => composed.awake.stop())
  await node.start(await executor.proveLeftovers(leftovers))
  composed.awake.notice()
  lifecycle.onStop(() => node.stop(lifecycle.patience()))
  await composed.artifacts.start()
  lifecycle.onStop(async () => composed.artifacts.outbox.stop())
  lifecycle.onStop(async () => composed.forwards.stop())
  // A change of the GPUs is announced at once, and not at the next look at the record.
  gpus.onChanged(() => node.membership.refreshRecord())
  gpus.onYielded((execution) => node.worker.yieldDevices(execution))
  lifecycle.onStop(startLegacyWork({ ...opened, node }, node.rights))
  lifecycle.onStop(() => facade.close())
  await listening.add(facadeDoor(facade, config), { host: config.facadeHost, always: ['127.0.0.1'] })
  listening.start()
  lifecycle.onStop(() => listening.stop())
  lifecycle.onStop(composed.absence.start())
  await composed.dashboard.start()
  lifecycle.onStop(() => composed.dashboard.stop())
  lifecycle.onStop(() => composed.models.stop())
  await composed.models.follow(config.models)
  composed.rules.reactions.start()
  lifecycle.onStop(() => composed.rules.reactions.stop())
  const { logger, fatal } = opened
  const onFatal = (error: Error): void => fatal(toCodedError(error))
  const callerOfTask = (id: string): string | undefined => {
    const running = [...node.worker.book.live].find(({ task }) => String(task.record.taskId) === id)?.task
    return running && `task ${id} of ${node.rpc.nameOf(running.submitter)}`
  }
  composed.calls.add(ALL_CALLS, control)
  const server = new ControlServer(composed.calls, {
    dataDir,
    logger,
    rights: node.rights,
    onFatal,
    callerOfTask,
  })
  await server.start()
  lifecycle.onStop(() => server.stop())
  lifecycle.onStop(async () => recordLife(opened, 'node:stopping'))
  lifecycle.onStop(async () => opened.stores.stopWaiting())
  // No peer is connected yet, so none is asked.
  const ready = await control.status(0)
  const own = composed.calls.as(program === undefined ? 'command line' : 'program', ALL_CALLS)
  return { control: own, node, functions, config, book: opened.book, ready }
}

/** Connects the parts and starts nothing. */
async function compose(
  opened: OpenedNode,
  readConfig: () => WholeConfig,
  lifecycle: Lifecycle,
  delegation: Delegation,
): Promise<Composed> {
  const { dataDir, config, clock, random, identity, stores, events, book } = opened
  const network = createNetwork(opened)
  const execution = createExecutionParts(opened, delegation)
  const artifacts: Artifacts = new Artifacts(opened, () => node)
  const facadeUrls = (): readonly string[] => [...config.announceUrls, ...facade.urls()]
  const peerAddresses = (): readonly string[] => network.addresses()
  const node = new MeshNode({
    ...opened,
    savedLog: await stores.log.load(),
    savedState: await stores.state.load(),
    ...{ transport: network, streams: network.streams, freePort },
    executor: new LegacyExecutor(execution.executor, () => handOverParts({ ...opened, node })),
    functions: execution.functions,
    ...{ devices: execution.gpus, limitObstacles: delegation.obstacles },
    ...{ filesClient: createFilesClient(opened, lifecycle), artifacts: artifacts.outbox },
    random: random.fork(),
    taskIds: unpredictableTaskIds,
    keepLife: (life) => keepLife(stores.meta, life),
    recordSigner: recordSigner(identity.key),
    ownRecord: (runningTasks) =>
      describe(opened, {
        addresses: peerAddresses(),
        facadeUrls: facadeUrls(),
        functions: execution.functions.names,
        runningTasks,
        withheld: execution.devices.withheld(),
        machine: {
          ...execution.machineFields(),
          models_version: models.version,
          ...rules.reactions.recordFields,
        },
      }),
    keepRootKey: (rootKey) => keepRootKey(dataDir, rootKey),
  })
  // Whatever the settings say, a submitter runs nothing for the others.
  if (node.rights.role === 'submitter') opened.switches.useRemote({ lends: false })
  if (node.orders.isOut(identity.peerId)) throw new CodedError('node.left', { path: dataDir })
  const enrolment = createEnrolment(opened, node, { ownAddresses: peerAddresses, urls: facadeUrls })
  const words = createShownInvite(opened, node, facadeUrls)
  lifecycle.onStop(async () => words.stop())
  const otel = await startTracing(opened, node, lifecycle)
  const calls = new Control(opened.audit)
  const rules: RuleControl = createRules(opened, node, readConfig, calls)
  const sources = { otel, rules, status: () => control.status(0) }
  const metrics = createMetrics(opened, node, network, execution, sources)
  const facade = createNodeFacade({ ...opened, node, enrolment, words, metrics })
  keepConnected(network, node, opened)
  const awake = createKeepAwake(opened, node, async () => undefined)
  const models = createModels({ ...opened, awake }, node, network, execution, readConfig, () => control)
  const forwards = createForwards(opened, network, node, facadeUrls, models)
  const listening = new Listening(opened)
  const fleet = fleetParts(opened, { node, models, network, listening })
  const dashboard = new Dashboard({ ...opened, rights: node.rights, control: calls })
  const ofServices = (): readonly string[] =>
    [models.warnings, otel?.warnings() ?? [], rules.warnings()].flat()
  const control: LocalControl = new LocalControl({
    node,
    warnings: () => [...warningsOf(node, listening).map(({ text }) => text), ...ofServices()],
    overview: new MeshOverview({ ...opened, self: identity, gpus: execution.gpus, node }),
    ...{ scheduler: opened.scheduler, seenBefore: seenBefore(events) },
    ...{ ...fleet, forwards, artifacts, dashboard, models, folders: node.files.folders },
    ...{ enrolment, words, rules, backup: () => copyOfMesh(opened, node, peerAddresses()) },
    expelling: new Expelling({ ...opened, node }),
    ...rolloutParts(opened, { node, network, listening, facade, otel, rules, artifacts, lifecycle }),
    ...examiningParts({ ...opened, node, network, listening, lifecycle, models }),
    hub: new HubImport({ ...opened, node, ...config, messagesMax: config.facade.messagesMax }),
    ...{ devices: execution.devices, gpus: execution.gpus },
    ...{ config, readConfig, clock, book, events, self: identity },
    ...{ version: VERSION, dataDir, facadeUrls, peerAddresses },
    stop: () => void lifecycle.stop(),
  })
  const services = { ...fleet, forwards, artifacts, dashboard, models, rules, awake }
  return { ...execution, ...services, network, facade, node, listening, control, calls }
}

function createFilesClient({ dataDir, logger }: OpenedNode, lifecycle: Lifecycle): FilesClient {
  const client = new FilesClient({ folder: join(dataDir, 'files'), logger: logger.child({ room: 'files' }) })
  lifecycle.onStop(async () => client.stop())
  return client
}

function createForwards(
  opened: OpenedNode,
  network: MeshNetwork,
  node: MeshNode,
  facadeUrls: () => readonly string[],
  models: Models,
): Forwards {
  const { config, book } = opened
  const { orders, submitter, features, rpc } = node
  const feature: Feature = 'forwards'
  const urls = (): readonly string[] => [...network.addresses(), ...facadeUrls(), ...models.urls]
  return new Forwards({
    ...opened,
    rpc,
    transport: network,
    streams: node.streams,
    isAdmin: (peer) => book.isAdmin(peer),
    hasTaskHere: (peer) => node.worker.runningFor(peer).length > 0,
    remote: config.remote,
    standing: (peer) => orders.standing(peer),
    nameOf: (peer) => orders.nameOf(peer) ?? peer,
    peerOf: (name) => book.peerOf(name),
    noSuchNode: (name) =>
      noSuchNode(
        name,
        book.list().map(({ nodeId }) => nodeId),
      ),
    findTask: (id) => submitter.find(id),
    isTooOld: (peer) => features.lacks(peer, feature),
    nodePorts: () => [config.peerPort, config.facadePort, ...urls().flatMap(portsIn)],
  })
}

/** The port of a multiaddr or URL. */
const portsIn = (address: string): readonly number[] =>
  [...address.matchAll(/(?:\/tcp\/|:)(\d+)/g)].map(([, port]) => Number(port))

function recordStart({ events, identity, life }: OpenedNode): void {
  const before = events.query({ kinds: ['node'], node: undefined, sinceUnixMs: undefined, limit: 1 })[0]
  const afterCrash = before === undefined ? undefined : before.type !== 'node:stopped'
  const detail = { version: VERSION, life, pid: process.pid, afterCrash }
  events.record({ kind: 'node', type: 'node:started', node: identity.nodeId, detail })
}

function recordLife({ events, identity }: OpenedNode, type: 'node:stopping' | 'node:stopped'): void {
  events.record({ kind: 'node', type, node: identity.nodeId })
}

function describe(
  { identity, config, clock, book }: OpenedNode,
  now: {
    addresses: readonly string[]
    facadeUrls: readonly string[]
    functions: readonly string[]
    runningTasks: number
    withheld: readonly WithheldDevice[]
    machine: ReturnType<ExecutionParts['machineFields']>
  },
): NodeRecord {
  const isAdmin = book.isAdmin(identity.peerId)
  return {
    id: identity.nodeId,
    ...now.machine,
    version: VERSION,
    last_seen_unix_ms: clock.wall(),
    scope_id: identity.scopeId,
    peer_id: identity.peerId,
    addresses: now.addresses.slice(0, LIMITS.addressesMax),
    facade_urls: now.facadeUrls.slice(0, LIMITS.addressesMax),
    remote_execute: config.remote.lends,
    ...(!config.remote.remoteExecute && { remote_off: true }),
    lending: config.lending === 'normal' ? undefined : config.lending,
    fleet_role: config.fleetRole,
    provider: config.provider,
    functions: now.functions,
    running_tasks: now.runningTasks,
    // Leaders with version 0.1 know no roles.
    voter_policy: isAdmin ? config.voterPolicy : 'never',
    ...(config.isVoterPolicySet && { voter_policy_set: true }),
    witness: isAdmin && config.witness,
    features: Object.keys(FEATURES),
    ...withheldFields(now.withheld),
  }
}
