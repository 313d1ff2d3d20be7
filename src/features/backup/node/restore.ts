/**
 * Restores a backed-up machine into an empty data directory. Its Raft log starts as after a takeover (ADR 0050), so fencing tokens keep
 * rising, the other nodes follow it, and it waits for leases missing from the backup to expire.
 */

import { existsSync } from 'node:fs'
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { AuthorityStateMachine } from '../../../authority/index.ts'
import {
  CodedError,
  LIMITS,
  logIndex,
  SystemClock,
  silentLogger,
  term,
  type UnixMs,
} from '../../../base/index.ts'
import { formatLocalTime } from '../../../base/values/index.ts'
import {
  AdminOrderTable,
  decodeAdminOrder,
  encodeOrderStatement,
  type SignedOrder,
} from '../../../membership/index.ts'
import {
  createOrderSigner,
  createPrivateFile,
  ensurePrivateFolder,
  type Identity,
  loadIdentity,
} from '../../../node/identity/index.ts'
import {
  checkDataDirAccess,
  EventLog,
  eventsPath,
  generationAfterLoss,
  loadOrders,
  saveAddresses,
  saveGeneration,
  saveGuestShares,
  saveInvalidatedInvites,
  saveOrders,
  saveRoster,
  saveTrustedSubmitters,
  storePath,
} from '../../../node/index.ts'
import { syncPath } from '../../../os/index.ts'
import { buildTakeoverLogBase, firstIndexAfterTakeover } from '../../../raft/index.ts'
import { DATA_FORMAT, type NodeStores, openStores } from '../../../store/index.ts'
import type { Backup } from '../file/backup-file.ts'
import {
  BACKUP_FILE_NAMES,
  type BackupMachine,
  type BackupMeshState,
  fingerprintMeshState,
  type MeshStateFingerprint,
} from '../file/contents.ts'
import { findSurvivingMachines } from './survivors.ts'

/** The effect of a restore on the other machines, by name. */
export interface RestorePlan {
  /** The other voters, which are expelled so that they cannot return and form their own majority. */
  readonly expelled: readonly string[]
  readonly answering: readonly string[]
  readonly silent: readonly string[]
  /** Machines that joined after the backup, and have to join again. */
  readonly newer: readonly string[]
  /** The schedules that stop running, because the machine that authored them is expelled. */
  readonly stoppedSchedules: readonly string[]
  /** How long schedules and previously running tasks must wait after the node starts. */
  readonly waitMs: number
}

export interface PlannedRestore {
  readonly plan: RestorePlan
  /** Performs the restore. @returns the fingerprint of the rows read back from disk. @throws CodedError `backup.damaged`, `store.*`, `node.ended` */
  carryOut(): Promise<MeshStateFingerprint>
}

const clock = new SystemClock()

/** Validates and plans the restore without changing anything. @throws CodedError `backup.*` */
export async function planRestore(dataDir: string, backup: Backup): Promise<PlannedRestore> {
  const { mesh } = backup
  checkDataDirAccess(dataDir, { command: 'restore', isMaking: true })
  refuseUsed(dataDir)
  if (clock.wall() < mesh.madeUnixMs - LIMITS.restoreClockBehindMsMax)
    throw new CodedError('backup.clock_behind', {
      made: formatLocalTime(mesh.madeUnixMs),
      now: formatLocalTime(clock.wall()),
    })
  const machine = new AuthorityStateMachine({
    appliedIndex: logIndex(mesh.index),
    records: await upgradeRecords(backup),
  })
  const { answering, newer } = await findSurvivingMachines(backup)
  const voters = mesh.others.filter(({ isVoter }) => isVoter)
  const plan = {
    expelled: namesOf(voters),
    answering: namesOf(answering),
    newer: namesOf(newer),
    waitMs: mesh.ttlMs,
    silent: namesOf(mesh.others.filter((other) => !other.isVoter && !answering.includes(other))),
    stoppedSchedules: [...machine.schedules()]
      .filter(({ versions }) => voters.some(({ peer }) => peer === versions[0].text.author))
      .map(({ name }) => name),
  }
  return { plan, carryOut: () => restore(dataDir, backup, machine) }
}

async function upgradeRecords({ format, mesh }: Backup): Promise<ReadonlyMap<string, Uint8Array>> {
  if (format === DATA_FORMAT) return new Map(mesh.records)
  return (await import('../../migrations/node/log/index.ts')).upgradeStateRecords(mesh.records)
}

const namesOf = (machines: readonly BackupMachine[]): readonly string[] => machines.map(({ node }) => node)

function refuseUsed(dataDir: string): void {
  const used = [
    storePath(dataDir),
    eventsPath(dataDir),
    join(dataDir, 'output'),
    join(dataDir, 'identity.cbor'),
  ]
  if (used.some(existsSync)) throw new CodedError('backup.folder_used', { path: dataDir })
}

