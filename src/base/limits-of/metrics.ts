import { KiB } from '../units.ts'

/** The part of the limits about `/metrics` and OpenTelemetry. */
export const METRICS_LIMITS = {
  /** The metrics of one node: 64 GPUs with 30 series of 250 bytes take 500 KiB. A larger answer of another node is refused with `wire.malformed`. */
  metricsCharsMax: 1000 * KiB,
  /** Time that another node has to send its metrics. Prometheus waits for 10 seconds. */
  metricsReadMsMax: 5000,
  /** Tasks on one GPU that `/metrics` names. A GPU usually has one, and a shared one a few. Above the limit, the others are left out. */
  metricsGpuTasksMax: 16,
  /** Kinds of ended tasks that are counted by machine: result, reason and machine. Above the limit, new kinds are counted without the machine. */
  endedTaskKindsMax: 500,
  /** Spans that wait for the OpenTelemetry collector, and as many log records: about 10 MB, or 4,000 tasks that end at once. Above the limit, new ones are dropped and counted. */
  otlpWaitingMax: 20_000,
  /** Spans or log records in one request, as in the SDKs of OpenTelemetry: about 300 KB. The next request takes the others. */
  otlpBatchMax: 512,
  /** Retries of a request while the collector is unreachable or busy: five minutes in total. After them, its items are dropped and counted. */
  otlpRetriesMax: 10,
  /** The longest pause between two attempts, and the longest timeout that can be set for one. */
  otlpWaitMsMax: 60_000,
  /** Time that a stopping node gives the collector. Spans and records that still wait then are lost. */
  otlpStopMsMax: 2000,
  /** The part of a collector's answer that is read. It is usually empty. */
  otlpAnswerCharsMax: 64 * KiB,
} as const
