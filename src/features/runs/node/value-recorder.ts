/**
 * Records the last values of each task soon after its end, and answers for them (ADR 0143). The journal keeps a task and its output
 * until its row is on disk, so a restart only repeats the work.
 */

import { join } from 'node:path'
import { CodedError, LIMITS, present, type TaskId, toCodedError } from '../../../base/index.ts'
import type { LogEvent } from '../../../node/control/index.ts'
import { type Host, openExported } from '../../../node/index.ts'
import { SerialQueue } from '../../../os/index.ts'
import {
  arrayMemberPosition,
  commandOf,
  deriveMemberTaskId,
  hasTerminal,
  outputEndOf,
  type TaskRecord,
} from '../../../task/index.ts'
import { anywhereFeature } from '../../anywhere/index.ts'
import { artifactsFeature } from '../../artifacts/index.ts'
import { mergeValues, type RunValues } from '../last-values.ts'
import { isSameName } from '../metric-names.ts'
import { isRecordedName } from '../metric-reader.ts'
import type { ValuesPage, ValuesRequest } from '../spec.ts'
import { isTableName, listTables } from '../task-metrics.ts'
import {
  abridgeRun,
  continuesEarlierAttempts,
  describeRun,
  type EarlierTables,
  listCountingArtifacts,
  NO_VALUES,
  OUTPUT_GONE,
  type PrintedValues,
  parseOutput,
  readPrintedValues,
  readWrittenValues,
} from './run-reader.ts'
import { type RecordedRun, ValueStore } from './value-store.ts'

type Submission = NonNullable<ReturnType<Host['node']['submitter']['get']>>

/** The tasks that end within this time share one write. */
const BATCH_MS = 1000
/** The end of a task can arrive before its last artifacts. */
const ARTIFACTS_IN_TRANSIT_MS = 60_000

function isRecorded({ work, array, model }: TaskRecord): boolean {
  const command = commandOf(work)
  return command !== undefined && !(array || model || command.connection || hasTerminal(work))
}

/** A ranking lists every member and every retry, also one without values. */
const isWorthStoring = ({ task, printed, written }: RecordedRun): boolean =>
  (task.partOf ?? task.retryOf) !== undefined ||
  [printed, written].some(({ usual, others }) => usual.length + others.length > 0)

export class ValueRecorder {
  private readonly host: Host
  private readonly store: ValueStore
  private readonly queue = new SerialQueue()
  private readonly pending = new Set<Submission>()
  /** The rows of the ended tasks in the journal, as they are in the store. */
  private readonly stored = new WeakMap<Submission, RecordedRun>()
  /** The tasks whose worker has no further artifacts. */
  private readonly delivered = new WeakSet<Submission>()
  /** The tasks whose rows are final, because they are leaving the journal. */
  private readonly leaving = new WeakSet<Submission>()
  private readonly earlier = new WeakMap<Submission, EarlierTables & { readonly attempts: number }>()
  private stopTimer: (() => void) | undefined
  private isStopped = false

  constructor(host: Host) {
    this.host = host
    this.store = new ValueStore({ ...host, path: join(host.dataDir, 'values.sqlite') })
  }

  recordSoon(id: TaskId): void {
    const submission = this.host.node.submitter.get(id)
    if (this.isStopped || !submission?.isEnded || !isRecorded(submission.task.record)) return
    this.pending.add(submission)
    this.stopTimer ??= this.host.scheduler.after(BATCH_MS, () => {
      this.stopTimer = undefined
      void this.record([...this.pending])
    })
  }

  /** Resolves when the rows are on disk, with the artifacts that have arrived since the end. */
  async recordFinally(records: readonly TaskRecord[]): Promise<void> {
    const { submitter } = this.host.node
    const submissions = records.filter(isRecorded).flatMap(({ taskId }) => submitter.get(taskId) ?? [])
    if (submissions.length === 0) return
    for (const submission of submissions) this.leaving.add(submission)
    await this.record(submissions)
    await this.store.sync()
  }

  /** Saves the values that a table of a later attempt is about to replace, and marks the row for which a table comes too late. */
  async expectArtifact(id: TaskId, name: string, worker: string): Promise<void> {
    if (!isTableName(name)) return
    const submission = this.host.node.submitter.get(id)
    if (submission === undefined || this.leaving.has(submission))
      return this.queue.run(async () => {
        const row = this.isStopped ? undefined : this.store.get(id)
        if (row?.task.node !== worker || row.lacksTable) return
        this.store.add([{ ...row, lacksTable: true }])
        await this.store.sync()
      })
    const { record } = submission.task
    const earlier = this.earlier.get(submission)
    const { attempts } = record
    if (attempts < 2 || earlier?.attempts === attempts || !continuesEarlierAttempts(record)) return
    const tables = listTables(await this.artifacts.listKept(id))
    const values = await readWrittenValues(tables, undefined, earlier)
    this.earlier.set(submission, { attempts, tables, values })
  }

