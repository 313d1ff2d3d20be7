/**
 * The one vocabulary of reasons: why a task was placed where it is, waits, was refused, was lost or fell back. The placement core and
 * the task core both give reasons and may not import each other, so the vocabulary is here in `base`.
 *
 * Programs match on the code, which never changes. The sentence is for people. It is a whole clause with its own subject, so
 * that it reads well after "Task 17 failed:", in a table row of a node, and alone. The hint says what a person can do.
 */
interface ReasonEntry {
  readonly sentence: string
  readonly hint: string
}

const reason = (sentence: string, hint: string): ReasonEntry => ({ sentence, hint })

const NOTHING_TO_DO = 'nothing to do'
const FIND_CAUSE = '`populi doctor` finds the cause and says how to fix it'
const RESTART_DRIVER =
  '`populi gpus` on that node shows which GPU it is; restart its driver or the machine to free it'
const CHECK_EVIDENCE =
  '`populi gpus` on that node shows the evidence; `populi gpus release UUID` ends the quarantine early'
const DELEGATE =
  'on that machine, add `Delegate=cpu memory pids` under `[Service]` with `sudo systemctl edit user@.service`, and reboot'
const SWITCHED_OFF = '`populi switch` on that node says what turns it off'

export const REASONS = {
  // The legacy orchestrator already used these codes, so their spelling must not change.
  local_queue_default: reason('the task runs where it was submitted', NOTHING_TO_DO),
  populi_remote_lease_hold: reason(
    'the node is the best one for the task and runs it under a lease',
    NOTHING_TO_DO,
  ),
  local_queue_fallback_after_remote_relay_error: reason(
    'the task runs where it was submitted, because the attempt on another node failed',
    '`populi task ID` shows what happened on the other node',
  ),
  local_queue_fallback_insufficient_vram: reason(
    'the task runs where it was submitted, because no other node has enough GPU memory',
    '`populi explain ID` shows how much memory must be freed, and where',
  ),

  // Why the rules of the mesh exclude a node for a task.
  remote_execute_disabled: reason(
    'remote execution is off on the node where the task was submitted',
    SWITCHED_OFF,
  ),
  outside_canary: reason(
    'the present stage of the rollout does not let this task go to other nodes',
    '`populi rollout check` shows the stage, and `populi rollout end` ends the rollout',
  ),
  lease_gating_disabled: reason(
    'lease gating is off on the node where the task was submitted, and other nodes only run tasks under a lease',
    SWITCHED_OFF,
  ),
  worker_not_alive: reason(
    'the node does not answer and is taken for dead, or has left',
    'start the node, or wait until it is back',
  ),
  worker_asleep: reason(
    'the node is asleep, and only work that waits for it wakes it',
    'wait until it is awake, or wake it with `populi wake NODE`',
  ),
  worker_not_woken: reason(
    'the node is asleep and could not be woken',
    '`populi wake NODE` tries again, and says what is in the way',
  ),
  worker_suspect: reason(
    'the node did not answer a moment ago, so it gets no new tasks',
    'wait some seconds: the node either answers again or is declared dead',
  ),
  worker_not_connected: reason(
    'the node has no connection to the node where the task was submitted',
    '`populi nodes --wide` shows the connections; check the network between the two machines',
  ),
  worker_outdated: reason(
    'the node runs a version of populi with another protocol, so it is cut off',
    '`populi nodes` shows its version; upgrade the machine with the older one, and restart its node',
  ),
  frozen: reason(
    'the node is frozen, so it gets only new work that names it with `--on`',
    '`populi admin freeze NODE --off` ends that, unless the setting `node.role` of the node is legacy',
  ),
  workstation: reason(
    'the node is a workstation, so it runs only schedules that name it with `--on`',
    'add `--on NODE`, or use `populi lend on` on a machine that stays on',
  ),
  worker_not_trusted: reason(
    'the node has the role worker, which a Python pool uses only with `trust_workers=True`',
    'set that only if you trust the machine, because its results can run code on yours',
  ),
  worker_is_submitter: reason(
    'the node has the role submitter, so it gives commands to other nodes and runs none',
    '`populi nodes` shows the role of each node; start or add one that may run commands',
  ),
  worker_runs_no_commands: reason(
    'the node is a Mac, and populi runs commands only on Linux',
    'use a Linux machine of the mesh; `populi nodes` lists them, and `populi invite` adds one',
  ),
  submitter_is_worker: reason(
    'the node that submitted the task has the role worker, so it may not give commands to other nodes',
    'submit the task on a node with the role admin or submitter',
  ),
  worker_refuses_remote: reason(
    'the node does not accept tasks from other nodes',
    'use `populi lend on` on that node',
  ),
  function_not_registered: reason(
    'the node does not offer the function that the task calls',
    'start the program that registers the function on that node',
  ),
  worker_unknown: reason(
    'the node has not reported its hardware and settings yet',
    'wait some seconds; `populi nodes` shows when the node was last seen',
  ),
  sandbox_missing: reason(
    'the node takes no tasks of guests, because bubblewrap is not installed there',
    'install it on that node, such as with `sudo apt install bubblewrap`',
  ),
  sandbox_refused: reason(
    'the node runs no tasks of guests, because it cannot make a safe sandbox',
    '`populi guests` on that node shows the cause and how to fix it',
  ),
  engine_missing: reason(
    'the node has neither podman nor Docker that it may use',
    'type `sudo apt install podman` on that node, or add its account to the group `docker`; its setting `containers.engine` must not be `off`',
  ),
  clock_unreliable: reason(
    'the clock of the node is unreliable, so the node gets no task that could move to another machine',
    'name the node with `--on`, and leave out `--fallback local`',
  ),
  engine_down: reason(
    'the container engine of the node does not answer',
    'start it; `populi doctor` on that node shows what it has said',
  ),
  secrets_stay_home: reason(
    'the node is a rented machine, and the task has secrets',
    'name the node with `--on` to trust it with them',
  ),
  secrets_need_trust: reason(
    'the node has the role worker, and the task has secrets, a private package index, a `.env` file or files that git ignores',
    'name the node with `--on`, or trust it with `populi guests trust NODE`; `--with PATH` gives an ignored file to any worker',
  ),
  mount_missing: reason(
    'the node has no way to mount the folder of the task at its own path, or a path outside it',
    '`populi doctor NODE` shows the cause and how to fix it',
  ),
  room_missing: reason(
    'the node has too little free space for the files of the task',
    '`populi files --on NODE` shows what the node keeps, and how much free space it has',
  ),
  closed_by_worker: reason(
    'the node has closed the command, because it no longer lends itself, or because the task around the command has ended',
    '`populi task ID` says which of the two it was',
  ),
  preparing: reason(
    'a worker with free GPUs is fetching the files, the image or the Python environment of the task',
    '`populi explain ID` shows how far it is',
  ),
  setting_up: reason(
    "a worker runs the project's setup ahead of the task",
    '`populi explain ID` names the worker',
  ),
  preparation_failed: reason(
    'a worker could not prepare the task, and tries again at its turn',
    '`populi explain ID` shows the error',
  ),
  copy_in_use: reason(
    'the task has to wait for the copy of its folder that an editable install or a build folder leads to, because the worker cannot mount its own copy there',
    '`--same-path` names the cause, and `--no-same-path` starts it at once',
  ),
  dataset_not_prepared: reason(
    'a task in `--after` has changed a data set of this task only in its own copy, so the command did not start',
    'run that task with `--with` instead of `--dataset`, or submit this one again without `--after`',
  ),
  dataset_changed: reason(
    'the command has read another state of a data set than that of its task, so its result does not count',
    '`populi task ID` names the cause, and `populi retry ID` runs it again',
  ),
  dataset_away: reason(
    'the task waits for a machine that has one of its data sets, because its worker has no complete copy of the right state',
    'switch that machine on',
  ),
  dataset_outdated: reason(
    'a task in `--after` has written into a data set of this task, and the source of that data set has not downloaded those results yet',
    'switch the source on, and leave it on until a worker has the data set; with `--with` instead of `--dataset`, the keeper passes the results on',
  ),
  database_in_use: reason(
    'the task waits for another task of its folder that uses the same SQLite database, because two copies of one cannot be merged',
    'members of an array with `--shared-folder` use it together, and `--no-same-path` starts the task at once',
  ),
  worker_full: reason(
    'the node already runs as many tasks as it accepts',
    'wait until some of its tasks have ended',
  ),
  quarantined: reason(
    'an administrator has put the node in quarantine',
    '`populi admin orders` shows why; `populi admin quarantine NODE --off` ends the quarantine',
  ),
  maintenance: reason(
    'an administrator has put the node in maintenance, so it gets no new tasks',
    'wait until the maintenance is over, or end it with `populi admin maintenance NODE --off`',
  ),
  retired: reason('an administrator has retired the node', 'use another node'),
  wrong_scope: reason('the task belongs to another mesh', 'submit it on a node of that mesh'),
  worker_tried_before: reason(
    'the node was already tried for this task',
    '`populi task ID` shows what happened there',
  ),
  typed_there: reason(
    'the task was handed over by that machine, which may sleep',
    'submit it with `--keeper here`, or name that machine with `--on`',
  ),
  not_requested_node: reason(
    'the task was submitted for another node',
    'submit it without `--on` to allow every node',
  ),

  // Why the work type of a task excludes a node (docs/reference/work-types.md).
  work_type_gated: reason(
    'this kind of work may use the connection to the node only when `placement.openGates` is on',
    'switch `placement.openGates` on at the node where the task was submitted',
  ),
  work_type_by_name_only: reason(
    'the node gets this kind of work only when it is requested by name',
    'request the node with `--on`',
  ),
  work_type_out_of_scope: reason(
    'the connection to the node is not suitable for this kind of work',
    'use a node in the same local network',
  ),

  // Why the hardware or software of a node is not enough.
  cores_missing: reason(
    'the node has fewer CPU cores than the task needs',
    'ask for fewer cores with `--cores` or `--cpus`',
  ),
  memory_missing: reason('the node has less memory than the task needs', 'ask for less with `--memory`'),
  cores_taken: reason('the node has too few free cores', 'wait, or ask for fewer with `--cores`'),
  memory_taken: reason('the node has too little free memory', 'wait, or ask for less with `--memory`'),
  option_unmet: reason(
    'the node does not have what an option of the task asks for',
    '`populi run --dry-run` names the option',
  ),
  label_missing: reason(
    'the node does not have all labels that the task asks for',
    'add the label to the settings of the node, or submit the task without `--label`',
  ),
  path_missing: reason(
    'the node does not have all named paths that the task asks for',
    'add the name to `[paths]` in populi.toml of the node, and run `populi reload` there',
  ),
  driver_too_old: reason(
    'the NVIDIA driver of the node is older than the task needs, or missing',
    'update the driver; `populi explain ID` shows both versions',
  ),
  cuda_too_old: reason(
    'the GPU driver of the node does not support the CUDA version that the task needs',
    'update the driver; `populi explain ID` shows both versions',
  ),
  gpu_missing: reason('the node has fewer GPUs than the task needs', 'ask for fewer GPUs with `--gpus`'),
  gpu_kind_missing: reason(
    'the GPUs of the node are of another kind than the task needs (`--gpu-kind`)',
    'choose the kind with `--gpu-kind`; `populi gpus` shows what each node has',
  ),
  gpu_too_small: reason(
    'the GPUs of the node have less memory than the task needs',
    'ask for less memory with `--min-vram`',
  ),
  gpu_not_linked: reason(
    'the node has too few GPUs that are connected by NVLink',
    'submit the task without `--same-nvlink`',
  ),

  // Why a node cannot enforce `--max-memory` or `--max-cores`.
  limits_need_cgroup_v2: reason(
    'the node cannot limit memory or cores, because its machine does not use version 2 of control groups',
    'boot that machine with the kernel option `systemd.unified_cgroup_hierarchy=1`',
  ),
  limits_need_service: reason(
    'the node cannot limit memory or cores, because it does not run as a service with a control group of its own',
    'use `populi service install` on that node',
  ),
  memory_not_delegated: reason(
    'the node cannot limit memory, because its service does not get the memory controller',
    `${DELEGATE}; a Raspberry Pi needs the kernel option \`cgroup_enable=memory\` instead`,
  ),
  cpu_not_delegated: reason(
    'the node cannot limit cores, because its service does not get the cpu controller',
    DELEGATE,
  ),

  // Why the GPUs of a node are not free.
  gpu_model_missing: reason(
    'the node has too few GPUs of the model or compute capability that the task asks for',
    'compare `--gpu-model` and `--min-compute` with `populi gpus`',
  ),
  gpu_build_missing: reason(
    "the task's framework has no build for the GPUs of the node and their driver",
    'update the driver, or install another version; `populi explain ID` names both',
  ),
  gpu_leased: reason(
    'the GPUs of the node are leased to other tasks',
    'wait until those tasks have ended, or cancel one of them',
  ),
  gpu_foreign_use: reason(
    'a program outside the mesh uses a GPU of the node, and such programs come before tasks',
    'end that program; `populi explain ID` shows its name',
  ),
  gpu_serving: reason(
    'a model is loaded on a GPU of the node, and leaves it for a waiting task when its requests are answered',
    'wait a moment; `populi models` shows the open requests',
  ),
  gpu_wanted: reason(
    'the GPU is being cleared for other work, so the models on it take no new requests',
    'wait until that work has ended',
  ),
  model_server_down: reason(
    'the model server has stopped, or refuses the requests of its node',
    '`populi models` on its machine names the cause',
  ),
  model_server_loading: reason('the model server is loading a model', 'wait until it is ready'),
  model_differs: reason(
    'the server has another model under this name, whose vectors would not match',
    'ask for MODEL@NODE, or give the models different names',
  ),
  gpu_memory_taken: reason(
    'a GPU of the node has too little free memory',
    '`populi explain ID` shows which program holds the memory and how much it must free',
  ),
  gpu_quarantined: reason('a GPU of the node is in quarantine because of errors', CHECK_EVIDENCE),
  reserved_for_earlier: reason(
    'the free GPUs of the node are held for a task that comes first',
    'wait, or move the task ahead with `populi queue ID --next`',
  ),
  preempted: reason('an urgent task has taken its GPU', 'it continues from its checkpoint at its turn'),
  awaits_own_worker: reason(
    'the task was preempted, and waits for its machine, because its files outside --checkpoint are too large to move',
    'to move it, type `populi cancel ID` and `populi retry ID`',
  ),
  preempting: reason('a task of lower priority is saving its work, and then leaves its GPU', NOTHING_TO_DO),

  // Why placement chose or passed over a node.
  requested_node: reason('the node was requested by name', NOTHING_TO_DO),
  requested_node_unknown: reason(
    'the mesh has no node with the requested name',
    '`populi nodes` lists the names',
  ),
  no_eligible_node: reason(
    'no node can run the task as it was submitted',
    '`populi explain ID` shows what each node lacks',
  ),
  busier_than_chosen: reason(
    'the node could run the task, but it has fewer idle cores or more tasks than the chosen node',
    NOTHING_TO_DO,
  ),
  slower_than_chosen: reason('the node could run the task, but another one has a faster GPU', NOTHING_TO_DO),
  larger_than_needed: reason('the node could run the task, but a smaller machine is enough', NOTHING_TO_DO),
  further_away: reason(
    'the node could run the task, but the chosen node has a faster connection',
    NOTHING_TO_DO,
  ),
  image_absent: reason(
    'the node could run the task, but lacks its image, which you have built',
    NOTHING_TO_DO,
  ),
  lent_less_gladly: reason(
    'the node could run the task, but it is on battery, or the settings of the chosen node give it preference',
    NOTHING_TO_DO,
  ),
  equal_to_chosen: reason(
    'the node could run the task equally well, and equal nodes take turns',
    NOTHING_TO_DO,
  ),
  local_is_last_resort: reason(
    'the node could run the task, but other nodes are preferred to the one where it was submitted',
    'name this node with `--on` to run the task there',
  ),

  // Why a GPU gets no new tasks.
  gpu_not_quiet: reason(
    'a GPU of the node still runs processes of a task that has ended, according to its driver',
    RESTART_DRIVER,
  ),
  gpu_driver_silent: reason(
    'the GPU driver of the node does not answer',
    'restart the driver or the machine; `populi gpus` on that node shows the message of the driver',
  ),
  gpu_driver_updated: reason(
    'the GPU driver of the node was updated, so the machine must be restarted',
    'restart that machine; its GPUs are available again afterwards',
  ),
  gpu_no_access: reason(
    'the account of the node may not open the device files of an AMD GPU',
    'type `sudo usermod -aG render $USER` on that machine, and restart the machine',
  ),
  gpu_cuda_failed: reason(
    'the CUDA driver does not start, as can happen after a suspend',
    'end the programs that use CUDA and type `sudo rmmod nvidia_uvm && sudo modprobe nvidia_uvm` on that machine, or restart it',
  ),
  gpu_lost: reason('a GPU of the node has disappeared from its driver', RESTART_DRIVER),
  gpu_unreadable: reason('a GPU of the node does not report which programs use it', RESTART_DRIVER),
  gpu_memory_errors: reason('a GPU of the node has memory errors that it could not correct', CHECK_EVIDENCE),
  gpu_critical_error: reason('a GPU of the node reported a critical hardware error', CHECK_EVIDENCE),
  gpu_slowed_down: reason(
    'a GPU of the node has slowed itself down because of heat or too little power',
    'check its cooling and its power supply; `populi gpus` shows the evidence',
  ),

  // Other problems of a node. The overview shows these beside the reasons above.
  link_faulty: reason(
    'the connection to the node is broken in one or both directions, although other nodes reach it',
    FIND_CAUSE,
  ),
  link_downgraded: reason(
    'the node is connected over a slower path than before',
    'check whether a VPN is on, or one of the two machines has left the local network; `populi doctor` finds other causes',
  ),
  order_unconfirmed: reason(
    'the node has not confirmed an order of an administrator',
    '`populi admin orders` shows the order; check the connection to the node',
  ),
  link_loses_long: reason(
    'the path to the node does not carry long messages, although short ones arrive',
    FIND_CAUSE,
  ),

  // Reasons that arise after a task was placed.
  lease_unavailable: reason(
    'the lease authority did not grant a lease',
    '`populi status --wide` shows whether the authority has a leader, and what is missing if it has none',
  ),
  offer_refused: reason('the worker refused the task', '`populi task ID` shows the reason that it gave'),
  worker_lost: reason(
    'the worker stopped answering while it had the task',
    '`populi nodes` and `populi events` show what happened to the worker',
  ),
  worker_away: reason(
    'the worker is out of reach, and the task is bound to it and waits for its report',
    'switch the worker on; if it is gone for good, `populi cancel --force ID` gives the task up',
  ),
  bound_without_lease: reason(
    'the task is bound to the node, which runs it without a lease because the authority granted none',
    NOTHING_TO_DO,
  ),
  attempt_running: reason(
    'the worker still runs another attempt of the task',
    'nothing to do: the submitter ends that attempt first',
  ),
  machine_slept: reason(
    'the task was interrupted because a machine was suspended or stood still',
    'keep the machine awake while it has tasks; `populi events` shows when it slept',
  ),
  lease_expired: reason(
    'the lease expired before the task ended',
    '`populi nodes --wide` shows the connections; check those between worker, leader and submitter',
  ),
  lease_revoked: reason(
    'an admin has revoked the lease of the task',
    '`populi audit` on that admin shows the revocation, and `populi retry ID` runs the task again',
  ),
  drain_deadline: reason(
    'the task was ended because the deadline for draining its node had passed',
    'give the next drain a later `--deadline`',
  ),
  retry_pause: reason(
    'the command has failed, and is repeated after a pause',
    '`populi logs ID` shows its output, and `populi cancel ID` ends the retries',
  ),
  restart_pause: reason(
    'the command has ended, and `--restart always` starts it again after a pause',
    '`populi logs ID` shows its output, and `populi cancel ID` ends the task',
  ),
  held: reason('the task is held, and does not start', '`populi queue ID --release` lets it start'),
  dependency_unfinished: reason(
    'the task has to wait for the tasks that `--after` names',
    '`populi tasks` lists them',
  ),
  dependency_failed: reason(
    'a task that `--after` names did not complete',
    'submit both again; `--after ID:any` accepts every end',
  ),
  array_at_work: reason(
    'the task is an array, and ends with its last member',
    '`populi tasks` lists its members, and `populi logs ID` those that have ended',
  ),
  array_ended: reason(
    'the task is an array whose members have all ended',
    '`populi logs ID` lists their results',
  ),
  fits_group: reason('the node is suitable as one of the machines of the task', NOTHING_TO_DO),
  too_few_machines: reason(
    'the task needs more machines than there are nodes that can run it',
    '`populi explain ID` shows what must change',
  ),
  group_not_agreed: reason(
    'the machines of the task did not all agree to start it',
    '`populi task ID` names the machine, and `populi nodes --wide` there shows its connections',
  ),
  member_failed: reason(
    'the task has failed or was lost on one of its machines',
    '`populi task ID` names the machine, and `populi logs ID` shows the output',
  ),
  ended_with_group: reason(
    'the task is a member of a group, whose members end together',
    '`populi tasks` lists the group with its result',
  ),
  array_at_once: reason(
    'the array runs as many members as `--at-once` allows',
    '`populi queue ID --at-once N` changes that for the array',
  ),
  gpu_memory_unknown: reason(
    'the task waits until the first member of its array has shown how much GPU memory it needs',
    'nothing to do; with `--min-vram` or `--at-once`, no member waits for that',
  ),
  session_busy: reason(
    'the task has to wait for earlier tasks of its session',
    '`populi tasks` lists them, and `populi cancel ID` ends one',
  ),
  replaced: reason(
    'a retry, a newer task of its session, or the restart of a server has replaced the task',
    NOTHING_TO_DO,
  ),
  cancelled_by_user: reason('a user has cancelled the task', NOTHING_TO_DO),
  local_execution_ended: reason(
    'the task had to be ended on the node where it was submitted',
    '`populi task ID` shows the message of that node',
  ),
  timed_out: reason(
    'the task has reached its time limit, its idle timeout or its deadline',
    'submit it again with a longer `--timeout` or `--idle-timeout`, or a later `--deadline`',
  ),
  out_of_memory: reason(
    'the kernel has ended the command for lack of memory',
    'submit it again with a higher `--memory` or `--max-memory`, or on a machine with more free memory',
  ),
  gpu_out_of_memory: reason(
    'the command has run out of GPU memory',
    'lower its batch size, or lend a larger GPU',
  ),
  cannot_start: reason(
    'the command of the task could not be started',
    'check the program, the working directory and the permissions on the worker',
  ),
  environment_not_built: reason(
    'the worker could not build your Python environment, so the command has run without it',
    '`populi logs ID` begins with the cause',
  ),
  environment_differs: reason(
    'the command has run in a Python environment that differs from yours',
    '`populi logs ID` begins with the differences',
  ),
  gpu_hidden: reason(
    'the command has loaded CUDA but sees no GPU, because it asked for none',
    'add `--gpus 1`',
  ),
  gpu_needed: reason('the command has failed without a GPU, and asked for none', 'add `--gpus 1`'),
  gpu_lost_in_run: reason(
    'a GPU of the task has disappeared from its driver while the command ran',
    'check its results, or repeat it with `populi retry ID`',
  ),
  gpu_unused: reason(
    'the command has held a GPU for over a minute without using it',
    'check that the program selects the GPU and that its packages are built for it, or ask for none',
  ),
  gpu_partly_used: reason(
    'the command has used only some of its GPUs for a minute',
    'most programs need one process for each GPU, as `torchrun` starts them; otherwise ask for fewer',
  ),
  gpu_taken: reason(
    'the command has used a GPU that it was not given',
    'ask for GPUs with `--gpus`, and do not set `CUDA_VISIBLE_DEVICES` in the program',
  ),
  gpu_uuid_refused: reason(
    'the command has failed on the uuids in `CUDA_VISIBLE_DEVICES`, because it needs indices',
    'add `--env CUDA_DEVICE_ORDER=PCI_BUS_ID`, or set `gpu.indices = true` in populi.toml on the worker',
  ),
  function_failed: reason(
    'the function that the task called has failed',
    'the error contains its message, and the log of the worker has the stack trace',
  ),
  run_withdrawn: reason(
    'the run of the schedule was moved or ended, or this machine may not run it any more',
    '`populi schedule show NAME` shows what became of the run',
  ),
  run_too_late: reason(
    'the run of the schedule was interrupted, and --late does not let it begin again',
    '`populi schedule run NAME` begins a run now',
  ),
  submitter_restarted: reason(
    'the node where the task was submitted was restarted, and tasks of `populi run` do not survive that',
    'submit it again with `populi submit`, whose tasks continue after a restart',
  ),
} as const satisfies Record<string, ReasonEntry>

export type Reason = keyof typeof REASONS

/** The reasons of the queue's wait rules: the task waits for other tasks, even if a worker is free. */
export const WAIT_RULE_REASONS = [
  'session_busy',
  'array_at_once',
  'gpu_memory_unknown',
] as const satisfies readonly Reason[]

/** Whether a worker gives this reason for a task that may wait there for hours before its start. */
export const isStepWait = (
  reason: string | undefined,
): reason is 'copy_in_use' | 'database_in_use' | 'dataset_away' =>
  reason === 'copy_in_use' || reason === 'database_in_use' || reason === 'dataset_away'

/** A worker's advice about a command; `undefined` for an unknown code. @param detail replaces the hint. */
export function formatAdvice(code: string, detail: string | undefined, taskId: string): string | undefined {
  if (!Object.hasOwn(REASONS, code)) return undefined
  const { sentence, hint } = REASONS[code as Reason]
  return `${sentence}; ${detail ?? hint.replace(/\bID\b/, taskId)}`
}
