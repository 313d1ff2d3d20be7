/** The last hour of a metric, with one bar for each minute that has a sample. */
import type { VNode } from 'preact'

const MINUTES = 60
const HEIGHT = 100
/** The minimum bar height, which distinguishes a measured zero from a missing sample. */
const BAR_MIN = 4

interface ChartProps {
  readonly name: string
  /** The samples, oldest first. A missing sample is `null` in JSON. */
  readonly values: readonly (number | null | undefined)[]
  readonly max: number
  readonly text: (value: number) => string
  /** Renders the large variant, with a caption, an axis and a tooltip on each bar. */
  readonly isLarge?: boolean
}

export function HourChart({ name, values, max, text, isLarge = false }: ChartProps): VNode {
  const bars = values.flatMap((value, at) =>
    typeof value === 'number' ? [{ value, x: MINUTES - values.length + at }] : [],
  )
  const heightOf = (value: number): number => Math.max(BAR_MIN, Math.round((value / (max || 1)) * HEIGHT))
  const path = bars.map(
    ({ value, x }) => `M${x} ${HEIGHT}v-${heightOf(value)}h${isLarge ? 0.8 : 1}V${HEIGHT}z`,
  )
  const peak = bars.length === 0 ? 'no data' : `up to ${text(Math.max(...bars.map(({ value }) => value)))}`
  const picture = (
    <svg
      class="chart"
      viewBox={`0 0 ${MINUTES} ${HEIGHT}`}
      preserveAspectRatio="none"
      role="img"
      aria-label={`${name} in the last hour: ${peak}`}
    >
      <path d={path.join('')} />
      {isLarge &&
        bars.map(({ value, x }) => (
          <rect key={x} x={x} width={1} height={HEIGHT}>
            <title>{`${text(value)}, ${MINUTES - 1 - x} min ago`}</title>
          </rect>
        ))}
    </svg>
  )
  if (!isLarge) return picture
  return (
    <figure>
      <figcaption>
        {name} <span class="dim">{peak}</span>
      </figcaption>
      {picture}
      <div class="axis dim">
        <span>an hour ago</span>
        <span>now</span>
      </div>
    </figure>
  )
}

export const formatPercent = (value: number): string => `${Math.round(value)} %`
export const formatCelsius = (value: number): string => `${Math.round(value)} °C`
