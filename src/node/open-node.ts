/** Opens everything that a node has on its disk: identity, stores, events, and the roster of its mesh. */

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { RosterEntry } from '../authority/index.ts'
import {
  assert,
  type Clock,
  CodedError,
  type Logger,
  type NodeId,
  Random,
  SystemClock,
} from '../base/index.ts'
import type { SettingsContributor } from '../base/values/index.ts'
import { releaseDiskReserveIfFull } from '../os/index.ts'
import { DATA_FORMAT, type MetaStore, type NodeStores, openStores } from '../store/index.ts'
import { createLogger } from '../telemetry/index.ts'
import { AuditRecorder } from './audit/audit.ts'
import { type FullNodeConfig, warnAboutUnusedVariables } from './config/index.ts'
import { ClockHistory } from './data-dir/clock-history.ts'
import { eventsPath, readMeshCredential, storePath } from './data-dir/folder.ts'
import { DataDirWatch } from './data-dir/folder-watch.ts'
import { EventLog } from './events/event-log.ts'
import { credentialExpiryOf, type Identity, loadIdentity, roleOfCredential } from './identity/index.ts'
import type { Lifecycle } from './lifecycle.ts'
import type { MeshIsolationStatus } from './listening.ts'
import { nextGeneration } from './members/generation-store.ts'
import { type CredentialFacts, MemberRegistry } from './members/member-registry.ts'
import { loadRoster, saveRoster } from './members/roster-store.ts'
import { MachineTraitStore } from './members/trait-table.ts'
import { HookSet } from './mesh/hooks.ts'
import { KillSwitches } from './policy/switches.ts'
import { type Scheduler, SystemScheduler } from './transport/ports.ts'

/** The configuration, identity, stores and basic services from which the rest of the node is built. */
export interface OpenNodeResources {
  readonly dataDir: string
  readonly config: FullNodeConfig
  readonly switches: KillSwitches
  readonly hooks: HookSet
  readonly isolation: MeshIsolationStatus
  readonly clock: Clock
  /** Whatever deletes by age asks this, and not the wall clock. */
  readonly clockHistory: ClockHistory
  readonly scheduler: Scheduler
  readonly random: Random
  readonly logger: Logger
  readonly identity: Identity
  readonly stores: NodeStores
  readonly events: EventLog
  readonly audit: AuditRecorder
  /** This node's generation: a counter that increases with every start (see `nextGeneration`). */
  readonly life: number
  readonly registry: MemberRegistry
  readonly traits: MachineTraitStore
  readonly fatal: (error: CodedError) => void
}

/** What a migration works on. Its stores hold the lock of the data directory, and nothing else has read them. */
export type MigrationContext = Pick<
  OpenNodeResources,
  'dataDir' | 'config' | 'clock' | 'logger' | 'identity' | 'stores'
> & { readonly features: readonly SettingsContributor[] }

interface Migrator {
  migrate?(context: MigrationContext): Promise<void>
}

