/**
 * The machine that hosts a run submits it to itself as a detached task, and keeps its result and output. The run therefore
 * needs only a majority of the voters, or no other machine at all if the schedule names this one. The leader polls the run
 * until it has ended, and the first request starts it.
 */

import { z } from 'zod'
import { runResultSchema, signedScheduleDefinitionSchema } from '../../../authority/index.ts'
import { CodedError, LIMITS, type PeerId, taskId, type UnixMs, unixMs } from '../../../base/index.ts'
import { buildBatchTaskFields, buildTaskWork, type Submission } from '../../../node/index.ts'
import { peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { hasSecrets, isRestartForbidden, type TaskRecord } from '../../../task/index.ts'
import { derivePlaceholderId, deriveRunTaskId, startDeadlineOf, truncateRunReason } from './due-times.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { listMissingLocalSecrets, QUERY_MISSING_SECRETS } from './schedule-secrets.ts'
import { hasValidScheduleSignature, parseScheduleSettings } from './schedule-text.ts'

/** The latest time that a `Date` can have. */
const DATE_MS_MAX = 8.64e15

const requestSchema = z.object({
  name: z.string().max(LIMITS.taskNameCharsMax),
  taskId: z.string(),
  dueUnixMs: z.int().min(0).max(DATE_MS_MAX),
  text: signedScheduleDefinitionSchema,
  cancels: z.boolean(),
  /** The version of the schedule. */
  version: z.int().positive(),
  /** True if the run was started manually, in which case `--late` does not apply. */
  isByHand: z.boolean(),
})
export type HostRunRequest = z.output<typeof requestSchema>

const runAnswerSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('unfinished') }),
  z.object({ type: z.literal('ended'), result: runResultSchema }),
  /** The task ended for a reason specific to this machine, so another machine may finish the run. */
  z.object({ type: z.literal('given-up'), why: z.string().max(LIMITS.scheduleWhyCharsMax) }),
])
export type HostRunResponse = z.output<typeof runAnswerSchema>

/** The leader sends this request to poll the machine that hosts a run. The first request also starts the run. */
export const START_OR_POLL_RUN = peerRequest('schedules.run', {
  roles: ADMIN,
  input: requestSchema,
  output: runAnswerSchema,
})

/** The part of `PinnedScheduleRunner` that knows which schedules are pinned here, and which due times have run. */
interface PinnedSchedules {
  has(schedule: string): boolean
  hasRun(schedule: string, dueUnixMs: number): boolean
  ran(schedule: string, dueUnixMs: UnixMs): void
}

export class ScheduleRunHost {
  private readonly context: ScheduleContext
  private readonly own: () => PinnedSchedules

  constructor(context: ScheduleContext, own: () => PinnedSchedules) {
    this.own = own
    this.context = context
    context.node.rpc.handle(START_OR_POLL_RUN, (request, from) => this.answer(request, from))
    context.node.rpc.handle(QUERY_MISSING_SECRETS, ({ names }) => ({
      names: listMissingLocalSecrets(context, names),
    }))
    // Cancel the runs of an expelled author locally, so that the expulsion takes effect even without a leader.
    context.registry.onGone((gone) => this.cancelRunsOf((author) => gone.includes(author)))
  }

  endRunsOfOthers(): void {
    this.cancelRunsOf((author) => author !== this.context.self)
  }

  private cancelRunsOf(isMeant: (author: PeerId) => boolean): void {
    for (const submission of this.context.node.submitter.unfinished()) {
      const { schedule } = submission.task.record
      if (schedule !== undefined && isMeant(schedule.author)) submission.cancel()
    }
  }

  /** Whether this machine runs schedules of `author` (promise P7). Checked before every attempt, including after a restart. */
  runsFor(author: PeerId): boolean {
    const { self, config, registry } = this.context
    if (config.runsNoCommands) return false
    return author === self || (config.remote.lends && registry.isAdmitted(author))
  }

  /** Whether this machine has an unfinished run of the schedule. */
  isBusy(name: string): boolean {
    return this.context.node.submitter.unfinished().some(({ task }) => task.record.schedule?.name === name)
  }

  /** Whether the schedule has an unfinished local run that may execute without a lease. Only this machine can then prevent an overlap. */
  private hasBoundRun(name: string): boolean {
    const unfinished = this.context.node.submitter.unfinished()
    return unfinished.some(
      ({ task: { record } }) => record.schedule?.name === name && record.mayBind === true,
    )
  }

