/** Probes for surviving machines of a mesh before its backup is restored. */

import { randomInt } from 'node:crypto'
import {
  CodedError,
  LIMITS,
  type PeerId,
  present,
  Random,
  SystemClock,
  silentLogger,
} from '../../../base/index.ts'
import { findRunningPeers, MeshNetwork, PROTOCOLS } from '../../../net/index.ts'
import { roleOfCredential, verifyCredentialSignature } from '../../../node/identity/index.ts'
import { LIST_ROSTER_REQUEST, SystemScheduler } from '../../../node/index.ts'
import { Rpc } from '../../../node/peers/index.ts'
import type { Backup } from '../file/backup-file.ts'
import type { BackupMachine, BackupMeshState } from '../file/contents.ts'

interface Survivors {
  /** Machines in the backup that are still running. None of them is an admin. */
  readonly answering: readonly BackupMachine[]
  /** Machines that joined after the backup was made, as reported by the machines that are still running. */
  readonly newer: readonly BackupMachine[]
}

/** @throws CodedError `backup.original_runs`, `backup.mesh_lives` */
export async function findSurvivingMachines(backup: Backup): Promise<Survivors> {
  const { mesh } = backup
  const answering = await probeAndRefuseAdmins(mesh, [mesh.self, ...mesh.others])
  if (answering.length === 0) return { answering, newer: [] }
  // Connect with the backup's key only after checking that the original machine is down, or this process could hijack its connections.
  const { newer, located } = await askSurvivors(backup, answering)
  await probeAndRefuseAdmins(mesh, located)
  return { answering, newer }
}

/** Returns the machines that answer. Throws if one is an admin, because it has newer state than the backup and may be a voter. */
async function probeAndRefuseAdmins(
  { scopeId, self }: BackupMeshState,
  machines: readonly BackupMachine[],
): Promise<readonly BackupMachine[]> {
  const answering = await findRunningPeers(scopeId, machines, LIMITS.restoreAnswerMsMax)
  if (answering.includes(self)) throw new CodedError('backup.original_runs', { node: self.node })
  const admins = answering.filter(({ isAdmin }) => isAdmin).map(({ node }) => node)
  if (admins.length > 0)
    throw new CodedError('backup.mesh_lives', { nodes: admins.join(', '), node: self.node })
  return answering
}

/** Asks surviving workers and submitters for machines that joined after the backup, and for the admins' current addresses. */
async function askSurvivors(
  { mesh, files }: Backup,
  witnesses: readonly BackupMachine[],
): Promise<{ readonly newer: readonly BackupMachine[]; readonly located: readonly BackupMachine[] }> {
  const network = new MeshNetwork({
    scopeId: mesh.scopeId,
    listen: [],
    logger: silentLogger,
    clock: new SystemClock(),
    privateKeySeed: present(files['identity.key'], 'the key in a backup'),
    isAdmitted: (peer) => witnesses.some((witness) => witness.peer === peer),
    random: new Random(randomInt(2 ** 32)),
  })
  const scheduler = new SystemScheduler()
  const rpc = new Rpc(network, scheduler, silentLogger)
  for (const protocol of PROTOCOLS) if (protocol !== 'rpc') network.onMessage(protocol, () => undefined)
  const connected = Promise.withResolvers<void>()
  const stopTimer = scheduler.after(LIMITS.restoreAnswerMsMax, connected.resolve)
  network.onPeer(() => {
    if (witnesses.every(({ peer }) => network.isConnected(peer))) connected.resolve()
  })
  network.setPeers(witnesses)
  try {
    await network.start()
    await connected.promise
    const told = await Promise.all(
      network.connectedPeers().map((peer) => fetchNewerMachines(peer, rpc, mesh)),
    )
    const newer = [...new Map(told.flat().map((machine) => [machine.peer, machine])).values()]
    const signal = AbortSignal.timeout(LIMITS.restoreAnswerMsMax)
    const located = [...mesh.others, ...newer]
      .filter(({ isAdmin }) => isAdmin)
      .map(async (admin) => ({ ...admin, addresses: await network.findAddresses(admin.peer, { signal }) }))
    return { newer, located: await Promise.all(located) }
  } finally {
    stopTimer()
    await network.stop()
  }
}

const ROSTER_TIMEOUT_MS = 5000

async function fetchNewerMachines(
  witness: PeerId,
  rpc: Rpc,
  mesh: BackupMeshState,
): Promise<readonly BackupMachine[]> {
  const known = [mesh.self, ...mesh.others].map(({ peer }) => peer)
  const { entries } = await rpc.request(
    witness,
    LIST_ROSTER_REQUEST,
    { known, withTold: true },
    ROSTER_TIMEOUT_MS,
  )
  return entries.map((entry) => {
    const credential = verifyCredentialSignature(mesh.rootPublicKey, mesh.scopeId, entry)
    const isAdmin = roleOfCredential(credential) === 'admin'
    const { peerId: peer, nodeId: node } = credential
    return { peer, node, addresses: [], isAdmin, isVoter: false }
  })
}
