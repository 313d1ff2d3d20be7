/** Runs an attempt's command or function at most once, after its steps and up to its outcome. */

import { type BootMs, bootMs, type Logger, present, REASONS, type Reason } from '../../base/index.ts'
import type {
  Execution,
  ExecutionDeadline,
  ExecutionEnd,
  OutputReader,
  RestartSurvivalOptions,
  SurvivingCommandState,
} from '../../exec/index.ts'
import { NO_DEADLINE } from '../../exec/index.ts'
import type { StepProgress } from '../../task/index.ts'
import {
  commandOf,
  encodeReattachState,
  functionCallOf,
  listSecretValues,
  type OfferRecord,
  type Outcome,
  type ReattachState,
  type StopCause,
  type WorkerTask,
} from '../../task/index.ts'
import type { StopTimer } from '../transport/ports.ts'
import type { AttemptInput } from './attempt-input.ts'
import { type AttemptLeases, NEVER_DUE } from './attempt-leases.ts'
import type { AttemptStopMonitor } from './attempt-watch.ts'
import { assembleCommand, findEnclosingTask, selectDevices } from './command-spec.ts'
import {
  buildAttemptOutcome,
  buildCommandSpec,
  buildContainerSpec,
  buildFunctionSpec,
  executionIdOf,
} from './execution-spec.ts'
import { chooseGpuSymptom, findGpuAdvice, type GpuSymptom, hasChosenGpus } from './gpu-advice.ts'
import { GpuErrorTail } from './gpu-memory.ts'
import type { RestartSafeOutput } from './replayed-output.ts'
import { AttemptSteps } from './steps/attempt-steps.ts'
import { StepFailure, type StepOutput, type StepSubject } from './steps/step.ts'
import type { WorkerContext } from './worker-context.ts'

const LINE_FEED = 0x0a

/** The task may already run elsewhere, or has lost the right to run here. It then gets at most the node's grace period. */
const URGENT_STOP_CAUSES: ReadonlySet<StopCause> = new Set([
  'lease-lost',
  'lease-revoked',
  'submitter-lost',
  'given-up',
  'superseded',
  'member-silent',
  'quarantined',
  'switched-off',
  'not-lent',
])

interface AttemptExecutionInit {
  readonly context: WorkerContext
  readonly logger: Logger
  readonly output: Pick<RestartSafeOutput, 'totalBytes' | 'take' | 'notify'> & {
    readonly replayOverlapBytes?: number
  }
  readonly isDetached: boolean
  /** `undefined` if the node's grace period applies. */
  readonly graceMs: number | undefined
  /** The time limit can change while the attempt is under way. */
  readonly readTimeoutMs: () => number | undefined
  /** The command's standard input, or `undefined` if the command reads from `/dev/null`. */
  readonly input: AttemptInput | undefined
  /** The leases that limit the execution. `undefined` if the task runs without a lease on its own submitter, until that node ends it. */
  readonly leases: AttemptLeases | undefined
  readonly watch: AttemptStopMonitor
  readonly onProgress: (progress: StepProgress) => void
  /** The command has ended, and no process is left. Its clean-up may take long. */
  readonly onTerminated: () => void
  readonly onStarted: (pid: number) => Promise<void>
  readonly onEnded: (outcome: Outcome) => void
  readonly stop: (cause: StopCause) => void
}

export class AttemptExecution {
  /** From then on, the guardian may end the command by itself. */
  isWindowClosed = false
  /** Its guardian takes no new time limit, and would enforce the first one while no node runs. */
  hasFixedLimit = false
  private startedAt: number | undefined
  private readonly init: AttemptExecutionInit
  private execution: Execution | undefined
  private steps: AttemptSteps | undefined
  private readonly finished = Promise.withResolvers<void>()
  private started: Promise<void> = Promise.resolve()
  /** Lines for the user, which precede the output of the command. */
  private notices = ''
  /** Set while `warnOnce` may still insert a warning into the running command's output. */
  private warnable: { readonly since: number; readonly hasSecrets: boolean } | undefined
  private readonly warned = new Set<string>()
  private warning: Promise<void> | undefined
  private advice: Reason | undefined
  /** Whether the command has printed or got input since `takeActivity`. */
  isActive = false
  /** The GPUs of the command. They are given back before its end is recorded. */
  gpuUuids: readonly string[] = []
  private gpuNames: string[] | undefined
  private gpuSymptom: GpuSymptom | undefined
  private gpuErrors: GpuErrorTail | undefined
  private piecesUnderWay = 0
  private lastErrorByte: number | undefined
  private cancelTimeout: StopTimer | undefined
  private isSuspended = false
  private isGraceCut = false
  private endHeld: Promise<void> | undefined

