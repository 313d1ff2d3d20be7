/**
 * Abilities that other nodes must know of before they use them, because older versions of populi lack them. Version 0.1 has
 * none. Each node lists the names in its record (`features`), and ADR 0034 explains how they are used.
 *
 * Never rename or remove a feature, because a node that does not list it counts as too old.
 */
export const PROTOCOL_FEATURES = {
  command_input: 'The node passes standard input to commands of other nodes.',
  large_commands: 'The node takes tasks whose command is larger than 248 KiB, up to 1 MiB as JSON.',
  forwards: 'The node can forward its ports to other nodes.',
  reused_node_ids: 'The node accepts a new machine that has the node id of a retired one.',
  terminals: 'The node gives terminals to commands of other nodes.',
  expulsions: 'The node refuses machines that were expelled.',
  files: 'The node takes files along with commands of other nodes, and keeps what the commands make of them.',
  artifacts: 'The node sends and keeps the files that commands write into `$POPULI_ARTIFACTS`.',
  call_backs:
    'The node tries the addresses of another node and reports whether they work, for `populi doctor`.',
  own_keys: 'The node accepts machines that another node admitted with its own key, for a role and a time.',
  schedules: 'The node keeps schedules in the replicated state, and runs them.',
  fleet:
    'The node gives work to a frozen machine only by name, and takes part in `populi depends` and `populi absence`.',
  groups: 'The node holds a command back until all machines of its task have agreed.',
  overview: 'The node tells the others its load and the names of its tasks, for the overview of the mesh.',
  switch_orders: 'The node switches remote work off when an admin orders that for all machines.',
  laptop_votes: 'As the leader, the node moves votes from machines with a battery to machines without one.',
  metrics: 'The node sends its figures for Prometheus to other nodes.',
  bound_tasks: 'The node starts and continues bound tasks without a lease of the authority.',
  own_schedules:
    'The node runs schedules that name it while there is no leader, reports their runs later, and keeps a due run across a new version.',
  live_results:
    'The node keeps results in its copy of a folder, and serves the files and checkpoints of a running task one by one.',
  models: 'The node can answer requests of other nodes with its model servers.',
  model_routes: 'The node also passes on the own routes of llama-server and vLLM, such as `/infill`.',
  model_forms: 'The node also passes on requests for audio and images, whose bodies can be multipart forms.',
  model_copies: 'The node sends a model to another machine, and hands a received one to its own server.',
  model_copy_lists: 'The node lists the models that it is receiving, and cancels such a copy.',
  shared_tasks: 'The node lists its tasks for admins on other machines, and answers their calls about them.',
  keepers: 'The node takes over tasks that were typed on a machine that sleeps.',
  waking: 'The node sends the magic packet for a sleeping machine in its network when another node asks.',
  reservations: 'The node gives out its cores and memory, and keeps a line of the tasks that wait for them.',
  guests: 'The node confines the tasks of submitters that its owner does not trust.',
  images: 'The node knows that a task or schedule with an image must run in a container.',
  gpu_kinds: 'The node knows that a task or schedule can ask for GPUs of another kind than NVIDIA.',
  model_helpers: 'The node lends a GPU to a model server of another machine, and says when it needs it back.',
  secrets: 'The node keeps the secret variables of a task in memory only, and masks them in its output.',
  secret_updates: 'As a keeper, the node takes new values for the secrets of its tasks.',
  snapshots:
    'As a keeper, the node stores the snapshot of each task, and passes on the results of each one by one.',
  shared_folders: 'The node lets the members of an array use one copy of their folder.',
  max_failures: 'As a keeper, the node stops an array when too many of its members have failed.',
  core_shares: 'The node hides from an array member that it has reserved a share of a small mesh.',
  idle_terminals: 'The node ends a terminal whose window was closed only if nothing was started in it.',
  max_args: 'As a keeper, the node gives several lines of `--each` to one member of an array.',
  'option:server': 'The node keeps the data of a server in place from one task to the next.',
  same_code: 'As a keeper, the node adds no results of other tasks to the inputs of `retry --same-code`.',
  schedule_rewinds:
    'The replicated log can set a schedule back after a wrong clock has moved it into the future.',
  trusted_workers: 'As a keeper, the node gives secrets to a worker only if it is named or trusted.',
  grids: 'As a keeper, the node gives the members of `--grid` their values.',
  empty_grid_values:
    'As a keeper, the node leaves out a word of the command whose value of `--grid` is empty.',
  environments: 'The node builds the Python environment of a task, and passes it on as a keeper.',
  'option:url_variables':
    'The node fills the variables of a task into the addresses of its indexes and packages.',
  private_inputs:
    'As a keeper, the node gives ignored files and private indexes to a worker only if it is named or trusted.',
  'option:outside': 'The node gives a command the paths outside its folder that travel with it.',
  exported_variables:
    'As a keeper, the node passes on the variables that were exported where a task was typed.',
  dataset_states:
    'The node keeps one state of each data set for a task, and serves its copies to other workers.',
  mutable_timeouts: 'The node changes the time limit of a task that it runs.',
  other_files:
    'The node begins a task with the files that its last attempt has written beside its checkpoints.',
  preemption:
    'The node stops tasks with checkpoints for an urgent one, and as a keeper passes on `--preempt`.',
  relays: 'The node accepts connections through a relay, and as an admin that stays on it is one.',
} as const satisfies Record<string, string>

export type ProtocolFeature = keyof typeof PROTOCOL_FEATURES

/** The name of the protocol feature that a node lists if it supports the task option `name` in `resources.extra`. */
export const featureNameForOption = (name: string): string => `option:${name}`
