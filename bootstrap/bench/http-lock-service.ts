/**
 * Requests over HTTP: a lease of etcd, or one of the older contract's writes at our façade. Each is presented as
 * something that is acquired and released, so that the loop in `load.ts` can drive all of them. Only the acquisition is
 * measured.
 */
import { BenchFailure } from './bench-failure.ts'
import type { FacadeOperation, HttpSpec, LockService } from './lock-service.ts'
import { type RawAnswer, RawHttp } from './raw-http.ts'

/** How long a request is repeated while the server answers "not now". */
const WITHIN_MS = 20_000
const PAUSE_MS = 20
const LEASE_SECONDS = 3600

/** One client with its connection and what it holds. */
interface Client {
  take(): Promise<() => Promise<void>>
  close(): void
}

type Ask = (path: string, body: object) => Promise<string>

export function openHttpLockService({ server, operation }: HttpSpec): LockService {
  const clients = new Map<string, Client>()
  return {
    acquire: async (key) => {
      const client = clients.get(key) ?? (await openClient(server, operation, key, clients.size + 1))
      clients.set(key, client)
      return client.take()
    },
    connected: refuseFailover,
    connectionLost: refuseFailover,
    close: async () => {
      for (const client of clients.values()) client.close()
    },
  }
}

const refuseFailover = (): Promise<never> =>
  Promise.reject(new BenchFailure('over HTTP no failover is measured'))

async function openClient(
  server: string,
  operation: HttpSpec['operation'],
  key: string,
  number: number,
): Promise<Client> {
  const connection = await RawHttp.open(server)
  const ask: Ask = (path, body) => insist(() => connection.post(path, JSON.stringify(body)), path)
  const take =
    operation === 'etcd grant' ? etcdGrants(ask) : await FACADE[operation](ask, key, String(number))
  return { take, close: () => connection.close() }
}

async function insist(ask: () => Promise<RawAnswer>, path: string): Promise<string> {
  const until = performance.now() + WITHIN_MS
  for (;;) {
    const { status, body } = await ask()
    if (status === 200 || status === 204) return body
    if (status !== 503 || performance.now() > until) throw new BenchFailure(`${path}: ${status} ${body}`)
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}

const nothing = async (): Promise<void> => undefined

function etcdGrants(ask: Ask): Client['take'] {
  return async () => {
    const granted = await ask('/v3/lease/grant', { TTL: LEASE_SECONDS })
    const ID = textIn(granted, 'ID')
    return async () => void (await ask('/v3/lease/revoke', { ID }))
  }
}

const at = (path: string): string => `/v1/populi/${path}`

/** For each operation, creates a client that performs only that operation. */
const FACADE: Record<FacadeOperation, (ask: Ask, key: string, agent: string) => Promise<Client['take']>> = {
  grant: async (ask, key) => {
    await join(ask, key)
    return async () => {
      const granted = await ask(at('exec/lease/grant'), { claimer_node_id: key, scope_key: key })
      const lease = { lease_id: textIn(granted, 'lease_id'), claimer_node_id: key }
      return async () => void (await ask(at('exec/lease/release'), lease))
    }
  },
  join: async (ask, key) => async () => {
    await join(ask, key)
    return nothing
  },
  heartbeat: async (ask, key) => {
    await join(ask, key)
    return async () => {
      await ask(at('heartbeat'), nodeOf(key))
      return nothing
    }
  },
  deliver: async (ask, _, agent) => async () => {
    const id = await deliver(ask, agent)
    return async () => void (await ask(at('a2a/ack'), { receiver_agent_id: agent, message_id: id }))
  },
  // Claiming again returns the same message with a longer claim, which is as much work.
  claim: async (ask, key, agent) => {
    await join(ask, key)
    await deliver(ask, agent)
    return async () => {
      await ask(at('a2a/inbox'), { receiver_agent_id: agent, claimer_node_id: key })
      return nothing
    }
  },
  ack: async (ask, _, agent) => {
    let id = await deliver(ask, agent)
    return async () => {
      await ask(at('a2a/ack'), { receiver_agent_id: agent, message_id: id })
      return async () => {
        id = await deliver(ask, agent)
      }
    }
  },
}

const nodeOf = (id: string) => ({ id, capabilities: {}, version: 'bench', last_seen_unix_ms: 0 })

async function join(ask: Ask, id: string): Promise<void> {
  await ask(at('join'), nodeOf(id))
}

async function deliver(ask: Ask, agent: string): Promise<number> {
  const answer = await ask(at('a2a/deliver'), {
    sender_agent_id: '1',
    receiver_agent_id: agent,
    message_type: 'bench',
    payload: 'x'.repeat(200),
    privacy_class: 'private',
  })
  return Number(/"message_id":(\d+)/.exec(answer)?.[1])
}

/** Reads one field of an answer, without parsing the rest. */
function textIn(answer: string, field: string): string {
  const text = new RegExp(`"${field}":"([^"]+)"`).exec(answer)?.[1]
  if (text === undefined) throw new BenchFailure(`no ${field} in ${answer}`)
  return text
}
