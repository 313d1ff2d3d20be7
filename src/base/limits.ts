/**
 * Every bound of the system, with its reason and with what happens above it. Names end in a unit and `Max` or `Min`.
 * `npm run rewrite` writes `docs/reference/limits.md` from these comments.
 */

import { AGENT_LIMITS } from './limits-of/agent.ts'
import { ANYWHERE_LIMITS } from './limits-of/anywhere.ts'
import { ARTIFACT_LIMITS } from './limits-of/artifact.ts'
import { AWAKE_LIMITS } from './limits-of/awake.ts'
import { BACKUP_LIMITS } from './limits-of/backup.ts'
import { BATCH_LIMITS } from './limits-of/batch.ts'
import { CONTAINER_LIMITS } from './limits-of/container.ts'
import { DOCTOR_LIMITS } from './limits-of/doctor.ts'
import { ENVIRONMENT_LIMITS } from './limits-of/environment.ts'
import { EXEC_LIMITS } from './limits-of/exec.ts'
import { FACADE_LIMITS } from './limits-of/facade.ts'
import { FILES_LIMITS } from './limits-of/files.ts'
import { FLEET_LIMITS } from './limits-of/fleet.ts'
import { GROUP_LIMITS } from './limits-of/group.ts'
import { GUESTS_LIMITS } from './limits-of/guests.ts'
import { LEGACY_LIMITS } from './limits-of/legacy.ts'
import { METRICS_LIMITS } from './limits-of/metrics.ts'
import { MODEL_COPIES_LIMITS } from './limits-of/model-copies.ts'
import { MODELS_LIMITS } from './limits-of/models.ts'
import { NET_LIMITS } from './limits-of/net.ts'
import { PAGE_LIMITS } from './limits-of/page.ts'
import { REACTION_LIMITS } from './limits-of/reaction.ts'
import { ROLLOUT_LIMITS } from './limits-of/rollout.ts'
import { SCHEDULE_LIMITS } from './limits-of/schedule.ts'
import { SECRETS_LIMITS } from './limits-of/secrets.ts'
import { STORE_LIMITS } from './limits-of/store.ts'
import { WAKE_LIMITS } from './limits-of/wake.ts'
import { WORDS_LIMITS } from './limits-of/words.ts'
import { KiB, MiB } from './units.ts'

