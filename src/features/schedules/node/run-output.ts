/** Reads the output of a run in chunks from the machine that has it. That machine keeps no state for a reader. */

import { z } from 'zod'
import type { EndedRun, RunAssignment, Schedule, UnfinishedScheduleRun } from '../../../authority/index.ts'
import { bytesSchema, CodedError, isNetworkError, type TaskId, taskId } from '../../../base/index.ts'
import {
  type LogEvent,
  type LogRequest,
  logEventSchema,
  logRequestSchema,
} from '../../../node/control/index.ts'
import { findTailOffset, readNextLogPart, sleep } from '../../../node/index.ts'
import { peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import type { ScheduleLogRequest } from '../spec.ts'
import type { ScheduleContext } from './schedule-context.ts'
import type { ScheduleRequestHandler } from './schedule-requests.ts'
import { listScheduleRuns } from './schedule-views.ts'

const REQUEST_TIMEOUT_MS = 10_000
const FOLLOW_EVERY_MS = 250
/** The most output events per response, so that the response fits into one message even if the command printed single bytes. */
const PIECES_MAX = 4096

const questionSchema = z.object({ taskId: z.string(), tail: logRequestSchema.shape.tail })

const outputSchema = z.object({
  type: z.literal('output'),
  stream: z.enum(['stdout', 'stderr']),
  chunk: bytesSchema,
})

/** `next`: the position after these events. `end`: where the output ends so far. */
const pieceSchema = z.object({
  events: z.array(z.union([outputSchema, logEventSchema])),
  next: z.int(),
  end: z.int(),
})

const READ_OUTPUT = peerRequest('schedules.output', {
  roles: ADMIN,
  input: questionSchema,
  output: pieceSchema,
})

type Report = (event: LogEvent) => Promise<void>
type Tail = NonNullable<LogRequest['tail']>

export class ScheduleRunLogReader {
  private readonly context: ScheduleContext
  private readonly requests: ScheduleRequestHandler

  constructor(context: ScheduleContext, requests: ScheduleRequestHandler) {
    this.context = context
    this.requests = requests
    context.node.rpc.handle(READ_OUTPUT, (question) => this.serve(question))
  }

  async read(request: ScheduleLogRequest, report: Report, signal: AbortSignal): Promise<void> {
    await this.requests.catchUp()
    const { number } = runOf(this.requests.find(request.name), request.run, request.follow)
    // The read position in each task's output. A run can have several tasks, because it gets a new one when it moves to another machine.
    const positions = new Map<TaskId, Tail>()
    while (!signal.aborted) {
      const row = this.requests.find(request.name)
      const run = runOf(row, number, true)
      const isLast = !request.follow || 'result' in run
      const { place } = run
      if (place !== undefined && hasStarted(run)) {
        if (!positions.has(place.taskId)) positions.set(place.taskId, request.tail ?? { from: 0 })
        await this.readSoFar(place, positions, report, signal).catch((thrown: unknown) => {
          if (!(thrown instanceof CodedError)) throw thrown
          if (isLast) throw this.explained(thrown, row.name, number, place)
        })
      }
      if (isLast && !signal.aborted) return
      await sleep(this.context.scheduler, FOLLOW_EVERY_MS)
    }
    throw new CodedError('node.stopping')
  }

  private async readSoFar(
    { peer, taskId: id }: RunAssignment,
    positions: Map<TaskId, Tail>,
    report: Report,
    signal: AbortSignal,
  ): Promise<void> {
    for (let until: number | undefined; !signal.aborted;) {
      const question = { taskId: id, tail: positions.get(id) ?? null }
      const { events, next, end } = await this.context.node.rpc.request(
        peer,
        READ_OUTPUT,
        question,
        REQUEST_TIMEOUT_MS,
      )
      for (const event of events) await report(event)
      positions.set(id, { from: next })
      until ??= end
      if (next >= until || events.length === 0) return
    }
  }

  private explained(error: CodedError, name: string, run: number, { peer }: RunAssignment): CodedError {
    const node = this.context.registry.nameOf(peer)
    if (error.code === 'task.unknown')
      return new CodedError('schedule.lacks', { name, what: `output of run ${run} on ${node} any more` })
    return isNetworkError(error) ? new CodedError('schedule.output_away', { name, run, node }) : error
  }

  private async serve({
    taskId: id,
    tail,
  }: z.output<typeof questionSchema>): Promise<z.output<typeof pieceSchema>> {
    const submission = this.context.node.submitter.get(taskId(id))
    // Serve only the output of scheduled runs. The output of other tasks is private to this machine's owner.
    if (submission?.task.record.schedule === undefined) throw new CodedError('task.unknown', { taskId: id })
    const log = await submission.output.open()
    const { end } = log
    const from = await findTailOffset(log, end, tail)
    const events: LogEvent[] = []
    let next = from
    const collect = async (event: LogEvent): Promise<void> => {
      if (events.length >= PIECES_MAX) return
      events.push(event)
      next += event.type === 'output' ? event.chunk.length : event.bytes
    }
    if (from < end) await readNextLogPart(log, from, end, collect)
    return { events, next, end }
  }
}

/** Whether the run has started. `tookMs` is checked too, because a run on a pinned machine can start without a lease. */
const hasStarted = (run: UnfinishedScheduleRun | EndedRun): boolean =>
  run.leases > 0 || ('result' in run && run.result.tookMs !== undefined)

/** @param waits whether to include a run that has not started yet. */
function runOf(row: Schedule, number: number | undefined, waits: boolean): UnfinishedScheduleRun | EndedRun {
  const runs = listScheduleRuns(row).filter(
    (run) => hasStarted(run) || (waits && (run === row.open || run.number === number)),
  )
  const found = runs.find((run) => number === undefined || run.number === number)
  if (found !== undefined) return found
  throw new CodedError('schedule.lacks', {
    name: row.name,
    what: number === undefined ? 'run yet' : `output of run ${number}`,
  })
}
