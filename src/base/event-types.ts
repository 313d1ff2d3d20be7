/**
 * Every kind and type of event. `docs/reference/events.md` is written from this table. A type never changes its meaning, and later versions may
 * add types.
 */

/** Describes each kind of event, and what `node`, `reason` and `detail` contain. */
export const EVENT_KINDS = {
  node: 'This node itself. `node` is this node. `reason` of a failure is the code of the error.',
  member:
    'The members of the mesh, as this node sees them. `node` is the member. `reason` tells why this node changed its view. `detail` has the previous status and the incarnation of the member.',
  link: 'The connections of this node. `node` is the other end. `reason` tells who closed the connection, the path that it takes, the direction that fails (`to_peer`, `from_peer`, `both`), or the error that ended a forward. `detail` of a forward has the `port` of the other node, or with `at: worker` that of this one. `detail` of copied files has their `name` or `path`.',
  authority:
    'The lease authority, as this node sees it. `node` is the leader that the event is about. `detail` has the term.',
  lease:
    'Leases in the replicated log. `node` is the holder. Every node records these events when it applies the log, so a node that was away records them later. A node that caught up with a snapshot does not see the events before it.',
  mail: 'Messages between legacy clients. `detail` tells how many messages an event is about.',
  task: 'Tasks that were submitted on this node, and tasks of other nodes that it runs. For the former `node` is the worker. For the latter `node` is the submitter, and `detail` has `at: worker`. `reason` is a code from [reasons](reasons.md), or tells how an execution ended. `runState` in `detail` is the run state that the task reached. At the end of a task, `detail` has its `taskKind`, `name`, its `exitCode` and how long it ran (`ranMs`); that of an array has `members` and `incomplete`, and that of a member `arrayIndex`. At the worker, that of a task with GPUs has their uuids (`gpus`), `startedUnixMs`, and its array or group (`partOf`). Events of a `schedule` have its result as their `reason`. `causedBy` names the [rules](../guides/reactions.md) that led to it.',
  gpu: 'The GPUs of this node. `node` is this node. `reason` is a code from [reasons](reasons.md). `detail` names the GPU by its `uuid`.',
  control:
    'The audit log, which `populi audit` shows. `node` is this node. `detail` has `who`, `action` and `subject`. `reason` of a failure is the code of the error.',
  admin:
    'Signed orders of administrators: quarantine, maintenance, freeze, retire, expel. `node` is the node that the order is about. `reason` is the kind of order, or tells why it was refused. `detail` names the node that gave it.',
} as const

