/** Reads the metrics of a task from its artifacts, or else from its output. */

import { LIMITS, type TaskId } from '../../base/index.ts'
import type { Client, CoreClient } from '../../node/control/index.ts'
import type { ARTIFACT_CALLS } from '../artifacts/spec.ts'
import { TrainingMetricParser } from './metric-reader.ts'
import { LineSplitter, readOutput } from './output-reader.ts'
import type { MetricCurve } from './spec.ts'

type Control = CoreClient & Client<typeof ARTIFACT_CALLS>
type Curves = ReadonlyMap<string, MetricCurve>

export const chooseMetric = (metrics: readonly string[]): string | undefined =>
  metrics.find((name) => name === 'loss') ?? metrics.find((name) => name.includes('loss')) ?? metrics[0]

/** `notice` says why the curves are incomplete or missing. */
export async function readTaskCurves(
  control: Control,
  taskId: TaskId,
  { readsOutput = true, valuesMin = 2 },
): Promise<{ curves: Curves; notice: string | undefined }> {
  const { source, outputBytes, outputBytesKept } = await control.task(taskId)
  if (source === 'history') return { curves: new Map(), notice: 'its output is no longer kept' }
  const written = await fromArtifacts(control, taskId, valuesMin)
  if (written.size > 0) return { curves: written, notice: undefined }
  if (!readsOutput) return { curves: written, notice: 'printed values need the right "output"' }
  const tail = { bytes: LIMITS.pageCurveOutputBytesMax }
  const curves = await parsed('output', valuesMin, (take) => readOutput(control, taskId, tail, take))
  const isCut = outputBytes > Math.min(tail.bytes, outputBytesKept)
  return { curves, notice: isCut ? 'from the end of its output' : undefined }
}

async function fromArtifacts(control: Control, id: TaskId, valuesMin: number): Promise<Curves> {
  const { artifacts } = await control.artifacts(id, { fetches: false })
  const tables = artifacts
    .filter(({ name }) => /\.(csv|jsonl)$/.test(name))
    .slice(0, LIMITS.pageCurveFilesMax)
  const curves = new Map<string, MetricCurve>()
  for (const { name } of tables) {
    const found = await parsed(name.endsWith('.csv') ? 'csv' : 'jsonl', valuesMin, (take) =>
      control.artifact(
        id,
        { name },
        async (event) => (event.type === 'output' ? take(event.chunk) : undefined),
        new AbortController().signal,
      ),
    )
    // Skip tables without a loss or step column, because predictions and data sets also contain numbers.
    const isTraining = [...found].some(([metric, { axis }]) => metric.includes('loss') || axis !== 'sample')
    if (isTraining)
      for (const [metric, curve] of found)
        curves.set(curves.has(metric) ? `${metric} (${name})` : metric, curve)
  }
  return curves
}

async function parsed(
  format: ConstructorParameters<typeof TrainingMetricParser>[0],
  valuesMin: number,
  read: (take: (chunk: Uint8Array) => void) => Promise<void>,
): Promise<Curves> {
  const reader = new TrainingMetricParser(format)
  const splitter = new LineSplitter((line) => reader.add(line))
  await read((chunk) => splitter.add(chunk))
  splitter.end()
  return reader.curves(valuesMin)
}
