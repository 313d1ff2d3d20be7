/**
 * A control plane as an old client sees it: one URL. Behind it are one or three real nodes, and every request goes to a
 * random one, so all nodes have to give the same answers. The choice depends on a seed and the name of the test. A
 * failed test reports both, and which node got which request.
 */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { freePorts } from '../../../../bootstrap/bench/contestant.ts'
import { becomes } from '../../../../bootstrap/drill/waiting.ts'
import { controlClient } from '../../../../bootstrap/testbeds/control-client.ts'
import { DemoNode } from '../../../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../../../bootstrap/testbeds/form-mesh.ts'
import { type Answer, type Ask, HttpClient } from '../../../../bootstrap/testbeds/legacy/http-client.ts'
import { LegacyClient } from '../../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { present, Random } from '../../../../src/base/index.ts'

const SEED = Number(process.env['POPULI_LEGACY_SEED'] ?? Math.floor(Math.random() * 1e9))
const NAMES = ['north', 'east', 'south'] as const
/** Time for an election on a machine that runs all tests at once. */
const LEADERLESS_MS_MAX = 120_000
const POLL_MS = 100

/** Number of requests that a failed test reports. */
const TOLD_MAX = 12
const TOLD_CHARS = 160

const FEATURES =
  'mesh-auth-v1,a2a-observe-v1,quarantine-v1,maintenance-v1,maintenance-deadline-v1,lease-renew-v1,exec-lease-v1,exec-lease-admin-revoke-v1,exec-lease-persist-v1,a2a-inbox-limit-v1,jwt-bearer-v1,result-attest-v1,detached-results-v1'

export interface SiteSettings {
  readonly env: Readonly<Record<string, string>>
  /** Sent with every request that has no other token. Absent for an open server. */
  readonly token?: () => string
}

interface Server {
  readonly node: DemoNode
  readonly client: HttpClient
}

/** Additions to one request. */
export interface Extras {
  /** Replaces the token of the site; `null` for none. */
  readonly token?: string | null | undefined
  readonly headers?: Readonly<Record<string, string>>
}

export class Site {
  readonly names: readonly string[]
  private folder = ''
  /** The nodes keep their ports, because they could not find each other after a restart of all of them otherwise. */
  private ports: readonly number[] = []
  private servers: readonly Server[] = []
  private settings: SiteSettings | undefined
  private random = new Random(SEED)
  private asked: string[] = []
  private cases = 0

  constructor(size: 1 | 3) {
    this.names = NAMES.slice(0, size)
  }

  /**
   * Ensures that nodes with these settings run. Nodes with other settings are killed first, all at once, and keep their
   * data.
   */
  async start(settings: SiteSettings): Promise<void> {
    if (this.settings === settings) return
    this.settings = settings
    const isNew = this.folder === ''
    if (isNew) {
      this.folder = await mkdtemp(join(tmpdir(), 'populi-legacy-'))
      this.ports = await freePorts(2 * this.names.length)
    }
    await this.stop()
    const nodes = this.names.map((name, index) => {
      const [peer = 0, facade = 0] = this.ports.slice(2 * index)
      return new DemoNode(this.folder, name, settings.env, { peer, facade })
    })
    const [founder, ...others] = nodes
    this.servers = nodes.map((node) => ({ node, client: new HttpClient('http://127.0.0.1:0') }))
    if (isNew) await formMesh(present(founder, 'a founder'), others, () => undefined)
    else await Promise.all(nodes.map((node) => node.up()))
    this.servers = await Promise.all(nodes.map(serverOf))
  }

  async end(): Promise<void> {
    await this.stop()
    await rm(this.folder, { recursive: true, force: true })
  }

  /** One of the nodes, for actions of its owner. */
  get node(): DemoNode {
    return present(this.servers[0], 'a server').node
  }

  /** Call this at the start of each test. The choice of nodes then depends only on the name of the test. */
  begin(name: string): void {
    this.cases += 1
    this.asked = []
    this.random = new Random([...name].reduce((hash, message) => hash * 31 + message.charCodeAt(0), SEED) | 0)
  }

