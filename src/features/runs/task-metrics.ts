/** Reads the metrics of a task from its artifacts, or else from its output. */

import { LIMITS, type TaskId } from '../../base/index.ts'
import { printable } from '../../base/values/index.ts'
import type { Client, CoreClient } from '../../node/control/index.ts'
import type { ARTIFACT_CALLS, ArtifactView } from '../artifacts/spec.ts'
import { isSameName } from './metric-names.ts'
import { listJsonFields, TrainingMetricParser } from './metric-reader.ts'
import { LineSplitter, readOutput } from './output-reader.ts'
import type { MetricCurve } from './spec.ts'

type Control = CoreClient & Client<typeof ARTIFACT_CALLS>
type ReadBytes = (take: (chunk: Uint8Array) => void) => Promise<void>
type Curves = ReadonlyMap<string, MetricCurve>

export const chooseMetric = (metrics: readonly string[]): string | undefined =>
  metrics.find((name) => name === 'loss') ?? metrics.find((name) => name.includes('loss')) ?? metrics[0]

interface CurveOptions {
  readonly readsOutput?: boolean
  readonly valuesMin?: number
  /** A name in lower case that is looked for everywhere, also if it is no usual name of a metric. */
  readonly wanted?: string | undefined
  /** Asks the worker for the artifacts that it has not sent yet. */
  readonly fetches?: boolean
}

/** `notice` says why the curves are incomplete or missing, and `tableFlaw` why a table or one of its columns is left out. */
export async function readTaskCurves(
  control: Control,
  taskId: TaskId,
  options: CurveOptions,
): Promise<{ curves: Curves; notice: string | undefined; tableFlaw?: string | undefined }> {
  const { readsOutput = true, wanted } = options
  const { source, outputBytes, outputBytesKept } = await control.task(taskId)
  if (source === 'history') return { curves: new Map(), notice: 'its output is no longer kept' }
  const { artifacts } = await control.artifacts(taskId, { fetches: options.fetches === true })
  const { written, others, tableFlaw } = await readTables(listTables(artifacts), options, ({ name }, take) =>
    control.artifact(
      taskId,
      { name },
      async (event) => (event.type === 'output' ? take(event.chunk) : undefined),
      new AbortController().signal,
    ),
  )
  const fallback = [...others].filter(([name]) => isSameName(name, wanted))
  if (wanted ? written.has(wanted) : written.size > 0)
    return { curves: written, notice: undefined, tableFlaw }
  const tail = { bytes: LIMITS.pageCurveOutputBytesMax }
  const printed = readsOutput
    ? await parseLines('output', options, (take) => readOutput(control, taskId, tail, take))
    : []
  const curves = new Map(written)
  for (const [name, curve] of [...printed, ...fallback]) if (!curves.has(name)) curves.set(name, curve)
  if (!readsOutput) return { curves, notice: 'printed values need the right "output"', tableFlaw }
  const isCut = outputBytes > Math.min(tail.bytes, outputBytesKept)
  return { curves, notice: isCut ? 'from the end of its output' : undefined, tableFlaw }
}

export const isTableName = (name: string): boolean => /\.(csv|jsonl)$/.test(name)

export const listTables = (artifacts: readonly ArtifactView[]): readonly ArtifactView[] =>
  artifacts.filter(({ name }) => isTableName(name)).slice(0, LIMITS.pageCurveFilesMax)

/** `others` has the columns of the tables that are no training log, such as one row of results. */
export async function readTables(
  tables: readonly ArtifactView[],
  options: CurveOptions,
  read: (table: ArtifactView, take: (chunk: Uint8Array) => void) => Promise<void>,
): Promise<{ written: Curves; others: Curves; tableFlaw: string | undefined }> {
  const [written, others] = [new Map<string, MetricCurve>(), new Map<string, MetricCurve>()]
  let tableFlaw: string | undefined
  for (const table of tables) {
    const { name } = table
    const readBytes: ReadBytes = (take) => read(table, take)
    const { found, flaw } = name.endsWith('.csv')
      ? await parseCsv(options, readBytes)
      : { found: await parseLines('jsonl', options, readBytes), flaw: undefined }
    tableFlaw ??= flaw && printable(`${name} ${flaw}`)
    // Skip tables without a loss or step column, because predictions and data sets also contain numbers.
    const isTraining = [...found].some(([metric, { axis }]) => metric.includes('loss') || axis !== 'sample')
    for (const [metric, curve] of found)
      if (isTraining) written.set(written.has(metric) ? `${metric} (${name})` : metric, curve)
      else others.set(metric, curve)
  }
  return { written, others, tableFlaw }
}

async function parseCsv({ valuesMin, wanted }: CurveOptions, read: ReadBytes) {
  // Loaded lazily, because every command loads this file.
  const { readCsvCurves } = await import('./csv-table.ts')
  const chunks: Uint8Array[] = []
  await read((chunk) => chunks.push(chunk))
  return readCsvCurves(Buffer.concat(chunks), wanted, valuesMin)
}

async function parseLines(
  format: 'output' | 'jsonl',
  { valuesMin, wanted }: CurveOptions,
  read: ReadBytes,
): Promise<Curves> {
  const parser = new TrainingMetricParser(wanted)
  const splitter = new LineSplitter((line) =>
    format === 'output' ? parser.addLine(line) : parser.addRow(listJsonFields(line)),
  )
  await read((chunk) => splitter.add(chunk))
  splitter.end()
  return parser.curves(valuesMin)
}