export const LIMITS = {
  /** The `maxLength` of `scope_key` in the legacy HTTP interface. */
  scopeKeyBytesMax: 2048,
  /** Peer ids have 52 characters and invite ids 26, so both fit with a margin. */
  idBytesMax: 128,
  /** Name of a file or folder on Linux and macOS. */
  fileNameBytesMax: 255,
  /** A multiaddr that goes through a relay has about 200 bytes. */
  addressBytesMax: 512,
  /** Addresses that are kept for each peer: the network interfaces of one machine, VPNs included. */
  addressesMax: 16,

  // authority
  /** The shortest TTL of a lease. The legacy variable `VOX_MESH_A2A_LEASE_MS` has the same bound. */
  leaseTtlMsMin: 1000,
  /** The longest TTL of a lease: one hour. The legacy variable `VOX_MESH_A2A_LEASE_MS` has the same bound. */
  leaseTtlMsMax: 3_600_000,
  /** TTL of the first lease of a task, until its worker renews it a quarter of a second after the start. If the worker is lost before that, the task waits this long. Half of this time must be enough for a router to reconnect. */
  firstLeaseTtlMsMax: 30_000,
  /**
   * How long a bound task past its deadline waits for an unreachable worker before it fails. This leaves time to reconnect, because the
   * worker may have a result from before the deadline.
   */
  overdueWorkerMsMax: 10_000,
  /** Earlier attempts of one task whose late output and files can be fetched. Beyond this the oldest is forgotten, and its worker deletes its files when they are due. */
  earlierAttemptsMax: 32,
  /** Live leases in a mesh: more than a personal mesh has tasks. They take about 3 MiB. Above the limit, new leases are refused with `lease.too_many`. */
  leasesMax: 10_000,
  /** Leases that one log entry can expire, so that the entry stays below about 8 KiB. The next entry expires the others. */
  expireBatchMax: 256,
  /** Clients of the lease authority whose answers are remembered, one for each start of a node. Above the limit, the client that has been idle longest is forgotten. */
  sessionsMax: 1024,
  /** Unanswered requests that one client of the lease authority may have. Its session must remember as many answers. */
  sessionInFlightMax: 256,
  /** Answers remembered for all sessions together: enough for 32 sessions with all their requests in flight. They usually take 1 MiB, and 20 MiB if every answer repeats a scope key of maximum length. Above the limit, the session that has been idle longest is forgotten. */
  answersRememberedMax: 8192,
  /** The reason for revoking a lease: one sentence. */
  revokeReasonBytesMax: 512,
  /** The statement of a credential, which has about 250 bytes, or its signature. */
  credentialBytesMax: 1024,
  /** The key that is derived from the secret of an invite: 32 bytes, with space for a longer one. */
  inviteKeyBytesMax: 64,
  /** The state of the lease authority when everything in it is at its limit: 10,000 leases of 3 KiB, 8192 answers of 2.5 KiB, 1000 roster entries of 10 KiB, a full mailbox and 500 legacy nodes. A receiver refuses a larger snapshot with `limit.exceeded`. */
  snapshotBytesMax: 128 * MiB,
  /** Invites that have not expired. Above the limit, new ones are refused with `limit.exceeded`. */
  invitesMax: 256,
  /** Machines in one mesh. Above the limit, new ones are refused with `limit.exceeded`. */
  rosterMax: 1000,

  /** Processes of one peer that are remembered: the running one, the one before it, and a copy of either. Above the limit, the oldest is forgotten. */
  peerGenerationsMax: 4,

  // store
  ...STORE_LIMITS,

  // telemetry
  /** Log lines that wait for a slow reader. Above the limit, lines are left out, and the next line that is written tells how many. */
  logBufferBytesMax: MiB,
  /** `populi.toml` or a file with a secret, which a person writes by hand. A larger file is a mistake and is refused. */
  writtenFileBytesMax: MiB,
  /** Levels of tables and lists in a TOML file, whose settings have four. A deeper file is refused. */
  tomlDepthMax: 32,
  /** Occurrences of a TOML key that are tried to find its line for an error: two for each schedule. After that, the error names the line of the table. */
  keyOccurrencesTriedMax: 400,
  /** The log of `populi up --detach`: weeks of a usual node. Above the limit, `node.log` replaces `node.log.old`, so the two files take up to twice this size. */
  detachedLogBytesMax: 8 * MiB,
  /** Time that an ending process waits for a slow reader of its log. After it, the last lines are lost. */
  logFlushMsMax: 1000,

  // doctor and sleep locks
  ...DOCTOR_LIMITS,
  ...AWAKE_LIMITS,
  ...WAKE_LIMITS,
  ...CONTAINER_LIMITS,
  ...SECRETS_LIMITS,
  ...GUESTS_LIMITS,
  ...ENVIRONMENT_LIMITS,

  // arrays and groups
  ...BATCH_LIMITS,
  ...ANYWHERE_LIMITS,
  ...GROUP_LIMITS,

  // backup
  ...BACKUP_LIMITS,

  // schedules
  ...SCHEDULE_LIMITS,

  // reactions, metrics and models
  ...REACTION_LIMITS,
  ...METRICS_LIMITS,
  ...MODELS_LIMITS,
  ...MODEL_COPIES_LIMITS,

  // node control
  /** Path of a unix socket: the kernel accepts 107 bytes on Linux and 103 on macOS. If the path in the data directory is longer, the socket is created in another folder. */
  controlSocketPathBytesMax: 100,
  /** A command at its limit (`commandBytesMax`), a list at its limit (`arrayListBytesMax`), and the other options of their task. A larger request is refused with `limit.exceeded`. */
  controlRequestBytesMax: 20 * MiB,
  /** An event of `populi run` that repeats the request. Longer output is split into several frames. Any other frame above the limit is refused with `wire.malformed`. */
  controlFrameBytesMax: 2 * MiB,
  /** Output in one frame: large enough to make the cost of its 5-byte header and of one write negligible. */
  controlOutputChunkBytesMax: MiB,
  /** The largest answer to a CLI command: all leases and tasks at their limits. The caller refuses a larger one with `limit.exceeded`. */
  controlAnswerBytesMax: 64 * MiB,
  /** CLI commands that one node serves at a time, running tasks included. Above the limit, new ones are refused with `limit.exceeded`. */
  controlCallsMax: 256,
  /** The report of one machine for the overview of the mesh: 64 GPUs with their last hour take 100 KiB, and 200 tasks about as much. Above the limit, a machine leaves tasks out and says how many. A larger answer of another machine is refused. */
  overviewBytesMax: 256 * KiB,
  /** Machines that are asked for one overview. Each needs a connection, and all answers together must fit into `controlAnswerBytesMax`. In a larger mesh, the others are shown from their records. */
  overviewMachinesMax: 64,
  /** Unfinished tasks of one machine in the overview: more than a screen shows. The others are counted. */
  overviewTasksMax: 200,
  /** Tasks of one machine that have ended lately, in the overview: enough to see what became of the last ones. `populi tasks` lists more. */
  overviewEndedMax: 5,
  /** How long the overview shows a task that has ended: a person who was away for some minutes still finds it. */
  overviewEndedMsMax: 900_000,
  /** Waiting tasks for which the overview says what each machine lacks. That costs about 10 µs per task and machine. `populi explain` covers all other tasks. */
  overviewExplainedMax: 20,
  /** Machines that the overview names for a waiting task: those closest to meeting its requirements. */
  overviewPlacesMax: 3,
  /** Lines of output that `populi top` keeps of a task, to scroll back in. `populi logs` has all of them. */
  topLinesMax: 2000,
  /** The part of a long line of output that `populi top` shows. */
  topLineCharsMax: 1000,
  /** The name of a task (`--name`): a few words, which fit into a line of the overview. A longer one is refused with `input.invalid`. */
  taskNameCharsMax: 60,
  /** Simultaneous readers of `populi logs`, each of which holds `outputReadBytesMax` in memory. Above the limit, new ones are refused with `limit.exceeded`. */
  logReadersMax: 64,
  /** Lines that `populi logs --tail` can go back: their positions take 8 MB. A larger number is refused with `input.invalid`. */
  tailLinesMax: 1_000_000,
  /** A W3C Trace Context has 55 characters, and later versions may append to it. A longer one is refused. */
  traceparentCharsMax: 256,
  /** A healthy node answers a CLI command within milliseconds. One that is silent for this long hangs or is suspended. */
  controlSilenceMsMax: 10_000,
  /** The longest timeout of a command: 24.8 days. The timers of Node.js have 32 bits, and a longer one would fire at once. */
  commandTimeoutMsMax: 2_147_483_647,
  /** Time that running CLI calls get when the node stops. After it, their connections are closed. */
  controlStopMsMax: 5_000,

  // events
  /** Events that a node keeps, in memory (2 MB) and on disk. There are three such logs: one for the mesh, one for leases and tasks, and the audit log. This is enough for months of an idle mesh or an hour of a busy one. Above the limit, the oldest events are deleted. */
  eventsKept: 10_000,
  /** Grants and releases of leases that are recorded one by one. Above the limit, the others within the same second are only counted. */
  leaseEventsPerSecondMax: 200,
  /** Events in one write to the disk: usually 256 KiB. The next write takes the others. */
  eventBatchMax: 1000,
  /** A text in an event: one sentence, or the scope key of a task. A longer text is cut. */
  eventTextCharsMax: 512,

  // node configuration
  /** The clock rates of healthy machines differ by less than 0.1 %. With a bound above a tenth, a lease would leave no time for ending its task. */
  driftRatioMax: 0.1,
  /** How long a boot clock counts as unreliable after it has disagreed with other machines' clocks: long enough to last from one night to the next. */
  clockFaultKeptMs: 48 * 3_600_000,
  /** How often a node checks whether its wall clock has jumped. A jump adds nothing to the age of stored data. */
  clockPollMs: 10_000,
  /** How often a node saves its running time, by which stored data ages. A crash postpones every expiry by at most this. */
  clockSaveMs: 3_600_000,
  /** The starts and clock jumps that a node remembers: 90 days with ten a day. The time before them adds nothing to an age. */
  clockSpansMax: 1000,
  /** How much of one suspend adds to an age: a night. Its length can come from the hardware clock, which may be wrong. */
  countedSleepMsMax: 12 * 3_600_000,

  // membership
  /** The record in which a node describes itself has about 2 KiB with 16 addresses and all fields. The node refuses to publish a larger one, with `limit.exceeded`. */
  nodeRecordBytesMax: 6 * KiB,
  /** A node record with space for the rest of the message. Larger messages are refused with `limit.exceeded`, because gossip is for short announcements. */
  gossipMessageBytesMax: 8 * KiB,
  /** Nesting of lists and objects in the unknown fields of a node record. The known fields need 3 levels. A deeper record is refused with `wire.malformed`. */
  nodeRecordDepthMax: 8,
  /** Labels of a node, or labels that a task asks for. Above the limit they are refused with `input.invalid`. */
  labelsMax: 32,
  /** Names in `[paths]` of a node, or names that a task asks for. They must fit into the node's record beside its labels. More are refused. */
  pathsMax: 24,
  /** Length of a name in `[paths]`. A longer one is refused. */
  pathNameCharsMax: 32,
  /** Length of a label: two or three words. A longer one is refused with `input.invalid`. */
  labelCharsMax: 64,
  // admin orders
  /** Admin orders in force: about three for each machine of the roster, two for each legacy node, and the expulsions. Above the limit, new orders are refused and counted. */
  ordersMax: 4000,
  /** An admin order: ids and times take about 300 bytes, and a reason of maximum length 600. A larger one is refused with `limit.exceeded` where it is given, and with `wire.malformed` elsewhere. */
  orderBytesMax: KiB,
  /** The reason for an admin order: one sentence. A longer one is refused with `input.invalid`. */
  orderReasonCharsMax: 200,
  /** Orders in one gossip message: at most 6.7 KiB, which is below `gossipMessageBytesMax`. The next message takes the others. */
  ordersPerGossipMax: 6,
  /** Orders in one message between two peers: at most 280 KiB. The next message takes the others. */
  ordersPerMessageMax: 256,
  /** The year 2100. An order with a later time is refused, because the clock that made it must be wrong. */
  orderTimeUnixMsMax: 4_102_444_800_000,
  /** Orders that can be told apart within one millisecond of the hybrid clock. Above the limit, the next millisecond begins. */
  orderCounterMax: 2_147_483_647,
  /** An order whose time is this far ahead of the clock of this node is accepted with a warning, because one of the two clocks is wrong. */
  orderClockAheadMs: 600_000,
  /** How far the end of a maintenance or of a drain may lie in the future: one year. A later end is refused with `input.invalid`. Orders without an end are possible. */
  orderSpanMsMax: 366 * 24 * 3_600_000,

  /** Rows, ids or records in one message of anti-entropy. Even 400 records of 2 KiB would fit into a message between peers. */
  syncRowsMax: 256,
  /** Nodes that one gossip message can report as suspect: about 3 KiB. The next message takes the others. */
  accusationsMax: 32,
  /** Fields that one change can remove from a node record, which has about 50 fields. */
  recordFieldsMax: 128,
  /** The longest timeout of an indirect probe, which a node makes on behalf of another. */
  probeMsMax: 30_000,
  /** Probes that a node makes for others at a time: enough for 32 neighbours that each suspect 32 of theirs. Above the limit, it refuses at once with a nack. */
  relaysMax: 1024,
  /** Encoded records in one message of anti-entropy: half of what a message between peers can hold. The next message takes the others. */
  syncRecordsBytesMax: 512 * KiB,

  // task
  /** One argument or variable of a command, including the zero byte after it. Linux starts no program with a longer one. Above the limit, the task is refused with `task.too_large`. */
  argumentBytesMax: 128 * KiB,
  /** A command with its arguments and variables, as JSON. Linux accepts 2 MiB, but a message between peers (`peerMessageBytesMax`) holds half of that. A larger command is refused with `task.too_large`. */
  commandBytesMax: MiB,
  /** Commands of all tasks that a submitter remembers: 56 commands of maximum size, or thousands of usual ones. `populi tasks` lists them in one answer (`controlAnswerBytesMax`). Above the limit, ended tasks are forgotten early. If that is not enough, new tasks are refused with `task.too_large`. */
  commandsKeptBytesMax: 56 * MiB,
  /** The result of a function, as JSON. A larger one is refused with `function.value_too_large`. */
  envelopeBytesMax: 256 * KiB,
  /** The name and input of a function, with the input as a string inside JSON, where each quote takes two bytes. Under half of `envelopeBytesMax`, because it is escaped once more. A larger call is refused with `task.too_large`. */
  functionCallBytesMax: 127 * KiB,
  /** The error message that is sent with a result. */
  errorTextBytesMax: 4096,
  /** The field `priority` of the legacy HTTP interface has 8 bits. A larger value is refused with `input.invalid`. */
  taskPriorityMax: 255,
  /** The default of the legacy HTTP interface, which leaves an equal margin above and below. */
  taskPriorityDefault: 128,
  /** The priority of a task with `--preempt` and without `--priority`. It leaves a margin for one that is more urgent. */
  taskPriorityUrgent: 192,
  /** How long the first member of an array with `--share-gpu` runs before others join it, unless it ends earlier. A training has usually made its first step by then. */
  gpuMemoryMeasureMs: 60_000,
  /** What such members are promised beyond the measured GPU memory, because samples miss short peaks. */
  gpuMemoryMarginPercent: 15,
  /** Name of a session of tasks: the id of another tool, or two words. A longer one is refused with `input.invalid`. */
  sessionCharsMax: 128,

  // node
  /** Unanswered requests of this node to all peers: 64 clients with several calls each. Above the limit, new ones are refused with `net.queue_full`. */
  rpcPendingMax: 4096,
  /** Messages of one protocol that wait while this node connects to the peer. Above the limit, new ones are refused with `net.queue_full`. */
  demandQueueMessagesMax: 64,
  /** Requests of one peer that are served at a time: more than one session may have in flight. Above the limit, new ones are refused with `net.queue_full`. */
  rpcServingPerPeerMax: 512,
  /** Requests that one node forwards to the leader in one message: as many as one session may have in flight. The next message takes the others. */
  forwardBatchMax: 256,
  /** Size of a message in which a node forwards requests to the leader, unless a single request is larger. It stays far below `peerMessageBytesMax`, so that the admission of a machine also fits. */
  forwardBatchBytesMax: 256 * KiB,
  /** Requests that a node holds while it does not know the leader: as many as it serves for two peers. Above the limit, new ones are answered at once. */
  leaderWaitsMax: 1024,
  /** Proposals that wait at the leader until they are committed. Above the limit, new ones are refused with `authority.overloaded`. */
  proposalsPendingMax: 8192,
  /** Connections over one forward at a time: a browser with dozens of open pages. Above the limit, new ones are reset. */
  forwardConnectionsMax: 256,
  /** Forwards of other nodes to ports of this machine, each with a timer. Above the limit, new ones are refused with `limit.exceeded`. */
  forwardsServedMax: 256,
  // net
  ...NET_LIMITS,

  // raft
  /** Voters in the Raft group. Each write waits for more than half of them, so more than 7 only make it slower. */
  raftVotersMax: 7,
  /** Machines that follow the log without a vote. The leader sends each of them every entry. Machines above the limit ask for leases when they need them. */
  raftLearnersMax: 64,
  /** Answers that wait for one disk write. The limit keeps a hanging disk from filling the memory. */
  raftWaitingAnswersMax: 4096,
  /** Reads that wait for a round of heartbeats: more than a node serves at a time. Above the limit, new ones are refused with `too-many-reads`. */
  raftReadsPendingMax: 8192,
  /** Committed entries that are handed out at once, so that a restart with a long log does not block the process. */
  raftReadyBytesMax: 4 * MiB,
  /** Factor by which an idle leader may lengthen heartbeats and timeouts. With a larger factor, the others would need minutes to notice that the leader is gone. */
  raftIdlePaceMax: 16,

  // exec
  ...EXEC_LIMITS,

  // files
  ...FILES_LIMITS,

  // identity and enrolment
  /** Tries of `populi invite` while the mesh has no leader. Each takes five seconds, and an overloaded mesh elects one within a minute. */
  inviteTriesMax: 12,
  /** URLs in an invite: local network, VPN and a host name. With more of them, the invite would be too long to pass on. The first ones are used, and the CLI shows which. */
  inviteUrlsMax: 8,
  /** One URL of an invite: scheme, host and port. */
  inviteUrlCharsMax: 200,
  /** Text that `populi join` searches for an invite, such as the mail that contains it. An invite with eight URLs of maximum length has 2400 characters. */
  inviteTextCharsMax: 65_536,
  /** After a line without a complete invite, `populi join -` waits this long for the next line. Pasted text arrives at once. */
  inviteRestMsMax: 1000,
  /** The shortest lifetime of an invite. Less is not enough to carry it to another machine. */
  inviteTtlMsMin: 1000,
  /** The longest lifetime of an invite: one week, because anybody who has an open invite can join. */
  inviteTtlMsMax: 7 * 24 * 3_600_000,
  /** Ten years, the lifetime of a machine, because credentials are not renewed. */
  credentialValidityMs: 10 * 365 * 24 * 3_600_000,
  /** The clocks of two machines may be one day apart before a new credential is refused as not valid yet. */
  credentialClockSkewMs: 24 * 3_600_000,
  /** A request to join with 16 addresses of maximum length has less than 10 KiB. A larger one is refused with `limit.exceeded`. */
  enrolRequestBytesMax: 16 * KiB,
  /** The roster at its limit, in base64: 1000 machines with 16 addresses of 512 bytes each. The joining machine refuses a larger answer with `limit.exceeded`. */
  enrolAnswerBytesMax: 16 * MiB,
  /** Time for one address of the invite: enough to commit an entry to the log, even if the leader is lost meanwhile. After it, the next address is tried. */
  enrolAttemptMsMax: 10_000,
  /** Names that a new machine tries when others have its host name, such as `ubuntu`, `ubuntu-2` and so on. After them, joining fails with `enrol.node_id_taken`. */
  nodeNamesMax: 20,
  /** The first pause of an HTTP client after status 429 or 503 without `Retry-After`. It doubles with each further one. */
  httpPauseMsMin: 1000,
  /** The longest pause between two tries of an HTTP client. A mesh that has its leader again is noticed within a minute. */
  httpPauseMsMax: 60_000,
  /** All pauses of one request together, because a person waits for it. If the next pause would exceed this, the command ends with the last error. */
  httpWaitMsMax: 180_000,
  /** The roster at its limit, and the credential of the node. A larger file is refused with `store.corrupt`. */
  identityFileBytesMax: 16 * MiB,
  ...WORDS_LIMITS,

  // facade
  ...FACADE_LIMITS,

  // artifacts
  ...ARTIFACT_LIMITS,

  // fleet
  ...FLEET_LIMITS,

  // rollout and dashboard
  ...ROLLOUT_LIMITS,
  ...PAGE_LIMITS,

  // agents
  ...AGENT_LIMITS,

  // legacy clients
  ...LEGACY_LIMITS,
} as const
