/**
 * The OpenAPI document of the façade. It is made from the same tables that the server uses, so the two cannot differ. `docs/reference/openapi.json` is a
 * copy of it. Tests compare it with the legacy interface and with the answers of the server.
 */
import { z } from 'zod'
import { errorBodySchema } from './error-body.ts'
import { buildSchemaRef, collectComponentSchemas, type JsonSchemaObject } from './json-schema.ts'
import { LEGACY_ROUTES, type LegacyRoute } from './legacy-routes.ts'
import { COMMON_ERROR_RESPONSES, type LegacyErrorResponse } from './refusals.ts'
import { ROUTES } from './routes.ts'

const ABOUT = `The HTTP interface of Populi Mesh, which is the same at every node. All routes except \`${ROUTES.openapi.path}\`, \`${ROUTES.enrol.path}\` and those below \`${ROUTES.words.path}\` and \`${ROUTES.metrics.path}\` are the legacy interface.

Every route also has these answers. After the token was checked, an unknown path is answered with 404, and a wrong method with 405 and \`Allow\`, both without a body. Malformed HTTP is answered with 400, a request that is too slow with 408, and headers that are too long with 431; the connection is then closed.`

export function buildOpenApiDocument(): JsonSchemaObject {
  const routes: readonly LegacyRoute[] = Object.values(LEGACY_ROUTES)
  const shapes = routes.flatMap(({ request, answer }) => [request, answer].flatMap((shape) => shape ?? []))
  const schemas = new Map(shapes.flatMap((shape) => [...collectComponentSchemas(shape)]))
  return {
    openapi: '3.1.0',
    info: { title: 'Populi Mesh', version: '1.0.0', description: ABOUT, license: { name: 'Apache-2.0' } },
    servers: [{ url: 'http://127.0.0.1:9847' }],
    paths: {
      [ROUTES.health.path]: { get: health },
      ...Object.fromEntries(
        routes.map((route) => [route.path, { [route.method.toLowerCase()]: operation(route) }]),
      ),
      [ROUTES.enrol.path]: { post: enrol },
      [ROUTES.words.path]: { post: words },
      [ROUTES.wordsProof.path]: { post: wordsProof },
      [ROUTES.openapi.path]: { get: openApi },
      [ROUTES.metrics.path]: { get: metrics },
      [ROUTES.metricsTargets.path]: { get: metricsTargets },
    },
    components: {
      securitySchemes: {
        bearerAuth: {
          type: 'http',
          scheme: 'bearer',
          description: 'One of the four tokens, or a JSON Web Token (HS256) that is valid for one request.',
        },
      },
      headers: {
        Features: {
          description: 'Features of this server. The value never changes.',
          schema: { type: 'string' },
        },
        RequestId: { description: 'The id from the request, or a new one.', schema: { type: 'string' } },
        RetryAfter: {
          description: 'Seconds until the client may try again.',
          schema: { type: 'integer', minimum: 1 },
        },
      },
      responses: commonResponses(),
      schemas: Object.fromEntries(schemas),
    },
  }
}

const ref = (header: string): JsonSchemaObject => ({ $ref: `#/components/headers/${header}` })
const HEADERS = { 'x-populi-feature': ref('Features'), 'x-request-id': ref('RequestId') }

const response = (
  description: string,
  content?: JsonSchemaObject,
  headers: JsonSchemaObject = {},
): JsonSchemaObject => ({
  description,
  headers: { ...HEADERS, ...headers },
  ...(content !== undefined && { content }),
})

const json = (schema: JsonSchemaObject): JsonSchemaObject => ({ 'application/json': { schema } })
const plain: JsonSchemaObject = { 'text/plain': { schema: { type: 'string' } } }

function operation(route: LegacyRoute): JsonSchemaObject {
  const { summary, request, answer, group } = route
  return {
    summary,
    ...(group !== 'open' && { security: [{ bearerAuth: [] }] }),
    ...(request !== undefined && { requestBody: { required: true, content: json(buildSchemaRef(request)) } }),
    responses: {
      ...(answer === undefined
        ? { 204: response('Done') }
        : { 200: response('Done', json(buildSchemaRef(answer))) }),
      ...refusalsOf(route),
    },
  }
}

const { unauthorized, untrustedNode, otherHost, contentType, bodyTooLarge, notJson, wrongShape } =
  COMMON_ERROR_RESPONSES
const { tooLargeForMesh, tooMany, notNow, switchedOff, notHere, defect } = COMMON_ERROR_RESPONSES

/** Error responses shared by all routes that take a token or a body. Routes include them by `$ref`. */
const COMMON = {
  Unauthorized: [unauthorized],
  NotJson: [notJson],
  TooLarge: [bodyTooLarge, tooLargeForMesh],
  NotCalledJson: [contentType],
  WrongShape: [wrongShape],
  TooOften: [tooMany],
  Defect: [defect],
  NotNow: [notNow, switchedOff, notHere],
} as const satisfies Readonly<Record<string, readonly LegacyErrorResponse[]>>

const commonResponses = (): JsonSchemaObject =>
  Object.fromEntries(Object.entries(COMMON).map(([name, refusals]) => [name, refusalResponse(refusals)]))

