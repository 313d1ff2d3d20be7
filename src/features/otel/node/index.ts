/** Connects a node with its OpenTelemetry collector. Without one, the exporter is not loaded. */

import { settingsOf } from '../../../node/config/index.ts'
import { byOutcome, type Family, type Host, type Outcomes, type Parts, VERSION } from '../../../node/index.ts'
import { OTEL_SETTINGS } from '../spec.ts'
import type { OtelExport } from './otel-export.ts'

/** @throws CodedError `config.invalid` */
export async function create(host: Host): Promise<Parts<Record<never, never>, Pick<OtelExport, 'warnings'>>> {
  const { env } = process
  const settings = settingsOf(host.config, OTEL_SETTINGS)
  const { otelEndpoint: endpoint, otelHeadersFile: headersFile, otelAudit: audit } = settings
  const logger = host.logger.child({ room: 'otel' })
  const hasVariable = ['', 'TRACES_', 'LOGS_'].some((signal) => env[`OTEL_EXPORTER_OTLP_${signal}ENDPOINT`])
  if (endpoint === undefined && !hasVariable) {
    if (audit) logger.warn({}, 'otel.audit has no effect until otel.endpoint names a collector')
    return { handlers: {} }
  }
  const { OtelExport } = await import('./otel-export.ts')
  const config = { endpoint, headersFile, audit }
  const otel = new OtelExport({
    ...host,
    config,
    env,
    logger,
    nodeId: host.identity.nodeId,
    version: VERSION,
  })
  host.node.events.tracer = otel
  // The exporter stops after the core, so that it still sends the traces of tasks that end at shutdown.
  host.onStop(() => otel.stop())
  return {
    handlers: {},
    service: otel,
    warnings: () => otel.warnings(),
    metrics: () => [exportFamily(otel.counts)],
  }
}

export const exportFamily = (counts: Outcomes): Family => ({
  name: 'populi_otlp_items_total',
  type: 'counter',
  help: 'Spans and log records for the OpenTelemetry collector. `outcome` is `sent` or `dropped`.',
  samples: byOutcome('signal', counts),
})
