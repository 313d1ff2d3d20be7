import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { buildOpenApiDocument } from '../../src/contract/index.ts'

const ROOT = join(import.meta.dirname, '../..')
const PAGE = join(ROOT, 'docs/reference/openapi.json')
const ours = JSON.parse(JSON.stringify(buildOpenApiDocument()))
/** The older document, reduced to facts: names, types, statuses. */
const older = JSON.parse(readFileSync(join(ROOT, 'test/testdata/contract/control-plane.json'), 'utf8'))

interface Schema {
  readonly [key: string]: unknown
  readonly type?: string | readonly string[]
  readonly anyOf?: readonly Schema[]
  readonly items?: Schema
  readonly $ref?: string
}

/** One line per fact, so that two documents can be compared whatever else they say. */
function factsOf(document: typeof ours): string[] {
  const paths = Object.entries<Record<string, Schema>>(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) =>
      operationFacts(`${method.toUpperCase()} ${path}`, operation),
    ),
  )
  const schemas = Object.entries<Schema>(document.components.schemas).flatMap(([name, schema]) =>
    Object.entries(Object(schema['properties'])).flatMap(([field, of]) => {
      const isRequired = Array.isArray(schema['required']) && schema['required'].includes(field)
      return fieldFacts(`${name}.${field}`, of as Schema, isRequired)
    }),
  )
  return [...paths, ...schemas]
}

function operationFacts(name: string, operation: Schema): string[] {
  const body =
    typeof operation['requestBody'] === 'object'
      ? [`${name} takes ${contentOf(operation['requestBody'])}`]
      : []
  const bearer = operation['security'] === undefined ? [] : [`${name} needs a bearer`]
  const answers = Object.entries(Object(operation['responses'])).map(([status, response]) =>
    `${name} ${status} ${contentOf(response)}`.trim(),
  )
  return [...body, ...bearer, ...answers]
}

/** What a client reads. Sentences are for people and not compared. */
const contentOf = (holder: unknown): string =>
  nameOf(Object(holder).content?.['application/json']?.schema?.$ref)
const nameOf = (ref: unknown): string => (typeof ref === 'string' ? (ref.split('/').at(-1) ?? '') : '')

function fieldFacts(name: string, schema: Schema, isRequired: boolean): string[] {
  const plain = schema.anyOf?.[0] ?? schema
  const types = [plain.type ?? nameOf(plain.$ref)].flat()
  const type = types.filter((one) => one !== 'null').join()
  const items = plain.items === undefined ? '' : ` of ${plain.items.type ?? nameOf(plain.items.$ref)}`
  const isNullable = schema['nullable'] === true || types.includes('null') || schema.anyOf !== undefined
  const bounds = ['pattern', 'minimum', 'maxLength'].filter(
    (key) => schema[key] !== undefined && schema[key] !== 0,
  )
  return [
    `${name} is ${type}${items}`,
    ...(isRequired ? [`${name} is required`] : []),
    ...(isNullable ? [`${name} may be null`] : []),
    ...bounds.map((key) => `${name} has ${key} ${schema[key]}`),
  ]
}

const [ourFacts, olderFacts] = [factsOf(ours), factsOf(older)]

test('the document lacks nothing of the older one, but for what was never true', () => {
  expect(olderFacts.filter((fact) => !ourFacts.includes(fact))).toEqual([
    // Both sides are trimmed before the check.
    'A2ADeliverRequest.sender_agent_id has pattern ^[0-9]+$',
    'A2ADeliverRequest.receiver_agent_id has pattern ^[0-9]+$',
    // 0 counts as 1.
    'A2AInboxRequest.max_messages has minimum 1',
  ])
})

test('what it has beyond the older one is an addition, and has a reason', () => {
  const additions: readonly (readonly [reason: string, facts: RegExp])[] = [
    [
      'additive routes',
      /^(GET \/(openapi\.json|metrics|metrics\/targets)|POST \/v1\/populi\/(enrol|words|words\/proof)|GET \/v1\/populi\/queue\/stats) /,
    ],
    ['their answers', /^QueueStats\./],
    [
      'statuses that the old server answered and its document left out',
      /^(GET|POST) \S+ (400|403|410|413|415|422)$/,
    ],
    ['the mesh cannot answer now, a defect, and rate limits', /^(GET|POST) \S+ (429|500|503)$/],
    [
      'fields that the old server wrote and its document left out',
      /^(NodeRecord|PopuliRegistryFile|A2A\w+)\.\w+ (is|may|has minimum)/,
    ],
    [
      'what the document left open',
      /^(TaskCapabilityHints|ModelAdvertisement|WorkerDonationPolicy|DonationSlot|RedundancyPolicy)\./,
    ],
    ['what is blank was always refused', /has pattern \\S$/],
    ['digits are trimmed first', /^A2ADeliverRequest\.(sender|receiver)_agent_id has pattern/],
    ['lease ids are the same everywhere', /^RemoteExecLeaseListItem\.lease_id has pattern/],
    [
      '`null` was always as good as absent',
      /^AdminMaintenanceRequest\.maintenance_(until_unix|for)_ms may be null$/,
    ],
  ]
  const added = ourFacts.filter((fact) => !olderFacts.includes(fact))
  expect(added.filter((fact) => !additions.some(([, facts]) => facts.test(fact)))).toEqual([])
  for (const [reason, facts] of additions)
    expect(
      added.some((fact) => facts.test(fact)),
      reason,
    ).toBe(true)
})

describe('docs/reference/openapi.json', () => {
  test('is the document that the server gives away', () => {
    const text = `${JSON.stringify(buildOpenApiDocument(), undefined, 2)}\n`
    if (process.env['REWRITE'] === '1') writeFileSync(PAGE, text)
    else expect(readFileSync(PAGE, 'utf8')).toBe(text)
  })
})
