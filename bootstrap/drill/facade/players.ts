/**
 * The clients of the drill: senders and workers that share a mailbox, holders that compete for a few leases, and guests
 * that join and leave.
 */
import { joining } from '../../testbeds/legacy/legacy-client.ts'
import { Player } from './player.ts'

/** All messages go to this receiver. */
export const RECEIVER = '7'
const KEYS = ['task:1', 'task:2', 'task:3'] as const

/** Delivers messages, each with its own key and text. */
export class Sender extends Player {
  async play(): Promise<void> {
    for (let count = 1; !this.isOver; count += 1) {
      const text = `${this.name}-${count}`
      const message = {
        sender_agent_id: '1',
        receiver_agent_id: RECEIVER,
        message_type: 'drill',
        payload: text,
        idempotency_key: text,
        privacy_class: 'private',
      }
      await this.told(
        { what: 'deliver', text },
        () => this.client.relay(message),
        (id) => ({ id }),
      )
      await this.pause(60)
    }
  }
}

/** A client that is in the list of nodes. */
abstract class Member extends Player {
  private lives = 0
  protected node = ''

  /** Joins under a new name. Whatever the previous name had is abandoned and has to expire. */
  protected async joinAsNewNode(): Promise<void> {
    this.lives += 1
    this.node = `${this.name}-${this.lives}`
    const { node } = this
    await this.told({ what: 'join', node }, () => this.client.join(joining(node)))
  }
}

/** Claims messages, sometimes works on them for a while, and acknowledges them. Sometimes it disappears instead. */
export class Worker extends Member {
  async play(): Promise<void> {
    await this.joinAsNewNode()
    while (!this.isOver) {
      const id = await this.claim()
      if (id !== undefined && this.random.float() < 0.03) await this.joinAsNewNode()
      else if (id !== undefined) await this.finish(id)
      await this.pause(20)
    }
  }

  private async claim(): Promise<number | undefined> {
    const { node } = this
    const { result } = await this.told(
      { what: 'claim', node },
      () => this.client.claim(RECEIVER, node),
      (row) =>
        row === undefined
          ? {}
          : { row: { id: row.id, text: row.payload, expiresMs: row.lease_expires_unix_ms ?? 0 } },
    )
    return result?.id
  }

  private async finish(id: number): Promise<void> {
    const { node } = this
    if (this.random.float() < 0.2) {
      await this.pause(this.stage.ttlMs / 4)
      const renewed = await this.told({ what: 'renew claim', node, id }, async () =>
        this.client.renewClaim(RECEIVER, id, node),
      )
      if (renewed.status !== 200) return
    }
    await this.told({ what: 'acknowledge', node, id }, () => this.client.ack(RECEIVER, id))
  }
}

/** Takes the lease of a contested key, keeps it for a while, and releases it. Sometimes it does not. */
export class Holder extends Member {
  async play(): Promise<void> {
    await this.joinAsNewNode()
    while (!this.isOver) {
      const key = KEYS[this.random.integer(0, KEYS.length - 1)] ?? KEYS[0]
      const { node } = this
      const { result } = await this.told(
        { what: 'grant', key, node },
        () => this.client.grant(key, node),
        (lease) => ({ lease: { id: Number(lease.lease_id), expiresMs: lease.expires_unix_ms } }),
      )
      if (result !== undefined) await this.hold(Number(result.lease_id))
      await this.pause(100)
    }
  }

  private async hold(lease: number): Promise<void> {
    const { node } = this
    for (let renewals = this.random.integer(0, 4); renewals > 0 && !this.isOver; renewals -= 1) {
      await this.pause(this.stage.ttlMs / 3)
      const renewed = await this.told({ what: 'renew', node, lease }, async () =>
        this.client.renew(String(lease), node),
      )
      if (renewed.status !== 200) return
    }
    if (this.random.float() < 0.1) return this.joinAsNewNode()
    await this.told({ what: 'release', node, lease }, async () => this.client.release(String(lease), node))
  }
}

/**
 * Number of names that one guest leaves in the list. A mesh keeps a few hundred nodes, and a long drill has more
 * guests.
 */
const STAYING_MAX = 40

/** Joins, sends a heartbeat, and leaves or stays in the list. */
export class Guest extends Member {
  private staying = 0

  async play(): Promise<void> {
    while (!this.isOver) {
      await this.joinAsNewNode()
      const { node } = this
      await this.pause(200)
      await this.told({ what: 'heartbeat', node }, () => this.client.heartbeat(joining(node)))
      if (this.staying < STAYING_MAX && this.random.float() < 0.5) this.staying += 1
      else await this.told({ what: 'leave', node }, () => this.client.leave(node))
      await this.pause(200)
    }
  }
}
