import { describe, expect, it } from 'vitest'
import { formatPrometheusText } from '../../../src/features/metrics/node/text-format.ts'
import type { MetricFamily } from '../../../src/node/events/metric-family.ts'
import { Histogram } from '../../../src/node/events/metric-family.ts'
import { parseStrictly } from './strict-parser.ts'

const family = (more: Partial<MetricFamily>): MetricFamily => ({
  name: 'a_total',
  type: 'counter',
  help: 'Counts.',
  samples: [{ value: 1 }],
  ...more,
})

describe('the text format of Prometheus', () => {
  it('is exactly this', () => {
    const gauge = family({ name: 'b', type: 'gauge', samples: [{ labels: { x: '1' }, value: 0.5 }] })
    expect(formatPrometheusText([family({}), gauge], { node: 'desk' })).toBe(`# HELP a_total Counts.
# TYPE a_total counter
a_total{node="desk"} 1
# HELP b Counts.
# TYPE b gauge
b{node="desk",x="1"} 0.5
`)
  })

  it('escapes labels and help, so that any text comes back', () => {
    const text = 'a "quoted" \\ C:\\new\nline {x="1"} äöü 机器'
    const help = 'One \\ and\ntwo.'
    const scrape = parseStrictly(
      formatPrometheusText([family({ help, samples: [{ labels: { text }, value: 1 }] })]),
    )
    expect(scrape.series).toEqual([{ name: 'a_total', labels: { text }, value: 1 }])
    expect(scrape.families.get('a_total')?.help).toBe(help)
  })

  it('has no line for a figure without a value, and no head without a line', () => {
    const samples = [undefined, Number.NaN, Number.POSITIVE_INFINITY].map((value, at) => ({
      labels: { at: String(at) },
      value,
    }))
    expect(formatPrometheusText([family({ samples })])).toBe('')
    expect(
      parseStrictly(formatPrometheusText([family({ samples: [...samples, { value: 2 }] })])).series,
    ).toHaveLength(1)
  })

  it('has in each class of a histogram the smaller values as well', () => {
    const histogram = new Histogram([0.1, 1])
    for (const value of [0.05, 0.1, 0.5, 7]) histogram.observe(value)
    const text = formatPrometheusText([
      family({ name: 's', type: 'histogram', samples: [{ value: histogram }] }),
    ])
    const { series, value } = parseStrictly(text)
    const buckets = series.filter(({ name }) => name === 's_bucket')
    expect(buckets.map(({ labels, value: count }) => [labels['le'], count])).toEqual([
      ['0.1', 2],
      ['1', 3],
      ['+Inf', 4],
    ])
    expect([value('s_sum'), value('s_count')]).toEqual([7.65, 4])
  })
})

describe('the strict parser', () => {
  const head = '# HELP a Text.\n# TYPE a gauge\n'
  it.each([
    ['a series without a type', 'a 1\n'],
    ['a missing end', `${head}a 1`],
    ['NaN', `${head}a NaN\n`],
    ['a double series', `${head}a{x="1",y="2"} 1\na{y="2",x="1"} 1\n`],
    ['an open escape', `${head}a{x="\\"} 1\n`],
    ['an unknown escape', `${head}a{x="\\t"} 1\n`],
    ['a double label', `${head}a{x="1",x="2"} 1\n`],
    ['a comma at the end', `${head}a{x="1",} 1\n`],
    ['a family without series', head],
    ['a family in two parts', `${head}a{x="1"} 1\n${head}a{x="2"} 1\n`],
    ['a foreign series', `${head}b 1\n`],
  ])('refuses %s', (_what, text) => {
    expect(() => parseStrictly(text)).toThrow()
  })
})
