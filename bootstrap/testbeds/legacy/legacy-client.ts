/**
 * The client of the old control plane, as it still runs on machines that were never updated: the headers that it sends,
 * what it accepts as success, and what it cannot read. There is one method for each call that it made. `Send` decides
 * where a request goes, so that each one may go to another node.
 */
import type { z } from 'zod'
import type { Answer, Send } from './http-client.ts'
import * as wire from './wire.ts'

/** An error of the old client. Programs use the status, and people read the sentence. */
export class LegacyFailure extends Error {
  override readonly name = 'LegacyFailure'
  readonly status: number

  constructor(status: number, context: string, body: string) {
    super(`populi HTTP ${status} (${context}): ${shortened(body.trim())}`)
    this.status = status
  }
}

/** The old client cut the text after 240 bytes, and crashed if that split a character. */
const shortened = (text: string): string => (text.length > 240 ? `${text.slice(0, 240)}...` : text)

const BASE = '/v1/populi'
const PAGE_MAX = 256

export interface Delivery {
  readonly sender_agent_id: string
  readonly receiver_agent_id: string
  readonly message_type: string
  readonly payload: string
  readonly [optional: string]: unknown
}

export interface JoiningNode {
  readonly id: string
  readonly [field: string]: unknown
}

/** The fields that the old client always sent for a node. */
export const joining = (id: string, more: Readonly<Record<string, unknown>> = {}): JoiningNode => ({
  id,
  capabilities: {},
  version: '0.5.0',
  last_seen_unix_ms: 0,
  memory_free_bytes: null,
  ...more,
})

export class LegacyClient {
  private readonly send: Send
  private readonly token: (() => string) | undefined

  /** @param token supplies the token of each request. A blank one is not sent. */
  constructor(send: Send, token?: () => string) {
    this.send = send
    this.token = token
  }

  listNodes(): Promise<wire.Registry> {
    return this.read(wire.registry, 'GET', '/nodes', 'list_nodes')
  }

  join(node: JoiningNode): Promise<wire.NodeRecord> {
    return this.read(wire.nodeRecord, 'POST', '/join', 'join', node)
  }

  heartbeat(node: JoiningNode): Promise<wire.NodeRecord> {
    return this.read(wire.nodeRecord, 'POST', '/heartbeat', 'heartbeat', node)
  }

  leave(id: string): Promise<boolean> {
    return this.find('/leave', 'leave', { id })
  }

  async relay(message: Delivery): Promise<number> {
    const sent = { priority: 128, ...message }
    return (await this.read(wire.delivered, 'POST', '/a2a/deliver', 'a2a_deliver', sent)).message_id
  }

  async inbox(
    receiver: string,
    page: { readonly max_messages?: number; readonly before_message_id?: number } = {},
  ): Promise<readonly wire.StoredMessage[]> {
    const body = { receiver_agent_id: receiver, ...page }
    return (await this.read(wire.inbox, 'POST', '/a2a/inbox', 'a2a_inbox', body)).messages
  }

  /** Reads pages with a cursor, the newest messages first, until one is empty. */
  async *pages(receiver: string, size: number): AsyncGenerator<readonly wire.StoredMessage[]> {
    const max_messages = Math.min(Math.max(size, 1), PAGE_MAX)
    for (let before: number | undefined; ;) {
      const cursor = before === undefined ? {} : { before_message_id: before }
      const page = await this.inbox(receiver, { max_messages, ...cursor })
      before = page.at(-1)?.id
      if (before === undefined) return
      yield page
    }
  }

  /** The old client had no such method; its workers called the route directly. */
  async claim(receiver: string, claimer: string): Promise<wire.StoredMessage | undefined> {
    const body = { receiver_agent_id: receiver, claimer_node_id: claimer }
    const { messages } = await this.read(wire.inbox, 'POST', '/a2a/inbox', 'a2a_claim', body)
    return messages[0]
  }

  ack(receiver: string, id: number): Promise<boolean> {
    return this.find('/a2a/ack', 'a2a_ack', { receiver_agent_id: receiver, message_id: id })
  }

  async renewClaim(receiver: string, id: number, claimer: string): Promise<void> {
    const body = { receiver_agent_id: receiver, message_id: id, claimer_node_id: claimer }
    await this.ask('POST', '/a2a/lease-renew', 'a2a_lease_renew', body)
  }

  grant(scopeKey: string, claimer: string): Promise<wire.ExecLease> {
    const body = { claimer_node_id: claimer, scope_key: scopeKey }
    return this.read(wire.execLease, 'POST', '/exec/lease/grant', 'exec_lease_grant', body)
  }

  async leases(): Promise<readonly wire.ExecLease[]> {
    return (await this.read(wire.execLeases, 'GET', '/exec/leases', 'exec_lease_list')).leases
  }

  async renew(leaseId: string, claimer: string): Promise<void> {
    const body = { lease_id: leaseId, claimer_node_id: claimer }
    await this.ask('POST', '/exec/lease/renew', 'exec_lease_renew', body)
  }

  async release(leaseId: string, claimer: string): Promise<void> {
    const body = { lease_id: leaseId, claimer_node_id: claimer }
    await this.ask('POST', '/exec/lease/release', 'exec_lease_release', body)
  }

  async quarantine(nodeId: string, on: boolean): Promise<void> {
    const body = { node_id: nodeId, quarantined: on }
    await this.ask('POST', '/admin/quarantine', 'admin_quarantine', body)
  }

  async maintenance(nodeId: string, on: boolean, forMs?: number): Promise<void> {
    const span = forMs === undefined ? {} : { maintenance_for_ms: forMs }
    const body = { node_id: nodeId, maintenance: on, ...span }
    await this.ask('POST', '/admin/maintenance', 'admin_maintenance', body)
  }

  async revoke(leaseId: string): Promise<void> {
    await this.ask('POST', '/admin/exec-lease/revoke', 'admin_exec_lease_revoke', { lease_id: leaseId })
  }

  /** Never sends `Authorization`. */
  async exchange(bootstrapToken: string): Promise<z.output<typeof wire.exchanged>> {
    const anonymous = new LegacyClient(this.send)
    const body = { bootstrap_token: bootstrapToken }
    return anonymous.read(wire.exchanged, 'POST', '/bootstrap/exchange', 'bootstrap_exchange', body)
  }

  queueStats(): Promise<z.output<typeof wire.queueStats>> {
    return this.read(wire.queueStats, 'GET', '/queue/stats', 'queue_stats')
  }

  private async read<Shape extends z.ZodType>(
    shape: Shape,
    ...ask: Parameters<LegacyClient['ask']>
  ): Promise<z.output<Shape>> {
    return shape.parse(JSON.parse((await this.ask(...ask)).body))
  }

  /** 204 and 404 are answers. The old client did not accept any other success. */
  private async find(path: string, context: string, body: object): Promise<boolean> {
    const { status } = await this.request('POST', path, body)
    if (status === 204 || status === 404) return status === 204
    throw new LegacyFailure(status, context, '')
  }

  private async ask(method: string, path: string, context: string, body?: object): Promise<Answer> {
    const answer = await this.request(method, path, body)
    if (answer.status >= 200 && answer.status < 300) return answer
    throw new LegacyFailure(answer.status, context, answer.body)
  }

  private request(method: string, path: string, body?: object): Promise<Answer> {
    const token = this.token?.() ?? ''
    return this.send({
      method,
      path: `${BASE}${path}`,
      headers: {
        'user-agent': 'vox-reqwest-defaults/0.5.0',
        ...(token === '' ? {} : { authorization: `Bearer ${token}` }),
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    })
  }
}
