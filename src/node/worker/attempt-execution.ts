/** Runs an attempt's command or function at most once, from the final pre-start check to the outcome. */

import {
  bootMs,
  CodedError,
  type Logger,
  present,
  REASONS,
  type Reason,
  toCodedError,
  usesImageDefaults,
} from '../../base/index.ts'
import { expandNamedPath, pathVariableName } from '../../base/values/index.ts'
import type {
  Execution,
  ExecutionDeadline,
  ExecutionEnd,
  ExecutionSpec,
  OutputReader,
  ResolvedImage,
  RestartSurvivalOptions,
  SurvivingCommandState,
} from '../../exec/index.ts'
import { NO_DEADLINE } from '../../exec/index.ts'
import type { ImagePullProgress } from '../../task/index.ts'
import {
  type Command,
  commandOf,
  encodeReattachState,
  functionCallOf,
  isGroupRankWork,
  listSecretValues,
  type OfferRecord,
  type Outcome,
  type ReattachState,
  type StopCause,
  timeoutMsOf,
} from '../../task/index.ts'
import type { StopTimer } from '../transport/ports.ts'
import type { AttemptFiles } from './attempt-files.ts'
import type { AttemptInput } from './attempt-input.ts'
import type { AttemptLeases } from './attempt-leases.ts'
import type { AttemptStopMonitor } from './attempt-watch.ts'
import {
  applyImageEntrypoint,
  buildAttemptOutcome,
  buildCommandSpec,
  buildContainerSpec,
  buildFunctionSpec,
  executionIdOf,
  formatEnvOverrideNotices,
  formatOtherBuildWarning,
  formatOutcomeError,
  formatSetupOrderWarning,
  listPathMounts,
  runsImageDefaultCommand,
} from './execution-spec.ts'
import { chooseGpuSymptom, findGpuAdvice, type GpuSymptom, hasChosenGpus } from './gpu-advice.ts'
import type { WorkerGroupRank } from './group-seat.ts'
import type { RestartSafeOutput } from './replayed-output.ts'
import type { WorkerContext } from './worker-context.ts'
import { type PrestartHook, renumberRocmDevices } from './worker-context.ts'

const LINE_FEED = 0x0a
/** A shell's exit code for "command not found". */
const EXIT_NOT_FOUND = 127

