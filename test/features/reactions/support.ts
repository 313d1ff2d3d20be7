import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { nodeId, type Role, unixMs } from '../../../src/base/index.ts'
import { readRules } from '../../../src/features/reactions/node/read-rules.ts'
import type { RuleSet } from '../../../src/features/reactions/node/rule.ts'
import type { RuleEvent } from '../../../src/features/reactions/node/rule-event.ts'
import { type ReactionsView, RULE_TABLES } from '../../../src/features/reactions/spec.ts'
import { parseTomlToDottedKeys } from '../../../src/node/config/toml-file.ts'

export const NO_REACTIONS: ReactionsView = {
  path: 'populi.toml',
  rules: [],
  channels: [],
  others: [],
  mutedUntilUnixMs: undefined,
  warnings: [],
}

export const MINUTE = 60_000

export const rulesOf = (text: string, role: Role = 'admin', path = 'populi.toml'): RuleSet =>
  readRules({ path, text, values: parseTomlToDottedKeys(text, new Set(RULE_TABLES)) }, role)

export function event(
  minute: number,
  type: string,
  node: string,
  detail: RuleEvent['detail'] = {},
): RuleEvent {
  const atUnixMs = unixMs(Math.round(minute * MINUTE))
  return { sequence: atUnixMs, atUnixMs, type, node: nodeId(node), reason: undefined, detail }
}

interface Posted {
  readonly path: string | undefined
  readonly headers: IncomingHttpHeaders
  readonly body: { readonly text: string }
}

/** The server behind a webhook. It keeps what it has accepted. */
export class Receiver {
  readonly posts: Posted[] = []
  status = 200
  explanation = ''
  private readonly server = createServer(async (request, response) => {
    const body = (await json(request).catch(() => undefined)) as Posted['body'] | undefined
    if (body !== undefined && this.status === 200)
      this.posts.push({ path: request.url, headers: request.headers, body })
    response.writeHead(this.status, { location: '/', connection: 'close' }).end(this.explanation)
  })

  async listen(): Promise<string> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  close(): void {
    this.server.close()
  }
}
