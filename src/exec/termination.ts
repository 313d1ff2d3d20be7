/**
 * Proof of termination: ends every process of an execution, and confirms that none is left.
 *
 * A signal to the process group reaches most processes at once, and a command cannot outrun it by forking. It does not
 * reach processes that created a group or session of their own, as daemons do. So all processes of the machine are
 * examined. A process belongs to the execution when it
 *   - is in the group or session that the command was started with,
 *   - carries the execution's mark in its environment (inherited across fork, exec, setsid and adoption),
 *   - is in the control group of the command, if it has one,
 *   - has the gate of the command's container among its mounts (`containers/places.ts`),
 *   - descends from a process that belongs to it (and may have cleared its environment),
 *   - was found to belong to it earlier, or
 *   - is an orphan that the guardian has adopted, and can belong to no other execution (`ProcessCriteria.ownerOfOrphan`).
 * Those processes are killed, and the search is repeated until it finds none alive.
 *
 * A command with limits has a control group. The kernel then kills its processes as well, and must confirm that the group is
 * empty. The search is still needed, because a process can move to another control group.
 *
 * A command under `sudo` runs as root, so an ordinary account can neither read its environment nor signal it. Only
 * `sudo` can end it, and does so when it gets TERM. KILL would end `sudo` alone (`planKillSignals`).
 *
 * A pid alone proves nothing, because pids are reused. A process that started before the command cannot belong to it.
 * The group belongs to the execution only while its leader is the process that was started, or is gone and
 * `groupOutlivesLeader` is set. Without that, a process in it whose environment cannot be read is not killed, because
 * it may belong to somebody else, but the execution is not terminated while it runs.
 *
 * The rule about orphans is for a process that left its group and session, cleared its environment, *and* lost its
 * parent, all before the first search. If it may belong to several executions, none of them kills it while another one
 * is still running, and none of them is terminated while it runs.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { assert, backoffMs, LIMITS } from '../base/index.ts'
import {
  isSignalForbidden,
  type ProcessIdentity,
  type ProcessInfo,
  processHasMount,
  sendSignal,
} from '../os/index.ts'
import type { CommandCgroup } from './command-group.ts'
import { type ProcessTable, snapshotProcessTable } from './process-table.ts'

/** The criteria that identify the processes of an execution. */
export interface ProcessCriteria {
  /** The main process, which leads its group and session. `undefined` when only the mark is known. */
  readonly leader: ProcessIdentity | undefined
  /** The `NAME=value` environment entry that marks the processes (see `markers.ts`). */
  readonly marker: string
  /**
   * Whether to trust the process group id after its leader has exited. That is safe right after the exit. Much later the id may have been
   * reused by another leaderless group, so only the marker counts.
   */
  readonly groupOutlivesLeader: boolean
  readonly controlGroup?: CommandCgroup | undefined
  /** Mount path suffixes that identify the processes inside the execution's containers (see `gateMountSuffix`). */
  readonly mounts?: readonly string[]
  /** Processes that an earlier search found and could not end. */
  readonly known?: readonly ProcessIdentity[]
  /** Set if the main process has only just started. Early scans can then skip older processes, which is cheaper. */
  readonly isNew?: boolean
  /** Returns true for a process that must not be killed, even though it has the marker. */
  readonly spares?: (info: ProcessInfo, table: ProcessTable) => boolean
  /** Decides whether an orphan without a marker variable belongs to this execution. Set only if this process adopts orphans (subreaper). */
  readonly ownerOfOrphan?: (orphan: ProcessInfo) => OrphanOwnership
}

/** Whether an orphan belongs to an execution: yes (`ours`), no (`strange`), or possibly, but also possibly to another running one (`unclear`). */
export type OrphanOwnership = 'ours' | 'strange' | 'unclear'

/** For this long after a command starts, scans use pid order to skip older processes (`listProcesses`). At least 32,768 pids cannot wrap that fast. */
const NEW_MS = 1000

export interface ProcessScan {
  /** The living processes that match the criteria. Never includes this process. */
  readonly found: readonly ProcessInfo[]
  /** Whether the scan proves that the execution has ended: no process matched, and none had an uncertain owner. */
  readonly isTerminated: boolean
}

/** Searches all processes for those that match the criteria, and remembers them. */
export class ProcessSearch {
  private readonly criteria: ProcessCriteria
  private readonly known = new Map<number, number>()
  /** Whether the leader's process group belonged to the execution at the last scan. */
  private groupIsOurs = false
  private readonly newUntil: number

  constructor(criteria: ProcessCriteria) {
    assert(criteria.leader === undefined || criteria.leader.pid > 1, 'kill(-1) and kill(-0) mean everybody')
    this.criteria = criteria
    for (const { pid, startTicks } of criteria.known ?? []) this.known.set(pid, startTicks)
    this.newUntil = criteria.isNew === true ? performance.now() + NEW_MS : 0
  }

  async scan(): Promise<ProcessScan> {
    const isNew = performance.now() < this.newUntil
    const table = await snapshotProcessTable(isNew ? this.criteria.leader?.pid : undefined)
    this.groupIsOurs = this.isGroupOurs(table)
    const ours = new Set(table.processes.filter((info) => this.isOurs(info, table)))
    const orphans = this.orphansIn(table).map((info) => [info, this.criteria.ownerOfOrphan?.(info)] as const)
    for (const [info, owner] of orphans) if (owner === 'ours') ours.add(info)
    const isClear =
      this.criteria.controlGroup?.isEmpty !== false &&
      orphans.every(([info, owner]) => owner !== 'unclear' || ours.has(info)) &&
      !table.processes.some(
        (info) => !ours.has(info) && isUnreadableGroupMember(this.criteria.leader, info, table),
      )
    // The set grows during this loop, so that children of children are visited too.
    for (const info of ours) for (const child of table.childrenOf(info.pid)) ours.add(child)
    const found = [...ours].filter((info) => info.alive && info.pid !== process.pid)
    for (const info of found) this.known.set(info.pid, info.startTicks)
    return { found, isTerminated: found.length === 0 && table.isComplete && isClear }
  }

