/**
 * A façade on a real port over the fake mesh, and a client that sends exactly what it is given. Every answer is
 * compared with the OpenAPI document.
 */
import { once } from 'node:events'
import { type IncomingMessage, request as startRequest } from 'node:http'
import { afterEach } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { createFacade, type Facade, type FacadeSecrets, type LegacyOptions } from '../../../src/http/index.ts'
import { type Answer, expectDocumented } from './document.ts'
import { FakeMesh } from './fake-mesh.ts'
import { ANSWER, LogCapture, TestClock } from './fixtures.ts'

type Parts = Parameters<typeof createFacade>[0]

export interface Asked {
  readonly method?: string
  readonly token?: string
  readonly headers?: Readonly<Record<string, string>>
  /** The client's address on this machine, such as 127.0.0.9. */
  readonly from?: string
  /** Text and bytes are sent unchanged, and anything else as JSON. */
  readonly body?: unknown
}

/** When the golden samples were taken. */
export const NOW = 1_770_000_000_000

const facades: Facade[] = []
afterEach(async () => {
  await Promise.all(facades.splice(0).map((facade) => facade.close()))
})

export const TOKENS = {
  mesh: 'mesh-token',
  worker: 'worker-token',
  submitter: 'submitter-token',
  admin: 'admin-token',
}

const noWords = (): never => {
  throw new CodedError('enrol.words_void')
}

export async function listening(
  given: {
    readonly secrets?: FacadeSecrets
    readonly options?: Partial<LegacyOptions>
    readonly signatureKeys?: readonly string[]
  } & Partial<Omit<Parts, 'legacy'>> = {},
) {
  const clock = new TestClock()
  clock.wallMs = NOW
  const logger = new LogCapture()
  const mesh = new FakeMesh(clock)
  const { secrets = { tokens: {} }, signatureKeys = [], options, ...parts } = given
  const credentials = { secrets, signatureKeys: new Set(signatureKeys) }
  const facade = createFacade({
    enrol: async () => ANSWER,
    metrics: { ...credentials, mesh, handler: { read: async () => '# nothing\n', targets: () => [] } },
    words: { begin: noWords, confirm: noWords },
    legacy: {
      ...credentials,
      mesh,
      options: {
        scopeId: undefined,
        staleAfterMs: 0,
        bodyBytesMax: 524_288,
        resultVerifyKey: undefined,
        bootstrapExpiresUnixMs: undefined,
        ...options,
      },
    },
    clock,
    logger,
    ...parts,
  })
  await facade.listen({ host: '127.0.0.1', port: 0 })
  facades.push(facade)
  const url = facade.urls()[0] ?? ''
  const ask = (path: string, asked: Asked = {}): Promise<Answer> => askAt(url, path, asked)
  /** Posts to a path below `/v1/populi/`. */
  const post = (path: string, body: unknown, token?: string): Promise<Answer> =>
    ask(`/v1/populi/${path}`, { method: 'POST', body, ...(token !== undefined && { token }) })
  const join = (id: string, more: object = {}): Promise<Answer> =>
    post('join', { id, capabilities: {}, version: 'x', last_seen_unix_ms: 0, ...more }, secrets.tokens.mesh)
  return { facade, url, port: Number(new URL(url).port), mesh, clock, logger, ask, post, join }
}

async function askAt(
  url: string,
  path: string,
  { method = 'GET', token, headers, from, body }: Asked,
): Promise<Answer> {
  const isRaw = typeof body === 'string' || body instanceof Uint8Array
  const request = startRequest(url + path, {
    method,
    agent: false,
    ...(from !== undefined && { localAddress: from }),
    headers: {
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
      ...headers,
    },
  })
  request.end(body === undefined || isRaw ? body : JSON.stringify(body))
  const [response]: IncomingMessage[] = await once(request, 'response')
  if (response === undefined) throw new TypeError('no response')
  const chunks: Buffer[] = await response.toArray()
  const answer = {
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: Buffer.concat(chunks).toString('utf8'),
  }
  expectDocumented(method, path, answer)
  return answer
}