/** The task may already run elsewhere, or has lost the right to run here. It then gets at most the node's grace period. */
const URGENT_STOP_CAUSES: ReadonlySet<StopCause> = new Set([
  'lease-lost',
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
  /** The command's standard input, or `undefined` if the command reads from `/dev/null`. */
  readonly input: AttemptInput | undefined
  /** The leases that limit the execution. `undefined` if the task runs without a lease on its own submitter, until that node ends it. */
  readonly leases: AttemptLeases | undefined
  readonly watch: AttemptStopMonitor
  /** The task's uploaded folder and result files, or `undefined` if the task has no folder. */
  readonly files: AttemptFiles | undefined
  readonly onPull: (pull: ImagePullProgress) => void
  readonly onStarted: (pid: number) => Promise<void>
  readonly onEnded: (outcome: Outcome) => void
  readonly stop: (cause: StopCause) => void
}

export class AttemptExecution {
  /** From then on, the guardian may end the command by itself. */
  isWindowClosed = false
  private readonly init: AttemptExecutionInit
  private execution: Execution | undefined
  /** Set while the image is being pulled or the login shell's `PATH` is being read. */
  private fetching: AbortController | undefined
  private image: ResolvedImage | undefined
  private readonly cleanUps: Promise<void>[] = []
  private reported: Promise<void> | undefined
  private readonly prepared: ReturnType<PrestartHook>[] = []
  private seat: WorkerGroupRank | undefined
  private started: Promise<void> = Promise.resolve()
  /** Lines for the user, which precede the output of the command. */
  private notices = ''
  /** Set while `warnOnce` may still insert a warning into the running command's output. */
  private warnable: { readonly since: number; readonly hasSecrets: boolean } | undefined
  private warning: Promise<void> | undefined
  private advice: Reason | undefined
  private gpuNames: string[] | undefined
  private gpuSymptom: GpuSymptom | undefined
  private piecesUnderWay = 0
  private lastErrorByte: number | undefined
  private cancelTimeout: StopTimer | undefined
  private readonly files: AttemptFiles | undefined
  private isSuspended = false
  private isGraceCut = false
  private endHeld: Promise<void> | undefined

  constructor(init: AttemptExecutionInit) {
    this.init = init
    this.files = init.files
  }

  get isUnderWay(): boolean {
    return this.execution !== undefined
  }

  /** Resolves when the execution has ended and its result files and artifacts are stored. */
  get over(): Promise<unknown> {
    const ended: Promise<unknown> = this.execution?.ended ?? Promise.resolve()
    const collected = this.files?.over ?? this.endHeld?.then(() => ended) ?? ended
    return collected.then(() => this.reported)
  }

  /** Starts the execution, unless its leases are nearly over. */
  begin(record: OfferRecord): void {
    const { context, leases } = this.init
    // Check the leases first: a delayed offer may leave so little time that the work would have to stop right after starting.
    const now = context.clock.now()
    const lost = leases?.isOfferStale(now) === true ? 'lease-lost' : leases?.tick(now)
    if (lost !== undefined) return this.notStarted(lost, 'the offer came too late: its lease is nearly over')
    if (record.work !== undefined && isGroupRankWork(record.work))
      this.seat = present(context.groups, 'the groups of a worker').take(record, this.init.stop)
    if (this.files === undefined) return this.fetchImage(record)
    this.files.bring(
      () => this.fetchImage(record),
      ({ message, code }, isAboutTheTask) =>
        this.notStarted(isAboutTheTask ? 'spawn-failed' : 'files-missing', message, code),
    )
  }

  /** Pulls the image, if any. During the pull the lease is renewed, but no task code runs. */
  private fetchImage(record: OfferRecord): void {
    const image = record.resources?.image
    if (image === undefined) return this.refreshPath(record)
    const fetching = new AbortController()
    this.fetching = fetching
    this.prepareContainer(record, image, fetching.signal).then(
      (resolved) => {
        if (fetching.signal.aborted) return
        this.fetching = undefined
        this.image = resolved
        this.launchInTurn(record)
      },
      (thrown: unknown) => {
        if (fetching.signal.aborted) return
        this.fetching = undefined
        this.failedToStart(toCodedError(thrown))
      },
    )
  }

  private async prepareContainer(
    record: OfferRecord,
    image: string,
    signal: AbortSignal,
  ): Promise<ResolvedImage> {
    const { images, config, devices, isGuest } = this.init.context
    if (images === undefined) throw new CodedError('container.no_engine')
    const { paths = [], extra } = record.resources ?? {}
    // The result of the check could name private files, which a guest must not learn.
    if (!isGuest?.(record.submitter))
      this.notices = await images.checkPaths(paths.flatMap((name) => config.paths[name] ?? []))
    const hasNvidiaGpus = Boolean(devices.environmentOf(executionIdOf(record))['CUDA_VISIBLE_DEVICES'])
    const request = { image, alwaysPulls: extra?.['pull'] === true, hasNvidiaGpus }
    const resolved = await images.fetch(request, this.init.onPull, signal)
    const own = record.work && commandOf(record.work)?.image_build
    const used = own && (await images.findBuild(image, resolved.engine))
    if (own && used) this.notices += formatOtherBuildWarning(image, own, used, images.node)
    if (usesImageDefaults(record.resources)) {
      this.notices += await images.checkUser(resolved, isGuest?.(record.submitter) === true, signal)
      this.notices += formatSetupOrderWarning(
        record.work && commandOf(record.work)?.files?.setup?.run,
        resolved,
      )
    }
    return resolved
  }

  /**
   * Refreshes the login shell's `PATH`, then launches. Guests skip the refresh: they have their own `PATH`, and must not trigger the
   * owner's login profile.
   */
  private refreshPath(record: OfferRecord): void {
    const { loginPath, isGuest } = this.init.context
    const command = record.work && commandOf(record.work)
    const needsPath = command !== undefined && command.env['PATH'] === undefined
    const refreshed =
      needsPath && !isGuest?.(record.submitter) ? loginPath?.refresh(command.argv[0]) : undefined
    if (refreshed === undefined) return this.launchInTurn(record)
    const fetching = new AbortController()
    this.fetching = fetching
    void refreshed.then(() => {
      if (fetching.signal.aborted) return
      this.fetching = undefined
      this.launchInTurn(record)
    })
  }

  private failedToStart(error: CodedError): void {
    this.notStarted(
      'spawn-failed',
      formatOutcomeError(error.toShape()),
      error.code.startsWith('container.') ? error.code : undefined,
    )
  }

  /** Launches at once, except for a rank of a group, which waits for the other ranks. */
  private launchInTurn(record: OfferRecord): void {
    if (this.seat === undefined) return this.launch(record)
    this.seat.hold(() => {
      const { context, leases, watch } = this.init
      const lost = watch.mayRenew ? leases?.tick(context.clock.now()) : 'quarantined'
      if (lost === undefined) this.launch(record)
      else this.notStarted(lost, 'it lost its lease while it waited for the other machines')
    })
  }

  private leaveSeat(isCompleted: boolean): void {
    if (this.seat !== undefined) this.init.context.groups?.leave(this.seat, isCompleted)
  }

  /** Reattaches to a command that kept running while the node process restarted. */
  resume(
    record: OfferRecord,
    { deadline, endedAt }: SurvivingCommandState,
    { startedAt, copy, notices }: ReattachState,
  ): void {
    const { context, input, output, leases, stop } = this.init
    const work = present(record.work, 'the work of a survivor')
    const command = present(commandOf(work), 'a command')
    if (copy !== undefined) context.files().resume?.(record, copy)
    if (isGroupRankWork(work)) {
      this.seat = present(context.groups, 'the groups of a worker').take(record, stop)
      this.seat.variables = {}
    }
    const around =
      command.inside === undefined ? undefined : context.taskAround(command.inside, record.submitter)
    try {
      this.prestart(record, around ?? record)
    } catch (err) {
      this.init.logger.warn({ err }, 'a feature could not take over a running task')
    }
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
    this.cleanUpAfterEnd()
    execution.extend(leases?.deadline ?? deadline)
    if (record.stopCause !== undefined) this.cutGraceIfUrgent(record.stopCause)
    if (record.stopCause !== undefined) this.end(record.stopCause)
    else if (ranMs >= (timeoutMsOf(work) ?? Number.POSITIVE_INFINITY)) stop('timeout')
    else if (startedAt + ranMs >= (record.deadlineAt ?? Number.POSITIVE_INFINITY)) stop('deadline')
    else if (command.inside !== undefined && around === undefined) stop('task-ended')
  }

  /** Detaches from the command, so that the next node process can reattach after a restart. @returns false if the command cannot survive one. */
  suspend(): boolean {
    this.isSuspended =
      this.execution !== undefined && this.init.context.survivors?.detach(this.execution.executionId) === true
    if (!this.isSuspended) return false
    this.cancelTimeout?.()
    this.seat?.close()
    return true
  }

  private launch(record: OfferRecord): void {
    try {
      this.follow(this.start(record), record)
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      this.failedToStart(thrown)
    }
    this.cleanUpAfterEnd()
  }

  private cleanUpAfterEnd(): void {
    void Promise.resolve(this.execution?.ended).then(() => this.cleanUp())
  }

  private cleanUp(): void {
    this.cleanUps.push(...this.prepared.splice(0).flatMap(({ cleanUp }) => cleanUp?.() ?? []))
  }

  private reportAfterCleanUp(outcome: Outcome): void {
    this.cleanUp()
    if (this.cleanUps.length === 0) this.init.onEnded(outcome)
    else this.reported = Promise.all(this.cleanUps).then(() => this.init.onEnded(outcome))
  }

  /** Saves the files that the command had produced before this node stopped. */
  async recoverFiles(isTerminated: boolean): Promise<Outcome['files']> {
    return await this.files?.recover(isTerminated)
  }

  /** Puts off the handling of the command's end. @returns false for a rank with nothing to save, whose group must hear of its end at once. */
  holdEnd(until: Promise<void>): boolean {
    if (this.seat !== undefined && this.init.graceMs === undefined) return false
    this.endHeld = until.then(() => this.warning)
    return true
  }

  extend(deadline: ExecutionDeadline): void {
    if (!this.isGraceCut) this.execution?.extend(deadline)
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
    this.files?.stop(reason)
    this.execution?.end(reason)
    const { fetching } = this
    this.fetching = undefined
    fetching?.abort()
    if (this.seat?.close() === true || fetching !== undefined)
      this.notStarted('cancelled', 'it was ended before its start')
  }

  /** Writes one warning to the task's stderr. Does nothing while output is blocked on the submitter, so the caller must retry. */
  warnOnce(line: string, afterMs: number): void {
    const { warnable, lastErrorByte } = this
    const { context, output } = this.init
    if (warnable === undefined || this.piecesUnderWay > 0 || context.clock.now() - warnable.since < afterMs)
      return
    this.warnable = undefined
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

  /** Interrupts the command. A group rank also stops watching the other ranks, so that their exit does not kill it while it saves its work. */
  interrupt(): void {
    if (this.execution?.interrupt === undefined) return this.end('cancelled')
    this.files?.stop('cancelled')
    this.execution.interrupt()
    this.seat?.close()
  }

  /** @throws CodedError `node.stopping`, `limit.exceeded` */
  private start(record: OfferRecord): Execution {
    const { context, logger, leases } = this.init
    const around = this.around(record)
    const work = present(record.work, 'the work of what starts')
    const reader: OutputReader = (stream, chunk) => this.passOn(stream, chunk)
    const call = functionCallOf(work)
    logger.debug({ function: call?.name, command: commandOf(work)?.argv[0] }, 'execution starts')
    if (call !== undefined)
      return context.functions.run(
        buildFunctionSpec(record, call, leases?.deadline, this.devicesOf(record, {})),
        reader,
      )
    const asked = present(commandOf(work), 'a command')
    const spec = this.specOf(record, around, asked)
    const meant = expandNamedPaths(asked, (around ?? record).resources?.paths, context.config.paths)
    this.notices += formatEnvOverrideNotices(meant.env, spec.env)
    this.gpuSymptom = chooseGpuSymptom(record, spec.env)
    const survival = this.survivalTerms(record, timeoutMsOf(work))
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
    timeoutMs = Number.POSITIVE_INFINITY,
  ): RestartSurvivalOptions | undefined {
    const { context, output, isDetached } = this.init
    if (!isDetached || context.survivors === undefined) return undefined
    const startedAt = context.clock.now()
    const endAt = Math.min(startedAt + timeoutMs, record.deadlineAt ?? Number.POSITIVE_INFINITY)
    const state = encodeReattachState({
      record,
      startedAt,
      gpus: context.devices.uuidsOf?.(executionIdOf(record)) ?? [],
      copy: this.files && context.files().copyOf?.(record),
      notices: (this.files?.notices ?? '') + this.notices,
    })
    return {
      state,
      endAt: Number.isFinite(endAt) ? bootMs(endAt) : undefined,
      overlapBytes: output.replayOverlapBytes ?? 0,
    }
  }

  private prestart(record: OfferRecord, { resources = {} }: OfferRecord): void {
    const task = { execution: executionIdOf(record), submitter: record.submitter, resources }
    for (const prestart of this.init.context.prestartHooks?.() ?? []) this.prepared.push(prestart(task))
  }

  private specOf(record: OfferRecord, around: OfferRecord | undefined, asked: Command): ExecutionSpec {
    const { context, leases, input } = this.init
    const { image } = this
    const owner = around ?? record
    // The image id is passed so that the folder's setup runs again when the image changes.
    const env =
      image === undefined ? asked.env : { ...image.nonShellEnv, ...asked.env, POPULI_IMAGE_ID: image.id }
    const argv = image === undefined ? asked.argv : applyImageEntrypoint(asked.argv, record.resources, image)
    const inFolder = context.files().inFolder(record, around, { ...asked, argv, env })
    const { cwd } = runsImageDefaultCommand(asked, record.resources) ? asked : inFolder
    if (cwd !== inFolder.cwd)
      this.notices += `populi: without a command, the image starts in its own working folder; only files in ${inFolder.cwd} are downloaded\n`
    const command = expandNamedPaths(
      within(around, { ...inFolder, cwd, env: { ...this.seat?.variables, ...inFolder.env } }),
      owner.resources?.paths,
      context.config.paths,
    )
    this.prestart(record, owner)
    const devices = this.devicesOf(owner, command.env)
    const given = Object.assign({}, ...this.prepared.map((one) => one.env), devices)
    const own = [
      ...context.files().foldersOf(owner),
      ...this.prepared.flatMap(({ folders = [] }) => folders.map((path) => ({ path }))),
    ]
    const named = (owner.resources?.paths ?? []).map((name) => ({
      path: present(context.config.paths[name], 'a named path'),
      isNamedPath: true,
      mounts: listPathMounts(owner, name),
    }))
    return {
      ...buildCommandSpec(record, command, leases?.deadline, given, input),
      folders: [...own.map((one) => ({ ...one, isNamedPath: false })), ...named],
      container: buildContainerSpec(
        record,
        around,
        image,
        context.devices.environmentOf(executionIdOf(owner)),
        context.devices.deviceFilesOf?.(executionIdOf(owner)),
        context.isGuest?.(record.submitter),
      ),
    }
  }

  /** Returns the environment variables that select the task's GPUs. A container gets indices, because older vLLM and DeepSpeed fail on UUIDs. */
  private devicesOf(record: OfferRecord, env: Command['env']): Readonly<Record<string, string>> {
    const { devices, config, images } = this.init.context
    const execution = executionIdOf(record)
    const byBus = { CUDA_DEVICE_ORDER: 'PCI_BUS_ID' }
    if (record.resources?.image === undefined)
      return devices.environmentOf(execution, {
        ...(config.gpuIndices && byBus),
        ...config.commandsEnv,
        ...env,
      })
    const given = renumberRocmDevices(devices.environmentOf(execution))
    const uuids = given['CUDA_VISIBLE_DEVICES']
    if (!uuids?.startsWith('GPU-')) return given
    return images?.showsAllGpus()
      ? {
          ...devices.environmentOf(execution, byBus),
          NVIDIA_VISIBLE_DEVICES: 'all',
        }
      : { ...given, CUDA_VISIBLE_DEVICES: [...uuids.split(',').keys()].join() }
  }

  /** Returns the running task that this command is to run inside, if any. @throws CodedError `task.ended` */
  private around({ work, submitter }: OfferRecord): OfferRecord | undefined {
    const inside = work && commandOf(work)?.inside
    if (inside === undefined) return undefined
    const around = this.init.context.taskAround(inside, submitter)
    if (around === undefined) throw new CodedError('task.ended', { taskId: inside.replace(/-.*/, '') })
    return around
  }

  private follow(execution: Execution, record: OfferRecord, ranMs = 0): void {
    const { work, resources } = record
    this.gpuNames = this.init.context.devices.namesOf?.(executionIdOf(record))
    this.execution = execution
    const notices = (this.files?.notices ?? '') + this.notices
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
      if (pending === undefined) this.onEnded(end, resources)
      else void pending.then(() => this.onEnded(end, resources))
    })
    const timeoutMs = work && timeoutMsOf(work)
    if (timeoutMs === undefined) return
    this.cancelTimeout = this.init.context.scheduler.after(Math.max(0, timeoutMs - ranMs), () =>
      this.init.stop('timeout'),
    )
  }

  private async startWith(notices: string, pid: number): Promise<void> {
    await this.init.onStarted(pid)
    await this.init.output.notify(new TextEncoder().encode(notices))
  }

  private notStarted(cause: Outcome['cause'], error: string, errorCode?: string): void {
    this.leaveSeat(false)
    const outcome = { cause, quiet: true, outputBytes: 0, error, errorCode }
    if (this.files === undefined) this.init.onEnded(outcome)
    else this.files.leave(outcome, this.init.onEnded)
  }

  private async passOn(stream: 'stdout' | 'stderr', chunk: Uint8Array): Promise<void> {
    if (stream === 'stderr') this.lastErrorByte = chunk.at(-1) ?? this.lastErrorByte
    if (stream === 'stderr' && this.gpuSymptom) this.advice ??= findGpuAdvice(this.gpuSymptom, chunk)
    this.piecesUnderWay += 1
    try {
      // The submitter must receive the start notification before any output.
      await this.started
      await this.init.output.take(stream, chunk)
    } finally {
      this.piecesUnderWay -= 1
    }
  }

  private onEnded(end: ExecutionEnd, resources: OfferRecord['resources']): void {
    if (this.isSuspended) return
    this.cancelTimeout?.()
    const { logger, output, leases, watch } = this.init
    const { cause, exitCode, quiet } = end
    if (exitCode === EXIT_NOT_FOUND) this.init.context.loginPath?.markStale()
    this.leaveSeat(cause === 'exited' && exitCode === 0)
    if (quiet) logger.debug({ cause, exitCode }, 'execution ended')
    else
      logger.warn(
        { cause, exitCode, quiet },
        'the command has ended, but its lease is kept until it expires, because some of its processes may still run',
      )
    const inputBytes = this.init.input?.readBytes || undefined
    const outcome = {
      ...buildAttemptOutcome(end, output.totalBytes, resources),
      ...(this.isWindowClosed &&
        cause === 'killed-on-order' && { isCancelledHere: true as const, error: 'its window was closed' }),
      inputBytes,
      ...(this.gpuNames?.length && { gpus: this.gpuNames }),
      sleptMs: this.init.context.sleptMs(),
      ...(this.advice && (this.advice === 'gpu_hidden' || exitCode !== 0) && { advice: this.advice }),
    }
    // The guardian may notice an expiry first and reports it only as `lease-lost`. Work out which lease ended, and why.
    const lost = leases?.first === 'submitter-lost' ? 'submitter-lost' : watch.leaseLost
    const told: Outcome = outcome.cause === 'lease-lost' ? { ...outcome, cause: lost } : outcome
    if (this.files === undefined) this.reportAfterCleanUp(told)
    else this.files.collect(told, (collected) => this.reportAfterCleanUp(collected), end)
  }
}

