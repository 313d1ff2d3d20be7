/** One metric of several tasks in one chart, such as their loss. */

import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatTruncatedList } from '../../../../cli/render/index.ts'
import type { DashboardApi, TaskCurve } from '../../spec.ts'
import { buildDialogLink, usePolledCall } from '../live.ts'
import { TextWithCode } from '../parts.tsx'
import { NodeErrorBanner, SLOW_TIMEOUT_MS } from './parts.tsx'
import { dropOutliers, type Range, rangeOf } from './scale.ts'

type Curves = DashboardApi['curves']['gets']

/** Curves are polled rarely, because each poll reads megabytes of output. */
const POLL_MS = 10_000
/** If there are more curves than colours, the colours repeat with dashed lines. */
const COLOURS = ['cyan', 'orange', 'green', 'purple', 'red', 'dim']
/** The width and height of the chart in SVG coordinates. */
const SIDE = 1000
/** How many heights of the chart a point can lie outside it. */
const FAR = 100
const LARGE = 1e6
const HOW =
  'No curve was found. A task has one if it prints lines such as `step 10 loss 0.31`, or writes a CSV or JSONL file into `$POPULI_ARTIFACTS`.'

const styleOf = (at: number): string =>
  `${COLOURS[at % COLOURS.length]}${at < COLOURS.length ? '' : ' dashed'}`
const short = (value: number): string =>
  value !== 0 && (Math.abs(value) < 0.001 || Math.abs(value) >= LARGE)
    ? value.toExponential(1)
    : `${Math.abs(value) < 1000 ? Number(value.toPrecision(3)) : Math.round(value)}`

function lastOf(curve: TaskCurve['curve']): string {
  if (curve === undefined) return 'no values'
  return curve.nanSince === undefined ? short(curve.last) : `NaN or infinite since ${curve.nanSince}`
}

export function MetricCurvesChart({
  taskIds,
  saysIfEmpty = false,
  firstMetric,
}: {
  taskIds: readonly string[]
  saysIfEmpty?: boolean
  firstMetric?: string | undefined
}): VNode | null {
  const [metric, setMetric] = useState(firstMetric)
  const [wantsLog, setLog] = useState(false)
  const isFinal = (value: Curves): boolean => value.isFinal
  const { value, failure } = usePolledCall(
    'curves',
    { taskIds, metric },
    { pollMs: POLL_MS, isCostly: true, timeoutMs: SLOW_TIMEOUT_MS, isFinal },
  )
  const hasTableFlaw = value?.tasks.some(({ tableFlaw }) => tableFlaw !== undefined)
  if (value?.metric === undefined && !saysIfEmpty && !hasTableFlaw) return null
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
              value={metric !== undefined && metrics.includes(metric) ? metric : value.metric}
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
            <Plot tasks={tasks} metric={value.metric} direction={value.direction} isLog={wantsLog} />
          )}
        </>
      )}
      <ul class="legend">
        {tasks.map(({ taskId, name, curve, notice, tableFlaw, isFailed }, at) => (
          <li key={taskId}>
            <i class={styleOf(at)} />
            <a href={buildDialogLink('task', taskId)}>{name}</a>{' '}
            <span class={curve?.nanSince === undefined ? 'dim' : 'diverged'}>
              {[lastOf(curve), notice, tableFlaw].filter(Boolean).join(', ')}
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

type Point = readonly [x: number, y: number]

/** Where a line in SVG coordinates first crosses the upper or lower edge. */
function findExit(points: readonly Point[]): Point | undefined {
  const at = points.findIndex(([, y]) => y < 0 || y > SIDE)
  const [inside, outside] = [points[at - 1], points[at]]
  if (outside === undefined) return undefined
  const [x, y] = outside
  const edge = y < 0 ? 0 : SIDE
  return [inside ? x - ((x - inside[0]) * (y - edge)) / (y - inside[1]) : x, edge]
}

function Plot({
  tasks,
  metric,
  direction,
  isLog,
}: Pick<Curves, 'tasks' | 'direction'> & { metric: string; isLog: boolean }): VNode {
  const [showsAll, setShowsAll] = useState(false)
  const lines = tasks.map(({ curve }) =>
    (curve?.points ?? []).flatMap(([x, y]): Point[] =>
      isLog && y <= 0 ? [] : [[x, isLog ? Math.log10(y) : y]],
    ),
  )
  const values = lines.map((points) => points.map(([, y]) => y))
  const usual = dropOutliers(values, direction)
  const [xs, ys] = [rangeOf(lines.flat().map(([x]) => x)), rangeOf((showsAll ? values : usual).flat())]
  // Browsers do not draw lines to coordinates such as 1e30.
  const place = (value: number, { from, span }: Range): number =>
    Math.round(Math.max(-FAR, Math.min(FAR, (value - from) / span)) * SIDE)
  const exits = lines.map((points) => findExit(points.map(([x, y]) => [place(x, xs), place(y, ys)])))
  const axes = new Set(tasks.flatMap(({ curve }) => curve?.axis ?? []))
  return (
    <div class="plot">
      <div class="scale dim">
        {ys.ticks.map((y) => (
          <span key={y}>{isLog ? short(10 ** y) : Math.abs(y) < LARGE ? y : short(y)}</span>
        ))}
      </div>
      <div class="lines-area">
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
        {exits.map(
          (exit, at) =>
            exit && (
              <i
                key={tasks[at]?.taskId}
                class={`exit ${styleOf(at)} ${exit[1] === 0 ? 'down' : 'up'}`}
                style={{ left: `${(100 * exit[0]) / SIDE}%` }}
              />
            ),
        )}
      </div>
      <div class="axis dim">
        {xs.ticks.map((x) => (
          <span key={x}>{x}</span>
        ))}
      </div>
      <p class="axis dim">{[...axes].join(' or ')}</p>
      {usual.flat().length < values.flat().length && (
        <label class="outliers">
          <input type="checkbox" checked={showsAll} onChange={() => setShowsAll(!showsAll)} /> Show outliers
          {exits.some(Boolean) && (
            <span class="dim">
              {' '}
              · Off the scale:{' '}
              {formatTruncatedList(tasks.filter((_, at) => exits[at]).map(({ name }) => name))}
            </span>
          )}
        </label>
      )}
    </div>
  )
}
