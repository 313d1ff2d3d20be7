/** Tracks the group ranks on this worker and answers requests about them. */

import { LIMITS, type PeerId } from '../../base/index.ts'
import type { GroupRendezvous, OfferRecord, RankStatusAnswer, StopCause } from '../../task/index.ts'
import {
  type GroupRankContext,
  POLL_OR_START_RANK_RPC,
  WATCH_RANK_RPC,
  WorkerGroupRank,
} from './group-seat.ts'

/** The default port of `torchrun`, used in simulations, which have no sockets. */
const USUAL_PORT = 29_500

interface GroupSeatsInit extends GroupRankContext {
  readonly freePort?: () => Promise<number>
}

export class WorkerRankRegistry {
  private readonly init: GroupSeatsInit
  /** The ranks on this worker by task id. The id is unique here because a rank is offered only once. */
  private readonly seats = new Map<string, WorkerGroupRank>()
  private readonly completed = new Set<string>()

  constructor(init: GroupSeatsInit) {
    this.init = init
    init.rpc.handle(POLL_OR_START_RANK_RPC, ({ taskId, meeting }, from) => this.led(from, taskId, meeting))
    init.rpc.handle(WATCH_RANK_RPC, ({ taskId }) => this.stateOf(taskId))
  }

  get count(): number {
    return this.seats.size
  }

  take(record: OfferRecord, stop: (cause: StopCause) => void): WorkerGroupRank {
    const seat = new WorkerGroupRank(this.init, record, stop)
    this.seats.set(String(record.taskId), seat)
    return seat
  }

  leave(seat: WorkerGroupRank, isCompleted: boolean): void {
    seat.close()
    const [taskId] = [...this.seats].find(([, one]) => one === seat) ?? []
    if (taskId === undefined) return
    this.seats.delete(taskId)
    if (isCompleted) this.markCompleted(taskId)
  }

  markCompleted(taskId: string): void {
    this.completed.add(taskId)
    const [oldest = ''] = this.completed
    if (this.completed.size > LIMITS.groupCompletedKeptMax) this.completed.delete(oldest)
  }

  private async led(
    from: PeerId,
    taskId: string,
    meeting: GroupRendezvous | undefined,
  ): Promise<RankStatusAnswer> {
    const seat = this.seats.get(taskId)
    if (seat?.submitter !== from) return { state: 'absent' }
    if (meeting === undefined) return seat.agree((await this.init.freePort?.()) ?? USUAL_PORT)
    seat.start(meeting)
    return this.stateOf(taskId)
  }

  private stateOf(taskId: string): RankStatusAnswer {
    const seat = this.seats.get(taskId)
    if (seat === undefined) return { state: this.completed.has(taskId) ? 'completed' : 'absent' }
    return { state: seat.variables === undefined ? 'preparing' : 'running' }
  }
}