/** Restores into a temporary subfolder, then renames the files into place. A sibling folder would fail if the data directory is a mount point. */
async function restore(
  dataDir: string,
  backup: Backup,
  machine: AuthorityStateMachine,
): Promise<MeshStateFingerprint> {
  await ensurePrivateFolder(dataDir)
  const draft = await mkdtemp(join(dataDir, 'restoring-'))
  try {
    for (const name of BACKUP_FILE_NAMES) {
      const bytes = backup.files[name]
      // A populi.toml that already exists on the new machine takes precedence over the one in the backup.
      const isKept = name === 'populi.toml' && existsSync(join(dataDir, name))
      if (bytes !== undefined && !isKept) await createPrivateFile(join(draft, name), bytes)
    }
    const fingerprint = await fillStores(draft, backup, machine)
    await recordRestore(draft, backup)
    refuseUsed(dataDir)
    const others = (await readdir(draft)).filter((name) => name !== 'identity.cbor')
    for (const names of [others, ['identity.cbor']]) {
      for (const name of names) await rename(join(draft, name), join(dataDir, name))
      await syncPath(dataDir)
    }
    return fingerprint
  } finally {
    await rm(draft, { recursive: true, force: true })
  }
}

/** Writes the backup's rows and verifies their fingerprint on disk. Only then are they replaced by the migrated ones, with the takeover applied. */
async function fillStores(
  draft: string,
  { format, mesh, summary }: Backup,
  machine: AuthorityStateMachine,
): Promise<MeshStateFingerprint> {
  const now = clock.wall()
  const identity = await loadIdentity(draft, now)
  const index = firstIndexAfterTakeover({ term: term(mesh.term), lastIndex: logIndex(mesh.index) }, now)
  await withStores(draft, true, async (stores) => {
    const learners = mesh.others.filter(({ isAdmin, isVoter }) => isAdmin && !isVoter).map(({ peer }) => peer)
    const base = buildTakeoverLogBase(identity.peerId, index, learners)
    const hardState = { term: base.term, vote: undefined, commitIndex: index }
    await stores.installSnapshot({ hardState, base, records: new Map(mesh.records) })
    await saveOrders(stores.meta, mesh.orders)
  })
  return withStores(draft, false, async ({ state, meta, setFormat }) => {
    const { records } = await state.load()
    const fingerprint = fingerprintMeshState({
      records: [...records],
      orders: loadOrders(meta, silentLogger),
    })
    if (fingerprint.digest !== summary.digest)
      throw new CodedError('backup.damaged', {
        path: summary.path,
        why: 'the restored rows have another digest',
      })
    const wait = { holder: identity.peerId, ttlMs: mesh.ttlMs, grantedUnixMs: now }
    machine.beginTakeover(index, wait, now)
    const restored = new Map(machine.records())
    const keys = new Set([...records.keys(), ...restored.keys()])
    await Promise.all([
      state.commit(
        index,
        Array.from(keys, (key) => ({ key, value: restored.get(key) })),
      ),
      // The files of an earlier format are migrated at the first start, like those of any data directory.
      format < DATA_FORMAT && setFormat(DATA_FORMAT - 1),
      saveRoster(meta, machine.roster()),
      saveTrustedSubmitters(meta, []),
      saveGuestShares(meta, []),
      saveGeneration(meta, generationAfterLoss(clock)),
      saveAddresses(meta, new Map(mesh.others.map(({ peer, addresses }) => [peer, addresses]))),
      saveOrders(meta, [...mesh.orders, ...buildRestoreOrders(identity, mesh, now)]),
      // Invalidate all invites, because they may have been used since the backup.
      saveInvalidatedInvites(
        meta,
        machine.invites().map(({ inviteId }) => inviteId),
      ),
    ])
    return fingerprint
  })
}

async function withStores<Result>(
  folder: string,
  create: boolean,
  work: (stores: NodeStores) => Promise<Result>,
): Promise<Result> {
  const stores = await openStores(storePath(folder), { create })
  return work(stores).finally(() => stores.close())
}

/**
 * Builds signed orders that expel and retire all other voters, as `populi expel` would. That voids the orders which those voters gave,
 * so they are given again: a machine that one of them had expelled would otherwise be a member.
 */
function buildRestoreOrders(
  { key, peerId: issuer, scopeId }: Identity,
  mesh: BackupMeshState,
  now: UnixMs,
): SignedOrder[] {
  const table = new AdminOrderTable(undefined, issuer)
  for (const signed of mesh.orders) table.merge(decodeAdminOrder(signed))
  const voters = mesh.others.filter(({ isVoter }) => isVoter).map(({ peer }) => peer)
  const repeated = table
    .list()
    .map(({ says }) => says)
    .filter((says) => says.on && voters.includes(says.issuer))
    .filter(({ subject }) => subject !== issuer && !voters.includes(subject))
    .filter(({ field, subject }) => field !== 'expel' || table.isOut(subject))
  const expulsions = voters.flatMap((subject) =>
    (['expel', 'retire'] as const).map((field) => ({ subject, field, on: true as const })),
  )
  return [...repeated, ...expulsions].map((order) => {
    const statement = encodeOrderStatement({ ...order, version: 1, scopeId, issuer, ...table.nextTime(now) })
    return { statement, signature: createOrderSigner(key).sign(statement) }
  })
}

async function recordRestore(draft: string, { mesh, summary }: Backup): Promise<void> {
  const events = await EventLog.open(eventsPath(draft), { clock, logger: silentLogger })
  const detail = { made: new Date(mesh.madeUnixMs).toISOString(), digest: summary.digest }
  events.record({ kind: 'authority', type: 'authority:restored', node: mesh.self.node, detail })
  await events.close()
}