  /** Whether an earlier scan found this process. */
  knows({ pid, startTicks }: ProcessIdentity): boolean {
    return this.known.get(pid) === startTicks
  }

  /** The processes found so far, the leader first; at most `execProcessesToldMax`. */
  get members(): readonly ProcessIdentity[] {
    const { leader } = this.criteria
    const others = [...this.known].flatMap(([pid, startTicks]) =>
      pid === leader?.pid ? [] : [{ pid, startTicks }],
    )
    return [...(leader === undefined ? [] : [leader]), ...others].slice(0, LIMITS.execProcessesToldMax)
  }

  /** Sends one round of kill signals to the processes. @param round the number of earlier calls. */
  kill(found: readonly ProcessInfo[], round: number): void {
    this.criteria.controlGroup?.kill()
    const group = this.groupIsOurs ? this.criteria.leader?.pid : undefined
    const barred = new Set(found.filter(({ pid }) => isSignalForbidden(pid)))
    for (const [target, signal] of planKillSignals(found, barred, group, round)) sendSignal(target, signal)
  }

  private isOurs(info: ProcessInfo, table: ProcessTable): boolean {
    const { leader, marker, controlGroup, mounts = [] } = this.criteria
    if (leader !== undefined && info.startTicks < leader.startTicks) return false
    if (this.knows(info) || controlGroup?.holds(info.pid) === true) return true
    if (this.groupIsOurs && (info.group === leader?.pid || info.session === leader?.pid)) return true
    const isMarked =
      info.alive &&
      (table.carries(info.pid, marker) || mounts.some((mark) => processHasMount(info.pid, mark)))
    return isMarked && this.criteria.spares?.(info, table) !== true
  }

  /** Adopted orphans that could belong to the execution: children of this process that have no marker and are no older than the command. */
  private orphansIn(table: ProcessTable): readonly ProcessInfo[] {
    const { leader, ownerOfOrphan } = this.criteria
    if (ownerOfOrphan === undefined || leader === undefined) return []
    return table
      .childrenOf(process.pid)
      .filter((info) => info.alive && info.startTicks >= leader.startTicks && !table.isMarked(info.pid))
  }

  private isGroupOurs(table: ProcessTable): boolean {
    const { leader, groupOutlivesLeader } = this.criteria
    if (leader === undefined) return false
    const now = table.get(leader.pid)
    return now === undefined ? groupOutlivesLeader : now.startTicks === leader.startTicks
  }
}

/** Whether the process has unreadable markers and is in the group or session of a leader that has exited. */
export function isUnreadableGroupMember(
  leader: ProcessIdentity | undefined,
  info: ProcessInfo,
  table: Pick<ProcessTable, 'get' | 'isUnreadable'>,
): boolean {
  if (leader === undefined || (info.group !== leader.pid && info.session !== leader.pid)) return false
  const isOlder = info.startTicks < leader.startTicks
  return info.alive && !isOlder && table.get(leader.pid) === undefined && table.isUnreadable(info.pid)
}

/**
 * Decides which signals end the processes: KILL to the group as a whole, which no fork can escape, and to each process
 * outside of it. In the first rounds, a program such as `sudo` gets one TERM instead, which it passes on to its command.
 *
 * @param barred the processes that this account may not signal.
 * @param group `undefined` when it does not belong to the execution.
 */
export function planKillSignals(
  found: readonly ProcessInfo[],
  barred: ReadonlySet<ProcessInfo>,
  group: number | undefined,
  round: number,
): readonly (readonly [target: number, signal: 'SIGTERM' | 'SIGKILL'])[] {
  const parents = new Set(round < TERM_ROUNDS ? [...barred].map(({ parent }) => parent) : [])
  const above = found.filter(({ pid }) => parents.has(pid))
  const rest = found.filter((info) => !barred.has(info) && !above.includes(info))
  const whole = above.some((info) => info.group === group) ? undefined : group
  return [
    ...(round === 0 ? above.map(({ pid }) => [pid, 'SIGTERM'] as const) : []),
    ...(whole !== undefined && rest.some((info) => info.group === whole)
      ? [[-whole, 'SIGKILL'] as const]
      : []),
    ...rest.filter((info) => info.group !== whole).map(({ pid }) => [pid, 'SIGKILL'] as const),
  ]
}

/**
 * The number of kill rounds (113 ms in total) in which `sudo` is spared so that it can forward SIGTERM. SIGKILL must
 * follow within the 250 ms between `killAt` and the end of the lease.
 */
const TERM_ROUNDS = 7

/** Kills matching processes until none is left. The first round reuses the scan `first`, if given. @returns whether termination is proven. */
export async function killMatchingProcesses(search: ProcessSearch, first?: ProcessScan): Promise<boolean> {
  for (let round = 0; round < LIMITS.execKillRoundsMax; round++) {
    const { found, isTerminated } = (round === 0 ? first : undefined) ?? (await search.scan())
    if (isTerminated) return true
    search.kill(found, round)
    await pause(backoffMs(round + 1, 1, ROUND_MS))
  }
  return false
}

/** Longest pause between kill rounds. A killed process exits within a millisecond, unless a driver is still freeing its memory. */
const ROUND_MS = 50
