/** A receiver of OTLP/HTTP in JSON. It accepts only the fields and forms of the protocol. */
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { z } from 'zod'

const text = z.string().refine((value) => value.isWellFormed())
const int64 = z
  .string()
  .regex(/^-?\d{1,19}$/)
  .transform(Number)
const id = (digits: number) => z.string().regex(new RegExp(`^(?!0+$)[0-9a-f]{${digits}}$`))
const value = z
  .union([
    z.strictObject({ stringValue: text }),
    z.strictObject({ intValue: int64 }),
    z.strictObject({ boolValue: z.boolean() }),
  ])
  .transform((one): unknown => Object.values(one)[0])
const attributes = z
  .array(z.strictObject({ key: text, value }))
  .transform((list) => Object.fromEntries(list.map((one) => [one.key, one.value])))
const resource = z.strictObject({ attributes }).transform((one) => one.attributes)
const scope = z.strictObject({ name: text })

const span = z
  .strictObject({
    traceId: id(32),
    spanId: id(16),
    parentSpanId: id(16).optional(),
    name: text,
    attributes,
    kind: z.int().min(1).max(5),
    startTimeUnixNano: int64,
    endTimeUnixNano: int64,
    status: z.strictObject({ code: z.literal(2), message: text }).optional(),
  })
  .refine((one) => one.endTimeUnixNano >= one.startTimeUnixNano)
const record = z.strictObject({
  timeUnixNano: int64,
  observedTimeUnixNano: int64,
  severityNumber: z.int(),
  severityText: text,
  eventName: text,
  body: value,
  attributes,
})
const traces = z.strictObject({
  resourceSpans: z.array(
    z.strictObject({ resource, scopeSpans: z.array(z.strictObject({ scope, spans: z.array(span) })) }),
  ),
})
const logs = z.strictObject({
  resourceLogs: z.array(
    z.strictObject({ resource, scopeLogs: z.array(z.strictObject({ scope, logRecords: z.array(record) })) }),
  ),
})

export class Collector {
  readonly requests: { path: string; headers: IncomingHttpHeaders; body: string }[] = []
  answer: (response: ServerResponse) => void = (response) => response.end('{}')
  url = ''
  private readonly server = createServer(async (request, response) => {
    const { url: path = '', headers } = request
    const bytes = await buffer(request).catch(() => undefined)
    if (bytes === undefined) return
    const body = String(headers['content-encoding'] === 'gzip' ? gunzipSync(bytes) : bytes)
    if (headers['content-type'] === 'application/json') this.requests.push({ path, headers, body })
    this.answer(response)
  })

  static async start(): Promise<Collector> {
    const collector = new Collector()
    await once(collector.server.listen(0, '127.0.0.1'), 'listening')
    collector.url = `http://127.0.0.1:${(collector.server.address() as AddressInfo).port}`
    return collector
  }

  get spans() {
    return this.bodies('/v1/traces')
      .flatMap((body) => traces.parse(body).resourceSpans)
      .flatMap((of) =>
        of.scopeSpans.flatMap(({ spans }) => spans.map((one) => ({ ...one, resource: of.resource }))),
      )
  }

  get logs() {
    return this.bodies('/v1/logs')
      .flatMap((body) => logs.parse(body).resourceLogs)
      .flatMap(({ scopeLogs }) => scopeLogs.flatMap(({ logRecords }) => logRecords))
  }

  async end(): Promise<void> {
    const closed = once(this.server.close(), 'close')
    this.server.closeAllConnections()
    await closed
  }

  private bodies(at: string): readonly unknown[] {
    return this.requests.filter(({ path }) => path === at).map(({ body }) => JSON.parse(body))
  }
}
