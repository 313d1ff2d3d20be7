/**
 * Starts a node in a data directory. It opens the files (`open-node.ts`), composes the node over libp2p, LevelDB and
 * the guardian, and then accepts calls of its owner and of legacy clients. All started parts are stopped in reverse
 * order, also when a later step fails.
 */

import { resolve } from 'node:path'
import { isErrorWithCode, type Logger, toCodedError } from '../base/index.ts'
import {
  acquireDelegatedCgroup,
  endSurvivingCommands,
  type FunctionHandler,
  type FunctionRegistry,
  isServiceRestarting,
  type LeftoverExecution,
  NO_CGROUP_DELEGATION,
} from '../exec/index.ts'
import { type ComposedNode, composeNode } from './compose.ts'
import { type ConfigFlags, type FullNodeConfig, loadConfig, type NodeConfig } from './config/index.ts'
import type { ControlDispatcher } from './control/control.ts'
import { ControlServer } from './control/control-server.ts'
import type { StatusView } from './control/index.ts'
import { RESTART_ORDER_REASON } from './control/index.ts'
import { VERSION } from './control/version.ts'
import { checkDataDirAccess } from './data-dir/folder-access.ts'
import { endSurvivingTasks } from './data-dir/surviving-tasks.ts'
import type { NodeFeature } from './host.ts'
import { Lifecycle } from './lifecycle.ts'
import type { MemberRegistry } from './members/member-registry.ts'
import type { MeshNode } from './mesh/mesh-node.ts'
import { createFacadeListener, createPeerListener } from './networking.ts'
import { type OpenNodeResources, openNode } from './open-node.ts'

/** The parts that an embedding program supplies. */
interface Program {
  /** Function handlers by name. They are registered before the node accepts any work. */
  readonly functions: Readonly<Record<string, FunctionHandler | URL>>
  /** Replaces the node's own log. */
  readonly logger: Logger | undefined
}

/** A running node, with the parts that only a program in the same process can use. */
export interface EmbeddableNode {
  readonly control: Pick<ControlDispatcher, 'as'>
  /** A snapshot of the node's status, taken when startup finished. */
  readonly ready: StatusView
  /** Resolves after `stop`; rejects with the `CodedError` if the node stopped on a fatal error. */
  readonly stopped: Promise<void>
  stop(): Promise<void>
  readonly node: MeshNode
  readonly functions: FunctionRegistry
  readonly config: NodeConfig
  readonly registry: MemberRegistry
}

/**
 * @throws CodedError `store.absent`, `store.in_use`, `store.corrupt`, `net.port_in_use`, `config.*`, …
 */
export async function startNode(options: {
  dataDir: string
  flags: ConfigFlags
  features: readonly NodeFeature[]
  program?: Program
}): Promise<EmbeddableNode> {
  const { features, program } = options
  const dataDir = resolve(options.dataDir)
  checkDataDirAccess(dataDir, { command: 'up' })
  const flagsFrom = program === undefined ? 'command line' : 'program'
  const readConfig = (): FullNodeConfig =>
    loadConfig({ dataDir, env: process.env, flags: options.flags, flagsFrom, features })
  const config = readConfig()
  const lifecycle = new Lifecycle(config)
  try {
    const opened = await openNode(dataDir, { config, readConfig }, features, lifecycle, program?.logger)
    // An embedded node does not claim the cgroup, which belongs to the host program.
    const delegation =
      program === undefined ? await acquireDelegatedCgroup(opened.logger) : NO_CGROUP_DELEGATION
    const composed = await composeNode(opened, { features, readConfig, lifecycle, delegation })
    for (const [name, handler] of Object.entries(program?.functions ?? {}))
      composed.functions.register(name, handler)
    const up = await bringUp(composed, lifecycle)
    const { unit } = delegation
    const stop = async (): Promise<void> =>
      lifecycle.stop(
        undefined,
        unit !== undefined && composed.guardian.hasScope && (await isServiceRestarting(unit)),
      )
    return { ...up, stopped: lifecycle.stopped, stop }
  } catch (thrown) {
    await lifecycle.unwind()
    // No node will ever take these tasks over.
    if (isErrorWithCode(thrown, 'node.left', 'node.ended')) await endSurvivingTasks(dataDir)
    throw thrown
  }
}