  stop(): void {
    this.isStopped = true
    this.stopTimer?.()
    this.store.close()
  }

  /** Answers for one task, or with `from` for the members of an array from that position on. */
  async read(id: TaskId, request: ValuesRequest): Promise<ValuesPage> {
    const { submitter } = this.host.node
    const after = Number(id) + (request.from ?? 0)
    const last = after + LIMITS.recordedPageRunsMax
    const isOnPage = ({ task }: Submission): boolean =>
      Number(task.taskId) > after && Number(task.taskId) <= last
    const isArray = request.from !== undefined
    const current = isArray ? submitter.membersOf(id).filter(isOnPage) : [submitter.get(id) ?? []].flat()
    await this.fetchArtifacts(current)
    // This also waits for the rows of the tasks that have just left the journal.
    const fresh = await this.record(current.filter(({ task }) => isRecorded(task.record)))
    const old = isArray ? this.store.listMembers(id, after, last) : [this.store.get(id) ?? []].flat()
    const ids = new Set(current.map(({ task }) => task.taskId))
    const dropped = old.filter(({ task }) => !ids.has(task.taskId))
    for (const { task } of dropped) ids.add(task.taskId)
    const recovered = isArray ? await this.recordFromCopies(id, request.from ?? 0, ids) : []
    const runs = await this.completeRows(id, [...dropped, ...recovered].sort(compareIds), request)
    for (const submission of current) {
      const row = fresh.get(submission)
      const isEnough = row !== undefined && !mayLackName(row, request.by)
      const run = isEnough ? row : await this.readRun(submission, undefined, request.by)
      const isFromRow = row !== undefined && (isEnough || run.notice === OUTPUT_GONE)
      runs.push(isFromRow ? selectValues(row, request) : selectValues(run, request, true))
    }
    return { runs }
  }

  /** Records the members that have left the journal without a row, from the output that their array keeps. */
  private async recordFromCopies(
    id: TaskId,
    from: number,
    known: ReadonlySet<TaskId>,
  ): Promise<RecordedRun[]> {
    const { submitter } = this.host.node
    const { history } = present(this.host.use(anywhereFeature), 'the feature anywhere')
    const end = Math.min(submitter.get(id)?.task.record.array?.next ?? 0, from + LIMITS.recordedPageRunsMax)
    let readCopy: Awaited<ReturnType<typeof submitter.memberOutput.openCopies>> | undefined
    const rows: RecordedRun[] = []
    for (let position = from; position < end; position++) {
      const member = deriveMemberTaskId(id, position)
      const view = known.has(member) || this.store.get(member) ? undefined : history.get(member)
      // The copy does not tell where the last attempt begins.
      if (view === undefined || view.restarts !== undefined) continue
      readCopy ??= await submitter.memberOutput.openCopies(id)
      const read = readCopy.bind(undefined, position, 0)
      const { printed, lostBytes } = await parseOutput(read)
      const notice = 'its artifacts are no longer kept'
      if (!lostBytes) rows.push({ task: abridgeRun(view), printed, written: NO_VALUES, tables: '', notice })
    }
    if (!this.isStopped) this.store.add(rows)
    return rows
  }

  /** An array keeps the output of its members, in which a name may be that their rows do not hold. */
  private async completeRows(
    id: TaskId,
    rows: readonly RecordedRun[],
    request: ValuesRequest,
  ): Promise<RunValues[]> {
    const { submitter } = this.host.node
    const isNeeded = submitter.get(id) !== undefined && rows.some((row) => mayLackName(row, request.by))
    const readCopy = isNeeded ? await submitter.memberOutput.openCopies(id) : undefined
    const runs: RunValues[] = []
    for (const row of rows) {
      let isKept = false
      const read = async (report: (event: LogEvent) => Promise<void>): Promise<void> => {
        if (readCopy && mayLackName(row, request.by))
          isKept = await readCopy(arrayMemberPosition(id, row.task.taskId), row.outputFrom ?? 0, report)
      }
      const { printed, lostBytes } = readCopy ? await parseOutput(read, request.by) : row
      // After a new gap, the last value that is left may not be the last that was printed.
      const isWhole = isKept && (lostBytes ?? 0) <= (row.lostBytes ?? 0)
      runs.push(selectValues(isWhole ? { ...row, printed } : row, request, isWhole))
    }
    return runs
  }

  /** Never rejects. @returns the rows of those tasks that have ended. */
  private record(submissions: readonly Submission[]): Promise<ReadonlyMap<Submission, RecordedRun>> {
    for (const submission of submissions) if (submission.isEnded) this.pending.delete(submission)
    return this.queue.run(async () => {
      const rows = new Map<Submission, RecordedRun>()
      const changed: RecordedRun[] = []
      for (const submission of submissions) {
        if (this.isStopped || !submission.isEnded) continue
        const { record } = submission.task
        // Only a task that had ended before this process started can have a row that is not in memory.
        const known =
          this.stored.get(submission) ?? (submission.onDisk ? undefined : this.store.get(record.taskId))
        const row = await this.readRun(submission, known)
        rows.set(submission, row)
        if (row !== known && isWorthStoring(row)) changed.push(row)
      }
      if (!this.isStopped && this.store.add(changed))
        for (const [submission, row] of rows) this.stored.set(submission, row)
      return rows
    })
  }

