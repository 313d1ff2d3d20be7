/**
 * One task at the node that it was submitted to, from the submission to the final result. It carries out what the pure core
 * (`task/submitted-task.ts`) decides. The core handles each event when it arrives. The effects follow in order, after the record is
 * on disk. Effects that need no disk (placement and lease requests) begin at once, so that the first write and the grant of the
 * lease take place at the same time.
 */

import {
  CodedError,
  encodeOutputGapNotice,
  fromWarnings,
  type LeaseId,
  LIMITS,
  type Logger,
  type NodeId,
  type Notice,
  type PeerId,
  type ScopeKey,
  type TaskId,
  toCodedError,
  toWarnings,
} from '../../base/index.ts'
import type { ImagePullProgress, SecretValues } from '../../task/index.ts'
import {
  type Attempt,
  addInterruptedMember,
  addMemberDownload,
  arrayMemberPosition,
  buildAttemptIdFields,
  type Command,
  commandOf,
  copyAttemptIdFields,
  type DownloadState,
  encodeTaskRows,
  hasSecrets,
  hasTerminal,
  isFinal,
  isGroupRankWork,
  isInteractive,
  NO_FILE_PROGRESS,
  type OrderedEffect,
  parseTraceId,
  readAttemptName,
  type StepProgress,
  type SubmittedTask,
  type SubmitterEffect,
  type SubmitterEvent,
  secretsToMask,
  type TaskHistoryEntry,
  type TaskMessage,
  type TaskRecord,
  withSecretValues,
} from '../../task/index.ts'
import type { FileTransferProgress, WindowSize } from '../control/views/task-view.ts'
import type { StopTimer } from '../transport/ports.ts'
import type { SecretRestorer } from '../worker/secret-placeholders.ts'
import { addExportedValues, openExported } from './exported-variables.ts'
import { EarlierAttemptOutput, type ReadableLog } from './late-output.ts'
import type { NewTask } from './new-task.ts'
import {
  connectToWorker,
  maySendTaskMessage,
  PEER_CONNECT_GRACE_MS,
  type RescannedFolder,
  type SubmitterContext,
  scheduleSpanOverEvent,
} from './submitter-context.ts'
import { TaskInput } from './task-input.ts'
import { TaskLease } from './task-lease.ts'
import { TaskOutput, type TaskOutputChunk } from './task-output.ts'
import { type RunEventListener, TaskReader } from './task-reader.ts'
import { secretsOfTask } from './task-secrets.ts'
import { buildTaskView } from './task-views.ts'

/** Who waits for the results of a task: whoever waits for its end, its retry, its array, or a task that names it in `--after`. */
export type ResultWaiter =
  | { readonly type: 'end' | 'retry' }
  | { readonly type: 'array' | 'dependent'; readonly submission: Submission }

/** The hook through which a feature gets the result files of tasks that have a folder. */
export interface TaskResults {
  /** Resolves when the files that `waiter` needs have arrived, or are not worth waiting for. Each task's end is reported by such a call. */
  wait(submission: Submission, waiter: ResultWaiter): Promise<void>
  /** Called when the state given to `recordDownload` is on disk. */
  onRecorded(record: TaskRecord, attempt?: number): void
}

/** The snapshots of the folders of submitted tasks. */
export interface TaskSnapshots {
  /** Rescans the folder of a task that is not running, so that its current content is uploaded. @throws CodedError */
  rescan(record: TaskRecord): Promise<RescannedFolder>
  /** Lets a waiting task have the results of a task in its `--after`. @returns why it cannot have them. */
  addDependency(later: Submission, earlier: Submission): Promise<string | CodedError | undefined>
  /** Called when the task has ended. */
  release(record: TaskRecord): void
}

/** The submitter's tasks. */
export interface SubmissionTable {
  get(id: TaskId): Submission | undefined
  membersOf(id: TaskId): readonly Submission[]
  submitWork(task: NewTask): Submission
}

