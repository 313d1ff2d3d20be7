import { type ErrorEntry, entry } from './error-entry.ts'
import { CROSS_MACHINE_TASK_ERRORS } from './errors-of/anywhere.ts'
import { BACKUP_ERRORS } from './errors-of/backup.ts'
import { CONTAINER_ERRORS } from './errors-of/containers.ts'
import { DATASET_ERRORS } from './errors-of/datasets.ts'
import { DOCTOR_ERRORS } from './errors-of/doctor.ts'
import { ENROLMENT_ERRORS } from './errors-of/enrolment.ts'
import { ENVIRONMENT_ERRORS } from './errors-of/environments.ts'
import { FILE_TRANSFER_ERRORS } from './errors-of/files.ts'
import { FLEET_ERRORS } from './errors-of/fleet.ts'
import { PORT_FORWARD_ERRORS } from './errors-of/forward.ts'
import { GUEST_ERRORS } from './errors-of/guests.ts'
import { LEGACY_CLIENT_ERRORS } from './errors-of/legacy.ts'
import { MESH_FILE_ERRORS } from './errors-of/mesh-file.ts'
import { MODEL_COPIES_ERRORS } from './errors-of/model-copies.ts'
import { MODELS_ERRORS } from './errors-of/models.ts'
import { DASHBOARD_ERRORS } from './errors-of/page.ts'
import { HEALTH_PROBLEM_ERRORS } from './errors-of/problems.ts'
import { PROJECT_ERRORS } from './errors-of/project.ts'
import { REACTION_ERRORS } from './errors-of/reaction.ts'
import { ROLLOUT_ERRORS } from './errors-of/rollout.ts'
import { SCHEDULE_ERRORS } from './errors-of/schedule.ts'
import { SECRET_ERRORS } from './errors-of/secrets.ts'
import { SERVICE_ERRORS } from './errors-of/service.ts'
import { SSH_ERRORS } from './errors-of/ssh.ts'
import { STORE_ERRORS } from './errors-of/store.ts'
import { TASK_ERRORS } from './errors-of/task.ts'
import { WAKE_ERRORS } from './errors-of/wake.ts'