  constructor(init: AttemptExecutionInit) {
    this.init = init
  }

  get isUnderWay(): boolean {
    return this.execution !== undefined
  }

  get ranMs(): number {
    return this.startedAt === undefined ? 0 : this.init.context.clock.now() - this.startedAt
  }

  get savedUnixMs(): number {
    return this.steps?.savedUnixMs ?? 0
  }

  /** Resolves when the execution has ended and its steps have cleaned up. */
  get over(): Promise<void> | undefined {
    return this.steps && this.finished.promise
  }

  /** Starts the execution, unless its leases are nearly over. */
  begin(subject: StepSubject): void {
    const { context, leases } = this.init
    // Check the leases first: a delayed offer may leave so little time that the work would have to stop right after starting.
    const now = context.clock.now()
    const lost = leases?.isOfferStale(now) === true ? 'lease-lost' : leases?.tick(now)
    const steps = this.createSteps(subject)
    if (lost !== undefined)
      return this.finish(new StepFailure(lost, 'the offer came too late: its lease is nearly over').outcome)
    void steps
      .start((outputs) => this.follow(this.start(subject, outputs), subject.record))
      .then((failure) => failure && this.finish(failure))
  }

  private createSteps(subject: StepSubject): AttemptSteps {
    const { context, leases, watch, stop, onProgress: report } = this.init
    const findLostLease = (): Outcome['cause'] | undefined =>
      watch.mayRenew ? leases?.tick(context.clock.now()) : 'quarantined'
    this.steps = new AttemptSteps(subject, { context, stop, report, findLostLease })
    return this.steps
  }

  /** Reattaches to a command that kept running while the node process restarted. */
  resume(record: OfferRecord, { deadline, endedAt }: SurvivingCommandState, state: ReattachState): void {
    const { context, input, output, leases, stop } = this.init
    const work = present(record.work, 'the work of a survivor')
    const command = present(commandOf(work), 'a command')
    const { startedAt, notices } = state
    this.hasFixedLimit = state.hasFixedLimit === true
    this.createSteps({ purpose: 'attempt', record }).resume(state)
    const around = findEnclosingTask(context, record)
    if (output.totalBytes === 0) this.notices = notices
    const spec = {
      ...buildCommandSpec(record, command, deadline, {}, input),
      container: buildContainerSpec(record, around, undefined, {}),
      isResumed: true,
      graceMs: this.init.graceMs,
    }
    const execution = context.executor.run(spec, (stream, chunk) => this.passOn(stream, chunk))
    const ranMs = (endedAt ?? context.clock.now()) - startedAt
    this.follow(execution, record, ranMs)
    execution.extend(leases?.deadline ?? deadline)
    if (record.stopCause !== undefined) this.cutGraceIfUrgent(record.stopCause)
    if (record.stopCause !== undefined) this.end(record.stopCause)
    else if (ranMs >= (this.init.readTimeoutMs() ?? Number.POSITIVE_INFINITY)) stop('timeout')
    else if (startedAt + ranMs >= (record.deadlineAt ?? Number.POSITIVE_INFINITY)) stop('deadline')
    else if (command.inside !== undefined && around === undefined) stop('task-ended')
  }

  /** Detaches from the command, so that the next node process can reattach after a restart. @returns false if the command cannot survive one. */
  suspend(): boolean {
    this.isSuspended =
      this.execution !== undefined && this.init.context.survivors?.detach(this.execution.executionId) === true
    if (!this.isSuspended) return false
    this.cancelTimeout?.()
    this.steps?.suspend()
    return true
  }

  private finish(outcome: Outcome, end?: ExecutionEnd): void {
    const report = (final: Outcome): void => {
      this.init.onEnded(final)
      this.finished.resolve()
    }
    const cleaning = this.steps?.cleanUp(outcome, end)
    if (cleaning === undefined) return report(outcome)
    if (end !== undefined && outcome.quiet) this.init.onTerminated()
    void cleaning.then(report)
  }

  /** Puts off the handling of the command's end. @returns false if it has nothing to save, and others must hear of its end at once. */
  holdEnd(until: Promise<void>): boolean {
    if (this.steps?.isWatched && this.init.graceMs === undefined) return false
    this.endHeld = until.then(() => this.warning)
    return true
  }

  extend(deadline: ExecutionDeadline): void {
    if (!this.isGraceCut) this.execution?.extend(deadline)
  }

  /** Whether there was output or input since the last call. A command whose output is blocked counts as printing. */
  takeActivity(): boolean {
    const { isActive } = this
    this.isActive = false
    return isActive || this.piecesUnderWay > 0
  }