  /** How to repeat the choice of nodes, and the requests that they got. */
  story(): string {
    const last = this.asked.slice(-TOLD_MAX).map((line) => `  ${line}\n`)
    return `POPULI_LEGACY_SEED=${SEED}, ${this.asked.length} requests, the last of them\n${last.join('')}`
  }

  /** A node id that no other test uses. */
  id(name: string): string {
    return `${name}-${this.cases}`
  }

  /** An agent id that no other test uses. @param number below 10 */
  agent(number = 0): string {
    return String(this.cases * 10 + number)
  }

  /** @param token replaces that of the site; blank for none. */
  client(token?: string): LegacyClient {
    return new LegacyClient((ask) => this.send(ask), token === undefined ? this.settings?.token : () => token)
  }

  get(path: string, extras: Extras = {}): Promise<Answer> {
    return this.send({ method: 'GET', path, headers: this.headersOf(extras) })
  }

  post(path: string, body: object, extras: Extras = {}): Promise<Answer> {
    return this.postText(path, JSON.stringify(body), extras)
  }

  postText(path: string, body: string | Uint8Array, extras: Extras = {}): Promise<Answer> {
    const headers = { 'content-type': 'application/json', ...this.headersOf(extras) }
    return this.send({ method: 'POST', path, headers, body })
  }

  /**
   * Sends the request to a random node, and to another one while there is no leader, as a client does after
   * Retry-After.
   */
  async send(ask: Ask): Promise<Answer> {
    let answer = await this.ask(ask)
    await becomes(
      async () => {
        if (!isNotNow(answer)) return true
        answer = await this.ask(ask)
        return false
      },
      LEADERLESS_MS_MAX,
      POLL_MS,
    )
    expectShape(ask, answer)
    return answer
  }

  private async ask(ask: Ask): Promise<Answer> {
    const index = this.random.integer(0, this.servers.length - 1)
    const { node, client } = present(this.servers[index], 'a server')
    const answer = await client.send(ask)
    const body = typeof ask.body === 'string' ? ask.body.slice(0, TOLD_CHARS) : ''
    const told = `${answer.status} ${answer.body.slice(0, TOLD_CHARS)}`
    this.asked.push(`${node.name} ${ask.method} ${ask.path} ${body} -> ${told}`)
    return answer
  }

  private headersOf({ token, headers }: Extras): Record<string, string> {
    const bearer = token === undefined ? this.settings?.token?.() : (token ?? undefined)
    return { ...(bearer === undefined ? {} : { authorization: `Bearer ${bearer}` }), ...headers }
  }

  private async stop(): Promise<void> {
    for (const { client } of this.servers) client.close()
    await Promise.all(this.servers.map(({ node }) => node.end('SIGKILL')))
  }
}

async function serverOf(node: DemoNode): Promise<Server> {
  const { facadeUrls } = await controlClient(node.dataDir).status()
  return { node, client: new HttpClient(present(facadeUrls[0], 'a façade')) }
}

const isNotNow = ({ status, headers }: Answer): boolean =>
  status === 503 && headers['retry-after'] !== undefined

/** Checks what every answer of the old server has in common. */
function expectShape({ method }: Ask, { status, headers, body }: Answer): void {
  expect(headers['x-populi-feature']).toBe(FEATURES)
  expect(headers['x-request-id']).toMatch(/./)
  expect(headers['www-authenticate']).toBe(status === 401 ? 'Bearer' : undefined)
  for (const name of ['access-control-allow-origin', 'cache-control', 'content-encoding'])
    expect(headers[name], name).toBeUndefined()
  if (method === 'HEAD') return
  const isJson = /^[[{]/.test(body)
  // The old client crashes when a text is cut inside a character, so texts are ASCII.
  if (!isJson) expect(body).toMatch(/^[\x20-\x7e\n]*$/)
  const type = isJson ? 'application/json' : 'text/plain; charset=utf-8'
  expect(headers['content-type']).toBe(body === '' ? undefined : type)
}