/** Applies the enclosing task's working directory and environment as the command's defaults. */
function within(around: OfferRecord | undefined, command: Command): Command {
  const other = around?.work && commandOf(around.work)
  if (other === undefined) return command
  const { cwd, at_home } = command.cwd === undefined ? other : command
  return { ...command, cwd, at_home, env: { ...other.env, ...command.env } }
}

/**
 * Replaces each `@NAME` that the task requested with this machine's path. Any other `@` is left unchanged.
 * @throws CodedError `path.missing` when a name was removed after the task was placed.
 */
export function expandNamedPaths(
  command: Command,
  asked: readonly string[] | undefined,
  here: Readonly<Record<string, string>>,
): Command {
  if (asked === undefined) return command
  const paths = new Map(Object.entries(here).filter(([name]) => asked.includes(name)))
  const missing = asked.find((name) => !paths.has(name))
  if (missing !== undefined) throw new CodedError('path.missing', { node: 'the machine', name: missing })
  const placed = (word: string): string => expandNamedPath(word, paths)
  const [program, ...rest] = command.argv
  return {
    ...command,
    argv: [placed(program), ...rest.map(placed)],
    cwd: command.cwd && placed(command.cwd),
    env: Object.fromEntries([
      ...Object.entries(command.env).map(([name, value]) => [name, placed(value)]),
      ...Array.from(paths, ([name, path]) => [pathVariableName(name), path]),
    ]),
  }
}
