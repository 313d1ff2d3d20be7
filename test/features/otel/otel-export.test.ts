import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger, unixMs } from '../../../src/base/index.ts'
import { OtelExport } from '../../../src/features/otel/node/otel-export.ts'
import { resolveOtelOptions } from '../../../src/features/otel/node/otel-options.ts'
import type { TaskRecord } from '../../../src/task/index.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'
import { newRecord } from '../../task/support.ts'
import { Collector } from './collector.ts'

type Environment = Readonly<Record<string, string>>

const CONFIG = { endpoint: undefined, headersFile: undefined, audit: false }
const ENDPOINT = 'OTEL_EXPORTER_OTLP_ENDPOINT'
const BASE = { [ENDPOINT]: 'http://otel.test' }

async function exported(env: Environment, task: Partial<TaskRecord> = {}, answer?: Collector['answer']) {
  const collector = await Collector.start()
  onTestFinished(() => collector.end())
  if (answer !== undefined) collector.answer = answer
  const otel = new OtelExport({
    config: CONFIG,
    dataDir: '',
    env: { [ENDPOINT]: collector.url, ...env },
    nodeId: 'desk',
    version: '1',
    events: { listen: () => undefined },
    scheduler: new VirtualTime(),
    logger: silentLogger,
  })
  otel.taskEnded(newRecord(task))
  await otel.stop()
  return { collector, otel }
}

test('the standard variables set headers, compression and resource; odd names and times stay valid', async () => {
  const env = {
    OTEL_EXPORTER_OTLP_HEADERS: 'Authorization=Basic%20YQ==, x-team = a b,',
    OTEL_EXPORTER_OTLP_COMPRESSION: 'GZIP',
    OTEL_RESOURCE_ATTRIBUTES: 'service.name=other,site=k%C3%B6ln',
    OTEL_SERVICE_NAME: 'lab',
  }
  const { collector, otel } = await exported(env, { name: `"\n${'🙂'.repeat(300)}`, endedUnixMs: unixMs(0) })
  const headers = { authorization: 'Basic YQ==', 'x-team': 'a b', 'content-encoding': 'gzip' }
  expect(collector.requests).toMatchObject([{ headers }])
  expect(collector.spans).toMatchObject([{ resource: { 'service.name': 'lab', site: 'köln' } }])
  expect([otel.counts.get('traces'), otel.warnings()]).toEqual([{ sent: 1, dropped: 0 }, []])
})

test.each([
  ['', '00', true, 0],
  ['always_on', '00', true, 1],
  ['parentbased_always_off', '01', true, 1],
  ['parentbased_always_off', '01', false, 0],
  ['traceidratio 0.5', '01', false, 0],
  ['traceidratio 0.6', '01', false, 1],
])('sampler "%s", flags %s, with a caller: %s: %i spans', async (sampler, flags, continuesTrace, count) => {
  const [OTEL_TRACES_SAMPLER = '', OTEL_TRACES_SAMPLER_ARG = ''] = sampler.split(' ')
  const task = { traceparent: `00-${'8'.repeat(32)}-${'1'.repeat(16)}-${flags}`, continuesTrace }
  const { collector } = await exported({ OTEL_TRACES_SAMPLER, OTEL_TRACES_SAMPLER_ARG }, task)
  expect(collector.spans).toHaveLength(count)
})

test.each<[string, number, (response: ServerResponse) => void, string?]>([
  ['status 401', 1, (response) => response.writeHead(401).end('hunter2')],
  ['status 307', 1, (response) => response.writeHead(307, { location: '/elsewhere' }).end()],
  ['status 503', 0, (response) => response.writeHead(503).end()],
  ['rejected a part', 1, (response) => response.end('{"partialSuccess":{"rejectedSpans":"1"}}')],
  ['port for gRPC', 0, (response) => response.socket?.end('\0\0\0\x04\0\0\0\0\0')],
  ['did not answer in time', 0, (response) => response.write('{'), '50'],
])('the owner is told "%s", and %i spans are given up', async (said, dropped, answer, timeout = '0') => {
  const { otel } = await exported({ OTEL_EXPORTER_OTLP_TIMEOUT: timeout }, {}, answer)
  expect(otel.warnings()).toEqual([expect.stringContaining(said)])
  expect(otel.warnings().join()).not.toContain('hunter2')
  expect(otel.counts.get('traces')).toEqual({ sent: 0, dropped })
})

test.each<[Environment, string | undefined]>([
  [{ [ENDPOINT]: ' "http://otel.test/otlp/"\r' }, 'http://otel.test/otlp/v1/traces'],
  [{ [ENDPOINT]: 'http://otel.test/v1/traces' }, 'http://otel.test/v1/traces'],
  [{ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'https://other.test/in' }, 'https://other.test/in'],
  [{ OTEL_EXPORTER_OTLP_PROTOCOL: 'http/protobuf' }, 'http://otel.test/v1/traces'],
  [{ OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' }, undefined],
  [{ OTEL_SDK_DISABLED: 'True' }, undefined],
  [{ OTEL_SDK_DISABLED: '1' }, undefined],
  [{ OTEL_TRACES_EXPORTER: 'none' }, undefined],
])('with %j traces go to %s, and the audit log stays here', (env, url) => {
  const { traces, logs } = resolveOtelOptions(CONFIG, '', { ...BASE, ...env })
  expect([traces?.url.href, logs]).toEqual([url, undefined])
})

test.each([
  [ENDPOINT, 'me:hunter2@otel.test'],
  ['OTEL_EXPORTER_OTLP_HEADERS', 'Authorization: Basic hunter2=='],
  ['OTEL_EXPORTER_OTLP_HEADERS', 'key=hunter2%0Aother: 1'],
  ['OTEL_EXPORTER_OTLP_TIMEOUT', 'soon'],
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'grpc'],
  ['OTEL_EXPORTER_OTLP_CERTIFICATE', 'no-such.pem'],
  ['OTEL_TRACES_SAMPLER', 'xray'],
])('%s=%s gives one warning, without a secret', (name, value) => {
  const { warnings } = resolveOtelOptions({ ...CONFIG, audit: true }, '', { ...BASE, [name]: value })
  expect(warnings).toEqual([expect.stringContaining(name)])
  expect(warnings.join()).not.toContain('hunter2')
})

test('the settings win over the variables; headers come from a file as Windows saves it', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-otel-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const config = { endpoint: 'http://own.test', headersFile: 'headers', audit: true }
  const read = () => resolveOtelOptions(config, folder, { ...BASE, OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' }).logs
  expect(read).toThrow('otel.headersFile')
  await writeFile(join(folder, 'headers'), '\ufeff# lab\r\nAuthorization: Bearer a:b\r\n\r\n')
  expect([read()?.url.href, read()?.headers]).toEqual([
    'http://own.test/v1/logs',
    { Authorization: 'Bearer a:b' },
  ])
  await writeFile(join(folder, 'headers'), 'hunter2')
  expect(read).toThrow(/^(?!.*hunter2).*line 1 is no header/)
})