/** The phrase printed for each event type. Its subject is the event's `node`, or this node if the event names none. */
export const EVENT_TYPES = {
  'node:started': 'has started',
  'node:stopping': 'was told to stop',
  'node:stopped': 'has stopped',
  'node:switched_off': 'has turned off one of its kill switches',
  'node:switched_on': 'has turned on one of its kill switches',
  'node:rolled_back': 'has switched remote work off, because a gate of its rollout has failed',
  'node:slept': 'was suspended or stood still for `ms` milliseconds, and received nothing from other nodes',
  'node:suspending':
    'is about to suspend, because the mesh had woken it and it was idle for `ms` milliseconds',
  'node:companion_back':
    'is seen again by a browser on another device, at most `tookMs` milliseconds after its link was back',
  'node:failed': 'has stopped because of an error',

  'member:joined': 'has joined the mesh',
  'member:removed': 'is not a member of the mesh any more',
  'member:alive': 'is alive',
  'member:renewed':
    'is alive and has a higher incarnation: it was restarted, or corrected a report that it was gone',
  'member:suspect': 'does not answer: it keeps its tasks but gets no new ones',
  'member:dead': 'is taken for dead, because it has not answered for too long',
  'member:left': 'has left the mesh in good order',
  'member:waking': 'is asleep, and the machines named under `by` have sent it the magic packet for this node',
  'member:not_woken': 'could not be woken; `reason` is the code of the error',
  'member:conflict': 'is a node id that is already taken, so a second machine with this id was refused',
  'member:doubled': 'runs on two machines, because its data directory was copied from one to the other',
  'member:forgotten': 'was gone for so long that this node has forgotten it',
  'member:legacy_joined': 'has joined as a legacy client over HTTP',
  'member:legacy_left': 'has left as a legacy client, or lost its place after a long silence',

  'link:up': 'is connected to this node',
  'link:down': 'is not connected to this node any more',
  'link:downgraded': 'is connected over a slower path than before',
  'link:fault': 'cannot be probed from this node in one or both directions, although other nodes reach it',
  'link:cleared': 'can be probed from this node again',
  'link:long_lost':
    'cannot get long messages of this node, but short ones, because the path carries less than its MTU says: `populi doctor` names the remedy',
  'link:long_arrive': 'can get long messages of this node again',
  'link:forward_opened': 'can be reached at one of its ports through a port or socket of this node',
  'link:forward_served': 'has opened a forward to a port of this node',
  'link:forward_closed': 'is the other end of a forward that was closed',
  'link:files_read': 'has begun to copy files from this node',
  'link:files_written': 'has copied files to this node',

  'authority:leader_known': 'leads the lease authority',
  'authority:leader_changed': 'leads the lease authority in place of another node',
  'authority:leader_lost': 'does not lead the lease authority any more, and no other leader is known',
  'authority:voters_changed': 'leads a lease authority whose voters or learners have changed',

  'authority:restored': 'was restored from a backup, and has begun a new log as the only voter',
  'authority:taken_over':
    'has taken over the lease authority, because the expelled machines had the majority of the votes; the machines named under `silent` may still obey the old voters',

  'authority:rejoining': 'has lost a part of its log, so it has no vote until the other voters take it back',
  'authority:rejoined': 'was taken back by the other voters, and votes again when it has caught up',

  'lease:granted': 'holds a new lease',
  'lease:revoked': 'must end its work, because its lease was revoked',
  'lease:released': 'has ended its work and released its lease',
  'lease:expired': 'did not renew its lease, which has expired',
  'lease:forced':
    'lost its lease by force and may still be running the task, which another node can start too',
  'lease:counted':
    'counted further grants and releases of leases, because there were too many to record each one',
  'lease:ended_unseen': 'held a lease that ended while this node was away',

  'mail:dropped': 'deleted the oldest unacknowledged messages, because the mailbox was full',

  'task:queued': 'has a new task',
  'task:placing': 'is not chosen yet: the submitter is looking for a node',
  'task:leasing': 'was chosen for the task, and the submitter is asking for a lease',
  'task:offered': 'was offered the task',
  'task:running': 'runs the task',
  'task:fallback': 'has lost the task, which returns to its submitter',
  'task:completed': 'has completed the task',
  'task:failed': 'had the task when it failed',
  'task:cancelled': 'had the task when it was cancelled',
  'task:artifacts_lost':
    'has sent an artifact above a limit, or did not take its artifacts for too long, or a power cut has erased one of them, so they are not kept',
  'task:accepted': 'offered a task, and this node accepted it',
  'task:refused': 'offered a task, and this node refused it',
  'task:started': 'has a task that was started on this node',
  'task:cancel_requested': 'has a task whose cancellation was requested',
  'task:ended':
    'had a task on this node that has ended; `quiet` tells whether all of its processes are proven to be gone',
  'task:result_given_up':
    'did not fetch the result of its task, which was deleted to free space for newer ones',
  'task:schedule_ended': 'has recorded, as the leader, how a run of a schedule ended',
  'task:schedule_missed': 'has recorded, as the leader, that a schedule missed due times',
  'task:silent':
    'runs a task that has not used its GPUs for 15 minutes, and has printed nothing or keeps others waiting; it is recorded once for an attempt',
  'task:server_down': 'has a server that keeps ending, waits to start again, or is out of reach',
  'task:server_up': 'has a server that was down, and runs again',
  'task:files_deleted':
    'has deleted the files that a task made, because its submitter has not fetched them in time',

  'gpu:withheld': 'gives no tasks to one of its GPUs',
  'gpu:model_leaves': 'has asked a model server to leave its GPU, for other work or for its owner',
  'gpu:model_beside_task': 'has a model server that has loaded a model on the GPU of a task',
  'gpu:released': 'gives tasks to a GPU again that it had withheld, or no longer expects a missing one',

  'control:done': 'has made a change on request',
  'control:failed': 'has refused a change, or has failed to make it',

  'admin:order_accepted': 'is subject to a new order',
  'admin:order_ended': 'is a legacy client that has left the mesh, which has ended an order about it',
  'admin:order_refused': 'was the subject of an order that was refused',
  'admin:order_from_future':
    'is subject to an order from a clock that runs ahead, unless the clock of this node runs behind',
} as const satisfies Readonly<Record<`${keyof typeof EVENT_KINDS}:${string}`, string>>

export type EventKind = keyof typeof EVENT_KINDS
export type EventType = keyof typeof EVENT_TYPES
/** Extracts the kind from an event type, such as `task` from `task:queued`. */
export type EventKindOf<Type extends EventType> = Type extends `${infer Kind}:${string}` ? Kind : never