/** The parts of the node that a submission uses, and a callback to its submitter. */
export interface SubmissionContext extends SubmitterContext {
  /** Called when the task has its final result. */
  readonly ended: (submission: Submission) => void
  readonly tasks: SubmissionTable
  readonly folders: () => TaskSnapshots | undefined
  readonly results: () => TaskResults | undefined
}

/** Whether the journal write can be skipped. An array recreates never-offered members after a restart, but one that follows edits would lose its snapshot. */
const canBeMadeAgain = ({ partOf, work, attempts, folder, state }: TaskRecord): boolean =>
  partOf !== undefined &&
  attempts === 0 &&
  folder?.followsChanges !== true &&
  !isGroupRankWork(work) &&
  !isFinal(state)

export class Submission {
  readonly task: SubmittedTask
  readonly output: TaskOutput
  readonly lateOutput: EarlierAttemptOutput
  /** Standard input for the command; `undefined` when it reads from `/dev/null`. */
  readonly input: TaskInput | undefined
  /** Whether standard input comes from the user's terminal. */
  private readonly isTyped: boolean
  /** Resolves when the task is on disk. From then on it is certain to get a result. */
  readonly accepted: Promise<void>
  /** Resolves when the final result and all output are on disk. */
  readonly ended: Promise<void>
  /** Resolves after `ended`, once the result download is over and the client has received the result. */
  readonly done: Promise<void>
  private readonly context: SubmissionContext
  private readonly logger: Logger
  private readonly lease: TaskLease
  private readonly reader: TaskReader
  /** Events that arrived while another one was being handled. */
  private readonly events: SubmitterEvent[] = []
  private isHandling = false
  /** Effects queued in order behind a pending journal write. */
  private readonly waiting: OrderedEffect[] = []
  private isWriting = false
  private writing: Promise<void> | undefined
  private isProceeding = false
  private settled = false
  private stopUnseen: StopTimer | undefined
  private nextUpdate: PromiseWithResolvers<void> | undefined
  private readonly acceptedNow = Promise.withResolvers<void>()
  private readonly endedNow = Promise.withResolvers<void>()

  /** @param reader receives the task's events and applies backpressure to its output. Without one, only the disk limits the output rate. */
  constructor(context: SubmissionContext, task: SubmittedTask, reader?: RunEventListener) {
    this.context = context
    this.task = task
    const { taskId, traceparent } = task.record
    this.logger = context.logger.child({ task: taskId, traceId: parseTraceId(traceparent) })
    this.reader = new TaskReader(reader, this.logger)
    this.lease = new TaskLease({
      context,
      record: () => task.record,
      // A terminal task gets the maximum lease TTL, so it survives almost an hour without a leader, for instance while the only voter sleeps.
      ttlMs: isInteractive(task.record.work) ? LIMITS.leaseTtlMsMax : context.config.leaseTtlMs,
      logger: this.logger,
      tell: (event) => this.handle(event),
    })
    this.output = new TaskOutput({
      logs: context.outputs,
      key: taskId,
      grown: () => this.tellFollowers(),
    })
    this.lateOutput = new EarlierAttemptOutput(context.outputs, taskId)
    const command = commandOf(task.record.work)
    this.isTyped = command?.terminal?.streams.includes('stdin') === true
    this.input = command?.input === true ? new TaskInput(this.isTyped, task.record.inputRead) : undefined
    this.accepted = this.acceptedNow.promise
    this.ended = this.endedNow.promise
    this.done = this.ended.then(() => this.awaitResults()).then(() => this.reader.settled)
    if (this.isEnded) this.settle()
  }

  get isEnded(): boolean {
    return isFinal(this.task.record.state)
  }

  get scopeKey(): ScopeKey {
    return `task:${this.task.taskId}` as ScopeKey
  }

  /** The final result is on disk, and no more output will follow. */
  get isSettled(): boolean {
    return this.settled
  }