function refusalsOf({ group, request, forbidden, refusals }: LegacyRoute): JsonSchemaObject {
  const { Unauthorized, NotJson, TooLarge, NotCalledJson, WrongShape, ...always } = COMMON
  const common = Object.entries({
    ...(group !== 'open' && { Unauthorized }),
    ...(request !== undefined && { NotJson, TooLarge, NotCalledJson, WrongShape }),
    ...always,
  })
  const own = [...(group === 'open' ? [] : [forbidden, untrustedNode, otherHost]), ...Object.values(refusals)]
  const ownByStatus = Map.groupBy(own, ({ status }) => status)
  const references = common.map(([name, [{ status }]]) => [
    status,
    { $ref: `#/components/responses/${name}` },
  ])
  const merged = [...ownByStatus].map(([status, all]) => {
    const shared = common.flatMap(([, some]) => some).filter((one) => one.status === status)
    return [status, refusalResponse([...shared, ...all])]
  })
  return Object.fromEntries([...references, ...merged])
}

/** Merges error responses into one OpenAPI response. @param refusals must all have the same status. */
function refusalResponse(refusals: readonly LegacyErrorResponse[]): JsonSchemaObject {
  const sentences = new Set(refusals.map(({ sentence }) => sentence.trim()).filter((text) => text !== ''))
  const description =
    sentences.size === 0 ? 'Unknown' : [...sentences].map((text) => `\`${text}\``).join(' or ')
  const headers = refusals.some(({ comeBack }) => comeBack) ? { 'retry-after': ref('RetryAfter') } : {}
  return response(description, sentences.size === 0 ? undefined : plain, headers)
}

const tooOften = { 429: { $ref: '#/components/responses/TooOften' } }
const health = {
  summary: 'Check that the server answers',
  responses: { 200: response('`ok` and a line break', plain), ...tooOften },
}
const openApi = {
  summary: 'Get this document',
  responses: { 200: response('OpenAPI 3.1', json({ type: 'object' })), ...tooOften },
}

const ofMetrics = {
  security: [{}, { bearerAuth: [] }],
  description: 'A program on the same machine needs no token.',
}
const unauthorizedHere = { 401: response('The token is missing or wrong', plain), ...tooOften }
const metrics = {
  summary: 'Get figures for Prometheus',
  ...ofMetrics,
  parameters: [
    {
      name: 'node',
      in: 'query',
      description: 'A node of the mesh. The default is the node that is asked.',
      schema: { type: 'string' },
    },
  ],
  responses: {
    200: response('The text format of Prometheus, version 0.0.4', plain),
    403: response('The role of this machine does not let it ask other nodes', plain),
    404: response('There is no such node', plain),
    503: response('The node cannot be reached', plain),
    504: response('The node did not answer in time', plain),
    ...unauthorizedHere,
  },
}
const metricsTargets = {
  summary: 'List the nodes of the mesh for Prometheus',
  ...ofMetrics,
  responses: {
    200: response('The form of `http_sd_configs`', json({ type: 'array', items: { type: 'object' } })),
    ...unauthorizedHere,
  },
}

const schema = (type: z.ZodType): JsonSchemaObject => {
  const { $schema: _, ...rest } = z.toJSONSchema(type, { io: 'input', unrepresentable: 'any' })
  return rest
}
const errors = {
  400: 'The body is not JSON, or has the wrong form',
  401: 'A proof is wrong',
  403: 'The invite belongs to another mesh, or the role of this machine does not let it admit others',
  404: 'The invite is unknown',
  409: 'The node id is taken',
  410: 'The invite was used, or has expired',
  413: 'The body is too long',
  415: 'The body is not JSON',
  429: 'Too many attempts',
  500: 'A defect; the log of the node has details',
  503: 'This node cannot admit machines now',
  504: 'The mesh did not answer in time',
}
const enrol = joining(
  'Join the mesh with an invite',
  ROUTES.enrol,
  'Credential and roster, encrypted',
  errors,
)

const { 400: badBody, 401: wrongProof, 413: tooLong, 415: noJson, 429: tooMuch, 500: bug } = errors
const errorsOfWords = {
  400: badBody,
  401: wrongProof,
  403: 'The role of this machine does not let it admit others',
  410: 'No words are shown, or they are void',
  413: tooLong,
  415: noJson,
  429: tooMuch,
  500: bug,
}
const words = joining(
  'Begin an exchange on three words',
  ROUTES.words,
  'The share of this node',
  errorsOfWords,
)
const wordsProof = joining(
  'Get an invite for three words',
  ROUTES.wordsProof,
  'The invite, encrypted',
  errorsOfWords,
)

/** Builds the OpenAPI operation for a route that joining machines use. */
function joining(
  summary: string,
  { request, answer }: { readonly request: z.ZodType; readonly answer: z.ZodType },
  done: string,
  refusals: Readonly<Record<number, string>>,
): JsonSchemaObject {
  return {
    summary,
    requestBody: { required: true, content: json(schema(request)) },
    responses: {
      200: response(done, json(schema(answer))),
      ...Object.fromEntries(
        Object.entries(refusals).map(([status, about]) => [
          status,
          response(about, json(schema(errorBodySchema))),
        ]),
      ),
    },
  }
}
