/** The composition root: wires the node core to the real network, disk and OS adapters, and to the features. It starts nothing. */

import { CodedError, formatNoticeLines, LIMITS, notice } from '../base/index.ts'
import { countNumbersInRanges } from '../base/values/index.ts'
import type { CgroupDelegation } from '../exec/index.ts'
import { createFacade, type Facade, withEnrolAudit } from '../http/index.ts'
import { answerMdnsQueries } from '../mdns/index.ts'
import type { NodeRecord } from '../membership/index.ts'
import { findFreePort, type MeshNetwork } from '../net/index.ts'
import { reachableAddresses } from '../net/interfaces/index.ts'
import { isOnBattery } from '../os/index.ts'
import { isArrayRunning, type TaskRecord } from '../task/index.ts'
import { KeepAwake } from './awake/keep-awake.ts'
import { needsPolkitRule, type TakeSleepLock, takeSleepLock } from './awake/sleep-locks.ts'
import type { FullNodeConfig } from './config/load-config.ts'
import { ControlDispatcher } from './control/control.ts'
import { CORE_CALLS } from './control/core-calls.ts'
import { VERSION } from './control/version.ts'
import { buildWithheldRecordFields } from './devices/withheld-devices.ts'
import { createLastSeenLookup } from './events/event-log.ts'
import { createExecutionParts, type ExecutionParts } from './execution-parts.ts'
import type { Host, NodeFeature } from './host.ts'
import { writeLeftMeshMarker } from './identity/index.ts'
import { createNodeRecordSigner } from './identity/record-signer.ts'
import { EnrolmentService } from './joining/enrolment.ts'
import { readInviteState, WordInviteServer } from './joining/shown-invite.ts'
import type { Lifecycle } from './lifecycle.ts'
import { ListenerManager } from './listening.ts'
import { CoreControlHandlers } from './local/local-control.ts'
import { saveGeneration } from './members/generation-store.ts'
import { ExpulsionCommands } from './mesh/expulsion-commands.ts'
import { MeshNode } from './mesh/mesh-node.ts'
import { applyMeshSwitch, createNetwork, trackPeerAddresses } from './networking.ts'
import type { OpenNodeResources } from './open-node.ts'
import { AllowedNetworks, listUnusedOverlayAddresses } from './policy/networks.ts'
import { createSwitchControl } from './policy/switching.ts'
import { ROLE_TABLE } from './roles/role-table.ts'
import { unpredictableTaskIds } from './submitter/task-ids.ts'
import { allTaskOptions } from './task-options/index.ts'
import { createInterruptionExplainer } from './worker/interruptions.ts'

interface Given {
  readonly features: readonly NodeFeature[]
  readonly readConfig: () => FullNodeConfig
  readonly lifecycle: Lifecycle
  readonly delegation: CgroupDelegation
}

export type ComposedNode = Host & {
  readonly core: CoreControlHandlers
  readonly awake: KeepAwake
  readonly facade: Facade
  readonly control: ControlDispatcher
}