  /** The last record written to the journal since the node started. */
  onDisk: TaskRecord | undefined
  /** Set if the reader gets standard output unchanged. Array members and ranks use their parent's. */
  restorer: SecretRestorer | undefined
  /** The progress of the file upload or download. */
  moved: FileTransferProgress | undefined
  /** The latest progress of the image pull. Cleared when the task's state changes. */
  pull: (ImagePullProgress & { readonly node?: NodeId }) | undefined

  /** Resolves when the task has ended and its result download has finished, failed or been skipped. */
  async awaitResults(): Promise<void> {
    await this.ended
    await this.awaitResultsFor({ type: 'end' })
  }

  awaitResultsFor(waiter: ResultWaiter): Promise<void> | undefined {
    return this.task.record.folder && this.context.results()?.wait(this, waiter)
  }

  /** @param progress `undefined` when the preparation is over. */
  showPreparation(node: NodeId, progress: StepProgress | undefined): void {
    if (this.task.record.state !== 'queued') return
    const { pull, waits: _, missingPath: __, ...files }: StepProgress = progress ?? NO_FILE_PROGRESS
    // An empty line announces the pull.
    if (pull && this.pull === undefined) void this.reader.say({ type: 'pull', ...pull, line: '', node })
    if (pull?.line) void this.reader.say({ type: 'pull', ...pull, node })
    this.pull = pull && { ...pull, node }
    if (files.bytesTotal > 0) this.showTransfer({ way: 'out', ...files, node })
    else if (this.moved?.node === node)
      this.showTransfer({ ...this.moved, files: this.moved.filesTotal, bytes: this.moved.bytesTotal })
  }

  addFolderNotices(more: readonly Notice[]): void {
    const known = fromWarnings(this.task.record.folder)
    const all = [...new Map([...known, ...more].map((one) => [one.text, one])).values()].slice(
      0,
      LIMITS.folderWarningsMax,
    )
    if (all.length > known.length) this.handle({ type: 'folder-updated', change: toWarnings(all) })
  }

  /** Records a result download. Also updates the parent array for late downloads and earlier attempts, which `member-ended` does not report. */
  recordDownload(state: DownloadState, attempt?: number): void {
    const home = { ...state, atUnixMs: this.context.clock.wall() }
    const { partOf, folder, taskId, attempt: newest, earlier } = this.task.record
    const whole = partOf && this.context.tasks.get(partOf)
    const { array, folder: all } = whole?.task.record ?? {}
    const node = (earlier?.find(({ number }) => number === attempt) ?? newest)?.nodeId
    const position = partOf ? arrayMemberPosition(partOf, taskId) : 0
    // After a restart, the array may not yet know that it has made this member.
    const isCounted = array && position < array.next && !array.open.includes(position)
    if (array && all && node && (attempt !== undefined || isCounted))
      whole?.handle({
        type: 'folder-updated',
        change: addMemberDownload(all, node, home, attempt === undefined ? folder?.home : undefined),
      })
    this.handle({ type: 'files-home', home, attempt })
  }

  /** Rescans the folder, so that its current content is uploaded. @throws CodedError */
  async rescan(): Promise<void> {
    const change = (await this.context.folders()?.rescan(this.task.record)) ?? {}
    this.handle({ type: 'folder-updated', change })
  }

  /** Resolves when the task has changed or its log has grown. */
  nextChange(): Promise<void> {
    this.nextUpdate ??= Promise.withResolvers()
    return this.nextUpdate.promise
  }

  /** The output of the task, or of one of its earlier attempts. @throws CodedError `task.no_such_attempt` */
  async log(attempt: number | undefined): Promise<ReadableLog> {
    // A task reads as ended before its last output is stored, and a reader who has seen the end expects all of it.
    if (this.isEnded) await this.ended
    const main = await this.output.open()
    if (attempt === undefined) return main
    const earlier = this.task.record.earlier?.find(({ number }) => number === attempt)
    if (earlier !== undefined) return await this.lateOutput.whole(earlier, main)
    throw new CodedError('task.no_such_attempt', { taskId: this.task.taskId, attempt })
  }

