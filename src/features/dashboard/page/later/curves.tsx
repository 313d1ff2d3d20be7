/** One metric of several tasks in one chart, such as their loss. */

import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { DashboardApi, TaskCurve } from '../../spec.ts'
import { buildDialogLink, usePolledCall } from '../live.ts'
import { TextWithCode } from '../parts.tsx'
import { NodeErrorBanner, SLOW_TIMEOUT_MS } from './parts.tsx'

/** Curves are polled rarely, because each poll reads megabytes of output. */
const POLL_MS = 10_000
/** If there are more curves than colours, the colours repeat with dashed lines. */
const COLOURS = ['cyan', 'orange', 'green', 'purple', 'red', 'dim']
/** The width and height of the chart in SVG coordinates. */
const SIDE = 1000
const INTERVALS_MAX = 6
/** Tolerance that keeps rounding errors from adding a tick when a value lies exactly on one. */
const ROUNDING = 1e-9
const HOW =
  'No curve was found. A task has one if it prints lines such as `step 10 loss 0.31`, or writes a CSV or JSONL file into `$POPULI_ARTIFACTS`.'

const styleOf = (at: number): string =>
  `${COLOURS[at % COLOURS.length]}${at < COLOURS.length ? '' : ' dashed'}`
const short = (value: number): string =>
  value !== 0 && Math.abs(value) < 0.001
    ? value.toExponential(1)
    : `${Math.abs(value) < 1000 ? Number(value.toPrecision(3)) : Math.round(value)}`

function lastOf(curve: TaskCurve['curve']): string {
  if (curve === undefined) return 'no values'
  return curve.nanSince === undefined ? short(curve.last) : `NaN or infinite since ${curve.nanSince}`
}

export function MetricCurvesChart({
  taskIds,
  saysIfEmpty = false,
}: {
  taskIds: readonly string[]
  saysIfEmpty?: boolean
}): VNode | null {
  const [metric, setMetric] = useState<string>()
  const [wantsLog, setLog] = useState(false)
  const isFinal = (value: DashboardApi['curves']['gets']): boolean => value.isFinal
  const { value, failure } = usePolledCall(
    'curves',
    { taskIds, metric },
    { pollMs: POLL_MS, isCostly: true, timeoutMs: SLOW_TIMEOUT_MS, isFinal },
  )
  if (value?.metric === undefined && !saysIfEmpty) return null
  if (value === undefined)
    return failure === undefined ? <p class="dim">Reading…</p> : <NodeErrorBanner failure={failure} />
  const { tasks, metrics, hasMore } = value
  return (
    <section aria-label="Curves">
      {value.metric === undefined ? (
        <p>
          <TextWithCode text={HOW} />
        </p>
      ) : (
        <>
          <div class="tools">
            <h2>Curves</h2>
            <select
              aria-label="Metric"
              value={metric ?? value.metric}
              onChange={({ currentTarget }) => setMetric(currentTarget.value)}
            >
              {metrics.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
            <label>
              <input type="checkbox" onChange={({ currentTarget }) => setLog(currentTarget.checked)} /> Log
              scale
            </label>
          </div>
          {metric !== undefined && metric !== value.metric && metrics.includes(metric) ? (
            <p class="dim">Reading…</p>
          ) : (
            <Plot tasks={tasks} metric={value.metric} isLog={wantsLog} />
          )}
        </>
      )}
      <ul class="legend">
        {tasks.map(({ taskId, name, curve, notice, isFailed }, at) => (
          <li key={taskId}>
            <i class={styleOf(at)} />
            <a href={buildDialogLink('task', taskId)}>{name}</a>{' '}
            <span class={curve?.nanSince === undefined ? 'dim' : 'diverged'}>
              {[lastOf(curve), notice].filter(Boolean).join(', ')}
            </span>
            {isFailed && <span class="diverged"> failed</span>}
          </li>
        ))}
      </ul>
      {hasMore && (
        <p class="dim">
          The chart has only {tasks.length} of the tasks. The list of tasks lets you choose them.
        </p>
      )}
    </section>
  )
}

function Plot({
  tasks,
  metric,
  isLog,
}: {
  tasks: readonly TaskCurve[]
  metric: string
  isLog: boolean
}): VNode {
  const lines = tasks.map(({ curve }) =>
    (curve?.points ?? []).flatMap(([x, y]) =>
      isLog && y <= 0 ? [] : [[x, isLog ? Math.log10(y) : y] as const],
    ),
  )
  const [xs, ys] = [rangeOf(lines.flat().map(([x]) => x)), rangeOf(lines.flat().map(([, y]) => y))]
  const place = (value: number, { from, span }: Range): number => Math.round(((value - from) / span) * SIDE)
  const axes = new Set(tasks.flatMap(({ curve }) => curve?.axis ?? []))
  return (
    <div class="plot">
      <div class="scale dim">
        {ys.ticks.map((y) => (
          <span key={y}>{isLog ? short(10 ** y) : y}</span>
        ))}
      </div>
      <svg
        viewBox={`0 0 ${SIDE} ${SIDE}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`Chart of ${metric}`}
      >
        <path d={ys.ticks.map((y) => `M0 ${place(y, ys)}H${SIDE}`).join('')} />
        {lines.map((points, at) => (
          <polyline
            key={tasks[at]?.taskId}
            class={styleOf(at)}
            points={points.map(([x, y]) => `${place(x, xs)},${SIDE - place(y, ys)}`).join(' ')}
          >
            <title>{tasks[at]?.name}</title>
          </polyline>
        ))}
      </svg>
      <div class="axis dim">
        {xs.ticks.map((x) => (
          <span key={x}>{x}</span>
        ))}
      </div>
      <p class="axis dim">{[...axes].join(' or ')}</p>
    </div>
  )
}

interface Range {
  readonly from: number
  readonly span: number
  readonly ticks: readonly number[]
}

/** The smallest range around the values that has round numbers as its ticks. */
function rangeOf(values: readonly number[]): Range {
  const [min, max] = values.length === 0 ? [0, 0] : [Math.min(...values), Math.max(...values)]
  const least = (max - min || Math.abs(max) || 1) / INTERVALS_MAX
  const power = 10 ** Math.floor(Math.log10(least))
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10)
  const first = Math.floor(min / step + ROUNDING)
  const steps = Math.max(1, Math.ceil(max / step - ROUNDING) - first)
  const ticks = Array.from({ length: steps + 1 }, (_, at) => Number(((first + at) * step).toPrecision(12)))
  return { from: first * step, span: steps * step, ticks }
}