/** @param givenLogger replaces the default logger. @throws CodedError `store.absent`, `store.in_use`, `store.corrupt`, … */
export async function openNode(
  dataDir: string,
  settings: { readonly config: FullNodeConfig; readonly readConfig: () => FullNodeConfig },
  features: readonly (SettingsContributor & Migrator)[],
  lifecycle: Lifecycle,
  givenLogger: Logger | undefined,
): Promise<OpenNodeResources> {
  let { config } = settings
  const clock = new SystemClock()
  const identity = await loadIdentity(dataDir, clock.wall())
  const ofNode = { node: identity.nodeId }
  const logger = givenLogger?.child(ofNode) ?? createLogger({ level: config.logLevel, base: ofNode })
  warnAboutUnusedVariables(process.env, logger, features)
  releaseDiskReserveIfFull(join(dataDir, 'files'))
  const { stores, isMigrated } = await openCurrentStores({
    dataDir,
    config,
    clock,
    logger,
    identity,
    features,
  })
  lifecycle.onStop(() => stores.close())
  // A migration may have written a setting.
  if (isMigrated) config = settings.readConfig()
  const watch = new DataDirWatch(dataDir)
  const events = await EventLog.open(eventsPath(dataDir), { clock, logger })
  lifecycle.onStop(() => events.close())
  const registry = createRegistry(identity, stores.meta, logger)
  registry.onConflict(({ peer, nodeId }, holder) =>
    events.record({
      kind: 'member',
      type: 'member:conflict',
      node: nodeId as NodeId,
      reason: 'enrol.node_id_taken',
      detail: { refused: peer, holder },
    }),
  )
  const fatal = (thrown: CodedError): void => {
    const error = thrown.code.startsWith('store.') ? (watch.poll() ?? thrown) : thrown
    logger.error({ err: error }, 'the node stops')
    const { code: reason, message } = error
    events.record({ kind: 'node', type: 'node:failed', node: identity.nodeId, reason, detail: { message } })
    void lifecycle.stop(error)
  }
  const scheduler = new SystemScheduler()
  const stopWatch = watch.start(scheduler, fatal)
  lifecycle.onStop(async () => stopWatch())
  const clockHistory = new ClockHistory({ clock, meta: stores.meta, logger })
  lifecycle.onStop(clockHistory.start(scheduler))
  // Its last write must not wait for space on a full disk, also after a failed start.
  lifecycle.onStop(() => stores.stopWaiting())
  const switches = new KillSwitches(dataDir, config)
  const hooks = new HookSet()
  return {
    dataDir,
    config,
    switches,
    hooks,
    isolation: {
      isCut: () => !switches.isOn('mesh') || hooks.one('absence')?.isCut === true,
      warnings: () => [...switches.warnings(), ...(hooks.one('absence')?.warnings() ?? [])],
    },
    clock,
    clockHistory,
    scheduler,
    random: new Random(randomBytes(4).readUInt32LE()),
    logger,
    identity,
    stores,
    events,
    audit: new AuditRecorder(events, identity.nodeId),
    life: await nextGeneration(stores, clock),
    registry,
    traits: new MachineTraitStore(stores.meta, registry, logger),
    fatal,
  }
}

/** Opens the stores, and migrates the data directory first if it is not of today's format. */
export async function openCurrentStores(
  node: Omit<MigrationContext, 'stores'> & { readonly features: readonly Migrator[] },
): Promise<{ stores: NodeStores; isMigrated: boolean }> {
  const { dataDir, logger } = node
  const features: readonly Migrator[] = node.features
  const open = (): Promise<NodeStores> =>
    openStores(storePath(dataDir), {
      create: false,
      onProblem: (error) => logger.warn({ err: error }, 'the output of tasks cannot be kept on disk'),
      onFull: (error) => logger.error({ err: error }, 'the disk is full, and the node waits for free space'),
    })
  const found = await open()
  if (found.format === DATA_FORMAT) return { stores: found, isMigrated: false }
  try {
    for (const feature of features) await feature.migrate?.({ ...node, stores: found })
  } finally {
    await found.close()
  }
  // The stores cache what they have read, so the node gets fresh ones.
  const migrated = await open()
  assert(
    migrated.format === DATA_FORMAT,
    'a node with data of an earlier format has a feature that migrates it',
  )
  return { stores: migrated, isMigrated: true }
}

function createRegistry(identity: Identity, meta: MetaStore, logger: Logger): MemberRegistry {
  const registry = new MemberRegistry({
    verify: (entry) => verifyRosterEntry(identity, entry),
    save: (entries) => saveRoster(meta, entries),
    logger,
  })
  for (const { toldBy, ...entry } of loadRoster(meta, logger)) registry.add([entry], toldBy)
  return registry
}

/** Reads the credential of a roster entry for the member registry. @throws CodedError `credential.invalid` */
export function verifyRosterEntry(identity: Identity, entry: RosterEntry): CredentialFacts {
  const credential = readMeshCredential(identity, entry)
  const { peerId, nodeId, notBeforeUnixMs, issuer } = credential
  if (peerId !== entry.peer || nodeId !== entry.nodeId)
    throw new CodedError('credential.invalid', { peer: entry.peer, reason: `it was issued to ${nodeId}` })
  const role = roleOfCredential(credential)
  return { role, notBeforeUnixMs, endUnixMs: credentialExpiryOf(credential), issuer }
}