  /** Resolves when all journal writes requested so far are on disk. */
  async written(): Promise<void> {
    while (this.isWriting && !this.context.isStopped()) await this.writing
  }

  handle(event: SubmitterEvent): void {
    // Check the secrets again on placement, because a stored secret may have been removed while the task waited.
    this.events.push(event.type === 'placed' ? (this.missingSecret() ?? event) : event)
    if (this.isHandling || this.context.isStopped()) return
    this.isHandling = true
    const before = this.task.record
    try {
      for (let next = this.events.shift(); next !== undefined; next = this.events.shift()) {
        const { clock, sleptMs } = this.context
        const now = { wall: clock.wall(), boot: clock.now(), sleptMs: sleptMs() }
        for (const effect of this.task.handle(next, now)) this.begin(effect)
      }
    } catch (thrown) {
      this.context.fatal(toCodedError(thrown))
    } finally {
      this.isHandling = false
    }
    this.reportFilesToArray(before)
  }

  /** The files of an interrupted member can be reported and fetched long after `member-ended`. */
  private reportFilesToArray(before: TaskRecord): void {
    const { record } = this.task
    if (record.partOf === undefined || record.folder === undefined || !this.isEnded) return
    const whole = this.context.tasks.get(record.partOf)
    const { array, folder } = whole?.task.record ?? {}
    const change = array && folder && addInterruptedMember(folder, before, record)
    if (change) whole?.handle({ type: 'folder-updated', change })
  }

