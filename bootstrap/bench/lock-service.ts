/**
 * The operations that both contestants offer, so that one loop can drive either: exclusive rights that end by
 * themselves when their holder is gone.
 */
export interface LockService {
  /** Resolves when the right to `key` is committed. The result releases it, and resolves when that is committed. */
  acquire(key: string): Promise<() => Promise<void>>
  /** Resolves when there is a connection to every server. */
  connected(): Promise<void>
  /**
   * Resolves when the connection to this server, which must exist, is closed. Streams keep their order, so everything that
   * the server had answered was read by then, and later successes come from another server.
   */
  connectionLost(server: number): Promise<void>
  close(): Promise<void>
}

/** The writes of the older contract that are measured at our façade. */
export type FacadeOperation = 'grant' | 'join' | 'heartbeat' | 'deliver' | 'claim' | 'ack'

export interface HttpSpec {
  readonly kind: 'http'
  /** `host:port` of the server that leads. */
  readonly server: string
  readonly operation: FacadeOperation | 'etcd grant'
}

/** Tells a load process how to reach its servers. */
export type LockServiceSpec =
  | HttpSpec
  | {
      readonly kind: 'populi'
      /** Folder of an enrolled machine whose node is not running. The load process acts as that machine. */
      readonly dataDir: string
      readonly servers: readonly { readonly peer: string; readonly addresses: readonly string[] }[]
    }
  | {
      readonly kind: 'etcd'
      readonly form: EtcdForm
      /** `host:port` of each member. */
      readonly servers: readonly string[]
      /** Index of the server that leads, which is asked first. */
      readonly leader: number
    }

/**
 * How etcd does the work. `txn`: the client already holds a lease; a grant is one transaction (create the key under
 * that lease if it does not exist), and a release is one delete. These are two proposals, as with ours. `lease`: each
 * grant has its own lease, as with ours; this takes LeaseGrant, a transaction and LeaseRevoke, which are three
 * proposals.
 */
export type EtcdForm = 'txn' | 'lease'

/** Longer than every bench, so that nothing expires during one. */
export const HELD_TTL_MS = 3_600_000