export async function composeNode(
  opened: OpenNodeResources,
  { features, readConfig, lifecycle, delegation }: Given,
): Promise<ComposedNode> {
  const { dataDir, config, identity, hooks, events } = opened
  const network = createNetwork(opened, features)
  const execution = createExecutionParts(opened, delegation)
  const facadeUrls = (which?: 'listening'): readonly string[] => [
    ...(which ? [] : config.announceUrls),
    ...facade.urls(),
  ]
  const peerAddresses = (): readonly string[] => network.addresses()
  const taskOptions = allTaskOptions(features)
  const node = await createMeshNode(opened, { network, execution, delegation, facadeUrls })
  // A node with the submitter role never runs other nodes' tasks, whatever its settings say.
  if (node.rights.role === 'submitter') opened.switches.useRemote({ lends: false })
  lifecycle.onStop(() => (node.orders.isOut(identity.peerId) ? writeLeftMeshMarker(dataDir) : undefined))
  if (node.orders.isOut(identity.peerId)) {
    await opened.registry.saved()
    throw new CodedError('node.left', { path: dataDir })
  }
  const enrolment = createEnrolment(opened, node, { ownAddresses: peerAddresses, urls: facadeUrls })
  const words = createShownInvite(opened, node, facadeUrls)
  lifecycle.onStop(() => words.stop())
  const awake = createKeepAwake(opened, node, takeSleepLock)
  const listening = new ListenerManager(opened)
  const { search, updatePeers } = trackPeerAddresses(network, node, opened)
  const apply = async (): Promise<void> => {
    updatePeers()
    await listening.pollNow()
    node.membership.refreshRecord()
  }
  const networks = new AllowedNetworks({ ...opened, node, network, readConfig, search, apply })
  const switchControl = createSwitchControl(opened, node, network, () => applyMeshSwitch(network, listening))
  const core = new CoreControlHandlers({
    ...opened,
    taskOptions,
    ...execution,
    node,
    listening,
    networks,
    enrolment,
    words,
    switchControl,
    readConfig,
    version: VERSION,
    facadeUrls,
    peerAddresses,
    seenBefore: createLastSeenLookup(events),
    expelling: new ExpulsionCommands({ ...opened, node }),
    stop: (isRestart) => void lifecycle.stop(undefined, isRestart),
  })
  const control = new ControlDispatcher(opened.audit, (id, call, args) => {
    if (node.submitter.get(id) !== undefined) return undefined
    for (const answer of hooks.all('answerForTask')) {
      const answered = answer(id, call, args)
      if (answered !== undefined) return answered
    }
    return undefined
  })
  control.add(CORE_CALLS, core)
  const services = new Map<NodeFeature, unknown>()
  const host = {
    ...opened,
    ...execution,
    node,
    network,
    listening,
    search,
    networks,
    awake,
    switchControl,
    control,
    core,
    features,
    taskOptions,
    facadeUrls,
    readConfig,
    onStop: (step) => lifecycle.onStop(step),
    use: (feature) => services.get(feature) as never,
  } satisfies Host
  const loaded = await Promise.all(features.map(async (feature) => ({ feature, code: await feature.load() })))
  for (const { feature, code } of loaded) {
    const { handlers, service, ...own } = await code.create(host)
    control.add(feature.calls, handlers)
    services.set(feature, service)
    hooks.add(own)
  }
  const facade = createFacade({
    ...Object.assign({}, ...hooks.all('facade')),
    words,
    rate: config.facade.rate,
    tls: config.facade.tls,
    clock: opened.clock,
    logger: opened.logger,
    enrol: withEnrolAudit((request, from) => enrolment.enrol(request, from), opened.audit),
    ownAddresses: reachableAddresses,
    mayBeGuest: hooks.one('guests')?.mayBeGuest,
    refusal: (route) =>
      node.rights.refusalHere(ROLE_TABLE.route[route]) ??
      hooks.all('facade').flatMap(({ refusal }) => refusal?.(route) ?? [])[0],
  })
  return { ...host, facade }
}

interface Adapters {
  readonly network: MeshNetwork
  readonly execution: ExecutionParts
  readonly delegation: CgroupDelegation
  readonly facadeUrls: () => readonly string[]
}

async function createMeshNode(opened: OpenNodeResources, adapters: Adapters): Promise<MeshNode> {
  const { dataDir, random, identity, stores } = opened
  const { network, execution, delegation } = adapters
  return new MeshNode({
    ...opened,
    savedLog: await stores.log.load(),
    savedState: await stores.state.load(),
    transport: network,
    streams: network.streams,
    freePort: findFreePort,
    executor: execution.executor,
    survivors: execution.guardian,
    functions: execution.functions,
    explainInterruption: createInterruptionExplainer(dataDir),
    images: execution.images,
    volumes: execution.containers,
    loginPath: execution.loginPath,
    devices: execution.gpus,
    machine: execution.meter,
    limitBlockers: delegation.blockers,
    random: random.fork(),
    taskIds: unpredictableTaskIds,
    keepGeneration: (generation) => saveGeneration(stores.meta, generation),
    recordSigner: createNodeRecordSigner(identity.key),
    ownRecord: (runningTasks) => ownRecord(opened, adapters, runningTasks),
  })
}