  /** Takes over a changed time limit. A command that has not started reads it at its start. */
  applyTimeout(): void {
    const { execution, startedAt } = this
    if (execution === undefined || startedAt === undefined) return
    this.startTimeout()
    execution.started.then(
      () => this.init.context.survivors?.setEndAt(execution.executionId, this.computeEndAt(startedAt)),
      () => undefined,
    )
  }

  /** Also shortens a grace period that has begun for another cause. */
  cutGraceIfUrgent(cause: StopCause): void {
    const { context, leases, graceMs } = this.init
    if (graceMs === undefined || !URGENT_STOP_CAUSES.has(cause)) return
    const deadline = leases?.deadline ?? NO_DEADLINE
    const killAt = bootMs(Math.min(deadline.killAt, context.clock.now() + context.stopBudget.graceMs))
    this.extend({ termAt: bootMs(Math.min(deadline.termAt, killAt)), killAt })
    this.isGraceCut = this.isUnderWay
  }

  end(reason: StopCause | 'stopped'): void {
    this.steps?.stop(reason)
    this.execution?.end(reason)
  }

  /** Writes a warning to the task's stderr, unless it has it. Does nothing while output is blocked on the submitter, so the caller must retry. */
  warnOnce(line: string, afterMs: number): void {
    const { warnable, lastErrorByte } = this
    const { context, output } = this.init
    if (warnable === undefined || this.piecesUnderWay > 0 || context.clock.now() - warnable.since < afterMs)
      return
    if (this.warned.has(line)) return
    this.warned.add(line)
    // Skip the warning if a task with secrets has written to stderr: the inserted line could split a secret, whose halves would not be masked.
    if (warnable.hasSecrets && lastErrorByte !== undefined) return
    const start = (lastErrorByte ?? LINE_FEED) === LINE_FEED ? '' : '\n'
    const bytes = new TextEncoder().encode(`${start}${line}\n`)
    this.warning = this.started.then(() => output.notify(bytes)).catch(() => undefined)
    this.started = this.warning
  }

  /** Tells the user of a command that looks for a GPU how to get one, unless the user has hidden them too. */
  reportHiddenGpus(record: OfferRecord): void {
    if (hasChosenGpus(record)) return
    this.advice = 'gpu_hidden'
    this.warnOnce(`populi: ${REASONS.gpu_hidden.sentence}; ${REASONS.gpu_hidden.hint}`, 0)
  }

  interrupt(): void {
    if (this.execution?.interrupt === undefined) return this.end('cancelled')
    this.steps?.stop('cancelled')
    this.execution.interrupt()
  }

  /** @throws CodedError `node.stopping`, `limit.exceeded` */
  private start(subject: StepSubject, outputs: readonly StepOutput[]): Execution {
    const { record } = subject
    const { context, logger, leases, input } = this.init
    const work = present(record.work, 'the work of what starts')
    const reader: OutputReader = (stream, chunk) => this.passOn(stream, chunk)
    const call = functionCallOf(work)
    logger.debug({ function: call?.name, command: commandOf(work)?.argv[0] }, 'execution starts')
    if (call !== undefined)
      return context.functions.run(
        buildFunctionSpec(record, call, leases?.deadline, selectDevices(context, record, {})),
        reader,
      )
    const { spec, notices } = assembleCommand(context, record, outputs, {
      deadline: leases?.deadline ?? NO_DEADLINE,
      input,
    })
    this.notices = notices
    this.gpuSymptom = chooseGpuSymptom(record, spec.env)
    const survival = subject.purpose === 'attempt' && this.survivalTerms(subject.record, outputs)
    return context.executor.run(
      {
        ...(context.confine?.(record, spec) ?? spec),
        graceMs: this.init.graceMs,
        ...(survival && { survival }),
      },
      reader,
    )
  }

  private survivalTerms(
    record: OfferRecord,
    outputs: readonly StepOutput[],
  ): RestartSurvivalOptions | undefined {
    const { context, output, isDetached } = this.init
    if (!isDetached || context.survivors === undefined) return undefined
    const startedAt = context.clock.now()
    const endAt = this.computeEndAt(startedAt)
    const state = encodeReattachState({
      record,
      startedAt,
      gpus: context.devices.uuidsOf?.(executionIdOf(record)) ?? [],
      ...Object.assign({}, ...outputs.map(({ saved }) => saved)),
      notices: this.notices,
    })
    return {
      state,
      endAt: endAt < NEVER_DUE ? endAt : undefined,
      overlapBytes: output.replayOverlapBytes ?? 0,
    }
  }