  /** Never rejects. @param known the row so far, of which only late artifacts change anything. */
  private async readRun(
    submission: Submission,
    known: RecordedRun | undefined,
    wanted?: string,
  ): Promise<RecordedRun> {
    try {
      if (submission.isEnded) await submission.ended
      const { record } = submission.task
      const artifacts = await this.artifacts.listKept(record.taskId)
      const tables = listTables(listCountingArtifacts(record, artifacts))
      const stamp = tables.map(({ bytes, atUnixMs }) => `${bytes}@${atUnixMs}`).join()
      // A table that has grown beyond the limit of artifacts stays in its earlier version.
      const refusal = tables.length > 0 ? await this.artifacts.readRefusal(record.taskId) : undefined
      const lacksTable = tables.some(({ name }) => refusal?.includes(` ${name} `))
      // The values of artifacts stay when these are deleted to free space.
      if (known !== undefined && (stamp === known.tables || stamp === ''))
        return lacksTable && !known.lacksTable ? { ...known, lacksTable } : known
      const written = await readWrittenValues(tables, wanted, this.earlier.get(submission))
      const printed = known ?? (await this.readOutput(submission, wanted))
      return {
        ...printed,
        ...this.describe(record),
        written,
        tables: stamp,
        ...(lacksTable && { lacksTable }),
      }
    } catch (thrown) {
      const notice = toCodedError(thrown).message
      const empty = { printed: NO_VALUES, written: NO_VALUES, tables: '' }
      return known ?? { ...this.describe(submission.task.record), ...empty, notice }
    }
  }

  private describe(record: TaskRecord): ReturnType<typeof describeRun> {
    const exported = openExported(this.host.hooks.one('secrets')?.cipher, commandOf(record.work))
    return describeRun(record, exported instanceof CodedError ? {} : exported)
  }

  private async readOutput({ task, output }: Submission, wanted?: string): Promise<PrintedValues> {
    const isSilent = outputEndOf(task.record) === 0 && task.record.group === undefined
    return isSilent ? { printed: NO_VALUES } : readPrintedValues(task.record, await output.open(), wanted)
  }

  private async fetchArtifacts(submissions: readonly Submission[]): Promise<void> {
    const since = this.host.clock.wall() - ARTIFACTS_IN_TRANSIT_MS
    const recent = submissions.filter(
      (one) => (one.task.record.endedUnixMs ?? 0) > since && !this.delivered.has(one),
    )
    const slow = new Set<string | undefined>()
    const fetch = async (submission: Submission): Promise<void> => {
      const { record } = submission.task
      if (slow.has(record.attempt?.peer)) return
      if ((await this.artifacts.fetch(record)) === undefined) this.delivered.add(submission)
      else slow.add(record.attempt?.peer)
    }
    for (let at = 0; at < recent.length; at += LIMITS.selectedTasksAtOnceMax)
      await Promise.all(recent.slice(at, at + LIMITS.selectedTasksAtOnceMax).map(fetch))
  }

  private get artifacts() {
    return present(this.host.use(artifactsFeature), 'the feature artifacts')
  }
}

const compareIds = (one: RecordedRun, other: RecordedRun): number =>
  Number(one.task.taskId) - Number(other.task.taskId)

function mayLackName({ printed, written }: RecordedRun, name: string | undefined): boolean {
  if (name === undefined) return false
  const has = [printed, written].some(({ usual, others }) =>
    [...usual, ...others].some(([one]) => isSameName(one, name)),
  )
  return !has && (!isRecordedName(name) || printed.hasMore === true || written.hasMore === true)
}

/** A training log counts before the output, and that before other tables, such as one row of results. @param wasSearched whether the output was read for `by`. */
function selectValues(row: RecordedRun, { by, readsOutput }: ValuesRequest, wasSearched = false): RunValues {
  const { task, checkpoint, code, command, written, lostBytes, lacksTable } = row
  const printed = readsOutput ? row.printed : NO_VALUES
  const named = [...printed.others, ...written.others].filter(([name]) => isSameName(name, by))
  const unrecorded =
    !wasSearched && mayLackName(row, by) ? `${by} was not recorded, and ${OUTPUT_GONE}` : undefined
  const notice = readsOutput ? (row.notice ?? unrecorded) : 'printed values need the right "output"'
  return {
    task,
    metrics: mergeValues(written.usual, printed.usual, named),
    ...(notice && { notice }),
    ...(lostBytes && { lostBytes }),
    ...(checkpoint && { checkpoint }),
    ...(code && { code }),
    ...(command && { command }),
    ...(lacksTable && { lacksTable }),
    ...(written.tableFlaw && { tableFlaw: written.tableFlaw }),
  }
}
