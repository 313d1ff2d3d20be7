import { KiB, MiB } from '../units.ts'

/** The part of the limits about data that the mesh keeps for legacy clients. */
export const LEGACY_LIMITS = {
  /** Tasks of legacy orchestrators that one node runs at a time, because each may use the whole machine. The others wait in the inbox. */
  legacyTasksMax: 4,
  /** Output of a task of a legacy orchestrator that is returned with its result. Only the end of a longer output is kept. */
  legacyResultBytesMax: 64 * 1024,
  /** Name of a node that joined over HTTP: any text, long enough for two UUIDs. A longer one is refused with `limit.exceeded`. */
  legacyNodeIdBytesMax: 256,
  /** Nodes that joined over HTTP. Above the limit, the node that has been silent longest is removed. If each of them holds a lease or is subject to an admin order, the new one is refused with `limit.exceeded`. */
  legacyNodesMax: 500,
  /** How long `status` reports that a legacy client has ended its quarantine by leaving, and how long the lifting of an order stays with the name of a client that has left. A node that was away for longer can bring the lifted order back. */
  leftClientOrderMsMax: 30 * 24 * 3_600_000,
  /** Time after which a silent legacy node may be removed. Some clients never leave and come back with a new name each time. */
  legacyNodeKeptMs: 3_600_000,
  /** The record in which a legacy node describes itself: usually 2 KiB, and more with a list of models. A larger one is refused with `limit.exceeded`. */
  legacyRecordBytesMax: 32 * KiB,
  /** The id of an agent, which has at most 20 digits, or a short field of a message. A longer one is refused with `limit.exceeded`. */
  mailFieldBytesMax: 256,
  /** The key by which a repeated message is recognised: the key of the client and the ids of both agents. A longer one is refused with `limit.exceeded`. */
  mailKeyBytesMax: 4 * KiB,
  /** One message with all its fields. It is one log entry, which travels between peers in one frame. A larger one is refused with `limit.exceeded`. */
  mailMessageBytesMax: MiB - 16 * KiB,
  /** All unacknowledged messages together. Every node has them in memory, and each snapshot contains them. Above the limit, new ones are refused with `mail.full`. */
  mailboxBytesMax: 32 * MiB,
  /** The largest value of the setting `facade.messagesMax`. The legacy variable `VOX_MESH_A2A_MAX_MESSAGES` has the same bound. */
  mailboxRowsMax: 500_000,
  /** Ids of one-time tokens that were used and have not expired, as many as the legacy server remembered. Above the limit, requests are refused with `authority.overloaded`. */
  usedOnceMax: 50_000,
  /** Former hubs whose messages were imported: usually one. Above the limit, an import is refused with `limit.exceeded`. */
  mailSourcesMax: 16,
} as const
