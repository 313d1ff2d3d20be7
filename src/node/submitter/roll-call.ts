/**
 * At startup, the journal may be an older copy, or another process may be running on a copy of it. The journal may then be missing bound
 * attempts, which no lease protects. So a recovered task begins a new attempt only after the other machines have confirmed that they are
 * not running it (ADR 0070). A task that names its machine needs no roll call, because that worker refuses a second attempt.
 */

import { z } from 'zod'
import { LIMITS, type PeerId, type TaskId, toCodedError } from '../../base/index.ts'
import { countNumbersInRanges } from '../../base/values/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { TaskRecord } from '../../task/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import { SUBMITTING_ROLES } from '../roles/role-table.ts'
import { PEER_CONNECT_GRACE_MS, type SubmitterContext } from './submitter-context.ts'

const ANSWER_MS = 2000
/** The time within which a second process with this node's identity is noticed. The two displace each other's connections until one exits (ADR 0027). */
const COPY_NOTICED_MS = 30_000
/** Store key of a flag that is set when peers reveal that this disk is an older copy, and cleared once every machine has answered. */
const RESTORED_KEY = 'restored'

const RUNNING_TASKS = peerRequest('worker.tasks', {
  roles: SUBMITTING_ROLES,
  input: EMPTY_BODY,
  output: z.array(z.number()).max(2 * (LIMITS.workerTasksMax + LIMITS.workerReservationsMax)),
})

interface RollCallInit extends Pick<SubmitterContext, 'rpc' | 'transport' | 'scheduler' | 'fatal'> {
  readonly registry: Pick<MemberRegistry, 'list' | 'isAdmitted' | 'nameOf' | 'roleOf'>
  readonly meta: MetaStore
  /** The ids of the tasks that the local worker runs for `submitter`. */
  readonly runningFor: (submitter: PeerId) => readonly number[]
  readonly isDiskOlder: () => boolean
}

export class RecoveredTaskRollCall {
  private readonly init: RollCallInit
  /** The id range of each task recovered from the journal. The ids of array members directly follow the array's id. */
  private inherited: readonly (readonly [number, number])[] = []
  private readonly running = new Map<PeerId, ReadonlySet<number>>()
  private readonly asking = new Set<PeerId>()
  private startedAt = 0
  private hasLostConnection = false
  private isRestored: boolean

  constructor(init: RollCallInit) {
    this.init = init
    this.isRestored = init.meta.get(RESTORED_KEY)?.[0] === 1
    init.rpc.handle(RUNNING_TASKS, (_, from) => init.runningFor(from))
    init.transport.onPeer(({ type }) => {
      if (type === 'disconnected') this.hasLostConnection = true
    })
  }

  /** @param unfinished the tasks in the journal. */
  start(unfinished: readonly TaskRecord[]): void {
    this.startedAt = this.init.scheduler.now()
    this.inherited = unfinished
      .filter(({ mayBind, on }) => mayBind === true && on === undefined)
      .map(({ taskId, array }) => [
        Number(taskId),
        Number(taskId) + (array ? countNumbersInRanges(array.indices) : 0),
      ])
  }

  /** Sets the restored flag if peers have reported that this node's disk is an older copy. */
  observe(): void {
    if (this.isRestored || this.inherited.length === 0 || !this.init.isDiskOlder()) return
    this.setRestored(true)
  }

  /** Whether enough time has passed since startup to rule out a second process that runs this task from a copy of the journal. */
  isSettled(task: TaskId): boolean {
    if (!this.isInherited(task)) return true
    const sinceMs = this.init.scheduler.now() - this.startedAt
    return sinceMs >= (this.hasLostConnection ? COPY_NOTICED_MS : PEER_CONNECT_GRACE_MS)
  }

  /** @returns a message that explains why a new attempt of the task must wait, or `undefined` if it may start. */
  async blockerOf(task: TaskId): Promise<string | undefined> {
    if (!this.isInherited(task)) return undefined
    if (!this.isSettled(task)) return 'waiting for the connections to settle after the restart of this node'
    const { transport, registry } = this.init
    const connected = transport.connectedPeers()
    const workers = registry
      .list()
      .map(({ peer }) => peer)
      .filter(
        (peer) =>
          peer !== transport.self && registry.isAdmitted(peer) && registry.roleOf(peer) !== 'submitter',
      )
    const mayRunIt = (peer: PeerId): boolean => this.running.get(peer)?.has(Number(task)) !== false
    await Promise.all(workers.filter((peer) => connected.includes(peer) && mayRunIt(peer)).map(this.ask))
    this.observe()
    const open = workers.filter(mayRunIt)
    if (this.isRestored && workers.every((peer) => this.running.get(peer)?.size === 0))
      this.setRestored(false)
    const awaited = open.filter(
      (peer) => this.isRestored || this.running.has(peer) || connected.includes(peer),
    )
    if (awaited.length === 0) return undefined
    const names = awaited.map((peer) => registry.nameOf(peer)).join(' and ')
    const why = this.isRestored ? ', because the data directory of this node is an older copy' : ''
    return `waiting for ${names} to confirm that no other attempt of the task runs there${why}`
  }

  /**
   * Asks a worker which tasks of this node it runs. Unknown attempts are cancelled separately, when the worker connects and reports
   * them.
   */
  private readonly ask = async (peer: PeerId): Promise<void> => {
    if (this.asking.has(peer)) return
    this.asking.add(peer)
    try {
      const now = await this.init.rpc.request(peer, RUNNING_TASKS, undefined, ANSWER_MS)
      const before = this.running.get(peer)
      // Ignore tasks that are new since the first answer: this process started them, so they are in its journal.
      this.running.set(peer, new Set(now.filter((id) => before?.has(id) !== false)))
    } catch {
      // Ignore the failure. The request is repeated the next time the waiting task calls `blockerOf`.
    }
    this.asking.delete(peer)
  }

  private isInherited(task: TaskId): boolean {
    const id = Number(task)
    return this.inherited.some(([first, last]) => first <= id && id <= last)
  }

  private setRestored(isRestored: boolean): void {
    this.isRestored = isRestored
    const { meta, fatal } = this.init
    meta.put(RESTORED_KEY, Uint8Array.of(Number(isRestored))).catch((thrown) => fatal(toCodedError(thrown)))
  }
}