  /** Forwards the user's keystrokes to the command's terminal until the task ends. */
  async type(pieces: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.isTyped) return await this.input?.take(pieces)
    for await (const keys of pieces) this.sendTerminalMessage({ type: 'remote_task_keys', keys })
  }

  resize({ columns, rows }: WindowSize): void {
    this.sendTerminalMessage({ type: 'remote_task_window', columns, rows })
    if (!this.reader.isAttached && !this.isEnded) this.endUnseen()
  }

  private sendTerminalMessage(
    message:
      | { type: 'remote_task_keys'; keys: Uint8Array }
      | ({ type: 'remote_task_window'; is_closed?: true } & WindowSize),
  ): void {
    const { idempotencyKey, attempt } = this.task.record
    if (attempt === undefined || this.isEnded) return
    this.context.link.send(attempt.peer, { ...message, ...buildAttemptIdFields(idempotencyKey, attempt) })
  }

  /** Starts or restarts the timeout that cancels a terminal task with no client attached. */
  endUnseen(): void {
    this.stopUnseen?.()
    const end = (): void => {
      if (!this.reader.isAttached) this.cancel()
    }
    this.stopUnseen = this.context.scheduler.after(LIMITS.terminalUnseenMsMax, end)
  }

  /** Appends a rank's output to this group task. Resolves when the log and the reader have it. */
  print(stream: 'stdout' | 'stderr', chunk: Uint8Array): Promise<void> {
    return new Promise((resolve) => this.passOn({ stream, chunk }, resolve))
  }

  /** @param by the machine from which a user cancels, unless the task was typed there. */
  cancel(by?: NodeId): void {
    this.handle({ type: 'cancel-requested', by })
  }

  interrupt(by?: NodeId): void {
    this.handle({ type: 'interrupt-requested', by })
  }

  /** Detaches the client that reads the output. The task keeps running without waiting for that client. */
  leave(): void {
    this.reader.leave()
    this.restorer = undefined
    if (hasTerminal(this.task.record.work)) this.endUnseen()
  }

  /** Cancels the task because its reader has disconnected. An interrupted command keeps its grace period to save its work. */
  abandon(): void {
    this.leave()
    const { work, state, isInterrupted } = this.task.record
    // Only the worker knows whether something runs in a terminal.
    if (hasTerminal(work) && state === 'running')
      this.sendTerminalMessage({ type: 'remote_task_window', columns: 0, rows: 0, is_closed: true })
    else if (isInterrupted !== true) this.cancel()
  }

  /** Called when a lease of this task ends. A lease request that was waiting for that is retried at once. */
  leaseEnded(leaseId: LeaseId, how: 'released' | 'expired' | 'forced'): void {
    if (how === 'forced') this.handle({ type: 'lease-revoked', leaseId, isForced: true })
    if (how !== 'released') this.handle({ type: 'lease-expired', leaseId })
    this.lease.wake()
  }

  private begin(effect: SubmitterEffect): void {
    switch (effect.type) {
      case 'place':
        return this.place(effect)
      case 'request-lease':
        return this.lease.ask(effect.holder, effect.again)
      case 'take-back-lease':
        return this.lease.takeBack(effect.leaseId)
      case 'wake-at':
        return scheduleSpanOverEvent(this.context, effect.at, (event) => this.handle(event))
      case 'reach':
        return connectToWorker(this.context, effect.peer, (event) => this.handle(event))
      case 'pulling':
        this.pull = effect.pull
        return void this.reader.say({ type: 'pull', ...effect.pull })
      case 'files-going':
        return this.showTransfer({ way: 'out', ...effect.progress })
      case 'journal':
      case 'send':
      case 'output':
      case 'late-output':
      case 'output-missing':
      case 'give-input':
      case 'input-read':
      case 'changed':
      case 'history-added':
      case 'files-recorded':
      case 'cancelling':
      case 'ended':
        this.waiting.push(effect)
        this.proceed()
    }
  }

  /**
   * Carries out effects in order, up to the next write. If an effect triggers an event synchronously, such as an offer that cannot be
   * sent, the new effects are queued behind the existing ones.
   */
  private proceed(): void {
    if (this.isProceeding) return
    this.isProceeding = true
    try {
      while (!this.isWriting && !this.context.isStopped()) {
        const next = this.waiting.shift()
        if (next === undefined) return
        this.carryOut(next)
      }
    } finally {
      this.isProceeding = false
    }
  }

  private carryOut(effect: OrderedEffect): void {
    switch (effect.type) {
      case 'journal':
        if (canBeMadeAgain(effect.record)) return
        this.writing = this.write(this.coalesceWrites(effect.record)).catch((thrown: unknown) => {
          this.context.fatal(toCodedError(thrown))
          // Never resolves, so that nothing is written after a failed write.
          return new Promise<void>(() => undefined)
        })
        return
      case 'send':
        return this.send(effect.to, effect.message)
      case 'output':
        return this.passOn(effect, () => {
          const { acknowledgement: ack } = effect
          if (ack !== undefined) this.context.link.send(ack.to, ack.message)
        })
      case 'late-output':
        return this.takeLate(effect)
      case 'output-missing':
        void this.reader.say({ type: 'output', stream: 'stderr', chunk: encodeOutputGapNotice(effect.bytes) })
        return this.output.skip(effect.bytes)
      case 'give-input':
        return this.giveInput(effect.to)
      case 'input-read':
        if (this.input?.isPeekedAt) void this.reader.say({ type: 'input', readBytes: effect.bytes })
        return this.input?.read(effect.bytes)
      case 'changed':
        this.pull = undefined
        if (effect.change.state === 'offered' && !this.task.record.attached) this.context.binder.watch()
        this.logChange(effect.change)
        return this.tell(effect.change)
      case 'history-added':
        return this.tell(effect.change)
      case 'files-recorded':
        return this.context.results()?.onRecorded(this.task.record, effect.attempt)
      case 'cancelling':
        return this.context.events.taskCancelling(this.task.record)
      case 'ended':
        return this.end()
    }
  }

  /**
   * Merges queued journal writes into one and returns the newest record. Does not merge past an effect that a restart could lose, except
   * for an array's output, which only has to precede the final record.
   */
  private coalesceWrites(record: TaskRecord): TaskRecord {
    let newest = record
    const { array } = record
    for (let at = 0, next = this.waiting[0]; next !== undefined; next = this.waiting[at]) {
      if (next.type === 'journal' && (array === undefined || !isFinal(next.record.state))) {
        newest = next.record
        this.waiting.splice(at, 1)
      } else if (
        next.type === 'changed' ||
        next.type === 'history-added' ||
        (array && next.type === 'output')
      )
        at += 1
      else break
    }
    return newest
  }

  /** Writes the record to the journal, then resumes the queued effects. Changes made meanwhile go into the next write. */
  private async write(record: TaskRecord): Promise<void> {
    this.isWriting = true
    // Persist the output first: once the final record is written, output is never requested from the worker again.
    if (isFinal(record.state)) await this.output.kept
    if (this.lateOutput.kept !== undefined) await this.lateOutput.kept
    if (this.context.isStopped()) return
    await this.context.journal.write(encodeTaskRows(record, this.onDisk === undefined))
    this.onDisk = record
    this.isWriting = false
    this.acceptedNow.resolve()
    this.proceed()
  }

  private place({ exclude, patient, short }: Extract<SubmitterEffect, { type: 'place' }>): void {
    const { folder, attempts } = this.task.record
    const poll = (): void =>
      this.handle(this.missingSecret() ?? this.context.queue.place(this.task.record, exclude, short))
    if (patient) this.context.scheduler.after(PEER_CONNECT_GRACE_MS, poll)
    // A failed rescan is ignored here, because the attempt then fails with an error about the folder.
    else if (folder?.followsChanges === true && attempts > 0) this.rescan().then(poll, poll)
    else poll()
  }

  private missingSecret(): SubmitterEvent | undefined {
    const error = [this.secretValues(), this.exportedValues()].find((one) => one instanceof CodedError)
    return error && { type: 'secret-missing', detail: `${error.message}; ${error.hint}` }
  }

  private exportedValues(): SecretValues | CodedError {
    const command = commandOf(this.task.record.work)
    return command?.exported ? openExported(this.context.secrets().cipher, command) : {}
  }

  /** Adds the exported variables to the command of an offer or a preparation. Without their values, the task is not placed. */
  withExported<Body extends object>(body: Body): Body {
    const values = this.exportedValues()
    return values instanceof CodedError || !('command' in body)
      ? body
      : { ...body, command: addExportedValues(body.command as Command, values) }
  }

  private secretValues(): SecretValues | CodedError | undefined {
    const { record } = this.task
    return hasSecrets(record.work) ? secretsOfTask(this.context.secrets(), record) : undefined
  }

  /** The masked secrets of the task around an `exec`, if this node has their values. */
  private inheritedSecrets(): ReturnType<typeof secretsToMask> {
    const inside = commandOf(this.task.record.work)?.inside
    const around =
      inside === undefined ? undefined : this.context.tasks.get(inside.replace(/-.*/, '') as TaskId)
    const values = around?.secretValues()
    return around === undefined || values instanceof CodedError
      ? []
      : secretsToMask(withSecretValues(around.task.record.work, values))
  }

  /** Adds the secret values to an offer. If they are missing, the worker refuses a new offer but still answers a repeated one. */
  private withSecrets(message: TaskMessage): TaskMessage {
    if (message.type !== 'remote_task_envelope') return message
    const secrets = this.secretValues()
    if (secrets instanceof CodedError) return message
    const { partOf, work } = this.task.record
    const owner = partOf === undefined ? this : this.context.tasks.get(partOf)
    const placeholders = owner?.restorer?.register(
      secretsToMask(withSecretValues(work, secrets)),
      this.inheritedSecrets(),
    )
    const payload = commandOf(work)?.exported
      ? JSON.stringify(this.withExported(JSON.parse(message.payload)))
      : message.payload
    return { ...message, payload, ...(secrets && { secrets }), ...(placeholders && { placeholders }) }
  }

  private send(to: PeerId, message: TaskMessage): void {
    const { link } = this.context
    if (message.type === 'remote_task_result_ack') return link.sendSoon(to, message)
    const lost = (): void => {
      if (message.type === 'remote_task_envelope')
        this.handle({ type: 'offer-unsent', ...readAttemptName(message) })
    }
    if (maySendTaskMessage(this.context, this.task.record, to, message))
      link.send(to, this.withSecrets(message), lost)
    else lost()
  }

  private passOn({ stream, chunk }: TaskOutputChunk, acknowledge: () => void): void {
    const read = chunk.length === 0 ? this.reader.settled : this.reader.say({ type: 'output', stream, chunk })
    // The log gets nothing of a connection, which is encrypted and may carry a whole backup.
    if (stream === 'stdout' && commandOf(this.task.record.work)?.connection)
      this.output.takeUnlogged(chunk.length, read, acknowledge)
    else this.output.take({ stream, chunk }, read, acknowledge)
  }

  private takeLate({ of, message }: Extract<OrderedEffect, { type: 'late-output' }>): void {
    const acknowledge = (bytes: number): void =>
      this.context.link.send(of.peer, {
        type: 'remote_task_output_ack',
        ...copyAttemptIdFields(message),
        bytes,
      })
    this.lateOutput
      .take(of, message)
      .then(acknowledge, (err: unknown) => this.logger.warn({ err }, 'late output could not be kept'))
  }

  private giveInput(to: Attempt): void {
    const { peer } = to
    const { link } = this.context
    const attempt = buildAttemptIdFields(this.task.record.idempotencyKey, to)
    this.input?.begin((piece) => link.send(peer, { type: 'remote_task_input', ...attempt, ...piece }))
  }

  /**
   * Ordinary changes are logged at debug level only, because the task's history and the event log have them all, and a
   * log line for each would cost a busy submitter a tenth of its time.
   */
  private logChange(change: TaskHistoryEntry): void {
    const isOrdinary = change.state !== 'failed' && change.state !== 'fallback'
    this.logger[isOrdinary ? 'debug' : 'info'](
      { state: change.state, on: change.node, leaseId: change.leaseId, reason: change.reason },
      'task',
    )
    this.context.events.taskChanged(this.task.record, change)
  }

  showTransfer(moved: FileTransferProgress): void {
    this.moved = moved
    void this.reader.say({ type: 'files', ...moved })
  }

  private tell(change: TaskHistoryEntry): void {
    const { taskId } = this.task
    const { state, atUnixMs, node, leaseId, reason, detail } = change
    void this.reader.say({ type: 'state', taskId, state, atUnixMs, node, leaseId, reason, detail })
    this.tellFollowers()
  }

  private end(): void {
    this.lease.end()
    this.input?.close()
    this.stopUnseen?.()
    const { attempt, outcome } = this.task.record
    // Release the lease here only if the worker holds it until the result is acknowledged. Otherwise the worker releases it (`worker-attempt.ts`).
    const isKept = outcome?.quiet === true && (outcome.cause !== 'cancelled' || outcome.isCancelledHere)
    if (isKept && attempt?.leaseId !== undefined) this.lease.giveBack(attempt.leaseId)
    const sayResult = (): void =>
      void this.reader.say({ type: 'result', task: buildTaskView(this.task.record) })
    const { record } = this.task
    if (record.folder === undefined) sayResult()
    else {
      void Promise.resolve(this.awaitResultsFor({ type: 'end' })).then(sayResult)
      this.context.folders()?.release(record)
    }
    if (hasSecrets(record.work)) this.context.secrets().release(record.taskId)
    this.restorer = undefined
    this.context.ended(this)
    // Wait for pending log writes, which may include a gap for missing output at the end.
    void Promise.resolve(this.output.kept).then(() => this.settle())
  }

  private settle(): void {
    this.settled = true
    this.acceptedNow.resolve()
    this.endedNow.resolve()
    this.tellFollowers()
  }

  private tellFollowers(): void {
    this.nextUpdate?.resolve()
    this.nextUpdate = undefined
  }
}
