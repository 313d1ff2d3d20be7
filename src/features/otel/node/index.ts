/** Connects a node with its OpenTelemetry collector, if it has one. */
import type { Lifecycle } from '../../../node/lifecycle.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import type { OpenedNode } from '../../../node/open-node.ts'
import type { OtelExport } from './otel-export.ts'
import { VERSION } from '../../../node/version.ts'

/** Call this before the node starts, so that the tasks which end when it stops are still sent. @throws CodedError `config.invalid` */
export async function startTracing(
  opened: OpenedNode,
  node: MeshNode,
  lifecycle: Lifecycle,
): Promise<OtelExport | undefined> {
  const { env } = process
  const config = opened.config.otel
  const logger = opened.logger.child({ room: 'otel' })
  const hasVariable = ['', 'TRACES_', 'LOGS_'].some((signal) => env[`OTEL_EXPORTER_OTLP_${signal}ENDPOINT`])
  if (config.endpoint === undefined && !hasVariable) {
    if (config.audit) logger.warn({}, 'otel.audit has no effect until otel.endpoint names a collector')
    return undefined
  }
  const { OtelExport } = await import('./otel-export.ts')
  const otel = new OtelExport({
    ...opened,
    config,
    env,
    logger,
    nodeId: opened.identity.nodeId,
    version: VERSION,
  })
  node.events.tracer = otel
  lifecycle.onStop(() => otel.stop())
  return otel
}
