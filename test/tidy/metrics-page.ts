/** `docs/reference/metrics.md`, written from the series that a node makes of a machine with one GPU and one ended task. */

import { nodeId, unixMs } from '../../src/base/index.ts'
import { buildDcgmMetrics } from '../../src/features/metrics/node/dcgm-series.ts'
import { buildGpuMetrics } from '../../src/features/metrics/node/gpu-series.ts'
import {
  buildMeshMetrics,
  buildNodeInfoFamily,
  buildProblemMetrics,
} from '../../src/features/metrics/node/mesh-series.ts'
import { buildOtlpMetricFamily } from '../../src/features/otel/node/index.ts'
import { buildRuleMetrics } from '../../src/features/reactions/node/rule-series.ts'
import type { DriverSample } from '../../src/gpu/index.ts'
import { EventCounts } from '../../src/node/events/event-counts.ts'
import type { MetricFamily } from '../../src/node/events/metric-family.ts'
import type { TaskRecord } from '../../src/task/index.ts'
import { played, ready } from '../node/devices/fake-sample.ts'
import { page, table } from './reference-pages.ts'

function populiFamilies(): readonly MetricFamily[] {
  const counts = new EventCounts()
  const ended = { demand: {}, runs: [], createdUnixMs: unixMs(0), finalResults: 1 } as unknown as TaskRecord
  counts.taskChanged(ended, { atUnixMs: unixMs(0), state: 'completed', node: nodeId('attic') })
  const gpu = { uuid: 'GPU-0', freeMib: 0, state: 'free', facts: played(0) } as never
  return [
    buildNodeInfoFamily({ nodename: '', version: '', role: '' }),
    ...buildMeshMetrics({
      members: { alive: 1, suspect: 0, dead: 0, left: 0 },
      isLeader: true,
      leases: 0,
      counts,
      tasks: [],
      running: 0,
      refusedResults: 0,
      changes: new Map([['task.cancel', { done: 1, failed: 0 }]]),
      traffic: { rpc: { messagesSent: 0, bytesSent: 0 } },
    }),
    ...buildProblemMetrics([{ code: '', node: undefined, subject: undefined, fault: '', remedy: undefined }]),
    buildOtlpMetricFamily(new Map([['traces', { sent: 1 }]])),
    ...buildRuleMetrics({
      rules: [{ name: '', when: '', does: '', counts: { fired: 0 } }],
      channels: [{ name: '', type: '', waiting: 0, counts: { sent: 0 } }],
      mutedUntilUnixMs: undefined,
    }),
    ...buildGpuMetrics([gpu], () => ['1']),
  ]
}

function nvidiaFamilies(): readonly MetricFamily[] {
  const sample = ready([played(0)]) as Extract<DriverSample, { state: 'ready' }>
  return buildDcgmMetrics(sample, { hostname: '', hostLabel: 'Hostname', lastXidOf: () => 0 })
}

const labelsOf = ({ samples }: MetricFamily): string =>
  [...new Set(samples.flatMap(({ labels = {} }) => Object.keys(labels)))]
    .map((name) => `\`${name}\``)
    .join(', ')

export function metricsPage(own = populiFamilies(), nvidia = nvidiaFamilies()): string {
  return page('Metrics', [
    'The metrics that every node serves at `/metrics` for Prometheus. [Metrics](../operating/metrics.md) shows how to collect them.',
    '',
    '## Of the mesh',
    '',
    'Each series also has the label `node`. Counters begin at 0 when the node starts.',
    '',
    table(
      ['name', 'type', 'labels', 'meaning'],
      own.map((one) => [`\`${one.name}\``, one.type, labelsOf(one), one.help]),
    ),
    '',
    "## Under the names of NVIDIA's exporter",
    '',
    `They come from the last look at the driver. Their labels are ${nvidia.slice(0, 1).map(labelsOf).join()}.`,
    'The memory of a divided GPU (MIG) has a series for each part, with `GPU_I_PROFILE` and `GPU_I_ID`. What a GPU does not measure is missing.',
    '',
    table(
      ['name', 'type', 'meaning'],
      nvidia.map(({ name, type, help }) => [`\`${name}\``, type, help]),
    ),
    '',
  ])
}