function ownRecord(
  { identity, config, clock, registry }: OpenNodeResources,
  { network, execution, facadeUrls }: Adapters,
  runningTasks: number,
): NodeRecord {
  const isAdmin = registry.isAdmin(identity.peerId)
  const unused = listUnusedOverlayAddresses(config)
  return {
    id: identity.nodeId,
    ...execution.machineFields(),
    version: VERSION,
    last_seen_unix_ms: clock.wall(),
    scope_id: identity.scopeId,
    peer_id: identity.peerId,
    addresses: network.addresses().slice(0, LIMITS.addressesMax),
    ...(unused.length > 0 && { unused_addresses: unused }),
    facade_urls: facadeUrls().slice(0, LIMITS.addressesMax),
    remote_execute: config.remote.lends && !config.runsNoCommands,
    ...(config.runsNoCommands && { no_commands: { lends: config.remote.lends } }),
    ...(!config.remote.remoteExecute && { remote_off: true }),
    lending: config.lending === 'normal' ? undefined : config.lending,
    fleet_role: config.fleetRole,
    provider: config.provider,
    functions: execution.functions.names,
    running_tasks: runningTasks,
    voter_policy: isAdmin ? config.voterPolicy : 'never',
    ...(config.isVoterPolicySet && { voter_policy_set: true }),
    witness: isAdmin && config.witness,
    ...buildWithheldRecordFields(execution.devices.withheld()),
  }
}

function createEnrolment(
  opened: OpenNodeResources,
  node: MeshNode,
  where: { readonly ownAddresses: () => readonly string[]; readonly urls: () => readonly string[] },
): EnrolmentService {
  return new EnrolmentService({
    ...opened,
    ...where,
    version: VERSION,
    authority: node.client,
    driver: node.authority,
    members: () => node.membership.members(),
    isRetired: (peer) => node.orders.adminState(peer).isRetired,
    isOut: node.orders.isOut,
    expulsions: node.expulsions,
    addresses: node.addresses,
    authorityNow: () => node.authorityNow,
    logger: opened.logger.child({ room: 'enrolment' }),
  })
}

function createShownInvite(
  opened: OpenNodeResources,
  node: MeshNode,
  urls: () => readonly string[],
): WordInviteServer {
  const { identity, registry, logger } = opened
  const { expulsions, authority } = node
  const known = { self: identity.peerId, machine: authority.machine, registry, expulsions }
  return new WordInviteServer({
    ...opened,
    urls,
    inviteState: (invite) => readInviteState(invite, known),
    answerSearches: answerMdnsQueries,
    logger: logger.child({ room: 'enrolment' }),
  })
}

/** Creates a `KeepAwake` that follows this node's running and submitted tasks. */
export function createKeepAwake(
  { config, scheduler, logger, events, identity }: OpenNodeResources,
  { worker, submitter, binder }: MeshNode,
  takeLock: TakeSleepLock,
): KeepAwake {
  const awake = new KeepAwake({
    isOn: config.keepsAwake,
    scheduler,
    takeLock,
    isOnBattery,
    beforeSleep: () => binder.bindAll(),
    whileDenied: () =>
      needsPolkitRule() && worker.warnOnce(sleepWarning(identity.nodeId), LIMITS.sleepLockWorkMsMin),
    logger: logger.child({ room: 'awake' }),
    runsTasks: () => worker.running > 0,
    hasOpenTasks: () => submitter.unfinishedCount > 0,
    hasWaitingTasks: () => submitter.unfinished().some(({ task }) => hasYetToStart(task.record)),
  })
  events.listen(({ kind }) => {
    if (kind === 'task') awake.notice()
  })
  return awake
}

const sleepWarning = (node: string): string =>
  formatNoticeLines(notice('task.may_suspend', { node })).trimEnd()

/** Whether a task still needs this node in order to start. A task array stays `queued` to the end, so it counts only until all its members are created. */
function hasYetToStart(record: TaskRecord): boolean {
  const { state, array, isHeld } = record
  if (isHeld) return false
  return array !== undefined && isArrayRunning(record)
    ? array.next < countNumbersInRanges(array.indices)
    : state !== 'running'
}
