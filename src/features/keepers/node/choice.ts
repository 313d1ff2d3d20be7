/** Decides which machines are expected to sleep, and chooses the keeper of a task. */

import type { NodeId, PeerId } from '../../../base/index.ts'
import {
  type AdminState,
  findNewWorkBlocker,
  isExpectedToSleep,
  isFrozen,
  type NodeRecord,
} from '../../../membership/index.ts'

export interface KeeperCandidate {
  readonly peer: PeerId
  readonly name: NodeId
  readonly isAdmin: boolean
  readonly isReachable: boolean
  readonly record: NodeRecord | undefined
  readonly adminState: AdminState
}

/** Why a machine cannot be a keeper, even when `--keeper` names it. */
export function findKeeperBlocker({
  isAdmin,
  isReachable,
  record,
  adminState,
}: KeeperCandidate): string | undefined {
  if (!isAdmin) return 'it is no admin'
  if (!isReachable || record === undefined) return 'it is out of reach'
  if ((record.no_commands?.lends ?? record.remote_execute) !== true || record.remote_off === true)
    return 'it does not lend itself (`populi lend on`)'
  const order = findNewWorkBlocker(adminState)
  return order && `it is ${order === 'maintenance' ? 'in maintenance' : order}`
}

export interface Wishes {
  /** The machines that the task is to run on. */
  readonly on: readonly string[]
  /** The keepers of unfinished tasks with the same folder. */
  readonly related: readonly PeerId[]
  /** The keepers of this machine's other unfinished tasks. Priorities and `--after` work only within one keeper. */
  readonly queues?: readonly PeerId[]
  readonly hasSecrets?: boolean
}

/** Why the machine cannot be picked as keeper automatically. Stricter than the check for an explicit `--keeper`. */
function blockerToChoosing(machine: KeeperCandidate, { on, hasSecrets }: Wishes): string | undefined {
  const { record, name, adminState } = machine
  const blocker = findKeeperBlocker(machine)
  if (blocker !== undefined) return blocker
  if (record?.laptop === true) return 'it has a battery'
  // A machine in `--on` may be the keeper even if it sleeps, because the task depends on that machine anyway.
  if (on.includes(name)) return undefined
  if (hasSecrets && typeof record?.provider === 'string') return 'it is rented, and the task has secrets'
  if (isFrozen(adminState, record?.fleet_role ?? undefined)) return 'it is frozen'
  return isExpectedToSleep(record) ? 'it is a machine that sleeps' : undefined
}

/** @returns the keeper, or why there is none. */
export function chooseKeeper(others: readonly KeeperCandidate[], wishes: Wishes): KeeperCandidate | string {
  // The ranking criteria, most important first. Machines without GPUs, such as a NAS, are preferred as less likely to be switched off.
  const merits = ({ peer, name, record }: KeeperCandidate): readonly boolean[] => [
    wishes.related.includes(peer),
    wishes.queues?.includes(peer) === true,
    wishes.on.includes(name),
    record?.fleet_role === 'production',
    (record?.gpus?.length ?? 0) === 0 && (record?.amd_gpus ?? []).every(({ system_memory }) => system_memory),
  ]
  const rankOf = (machine: KeeperCandidate): number =>
    merits(machine).reduce((rank, has) => 2 * rank + Number(has), 0)
  const sorted = others.toSorted(
    (one, other) => rankOf(other) - rankOf(one) || (one.name < other.name ? -1 : 1),
  )
  const keeper = sorted.find((one) => blockerToChoosing(one, wishes) === undefined)
  const whys = sorted.map((one) => `${one.name}: ${blockerToChoosing(one, wishes)}`)
  return keeper ?? (whys.join('; ') || 'the mesh has no other machine')
}
