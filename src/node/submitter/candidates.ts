/**
 * The nodes of the mesh as candidates for placement, from membership, links, admin orders and each node's own record.
 */

import {
  addAmounts,
  GPU_KINDS,
  type GpuKind,
  type PeerId,
  REASONS,
  type Reason,
  type ResourceAmount,
  ZERO_RESOURCES,
} from '../../base/index.ts'
import { findNewWorkBlocker, hasUnreliableClock, isFrozen, type NodeRecord } from '../../membership/index.ts'
import type {
  Candidate,
  Capacity,
  ConnectionKind,
  MachineCapabilities,
  MachineSleepState,
} from '../../placement/index.ts'
import type { NodeConfig } from '../config/index.ts'
import { listNodeRecordGpus } from '../devices/recorded-gpu.ts'
import { ALL_DEVICES_PLACEHOLDER } from '../devices/withheld-devices.ts'
import type { LinkState, PeerLinkMonitor } from '../members/link-watch.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { MachineTraitStore } from '../members/trait-table.ts'
import type { Transport } from '../transport/ports.ts'
import { abbreviatePeerId } from '../worker/reservations.ts'
import type { Worker } from '../worker/worker.ts'
import type { FunctionExecutor } from '../worker/worker-context.ts'

/** The offline machines that can be woken. */
export interface WakeableMachines {
  /** Returns a wakeable machine's sleep state and its node record when idle. The record is kept across restarts of this node. */
  of(peer: PeerId): { readonly sleep: MachineSleepState; readonly record: NodeRecord } | undefined
  /** Requests that the machine be woken. Called repeatedly while a task waits for it. */
  want(peer: PeerId): void
}

/** The settings, tables and hooks from which candidates are built. */
export interface CandidateInit {
  readonly config: NodeConfig
  readonly transport: Pick<Transport, 'self' | 'canReach'>
  readonly registry: Pick<MemberRegistry, 'roleOf'>
  readonly functions?: FunctionExecutor
  readonly traits?: Pick<MachineTraitStore, 'gpuKindsOf'>
  readonly hooks: {
    one(name: 'sleepers'): WakeableMachines | undefined
    one(name: 'trustedWorkers'): (() => readonly PeerId[]) | undefined
  }
}

export interface CandidateParts {
  readonly membership: MembershipDriver
  readonly links: PeerLinkMonitor
  readonly worker: Worker
  readonly orders: OrdersDriver
  readonly otherProtocols?: { describe(peer: PeerId): string | undefined }
  describeMissingPath(peer: PeerId): string | undefined
}

export function buildPlacementCandidates(
  { config, transport, registry, functions, traits, hooks }: CandidateInit,
  node: CandidateParts,
): readonly Candidate[] {
  const { membership, links, worker, orders } = node
  const [sleepers, trustedWorkers] = [hooks.one('sleepers'), hooks.one('trustedWorkers')?.()]
  const isGuestElsewhere = registry.roleOf(transport.self) === 'submitter'
  return membership.members().map((member): Candidate => {
    const { peer, nodeId, self, status, rttMs } = member
    const sleeper = sleepers?.of(peer)
    const record = sleeper?.record ?? member.record
    const adminState = orders.adminState(peer)
    return {
      peer,
      nodeId,
      self,
      status,
      rttMs,
      sleep: sleeper?.sleep,
      barredBy: findNewWorkBlocker(adminState),
      connected: self || transport.canReach(peer),
      missingPath: node.describeMissingPath(peer),
      otherProtocol: node.otherProtocols?.describe(peer),
      isSubmitter: registry.roleOf(peer) === 'submitter',
      ...(registry.roleOf(peer) === 'worker' && { hasWorkerRole: true }),
      ...(trustedWorkers?.includes(peer) && { isTrusted: true }),
      ...((self ? config.runsNoCommands : record?.no_commands) && { runsNoCommands: true }),
      noSandbox: isGuestElsewhere ? findGuestBlocker(record, transport.self) : undefined,
      remoteExecute: record?.remote_execute === true,
      isRemoteOff: record?.remote_off === true,
      runningTasks: self ? worker.running : (record?.running_tasks ?? 0),
      hasUnreliableClock: hasUnreliableClock(record),
      needsLeases: record?.needs_leases === true,
      noMount: record?.no_mount ?? undefined,
      filesFreeBytes: record?.files_room_bytes ?? undefined,
      functions: (self ? functions?.names : record?.functions) ?? [],
      surface: self ? 'local' : surfaceOf(record, links.linkOf(peer)),
      ...(links.linkOf(peer)?.path === 'relayed' && { isRelayed: true }),
      lending: record?.lending === 'first' || record?.lending === 'last' ? record.lending : 'normal',
      ...(isFrozen(adminState, record?.fleet_role) && { onlyByName: 'frozen', lending: 'last' }),
      ...(record === undefined && { lastGpuKinds: traits?.gpuKindsOf(peer) }),
      capacity: record && capacityOf(record, transport.self),
      machine: record === undefined ? (self ? NO_MACHINE : undefined) : readMachineFromRecord(record),
    }
  })
}

