/** Sends the traces of tasks and the audit log to an OpenTelemetry collector. A node without a collector does not load this file. */

import { hostname } from 'node:os'
import type { Logger } from '../../../base/index.ts'
import type { EventLog, Scheduler, TaskTracer } from '../../../node/index.ts'
import {
  type OfferRecord,
  parseTraceparent,
  type TaskRecord,
  type TraceContext,
} from '../../../task/index.ts'
import type { OtelConfig } from '../spec.ts'
import { ExportQueue } from './export-queue.ts'
import { resolveOtelOptions, type Sampler } from './otel-options.ts'
import {
  type Attributes,
  buildAuditRecordJson,
  buildOtlpRequestJson,
  encodeOtlpSpan,
  type OtlpSignal,
} from './otlp-json.ts'
import { type OtlpEndpoint, postOtlpRequest } from './otlp-post.ts'
import { executionSpans, taskSpans } from './task-spans.ts'

interface OtelExportInit {
  readonly config: OtelConfig
  readonly dataDir: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly nodeId: string
  readonly version: string
  readonly events: Pick<EventLog, 'listen'>
  readonly scheduler: Scheduler
  readonly logger: Logger
}

export class OtelExport implements TaskTracer {
  private readonly exporters = new Map<
    OtlpSignal,
    { readonly to: OtlpEndpoint; readonly queue: ExportQueue }
  >()
  private readonly sampler: Sampler
  private readonly configWarnings: readonly string[]

  /** @throws CodedError `config.invalid` */
  constructor({ config, dataDir, env, nodeId, version, events, scheduler, logger }: OtelExportInit) {
    const options = resolveOtelOptions(config, dataDir, env)
    this.sampler = options.sampler
    this.configWarnings = options.warnings
    for (const warning of options.warnings) logger.warn({}, warning)
    const resource: Attributes = {
      'service.name': 'populi',
      'service.version': version,
      'service.instance.id': nodeId,
      'host.name': hostname(),
      ...options.resource,
    }
    for (const signal of ['traces', 'logs'] as const) {
      const to = options[signal]
      if (to === undefined) continue
      const queue = new ExportQueue({
        scheduler,
        post: (items, stop) => postOtlpRequest(to, buildOtlpRequestJson(signal, resource, items), stop),
        onProblem: (why) => logger.warn({}, problemText(signal, to, why)),
      })
      this.exporters.set(signal, { to, queue })
      logger.info({ signal, to: to.url.origin }, 'the node sends to an OpenTelemetry collector')
    }
    events.listen((event) => {
      if (event.kind === 'control') this.exporters.get('logs')?.queue.add([buildAuditRecordJson(event)])
    })
  }

  taskEnded(record: TaskRecord): void {
    const trace = parseTraceparent(record.traceparent)
    if (trace === undefined) return
    const isCallersChoice = this.sampler.followsCaller && record.continuesTrace === true
    if (isCallersChoice ? trace.isSampled : this.isSampledByRatio(trace))
      this.exporters.get('traces')?.queue.add(taskSpans(record, trace).map(encodeOtlpSpan))
  }

  /** Exports the worker's span only if the submitter is sure to export the trace. The worker cannot tell whether a caller's sampling decision applies. */
  executionEnded(record: OfferRecord): void {
    const trace = parseTraceparent(record.traceparent)
    if (
      trace !== undefined &&
      this.isSampledByRatio(trace) &&
      (trace.isSampled || !this.sampler.followsCaller)
    )
      this.exporters.get('traces')?.queue.add(executionSpans(record, trace).map(encodeOtlpSpan))
  }

  get counts(): ReadonlyMap<OtlpSignal, ExportQueue['counts']> {
    return new Map([...this.exporters].map(([signal, { queue }]) => [signal, queue.counts]))
  }

  /** The configuration warnings and current export problems, for `populi status`. */
  warnings(): readonly string[] {
    const problems = [...this.exporters].flatMap(([signal, { to, queue }]) =>
      queue.problem === undefined ? [] : [problemText(signal, to, queue.problem)],
    )
    return [...this.configWarnings, ...problems]
  }

  async stop(): Promise<void> {
    await Promise.all([...this.exporters.values()].map(({ queue }) => queue.stop()))
  }

  /** Samples by the last 32 bits of the trace id, which are random, so that all machines choose the same traces. */
  private isSampledByRatio({ traceId }: TraceContext): boolean {
    return Number.parseInt(traceId.slice(-8), 16) < this.sampler.ratio * 2 ** 32
  }
}

/** Only the origin is shown, because the rest of the URL can contain an API key. */
const problemText = (signal: OtlpSignal, { url }: OtlpEndpoint, why: string): string =>
  `the collector at ${url.origin} does not take the ${signal} of this node, because ${why}; check the collector, its address and the headers`
