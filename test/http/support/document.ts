/** Compares every answer in a test with the OpenAPI document: status, headers, body, and the order of keys. */
import { Ajv2020 } from 'ajv/dist/2020.js'
import { expect } from 'vitest'
import { buildOpenApiDocument } from '../../../src/contract/index.ts'

interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
}

interface Response {
  readonly $ref?: string
  readonly headers: Readonly<Record<string, unknown>>
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>
}

interface Operation {
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> }
  readonly responses: Readonly<Record<string, Response>>
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: {
    readonly schemas: Readonly<Record<string, Schema>>
    readonly responses: Readonly<Record<string, Response>>
  }
}

/** The document as a client reads it. */
export const DOCUMENT: OpenApi = JSON.parse(JSON.stringify(buildOpenApiDocument()))

const ajv = new Ajv2020({ strict: false, formats: { uint32: true, uint64: true, float: true } })
ajv.addSchema(DOCUMENT, 'document')

export interface Answer {
  readonly status: number
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>
  readonly body: string
}

/** Statuses that every path can return without listing them. */
const ANYWHERE = [401, 403, 404, 405, 429, 503]

/** What only the owner can change has no Retry-After. */
const UNCONFIGURED = /VOX_MESH_|the role of this machine/

export function expectDocumented(method: string, path: string, answer: Answer): void {
  const { status, headers, body } = answer
  const where = `${method} ${path} ${status}`
  expect(headers, where).toMatchObject({
    'x-request-id': expect.any(String),
    'x-populi-feature': expect.stringContaining('mesh-auth-v1,'),
  })
  if (status === 429 || (status === 503 && !UNCONFIGURED.test(body)))
    expect(Number(headers['retry-after']), where).toBeGreaterThan(0)
  const operation = DOCUMENT.paths[path.split('?', 1).join()]?.[method.replace('HEAD', 'GET').toLowerCase()]
  if (operation === undefined) return expect(ANYWHERE, where).toContain(status)
  const response = resolved(operation.responses[status])
  if (response === undefined) return expect.fail(`${where}: the document has no such answer`)
  const type = String(headers['content-type'] ?? '')
    .split(';', 1)
    .join()
  if (body === '' && method === 'HEAD') return
  if (body === '') return expect(headers['content-type'], where).toBeUndefined()
  const content = response.content?.[type]
  if (content === undefined) return expect.fail(`${where}: the document has no ${type} there`)
  if (type === 'application/json') expectShape(content.schema, JSON.parse(body), where)
}

function resolved(response: Response | undefined): Response | undefined {
  const name = response?.$ref?.split('/').at(-1)
  return name === undefined ? response : DOCUMENT.components.responses[name]
}

function expectShape(schema: Schema, value: unknown, where: string): void {
  const pointer = schema.$ref === undefined ? schema : { $ref: `document${schema.$ref}` }
  const isValid = ajv.validate(pointer, value)
  expect(isValid ? [] : ajv.errors, `${where}: ${JSON.stringify(value).slice(0, 500)}`).toEqual([])
  expectOrder(schema, value, where)
}

/** Old clients do not depend on the order, but byte comparisons do. */
function expectOrder(schema: Schema, value: unknown, where: string): void {
  if (schema.$ref !== undefined) {
    const name = schema.$ref.split('/').at(-1) ?? ''
    return expectOrder(DOCUMENT.components.schemas[name] ?? {}, value, where)
  }
  if (schema.anyOf?.[0] !== undefined && value !== null) return expectOrder(schema.anyOf[0], value, where)
  if (Array.isArray(value)) for (const item of value) expectOrder(schema.items ?? {}, item, where)
  if (schema.properties === undefined || typeof value !== 'object' || value === null) return
  const keys = Object.keys(value)
  expect(keys, `${where}: keys`).toEqual(Object.keys(schema.properties).filter((name) => keys.includes(name)))
  for (const [name, inner] of Object.entries(value)) expectOrder(schema.properties[name] ?? {}, inner, where)
}
