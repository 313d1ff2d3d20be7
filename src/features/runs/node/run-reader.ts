/** Reads the last values of a task from the output and the artifacts that this node has. */

import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { LIMITS } from '../../../base/index.ts'
import type { LogEvent, TaskView } from '../../../node/control/index.ts'
import { buildTaskView, readTaskLog } from '../../../node/index.ts'
import { commandOf, type OutputLog, type TaskRecord, uploadedFolderOf } from '../../../task/index.ts'
import { abridgeTaskView } from '../../anywhere/spec.ts'
import type { ArtifactView } from '../../artifacts/spec.ts'
import { mergeValues, type RunValues, toLastValues } from '../last-values.ts'
import { NamedNumberParser, TrainingMetricParser } from '../metric-reader.ts'
import { LineSplitter } from '../output-reader.ts'
import { readTables } from '../task-metrics.ts'
import type { FoundValues, RecordedRun } from './value-store.ts'

type Variables = Readonly<Record<string, string>>
export type PrintedValues = Pick<RecordedRun, 'printed' | 'notice' | 'lostBytes' | 'outputFrom'>

export const NO_VALUES: FoundValues = { usual: [], others: [] }
export const OUTPUT_GONE = 'its output is no longer kept'

/** An attempt that begins with a checkpoint continues the one before it. Any other begins anew, and the earlier values are void. */
export const continuesEarlierAttempts = ({ folder }: TaskRecord): boolean => folder?.checkpoint !== undefined

/** Keeps the fields that a ranking needs. */
export function abridgeRun(whole: TaskView): TaskView {
  const view = abridgeTaskView(whole)
  const { taskId, argv, name, attached, state, node, partOf, values, retryOf, reason, datasets } = view
  const { createdUnixMs, endedUnixMs, ranMs, folder } = view
  return {
    ...{ taskId, argv, attached, state, node, reason, createdUnixMs, endedUnixMs },
    ...{ leaseId: undefined, exitCode: undefined, signal: undefined, error: undefined },
    ...(name !== undefined && { name }),
    ...(partOf && { partOf }),
    ...(values && { values }),
    ...(retryOf && { retryOf }),
    ...(datasets && { datasets }),
    ...(ranMs !== undefined && { ranMs }),
    ...(folder && { folder: { path: folder.path } }),
  }
}

/** Each word counts with the one before it, so that their order matters. */
function digestCommand({ work }: TaskRecord, exported: Variables): number {
  const { argv = [], env = {} } = commandOf(work) ?? {}
  const variables = Object.entries({ ...exported, ...env }).filter(([name]) => !name.startsWith('POPULI_'))
  return [...argv.map((word, at) => ['', argv[at - 1], word]), ...variables].reduce(
    (sum, part) => sum + hash('sha256', JSON.stringify(part), 'buffer').readUInt32BE(),
    0,
  )
}

/** @param exported the values of its exported variables, which a retry takes from another shell. */
export function describeRun(
  record: TaskRecord,
  exported: Variables,
): Pick<RunValues, 'task' | 'checkpoint' | 'code' | 'command'> {
  const task = abridgeRun(buildTaskView(record))
  const { code } = record.folder ?? {}
  const run = { task, command: digestCommand(record, exported), ...(code && { code }) }
  if (uploadedFolderOf(record.work)?.checkpoint === undefined) return run
  // The checkpoint of a run that has ended is among its results, and is not fetched by itself.
  const hasSaved = continuesEarlierAttempts(record) || (record.outcome?.files?.files ?? 0) > 0
  return { ...run, checkpoint: hasSaved ? 'saved' : 'none' }
}

/** @param wanted a name that is looked for even if a row would not hold it. */
export async function readPrintedValues(
  record: TaskRecord,
  log: OutputLog,
  wanted?: string,
): Promise<PrintedValues> {
  const base = continuesEarlierAttempts(record) ? 0 : (record.attempt?.outputBase ?? 0)
  const from = Math.max(base, log.end - LIMITS.pageCurveOutputBytesMax)
  // The oldest output is deleted to free space, which leaves the last values as they are.
  const kept = record.attempt?.lostBytes ? from : Math.max(from, log.begin)
  const ended = { isSettled: true, nextChange: async () => undefined }
  const request = { follow: false, tail: { from: kept } }
  const parsed = await parseOutput(
    (report) => readTaskLog(log, ended, request, report, new AbortController().signal),
    wanted,
  )
  const values = { ...parsed, ...(from > 0 && { outputFrom: from }) }
  if (kept === base) return values
  return { ...values, notice: kept === log.end ? OUTPUT_GONE : 'from the end of its output' }
}

export async function parseOutput(
  read: (report: (event: LogEvent) => Promise<void>) => Promise<unknown>,
  wanted?: string,
): Promise<PrintedValues> {
  const [usual, others] = [new TrainingMetricParser(wanted), new NamedNumberParser()]
  let splitter = new LineSplitter(add)
  function add(line: string): void {
    usual.addLine(line)
    others.add(line)
  }
  let lostBytes = 0
  await read(async (event) => {
    if (event.type === 'output') return splitter.add(event.chunk)
    lostBytes += event.bytes
    // The line before a gap may end inside a number.
    splitter = new LineSplitter(add)
  })
  splitter.end()
  const metrics = toLastValues(usual.curves(1))
  const { values, hasMore, at } = others.finish()
  // Keras prints the epoch on a line of its own.
  const placed = metrics.map(([name, value]) => [name, { ...(at && { at }), ...value }] as const)
  const printed = {
    usual: placed,
    others: mergeValues(placed, toLastValues(values)).slice(placed.length),
    ...(hasMore && { hasMore }),
  }
  return { printed, ...(lostBytes > 0 && { lostBytes }) }
}

/** Leaves out the artifacts that only a void attempt has written. */
export function listCountingArtifacts(
  record: TaskRecord,
  artifacts: readonly ArtifactView[],
): readonly ArtifactView[] {
  if (record.attempts < 2 || continuesEarlierAttempts(record)) return artifacts
  const since = record.history.findLast(({ state }) => state === 'offered')?.atUnixMs ?? 0
  return artifacts.filter(({ atUnixMs }) => atUnixMs >= since)
}

/** The tables as they were before an attempt that continues a checkpoint has written to them. */
export interface EarlierTables {
  readonly tables: readonly ArtifactView[]
  readonly values: FoundValues
}

export async function readWrittenValues(
  tables: readonly ArtifactView[],
  wanted?: string,
  earlier?: EarlierTables,
): Promise<FoundValues> {
  const newer = tables.filter((table) => !earlier?.tables.includes(table))
  const { written, others, tableFlaw } = await readTables(
    newer,
    { valuesMin: 1, wanted },
    async ({ path }, take) => take(await readFile(path)),
  )
  const hasMore = written.size + others.size >= LIMITS.pageMetricsMax
  const before = earlier?.values ?? NO_VALUES
  return {
    usual: mergeValues(toLastValues(written), before.usual),
    others: mergeValues(toLastValues(others), before.others),
    ...(tableFlaw && { tableFlaw }),
    ...(hasMore && { hasMore }),
  }
}