  private async answer(request: HostRunRequest, leader: PeerId): Promise<HostRunResponse> {
    const { name, cancels, dueUnixMs } = request
    const known = this.context.node.submitter.get(taskId(request.taskId))
    if (known === undefined && cancels) return { type: 'ended', result: { state: 'cancelled' } }
    if (known === undefined && isOfDueTime(request) && this.own().hasRun(name, dueUnixMs))
      return { type: 'ended', result: { state: 'missed', why: 'its machine has run a later due time' } }
    const isBusy = this.own().has(name) ? this.isBusy(name) : this.hasBoundRun(name)
    if (known === undefined && isBusy) return { type: 'unfinished' }
    const submission = known ?? this.submit(request, leader)
    if (submission.task.record.schedule?.name !== name) throw new CodedError('schedule.changed', { name })
    if (cancels) submission.cancel()
    if (!submission.isEnded) return { type: 'unfinished' }
    await submission.ended
    return buildHostRunResponse(submission.task.record)
  }

  /** @param leader missing if this machine begins the run without one. @throws CodedError */
  submit(request: Omit<HostRunRequest, 'cancels'>, leader?: PeerId): Submission {
    const isOwn = leader === undefined
    const { name, text, dueUnixMs, taskId: id, version } = request
    const { node, self, keys } = this.context
    const on = this.context.registry.nameOf(self)
    // Without the signature check, another admin could pass off its own command as authored by this machine.
    if (!this.runsFor(text.author) || !hasValidScheduleSignature(keys, name, text))
      throw new CodedError('schedule.not_lent', { node: on })
    const settings = parseScheduleSettings(text)
    const due = new Date(dueUnixMs).toISOString().replace(/\.\d+/, '')
    // A pinned schedule needs no lease: no other machine gets one of its runs until this machine has reported its own runs.
    const mayBind = this.own().has(name) && settings.on !== undefined
    const atUnixMs = unixMs(dueUnixMs)
    node.reservations.passPlace(
      { submitter: leader ?? self, taskId: Number(derivePlaceholderId(name)) },
      { submitter: self, taskId: Number(id) },
    )
    const submission = node.submitter.submitWork({
      work: buildTaskWork({
        ...settings,
        env: { ...settings.env, POPULI_SCHEDULE: name, POPULI_DUE_TIME: due },
      }),
      // The run must not queue here. It waits at the leader, which can place it on any machine.
      demand: { ...settings.demand, noWait: true },
      name,
      on,
      attached: false,
      fallback: 'local',
      traceparent: undefined,
      deadlineUnixMs: undefined,
      names: { taskId: taskId(id) },
      ...buildBatchTaskFields(settings),
      mayBind,
      schedule: {
        name,
        author: text.author,
        ...(!request.isByHand && {
          lastChanceUnixMs: unixMs(startDeadlineOf(atUnixMs, settings)),
        }),
        ...(isOfDueTime(request) && { due: { version, atUnixMs, isOwn } }),
      },
    })
    if (isOfDueTime(request)) void submission.accepted.then(() => this.own().ran(name, atUnixMs))
    return submission
  }
}

const isOfDueTime = ({ name, dueUnixMs, taskId: id }: Omit<HostRunRequest, 'cancels'>): boolean =>
  id === deriveRunTaskId(name, dueUnixMs)

export function buildHostRunResponse(record: TaskRecord): Exclude<HostRunResponse, { type: 'unfinished' }> {
  const { state, outcome, reason, error, runs, work } = record
  // A missing secret fails the run. A run with secrets cannot move to another machine, so it would otherwise wait unnoticed.
  const lacksSecret = reason === 'cannot_start' && hasSecrets(work)
  if (outcome === undefined && state !== 'cancelled' && !lacksSecret && !isRestartForbidden(record))
    return { type: 'given-up', why: truncateRunReason(error ?? state) }
  const { exitCode, signal, errorCode } = outcome ?? {}
  const start = runs.findLast((run) => run.state === 'start')
  const tookMs = start && Math.max(0, Math.round((runs.at(-1) ?? start).atUnixMs - start.atUnixMs))
  // Cron would let these go on. Only programs are named, because every admin stores this text and arguments can be secret.
  const left = outcome?.left?.map(({ command }) => command.split(' ')[0]).join(', ')
  const why =
    error ?? (state === 'completed' && left ? `ended what the command had left running: ${left}` : undefined)
  const facts = {
    state,
    exitCode,
    signal,
    errorCode,
    tookMs,
    why: why && truncateRunReason(why),
    reason: outcome?.cause === 'exited' && !outcome.outOfMemory ? undefined : reason,
  }
  const given = Object.entries(facts).filter(([, value]) => value !== undefined)
  return { type: 'ended', result: runResultSchema.parse(Object.fromEntries(given)) }
}