  private follow(execution: Execution, record: WorkerTask, ranMs = 0): void {
    const { work } = record
    this.gpuUuids = this.init.context.devices.uuidsOf?.(executionIdOf(record)) ?? []
    this.gpuNames = this.init.context.devices.namesOf?.(executionIdOf(record))
    if (record.resources?.gpus) this.gpuErrors = new GpuErrorTail()
    this.execution = execution
    const { notices } = this
    this.started = execution.started.then(
      ({ pid }) => (notices === '' ? this.init.onStarted(pid) : this.startWith(notices, pid)),
      () => undefined, // `ended` tells why
    )
    const ended = notices === '' ? execution.ended : this.started.then(() => execution.ended)
    const command = work && commandOf(work)
    // No warnings in a terminal, where an inserted line would corrupt the program's screen.
    if (command !== undefined && command.terminal === undefined)
      this.warnable = { since: this.init.context.clock.now(), hasSecrets: listSecretValues(work).length > 0 }
    void ended.then((end) => {
      this.warnable = undefined
      const pending = this.endHeld ?? this.warning
      if (pending === undefined) this.onEnded(end, record)
      else void pending.then(() => this.onEnded(end, record))
    })
    this.startedAt = this.init.context.clock.now() - ranMs
    this.startTimeout()
  }

  private computeEndAt(startedAt: number): BootMs {
    const { readTimeoutMs, watch } = this.init
    return bootMs(Math.min(startedAt + (readTimeoutMs() ?? Number.POSITIVE_INFINITY), watch.dueAt))
  }

  private startTimeout(): void {
    const { context, readTimeoutMs, stop } = this.init
    const timeoutMs = readTimeoutMs()
    this.cancelTimeout?.()
    if (timeoutMs !== undefined)
      this.cancelTimeout = context.scheduler.after(Math.max(0, timeoutMs - this.ranMs), () => stop('timeout'))
  }

  private async startWith(notices: string, pid: number): Promise<void> {
    await this.init.onStarted(pid)
    await this.init.output.notify(new TextEncoder().encode(notices))
  }

  private async passOn(stream: 'stdout' | 'stderr', chunk: Uint8Array): Promise<void> {
    if (stream === 'stderr') this.lastErrorByte = chunk.at(-1) ?? this.lastErrorByte
    if (stream === 'stderr' && this.gpuSymptom) this.advice ??= findGpuAdvice(this.gpuSymptom, chunk)
    this.gpuErrors?.add(stream, chunk)
    this.isActive = true
    this.piecesUnderWay += 1
    try {
      // The submitter must receive the start notification before any output.
      await this.started
      await this.init.output.take(stream, chunk)
    } finally {
      this.piecesUnderWay -= 1
    }
  }

  private onEnded(end: ExecutionEnd, record: WorkerTask): void {
    if (this.isSuspended) return this.finished.resolve()
    this.cancelTimeout?.()
    const { logger, output, leases, watch } = this.init
    const { cause, exitCode, quiet } = end
    if (quiet) logger.debug({ cause, exitCode }, 'execution ended')
    else
      logger.warn(
        { cause, exitCode, quiet },
        'the command has ended, but its lease is kept until it expires, because some of its processes may still run',
      )
    const inputBytes = this.init.input?.readBytes || undefined
    const isShort = cause === 'exited' && exitCode !== 0 && this.gpuErrors?.isOutOfMemory
    const gpuShortage = isShort && this.init.context.devices.describeShortage?.(executionIdOf(record))
    const outcome = {
      ...buildAttemptOutcome(end, output.totalBytes, record.resources),
      ...(this.isWindowClosed &&
        cause === 'killed-on-order' && { isCancelledHere: true as const, error: 'its window was closed' }),
      inputBytes,
      ...(this.gpuNames?.length && { gpus: this.gpuNames }),
      sleptMs: this.init.context.sleptMs(),
      ...(this.advice && (this.advice === 'gpu_hidden' || exitCode !== 0) && { advice: this.advice }),
      ...(this.init.context.devices.hasLostGpu?.(executionIdOf(record)) && { advice: 'gpu_lost_in_run' }),
      ...(gpuShortage && { gpuShortage, advice: 'gpu_out_of_memory' }),
    }
    // The guardian may notice an expiry first and reports it only as `lease-lost`. Work out which lease ended, and why.
    const lost = leases?.first === 'submitter-lost' ? 'submitter-lost' : watch.leaseLost
    this.finish(outcome.cause === 'lease-lost' ? { ...outcome, cause: lost } : outcome, end)
  }
}