function findGuestBlocker(record: NodeRecord | undefined, self: PeerId): Reason | undefined {
  const refusal = record?.no_guests
  if (!refusal) return undefined
  return refusal.trusted.includes(abbreviatePeerId(self))
    ? undefined
    : (parseKnownReason(refusal.reason) ?? 'sandbox_refused')
}

const amountOf = (recorded: { cores: number; memory_mib: number } | null | undefined): ResourceAmount => ({
  cores: recorded?.cores ?? 0,
  memoryMib: recorded?.memory_mib ?? 0,
})

/** Skips the reservations of `self`, because the local count is more up to date. */
function capacityOf(record: NodeRecord, self: PeerId): Capacity | undefined {
  const { capacity, other_use, on_battery } = record
  if (!capacity) return undefined
  const all = record.reserved ?? []
  const others = all.filter(({ by }) => by !== abbreviatePeerId(self))
  const tasksIn = (entries: typeof all): number => entries.reduce((sum, { tasks }) => sum + tasks, 0)
  return {
    total: amountOf(capacity),
    otherUse: amountOf(other_use),
    reserved: others.map(amountOf).reduce((sum, one) => addAmounts(sum, one), ZERO_RESOURCES),
    overbooked: ZERO_RESOURCES,
    reservingTasks: tasksIn(others),
    plainTasks: Math.max(0, (record.running_tasks ?? 0) - tasksIn(all)),
    isContested: others.length > 0,
    isOnBattery: on_battery === true,
  }
}

/** Classifies the connection to a node as cloud, LAN or overlay. Assumes LAN while the network path is unknown. */
function surfaceOf(record: NodeRecord | undefined, link: LinkState | undefined): ConnectionKind {
  if (typeof record?.provider === 'string') return 'cloud'
  const path = link?.path ?? 'lan'
  return path === 'loopback' || path === 'lan' ? 'lan' : 'overlay'
}

const NO_MACHINE: MachineCapabilities = {
  gpus: [],
  driver: undefined,
  cuda: undefined,
  cpus: undefined,
  labels: [],
}

/** Caches `readMachineFromRecord`: records are immutable, and every placement needs the result. */
const machines = new WeakMap<NodeRecord, MachineCapabilities>()

export function readMachineFromRecord(record: NodeRecord): MachineCapabilities {
  const known = machines.get(record)
  if (known !== undefined) return known
  const { capabilities } = record
  const gpus = listNodeRecordGpus(record).map((gpu) => ({
    ...gpu,
    reason: parseKnownReason(gpu.reason),
    ...(gpu.kind === 'nvidia' && { cuda: record.cuda_driver_version ?? undefined }),
  }))
  const problemOf = (kind: GpuKind): Reason | undefined =>
    parseKnownReason(record.gpus_withheld?.find(({ uuid }) => uuid === ALL_DEVICES_PLACEHOLDER[kind])?.reason)
  const has = (kind: GpuKind): boolean =>
    gpus.some((gpu) => gpu.kind === kind) ||
    problemOf(kind) !== undefined ||
    (kind === 'nvidia' && (record.probe_failures ?? []).length > 0)
  const machine: MachineCapabilities = {
    gpus,
    missingGpus: record.gpus_withheld?.flatMap(({ name }) => name ?? []),
    gpuKinds: GPU_KINDS.filter(has),
    driver: record.nvidia_driver_version ?? undefined,
    cuda: record.cuda_driver_version ?? undefined,
    cpus: capabilities.cpu_cores ?? undefined,
    labels: capabilities.labels ?? [],
    limitBlockers: record.limit_obstacles ?? undefined,
    engine: record.container_engine ?? undefined,
    isEngineDown: record.container_engine_down === true,
    paths: record.path_names ?? undefined,
    gpuProblem: problemOf('nvidia'),
    amdProblem: problemOf('amd'),
  }
  machines.set(record, machine)
  return machine
}

/** Returns `reason` if it is a known reason code, otherwise `undefined`. */
export const parseKnownReason = (reason: string | null | undefined): Reason | undefined =>
  typeof reason === 'string' && Object.hasOwn(REASONS, reason) ? (reason as Reason) : undefined
