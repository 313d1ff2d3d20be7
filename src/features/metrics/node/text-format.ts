/**
 * Writes metrics in the text format of Prometheus, version 0.0.4 (https://prometheus.io/docs/instrumenting/exposition_formats). A sample
 * without a value is omitted, because any placeholder number would be wrong.
 */
import { Histogram, type MetricFamily, type MetricLabels } from '../../../node/index.ts'

/** @param common labels of every series. */
export const formatPrometheusText = (families: readonly MetricFamily[], common: MetricLabels = {}): string =>
  families.map((family) => familyText(family, common)).join('')

function familyText({ name, type, help, samples }: MetricFamily, common: MetricLabels): string {
  const lines = samples.flatMap(({ labels, value }) => {
    const all = { ...common, ...labels }
    return value instanceof Histogram ? histogramLines(name, all, value) : numberLine(name, all, value)
  })
  if (lines.length === 0) return ''
  return [`# HELP ${name} ${escaped(help)}`, `# TYPE ${name} ${type}`, ...lines, ''].join('\n')
}

function numberLine(name: string, labels: MetricLabels, value: number | undefined): readonly string[] {
  return value === undefined || !Number.isFinite(value) ? [] : [`${name}${labelsText(labels)} ${value}`]
}

/** Buckets are cumulative in Prometheus. */
function histogramLines(
  name: string,
  labels: MetricLabels,
  { bounds, counts, sum }: Histogram,
): readonly string[] {
  let total = 0
  const buckets = counts.map((count, at) => {
    total += count
    return `${name}_bucket${labelsText({ ...labels, le: String(bounds[at] ?? '+Inf') })} ${total}`
  })
  const text = labelsText(labels)
  return [...buckets, `${name}_sum${text} ${sum}`, `${name}_count${text} ${total}`]
}

function labelsText(labels: MetricLabels): string {
  const pairs = Object.entries(labels).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}="${escaped(value).replaceAll('"', '\\"')}"`],
  )
  return pairs.length === 0 ? '' : `{${pairs.join()}}`
}

const escaped = (text: string): string => text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