/** The operating errors, grouped by the module that reports them. `npm run rewrite` writes `docs/reference/errors.md` from this table. */
export const ERRORS = {
  // base
  internal: entry(
    'unexpected failure: {reason}',
    500,
    1,
    'this is a defect in populi: please report it together with the log of the node',
  ),
  'input.invalid': entry('invalid {field} "{got}": expected {accepts}', 400, 2, 'correct it and try again'),
  'input.not_text': entry(
    '{path} is not UTF-8 text: {why}',
    400,
    2,
    'open the file in an editor and save it with the encoding UTF-8',
  ),
  'input.no_folder': entry(
    'the current folder was deleted',
    404,
    3,
    'change to a folder that exists with `cd`, or use absolute paths',
  ),
  'input.not_utf8': entry(
    '{field} is not valid UTF-8: {got}',
    400,
    2,
    "use UTF-8 text; to name a file in another encoding, let a shell match it: `populi run -- sh -c 'cat M?ller.txt'`",
  ),
  'limit.exceeded': entry('{what} is {got}, but the limit is {max}', 413, 4, 'reduce it, then try again'),
  'operation.timeout': entry(
    '{what} took longer than {ms} ms',
    504,
    5,
    'try again; `populi status` shows which nodes can be reached',
  ),
  'operation.cancelled': entry('{what} was cancelled', 499, 1, 'nothing to do'),
  'wire.malformed': entry(
    'malformed {what}: {reason}',
    400,
    4,
    'the sender may run another version of populi: compare them with `populi nodes --wide`',
  ),
  'wire.unknown_type': entry(
    'unknown {what} "{got}"',
    400,
    4,
    'the two programs may differ: `populi nodes` shows their versions',
  ),
  ...STORE_ERRORS,
  // net
  'net.port_in_use': entry(
    'another program is already using {address}',
    503,
    5,
    'stop that program, or choose another port with {flag}',
  ),
  'net.address_absent': entry(
    'this machine does not have the address {address}',
    503,
    5,
    'connect the network or VPN that provides the address, and the node listens there at once; to follow an interface instead of an address, use `populi up --on NAME`',
  ),
  'net.cannot_listen': entry(
    'cannot listen on {address}: {reason}',
    503,
    2,
    'use {flag} to choose an address of this machine and a port that this user may open',
  ),
  'net.peer_unreachable': entry(
    'node {peer} cannot be reached',
    503,
    5,
    '`populi nodes` shows which nodes are alive; check the network between the two machines',
  ),
  'net.no_path': entry(
    '{node} has no network path to {peer}: {cause}',
    503,
    5,
    'connect the two directly, as with WireGuard or Tailscale, or keep an admin on that reaches both and may relay',
  ),
  'net.other_protocol': entry(
    '{node} runs populi {version}, which cannot talk to populi {own} on {self}',
    503,
    5,
    'install populi {wanted} on {older}, and run `populi service restart` there',
  ),
  'net.proxy_failed': entry(
    'the SOCKS5 proxy {proxy} made no connection ({reason})',
    503,
    5,
    'check that the proxy runs, and that `peer.proxy` or ALL_PROXY names it',
  ),
  'net.disconnected': entry('the connection to {peer} closed before an answer came', 503, 5, 'try again'),
  'net.queue_full': entry(
    'too many messages are waiting to be sent to {peer}',
    503,
    5,
    'wait some seconds, then try again',
  ),
  'net.frame_too_large': entry(
    'the message takes {got} bytes, but the limit is {max}',
    413,
    4,
    'write large data to a file, and send the name of the file',
  ),
  ...ENROLMENT_ERRORS,
  // authority
  'authority.no_leader': entry(
    'the lease authority has no leader at the moment',
    503,
    5,
    'wait some seconds; if there is still no leader, `populi status` names the voters that are off, or to which this machine has no path',
  ),
  'authority.not_leader': entry(
    'node {peer} is not the leader of the lease authority',
    503,
    5,
    'try again; `populi status --wide` shows which node is the leader',
  ),
  'authority.no_takeover': entry(
    'this node cannot take over the lease authority, because its copy of the state is not usable, or more than half of the voters that it knows still belong to the mesh',
    409,
    4,
    'run the same `populi expel` on that node',
  ),
  'authority.dropped': entry('the leader stepped down before it accepted the request', 503, 5, 'try again'),
  'authority.overloaded': entry(
    'too many requests are waiting for the lease authority',
    503,
    5,
    'wait some seconds, then try again',
  ),
  'authority.session_expired': entry(
    'the lease authority has forgotten the sender of this request, because it remembers only the last {max} senders',
    409,
    5,
    'send it again as a new request',
  ),
  'lease.held': entry(
    '{holder} already holds lease {leaseId} for {scopeKey}',
    409,
    4,
    'wait until that lease ends; `populi leases` lists the live leases',
  ),
  'lease.unknown': entry(
    'lease {leaseId} does not exist or has ended',
    404,
    3,
    '`populi leases` lists the live leases',
  ),
  'lease.not_holder': entry(
    'lease {leaseId} belongs to {holder}',
    403,
    4,
    'only {holder} can renew or release it; `populi revoke {leaseId}` takes it back',
  ),
  'lease.revoked': entry(
    'lease {leaseId} was revoked by {by}: {reason}',
    409,
    4,
    'stop the work under this lease and release it; a revoked lease cannot be renewed',
  ),
  'lease.cooling': entry(
    '{scopeKey} is not free yet: lease {leaseId} was revoked, and {holder} is still ending its work',
    409,
    5,
    'try again when {holder} has stopped, which takes {ttlMs} ms at most; `populi revoke {leaseId} --force` does not wait for it',
  ),
  'lease.holder_quarantined': entry(
    '{holder} is in quarantine, so it can neither get nor keep a lease',
    409,
    4,
    'give the work to another node; `populi admin orders` shows who ordered the quarantine and why',
  ),
  'lease.holder_retired': entry(
    '{holder} is retired, so it can neither get nor keep a lease',
    409,
    4,
    'give the work to another node; `populi admin orders` shows who retired it and why',
  ),
  'lease.holder_in_maintenance': entry(
    '{holder} is in maintenance, so it gets no new lease',
    409,
    4,
    'give the work to another node, or wait; `populi admin orders` shows who ordered the maintenance and when it ends',
  ),
  'lease.too_many': entry(
    'there are {count} live leases, and the limit is {max}',
    503,
    5,
    'wait until some of them end; `populi leases` lists them',
  ),
  // facade
  ...LEGACY_CLIENT_ERRORS,
  'http.content_type': entry(
    'the request body is not marked as JSON',
    415,
    2,
    'send the header `content-type: application/json`',
  ),
  'http.no_secret': entry(
    'no secret protects the HTTP interface, so anybody who can reach {address} could use the mesh',
    400,
    2,
    'set VOX_MESH_TOKEN to the same long random text on every node; or, if no client uses the older HTTP interface, start with `--facade-legacy false`, which still lets machines join',
  ),
  ...TASK_ERRORS,
  ...CROSS_MACHINE_TASK_ERRORS,
  ...FILE_TRANSFER_ERRORS,
  ...HEALTH_PROBLEM_ERRORS,
  ...PROJECT_ERRORS,
  // Errors of individual features.
  ...MESH_FILE_ERRORS,
  ...REACTION_ERRORS,
  ...BACKUP_ERRORS,
  ...SCHEDULE_ERRORS,
  ...FLEET_ERRORS,
  ...PORT_FORWARD_ERRORS,
  ...SSH_ERRORS,
  ...WAKE_ERRORS,
  ...CONTAINER_ERRORS,
  ...SECRET_ERRORS,
  ...GUEST_ERRORS,
  ...ENVIRONMENT_ERRORS,
  ...DATASET_ERRORS,
  ...ROLLOUT_ERRORS,
  ...DASHBOARD_ERRORS,
  ...MODELS_ERRORS,
  ...MODEL_COPIES_ERRORS,
  // node and cli
  'config.invalid': entry(
    'invalid {key} "{got}" ({source}): expected {accepts}',
    400,
    2,
    'correct it and start the node again',
  ),
  'config.unknown_key': entry('unknown setting {key} in {path}', 400, 2, 'the known settings are {known}'),
  'config.not_written': entry(
    'cannot change {path}: {why}',
    409,
    4,
    'write {lines} into it, above the first line in square brackets, and start the node again',
  ),
  'node.not_running': entry(
    'no node is running with the data directory {path}',
    503,
    5,
    'start it with `populi up`',
  ),
  'role.not_allowed': entry(
    '{node} has the role {role} in its mesh, and this needs the role {needed}',
    403,
    4,
    'use a machine with that role; `populi nodes` names the machines that are no admins',
  ),
  'node.ended': entry(
    'the time of this machine in its mesh ended at {end}, and the other machines do not talk to it any more',
    409,
    4,
    'if that time has not come yet, set the clock with `sudo timedatectl set-ntp true`; to join a mesh again, run `populi up --new-key --data-dir {path}`',
  ),
  'node.left': entry(
    'this machine has left its mesh, so the node in {path} does not start',
    409,
    4,
    'to join a mesh again, run `populi up --new-key --data-dir {path}`',
  ),
  'order.sole_expulsion': entry(
    'only this machine has expelled {nodes}, which would belong to the mesh again',
    409,
    4,
    'run `populi expel {nodes}` on another machine, and then `populi leave` again',
  ),
  'node.doubled': entry(
    'this folder is a copy of node {node}, which is running at {at}; two machines cannot use the same identity',
    409,
    4,
    'to make this machine a node of its own, run `populi invite` on another machine, and then `populi up --new-key --data-dir {path}` here',
  ),
  'node.witness': entry(
    'this node is a witness: it votes, but it never runs tasks',
    409,
    5,
    'submit the task on another node of the mesh',
  ),
  'node.named': entry(
    'this machine has joined its mesh as {name}, and a name belongs to its key',
    409,
    4,
    'start it with `populi up`; to rename it, run `populi leave`, and join again with `populi up --new-key --node-id {wanted}`',
  ),
  'drain.ended_tasks': entry(
    '{node} runs no tasks any more, but the deadline has ended the last ones',
    409,
    1,
    '`populi tasks` on their submitters shows what became of them',
  ),
  'drain.unfinished': entry(
    'the deadline has passed, but {node} is not drained yet: {state}',
    409,
    1,
    'a node that has the order ends the remaining tasks within their grace period; `populi nodes` shows how many are left',
  ),
  'node.stopping': entry('the node is stopping', 503, 5, 'start it again with `populi up`, then try again'),
  ...SERVICE_ERRORS,
  ...DOCTOR_ERRORS,
  'output.closed': entry('the program that reads the output has closed it', 499, 1, 'nothing to do'),
  'control.socket_unusable': entry(
    'cannot use the control socket {path}: {reason}',
    403,
    4,
    'run populi with the account that runs the node; its folder must belong to that account, and other users must not be able to write to it',
  ),
  'control.older_node': entry(
    'populi {installed} is installed, but the node of this machine still runs version {version}',
    409,
    4,
    'run `populi service restart`',
  ),
  'agent.not_allowed': entry('an agent may not {what}', 403, 4, 'ask your user to do it with `populi`'),
  'agent.outside_folder': entry(
    'an agent may use only files in {root}, and {path} is outside of it',
    403,
    4,
    'set `files` to false, or ask your user to start the server with `populi mcp --folder FOLDER`',
  ),
  'agent.no_folder': entry(
    'the server was started in {root}, which is not the folder of a project, so it uploads no files',
    403,
    4,
    'set `files` to false, or ask your user to start the server with `populi mcp --folder FOLDER`',
  ),
  'agent.machine_not_allowed': entry(
    'an agent may not run commands on {node}',
    403,
    4,
    'set `on` to one of these: {allowed}',
  ),
  'agent.too_many_gpus': entry(
    'agents may have {max} GPUs together, their unfinished tasks have asked for {used}, and this one asks for {asked}',
    403,
    4,
    'ask for fewer, or wait for one of those tasks or cancel it',
  ),
  'agent.timeout': entry(
    'the node has not answered within {seconds} seconds, and may still do what was asked',
    504,
    5,
    'look at the tool `tasks` before you try again',
  ),
  'control.interrupted': entry(
    'the connection to the node broke before {what} ended',
    502,
    5,
    'the work may still be running: `{nextCommand}` shows its state',
  ),
  'peer.failed': entry(
    'the other side reported the error {code}: {reason}',
    502,
    5,
    'this version of populi does not know that error: update populi on this machine',
  ),
} as const satisfies Record<string, ErrorEntry>

export type ErrorCode = keyof typeof ERRORS
