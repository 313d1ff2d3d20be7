/**
 * The interface through which the façade acts on the mesh for legacy clients; `node/` implements it. All nodes of the mesh give the same
 * answers: a client sees the effect of its request at any other node.
 *
 * Refusals are `CodedError`s, which the routes translate into the legacy server's statuses and messages. Besides the codes named below,
 * every method may throw `authority.no_leader`, `authority.overloaded`, `operation.timeout` or `net.*` when no answer is possible at the
 * moment. The client then gets 503 with `Retry-After`, and never a status that it would take for the loss of its lease.
 */
import type { LeaseId, UnixMs } from '../base/index.ts'

/** A `NodeRecord` of the contract as plain JSON. The routes decide which keys are sent, and in which order. */
export interface LegacyNodeRecord {
  readonly id: string
  readonly [key: string]: unknown
}

export interface NewMessage {
  readonly sender: string
  readonly receiver: string
  readonly type: string
  readonly payload: string
  /** 0 to 255; the highest is claimed first. */
  readonly priority: number
  /** The idempotency key: sender, receiver and the client's key, in the legacy server's format. A second message with the same key is not stored. */
  readonly dedupeKey?: string | undefined
  readonly privacyClass?: string | undefined
  readonly payloadBlake3Hex?: string | undefined
  readonly workerSignature?: string | undefined
  readonly jwePayload?: string | undefined
  readonly taskKind?: string | undefined
  readonly modelId?: string | undefined
  readonly traceparent?: string | undefined
  /** Set when the sender signed its request. */
  readonly senderNodeId?: string | undefined
}

export interface StoredMessage extends NewMessage {
  /** Increases across the messages of all receivers, and is never reused. */
  readonly id: number
  readonly createdUnixMs: UnixMs
  readonly claim?: { readonly nodeId: string; readonly expiresUnixMs: UnixMs } | undefined
}

export interface ExecLease {
  readonly leaseId: LeaseId
  readonly scopeKey: string
  readonly holderNodeId: string
  readonly expiresUnixMs: UnixMs
}

export interface QueueStats {
  readonly count: number
  readonly byKind: Readonly<Record<string, number>>
  readonly byPriority: Readonly<Record<string, number>>
}

export interface LegacyMesh {
  /** Lists all mesh machines and all nodes that joined over HTTP, with admin orders applied. Without a leader, reads the local replica. */
  nodes(): Promise<readonly LegacyNodeRecord[]>
  /** Counts the messages that are neither acknowledged nor claimed. Without a leader, reads the local replica. */
  queueStats(): Promise<QueueStats>

  /** Registers a node, replacing any earlier record. Admin orders, such as quarantine, are kept. @returns the stored record. */
  join(record: LegacyNodeRecord): Promise<LegacyNodeRecord>
  /** Updates a known node's record, but only the fields that the legacy server took from a heartbeat. An unknown node is registered as in `join`. */
  heartbeat(record: LegacyNodeRecord): Promise<LegacyNodeRecord>
  /** Unregisters a node. Its leases are left to expire. @returns whether the node was known. */
  leave(id: string): Promise<boolean>
  /** Marks a node that joined over HTTP as degraded, because it sent a result that failed the signature check. */
  degrade(id: string): Promise<void>

  /** @returns the id of the message, or of the earlier one with the same key. @throws CodedError `mail.full`, `limit.exceeded` */
  deliver(message: NewMessage): Promise<number>
  /** The messages that the receiver has not acknowledged, the newest first. */
  messages(query: {
    readonly receiver: string
    readonly limit: number
    readonly beforeId: number | undefined
  }): Promise<readonly StoredMessage[]>
  /**
   * Claims the receiver's next message for a limited time. Returns `undefined` if there is none, or if `claimer` is quarantined or in
   * maintenance.
   *
   * @throws CodedError `claimer.unknown`
   */
  claim(receiver: string, claimer: string): Promise<StoredMessage | undefined>
  /** @throws CodedError `mail.unknown` */
  acknowledge(receiver: string, id: number): Promise<void>
  /** @throws CodedError `claimer.unknown`, `lease.holder_quarantined`, `lease.holder_in_maintenance`, `mail.unknown`, `mail.not_claimer` */
  renewClaim(receiver: string, id: number, claimer: string): Promise<void>

  /** Grants a lease. The current holder gets the same lease again with a new expiry. @throws CodedError `claimer.unknown`, `lease.holder_*`, `lease.held` */
  grant(scopeKey: string, claimer: string): Promise<ExecLease>
  /** @throws CodedError `claimer.unknown`, `lease.holder_*`, `lease.unknown`, `lease.not_holder` */
  renew(leaseId: string, claimer: string): Promise<void>
  /** Releases a lease, even if its holder is quarantined or in maintenance. @throws CodedError `claimer.unknown`, `lease.unknown`, `lease.not_holder` */
  release(leaseId: string, claimer: string): Promise<void>
  /** Lists the leases in the order in which they were granted. */
  leases(): Promise<readonly ExecLease[]>
  /** A legacy client's lease ends immediately. A mesh node's lease ends once that node has stopped the work. @throws CodedError `lease.unknown` */
  revoke(leaseId: string): Promise<void>

  /** Sets or lifts a node's quarantine. Works without a leader, and resolves once all reachable nodes are informed. @throws CodedError `member.unknown` */
  quarantine(nodeId: string, on: boolean): Promise<void>
  /** Starts or ends a node's maintenance, with the same guarantees as `quarantine`. @param untilUnixMs a future end time, or `undefined` for no end. */
  maintenance(nodeId: string, on: boolean, untilUnixMs: UnixMs | undefined): Promise<void>

  /**
   * Consumes a key that may be used only once in the whole mesh, such as a JWT id or a bootstrap token.
   *
   * @param key must not be a secret; pass the digest of a secret.
   * @param untilUnixMs when the mesh may forget the key.
   * @returns whether this was the first use.
   */
  useOnce(key: string, untilUnixMs: UnixMs): Promise<boolean>
  /** Whether the key has been consumed. Does not consume it. */
  isUsed(key: string): Promise<boolean>
}
