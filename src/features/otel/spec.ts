/** The settings for OpenTelemetry. The standard variables `OTEL_…` are read in `node/otel-options.ts`, because a wrong one must not stop a node. */
import {
  defineSetting,
  onOffKind,
  parseLegacyText,
  Refused,
  textKind,
  wordKind,
} from '../../base/values/index.ts'

export interface OtelConfig {
  readonly endpoint: string | undefined
  readonly headersFile: string | undefined
  readonly audit: boolean
}

const endpointKind = wordKind(
  'an http or https URL without a password, such as http://localhost:4318',
  (text) => {
    const url = /^https?:\/\//i.test(text) ? URL.parse(text) : null
    return url?.username === '' && url.password === '' ? text : new Refused()
  },
)

export const OTEL_SETTINGS = {
  otelEndpoint: defineSetting<string | undefined>({
    key: 'otel.endpoint',
    env: ['POPULI_OTEL_ENDPOINT'],
    flag: 'otel-endpoint',
    kind: { ...endpointKind, isConfidential: true },
    default: undefined,
    defaultText: 'the variable `OTEL_EXPORTER_OTLP_ENDPOINT`; without it, nothing is sent',
    doc: 'Address of an OpenTelemetry collector that accepts OTLP over HTTP. The node sends it a trace of each task.',
  }),
  otelHeadersFile: defineSetting<string | undefined>({
    key: 'otel.headersFile',
    env: ['POPULI_OTEL_HEADERS_FILE'],
    flag: 'otel-headers-file',
    kind: textKind('the path of a file'),
    default: undefined,
    defaultText: 'none',
    doc: 'File with headers for the collector, one on each line, such as `Authorization: Bearer …`. A relative path begins in the data directory.',
  }),
  otelAudit: defineSetting({
    key: 'otel.audit',
    env: ['POPULI_OTEL_AUDIT', 'VOX_MESH_CODEX_TELEMETRY'],
    flag: 'otel-audit',
    kind: onOffKind,
    default: false,
    older: parseLegacyText,
    doc: 'Whether the collector also gets each entry of the audit log, as a log record `populi_control_event`.',
  }),
} as const
