/**
 * Exclusive rights at etcd, in either form. Requests go to one member, at first the leader, so that they need not be
 * forwarded. When that member fails, the next one is used at once.
 */
import { present } from '../../src/base/index.ts'
import { BenchFailure } from './bench-failure.ts'
import { createKey, deleteKey, leaseGrant, leaseRevoke, status } from './etcd-client.ts'
import { GrpcChannel } from './grpc.ts'
import { HELD_TTL_MS, type LockService, type LockServiceSpec } from './lock-service.ts'

type EtcdSpec = Extract<LockServiceSpec, { kind: 'etcd' }>

/** Time limit for the leader. When it dies, the connection closes. Etcd itself gives up a proposal after 7 s. */
const LEADER_TRY_MS = 8_000
/**
 * Time limit for other members. A proposal that was forwarded to a dead leader is lost silently, so it has to be
 * repeated.
 */
const TRY_MS_MIN = 100
/** Random addition for each attempt. With many clients, one of them then asks soon after the election. */
const TRY_MS_SPREAD = 150
/** Far longer than an election, as for our own client. */
const DEADLINE_MS = 20_000

type Call<Result> = (channel: GrpcChannel, timeoutMs: number) => Promise<Result>

export async function openEtcdLockService(spec: EtcdSpec): Promise<LockService> {
  const members = new Members(spec)
  return {
    acquire: spec.form === 'txn' ? await underHeldLease(members) : leasePerGrant(members),
    connected: async () => {
      await Promise.all(spec.servers.map((_, server) => status(members.channel(server), DEADLINE_MS)))
    },
    connectionLost: (server) => members.channel(server).closed,
    close: () => members.close(),
  }
}

async function underHeldLease(members: Members): Promise<LockService['acquire']> {
  const lease = await members.ask((channel, ms) => leaseGrant(channel, HELD_TTL_MS, ms))
  return async (key) => {
    await create(members, key, lease)
    return () => members.ask((channel, ms) => deleteKey(channel, key, ms))
  }
}

function leasePerGrant(members: Members): LockService['acquire'] {
  return async (key) => {
    const lease = await members.ask((channel, ms) => leaseGrant(channel, HELD_TTL_MS, ms))
    await create(members, key, lease)
    return () => members.ask((channel, ms) => leaseRevoke(channel, lease, ms))
  }
}

/**
 * No other client uses the key. So if it exists at a repetition, an earlier attempt whose answer was lost has created
 * it.
 */
async function create(members: Members, key: string, lease: bigint): Promise<void> {
  let tries = 0
  const created = await members.ask((channel, ms) => {
    tries += 1
    return createKey(channel, key, lease, ms)
  })
  if (!created && tries === 1) throw new BenchFailure(`the key ${key} exists`)
}

class Members {
  private readonly servers: readonly string[]
  private readonly channels: GrpcChannel[]
  /** `undefined` after the first failure, because the client does not know who leads after that. */
  private leader: number | undefined
  private asked: number
  private stopped = false

  constructor({ servers, leader }: EtcdSpec) {
    this.servers = servers
    this.channels = servers.map((server) => new GrpcChannel(server))
    this.leader = leader
    this.asked = leader
  }

  /** Returns a new channel if the old one broke, because the member may have been restarted. */
  channel(server: number): GrpcChannel {
    const channel = present(this.channels[server], 'a channel per member')
    if (channel.usable) return channel
    const fresh = new GrpcChannel(present(this.servers[server], 'a member'))
    this.channels[server] = fresh
    return fresh
  }

  /** @throws BenchFailure when no member answered in time. */
  async ask<Result>(call: Call<Result>): Promise<Result> {
    const until = performance.now() + DEADLINE_MS
    for (;;) {
      const { asked } = this
      try {
        const tryMs = asked === this.leader ? LEADER_TRY_MS : TRY_MS_MIN + Math.random() * TRY_MS_SPREAD
        return await call(this.channel(asked), tryMs)
      } catch (failure) {
        if (this.stopped || performance.now() > until) throw failure
        this.leader = undefined
        // When many clients fail together, only one of them switches to the next member.
        if (this.asked === asked) this.asked = (asked + 1) % this.servers.length
      }
    }
  }

  async close(): Promise<void> {
    this.stopped = true
    await Promise.all(this.channels.map((channel) => channel.close()))
  }
}