async function bringUp(
  composed: ComposedNode,
  lifecycle: Lifecycle,
): Promise<Omit<EmbeddableNode, 'stopped' | 'stop'>> {
  const { dataDir, config, registry, hooks, logger, stores, fatal, network, devices, gpus, executor } =
    composed
  const { node, functions, listening, awake, facade, control, core } = composed
  recordStart(composed)
  lifecycle.onStop(() => recordStopEvent(composed, 'node:stopped'))
  devices.start()
  void gpus.start(config.gpuSystemRoot)
  lifecycle.onStop(() => devices.stop())
  if (config.runsNoCommands) await endSurvivingCommands(composed.guardian.directory, logger)
  const leftovers = config.runsNoCommands ? [] : await startGuardian(composed, lifecycle)
  // Until the core and the features have read their state, they would answer that tasks, ranks, folders and artifacts are unknown.
  const stateRead = Promise.withResolvers<void>()
  node.rpc.gate = stateRead.promise
  await network.start()
  lifecycle.onStop(() => network.stop())
  await listening.add(createPeerListener(network, config), { host: config.peerHost })
  lifecycle.onStop(() => awake.stop())
  await node.start(await executor.proveLeftovers(leftovers))
  awake.notice()
  lifecycle.onStop(() => node.stop(lifecycle.stopTimeout(), lifecycle.keepsTasks))
  for (const start of hooks.all('start')) await start()
  stateRead.resolve()
  node.rpc.gate = undefined
  gpus.onChanged(() => node.gpusChanged())
  composed.containers.images.onProblem = () => node.membership.refreshRecord()
  gpus.onHiddenUse = (execution) => node.worker.warnOfHiddenGpus(execution)
  composed.watchGpuUse(() => node.worker.listCommands())
  gpus.onYielded((execution) => node.worker.yieldDevices(execution))
  lifecycle.onStop(() => facade.close())
  await listening.add(createFacadeListener(facade, config), {
    host: config.facadeHost,
    always: ['127.0.0.1'],
  })
  listening.start()
  lifecycle.onStop(() => listening.stop())
  composed.search.start()
  lifecycle.onStop(() => composed.search.stop())
  for (const ready of hooks.all('ready')) await ready()
  const onFatal = (error: Error): void => fatal(toCodedError(error))
  const callerOfTask = (id: string): string | undefined => {
    const running = [...node.worker.attemptTable.live].find(
      ({ task }) => String(task.record.taskId) === id,
    )?.task
    return running && `task ${id} of ${node.rpc.nameOf(running.submitter)}`
  }
  const server = new ControlServer(control, { dataDir, logger, rights: node.rights, onFatal, callerOfTask })
  await server.start()
  lifecycle.onStop(() => server.stop())
  lifecycle.onStop(() => recordStopEvent(composed, 'node:stopping'))
  lifecycle.onStop(() => stores.stopWaiting())
  // This step runs first, because each of the others may wait for a client, a peer or the disk.
  lifecycle.onStop(() => (lifecycle.keepsTasks ? undefined : node.worker.signalShutdown()))
  endRestartMaintenance(composed)
  // Read the status without waiting for the leader, because no peer is connected yet.
  return { control, node, functions, config, registry, ready: await core.status(0) }
}

async function startGuardian(
  { guardian, containers, loginPath, config }: ComposedNode,
  lifecycle: Lifecycle,
): Promise<readonly LeftoverExecution[]> {
  lifecycle.onStop(() => loginPath?.stop())
  // Run the login profile at startup only if this machine accepts remote tasks. Otherwise it runs when the owner first runs a local command.
  if (config.remote.lends) void loginPath?.refresh()
  lifecycle.onStop(() => guardian.stop(lifecycle.keepsTasks).then(() => containers.stop()))
  return containers.start(await guardian.start())
}

/** The `populi service restart` that began the maintenance may be gone, after a reboot or because it ran inside a task. */
function endRestartMaintenance({ core, identity: { nodeId: node }, logger }: ComposedNode): void {
  const field = 'maintenance'
  const order = core.orders().find((one) => one.node === node && one.field === field)
  if (order?.on !== true || order.reason !== RESTART_ORDER_REASON) return
  core
    .order({ node, field, on: false, reason: undefined, until: undefined, drainMs: undefined })
    .catch((err: unknown) => logger.warn({ err }, 'the node stays in maintenance after its restart'))
}

function recordStart({ events, identity, life }: OpenNodeResources): void {
  const before = events.query({ kinds: ['node'], node: undefined, sinceUnixMs: undefined, limit: 1 })[0]
  const afterCrash = before === undefined ? undefined : before.type !== 'node:stopped'
  const detail = { version: VERSION, life, pid: process.pid, afterCrash }
  events.record({ kind: 'node', type: 'node:started', node: identity.nodeId, detail })
}

function recordStopEvent(
  { events, identity }: OpenNodeResources,
  type: 'node:stopping' | 'node:stopped',
): void {
  events.record({ kind: 'node', type, node: identity.nodeId })
}
