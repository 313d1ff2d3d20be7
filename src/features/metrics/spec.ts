import { choiceKind, defineSetting, onOffKind } from '../../base/values/index.ts'

/** The two spellings of the hostname label in different versions of `dcgm-exporter`. */
const HOST_LABELS = ['Hostname', 'hostname'] as const

export const METRICS_SETTINGS = {
  metricsDcgm: defineSetting({
    key: 'metrics.dcgm',
    env: ['POPULI_METRICS_DCGM'],
    flag: 'metrics-dcgm',
    kind: onOffKind,
    default: true,
    doc: "Whether `/metrics` also shows the GPUs under the names of NVIDIA's exporter (`DCGM_FI_…`), which existing dashboards for Grafana read. Turn it off if `dcgm-exporter` runs on this machine, or sums count each GPU twice.",
  }),
  metricsHostLabel: defineSetting<(typeof HOST_LABELS)[number]>({
    key: 'metrics.hostLabel',
    env: ['POPULI_METRICS_HOST_LABEL'],
    flag: 'metrics-host-label',
    kind: choiceKind(HOST_LABELS),
    default: 'Hostname',
    doc: 'Label of the metrics `DCGM_FI_…` that has the name of the machine. Newer versions of `dcgm-exporter` write it in lower case.',
  }),
} as const
