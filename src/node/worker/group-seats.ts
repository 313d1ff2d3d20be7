/** The members of groups at this worker, and the answers to questions about them. */
import { decode, encode, LIMITS, type PeerId } from '../../base/index.ts'
import { type OfferRecord, type SeatAnswer, type StopCause, seatRequestSchema } from '../../task/index.ts'
import { GroupSeat, type SeatContext } from './group-seat.ts'

/** The usual port of `torchrun`, for a simulation, which has no sockets. */
const USUAL_PORT = 29_500

interface GroupSeatsInit extends SeatContext {
  readonly freePort?: () => Promise<number>
}

export class GroupSeats {
  private readonly init: GroupSeatsInit
  /** By task id. A member is offered only once. */
  private readonly seats = new Map<string, GroupSeat>()
  private readonly completed = new Set<string>()

  constructor(init: GroupSeatsInit) {
    this.init = init
    init.rpc.handle('group.lead', async (from, body) => encode(await this.led(from, body)))
    init.rpc.handle('group.watch', async (_, body) => encode(this.stateOf(requestIn(body).taskId)))
  }

  take(record: OfferRecord, stop: (cause: StopCause) => void): GroupSeat {
    const seat = new GroupSeat(this.init, record, stop)
    this.seats.set(String(record.taskId), seat)
    return seat
  }

  leave(seat: GroupSeat, isCompleted: boolean): void {
    seat.close()
    const [taskId] = [...this.seats].find(([, one]) => one === seat) ?? []
    if (taskId === undefined) return
    this.seats.delete(taskId)
    if (isCompleted) this.completed.add(taskId)
    const [oldest = ''] = this.completed
    if (this.completed.size > LIMITS.groupCompletedKeptMax) this.completed.delete(oldest)
  }

  private async led(from: PeerId, body: Uint8Array): Promise<SeatAnswer> {
    const { taskId, meeting } = requestIn(body)
    const seat = this.seats.get(taskId)
    if (seat?.submitter !== from) return { state: 'absent' }
    if (meeting === undefined) return seat.agree((await this.init.freePort?.()) ?? USUAL_PORT)
    seat.start(meeting)
    return this.stateOf(taskId)
  }

  private stateOf(taskId: string): SeatAnswer {
    const seat = this.seats.get(taskId)
    if (seat === undefined) return { state: this.completed.has(taskId) ? 'completed' : 'absent' }
    return { state: seat.variables === undefined ? 'preparing' : 'running' }
  }
}

const requestIn = (body: Uint8Array) => decode(seatRequestSchema, body, 'question about a member')
