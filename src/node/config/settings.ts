/**
 * The core settings; features declare their own. The config loader, the flags of `populi up` and docs/reference/configuration.md are all
 * derived from these declarations. A test checks that the docs are up to date.
 */

import { LIMITS, MiB } from '../../base/index.ts'
import {
  byteSizeKind,
  choiceKind,
  decimalKind,
  defineSetting,
  durationMsKind,
  integerKind,
  labelsKind,
  listenAddressKind,
  listKind,
  mapValueKind,
  nameKind,
  onOffKind,
  parseLegacyOffSwitch,
  parseLegacyTrimmedNumber,
  Refused,
  type Settings,
  type SettingsContributor,
  textKind,
  wordKind,
} from '../../base/values/index.ts'
import type { LogLevel } from '../../telemetry/index.ts'
import { FACADE_SETTINGS } from './facade-settings.ts'
import { PATHS_SETTING } from './paths-setting.ts'
import { TIMING_PRESETS, type TimingPresetName } from './timings.ts'
import {
  envVariablesKind,
  folderKind,
  interfacesKind,
  memberAddressesKind,
  peerAddressesKind,
  portKind,
  proxyKind,
} from './value-kinds.ts'

/** The defaults that each fleet role gives to other settings. */
export const DEFAULTS_BY_FLEET_ROLE = {
  production: { voterPolicy: 'always', lending: 'first' },
  workstation: { voterPolicy: 'never', lending: 'last' },
  legacy: { voterPolicy: 'auto', lending: 'last' },
} as const

export type FleetRole = keyof typeof DEFAULTS_BY_FLEET_ROLE

/** The fleet role is a machine's purpose (docs/operating/fleet.md). Permissions come from the unrelated role in the machine's credential. */
const FLEET_ROLE = defineSetting<FleetRole | undefined>({
  key: 'node.role',
  env: ['POPULI_NODE_ROLE'],
  flag: 'fleet-role',
  kind: choiceKind(Object.keys(DEFAULTS_BY_FLEET_ROLE) as FleetRole[]),
  default: undefined,
  defaultText: 'none',
  doc: 'The [fleet role](../operating/fleet.md#fleet-roles), which says what this machine is for. It changes the defaults of `authority.voter` and `remote.lending`, and which schedules run here. It gives no rights: those come from the role in the invite (admin, worker or submitter).',
})

const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const satisfies readonly LogLevel[]

/** Whether a node may vote in the lease authority. */
const VOTER_POLICIES = ['auto', 'always', 'never'] as const
export type VoterPolicy = (typeof VOTER_POLICIES)[number]

/** This node's priority when other nodes choose where to run their tasks. */
const LENDING = ['first', 'normal', 'last'] as const
export type LendingPriority = (typeof LENDING)[number]

const PRESET_NAMES = Object.keys(TIMING_PRESETS) as TimingPresetName[]

/**
 * The largest share of the lease TTL that the SIGTERM-to-SIGKILL grace period may take. A task's processes must be gone by TTL × (1 −
 * drift ratio). The first renewal uses the first third of the TTL; a quarter for the grace period leaves time for two more renewals and
 * the check that no process remains.
 */
export const STOP_GRACE_TTL_RATIO_MAX = 1 / 4

export const SETTINGS = {
  peerOn: defineSetting<readonly string[]>({
    key: 'peer.on',
    env: ['POPULI_PEER_ON'],
    flag: 'on',
    kind: interfacesKind,
    default: [],
    defaultText: 'none, which leaves the decision to `peer.host` and `facade.host`',
    doc: 'Network interfaces on which other machines may reach this one, such as `enp3s0` or `wg0`. The node listens on their addresses and follows when these change; an interface may also come up later. An IP address in the list allows only that address. On a running node, `populi up --on NAME` adds to the list, and `populi reload` puts an edited list in force. `peer.host` and `facade.host` then have no effect, unless they are given on the command line and this setting is not.',
  }),
  peerHost: defineSetting({
    key: 'peer.host',
    env: ['POPULI_PEER_HOST'],
    flag: 'peer-host',
    kind: listenAddressKind,
    default: '127.0.0.1',
    doc: 'Address on which this node listens for other nodes. `0.0.0.0` and `::` mean all interfaces.',
  }),
  peerPort: defineSetting({
    key: 'peer.port',
    env: ['POPULI_PEER_PORT'],
    flag: 'peer-port',
    kind: portKind,
    default: 9846,
    doc: 'TCP port for other nodes.',
  }),
  announce: defineSetting<readonly string[]>({
    key: 'peer.announce',
    env: ['POPULI_PEER_ANNOUNCE'],
    flag: 'peer-announce',
    kind: peerAddressesKind,
    default: [],
    defaultText: 'none',
    doc: 'Further addresses at which other nodes can reach this one, such as a VPN address or a forwarded port.',
  }),
  memberAddresses: defineSetting<readonly string[]>({
    key: 'peer.addresses',
    env: ['POPULI_PEER_ADDRESSES'],
    flag: 'peer-address',
    kind: memberAddressesKind,
    default: [],
    defaultText: 'none',
    doc: 'Addresses of other machines of the mesh that this node cannot find by itself, each as `NAME=HOST` or `NAME=HOST:PORT`. On a running node, `populi up --peer-address NAME=HOST` adds one.',
  }),
  proxy: defineSetting<string | undefined>({
    key: 'peer.proxy',
    env: ['POPULI_PEER_PROXY'],
    flag: 'peer-proxy',
    kind: proxyKind,
    default: undefined,
    defaultText: '`ALL_PROXY`, if that is a SOCKS5 proxy',
    doc: 'A SOCKS5 proxy through which this machine joins and [dials the others](../operating/networks.md#a-rented-container), such as `socks5://localhost:1055` or `socks5://USER:PASSWORD@HOST:PORT`. Direct connections are tried as well. With `off`, `ALL_PROXY` is ignored.',
  }),
  tailscaleSocket: defineSetting<string | undefined>({
    key: 'peer.tailscaleSocket',
    env: ['POPULI_TAILSCALE_SOCKET', 'TS_SOCKET'],
    flag: 'tailscale-socket',
    kind: textKind('the path of a socket'),
    default: undefined,
    defaultText: 'the usual paths of Linux, macOS, Synology, QNAP and the snap',
    doc: 'The socket of `tailscaled`, which the node asks for the addresses of the other machines.',
  }),
  ...FACADE_SETTINGS,
  preset: defineSetting<TimingPresetName>({
    key: 'timing.preset',
    env: ['POPULI_TIMING_PRESET'],
    flag: 'preset',
    kind: choiceKind(PRESET_NAMES),
    default: 'lan',
    doc: 'Timeouts of consensus and membership. Use `wan` if most nodes are tens of milliseconds away from each other, and `local` for tests with all nodes on one machine. A few nodes far away need no other preset, because they get more time by themselves. All nodes of a mesh should have the same preset.',
  }),
  leaseTtlMs: defineSetting({
    key: 'lease.ttlMs',
    env: ['POPULI_LEASE_TTL_MS', 'VOX_MESH_A2A_LEASE_MS'],
    flag: 'lease-ttl-ms',
    kind: durationMsKind(LIMITS.leaseTtlMsMin, LIMITS.leaseTtlMsMax),
    default: 120_000,
    environmentClamp: [LIMITS.leaseTtlMsMin, LIMITS.leaseTtlMsMax],
    older: parseLegacyTrimmedNumber,
    doc: 'How long a lease is valid without renewal. After a node is lost, its tasks wait this long before they start again elsewhere. A number from the environment that is out of range is moved into the range, as in the legacy server.',
  }),
  bindsTasks: defineSetting({
    key: 'lease.bind',
    env: ['POPULI_LEASE_BIND'],
    flag: 'bind-tasks',
    kind: onOffKind,
    default: true,
    doc: 'Whether tasks may be [bound](../concepts/bound-tasks.md) to their machine, so that they start and continue without a majority of the voters. If this is off, every task that this node sends to another one, or runs for another one, needs a lease of the authority.',
  }),
  driftRatio: defineSetting({
    key: 'lease.driftRatio',
    env: ['POPULI_LEASE_DRIFT_RATIO'],
    flag: 'lease-drift-ratio',
    kind: decimalKind(0.000_1, LIMITS.driftRatioMax),
    default: 0.01,
    defaultText: '0.01, or 0.1 under WSL2 and with `lease.clock` = `unreliable`',
    doc: 'Largest part by which the clock of this machine runs too fast or too slow. As long as the real error is smaller on all nodes, no task runs on two nodes at the same time.',
  }),
  leaseClock: defineSetting<'auto' | 'reliable' | 'unreliable'>({
    key: 'lease.clock',
    env: ['POPULI_LEASE_CLOCK'],
    flag: 'lease-clock',
    kind: choiceKind(['auto', 'reliable', 'unreliable']),
    default: 'auto',
    doc: 'Whether leases can rely on the boot clock of this machine. A machine with an [unreliable clock](../concepts/leases.md#unreliable-clocks) gets only tasks that do not move when it is lost. With `auto`, the clock counts as unreliable under WSL2, and after it has disagreed with those of other machines. Set `unreliable` in a virtual machine that is paused at times.',
  }),
  stopGraceMs: defineSetting<number | undefined>({
    key: 'lease.stopGraceMs',
    env: ['POPULI_LEASE_STOP_GRACE_MS'],
    flag: 'stop-grace-ms',
    kind: durationMsKind(0, LIMITS.leaseTtlMsMax * STOP_GRACE_TTL_RATIO_MAX),
    default: undefined,
    defaultText: '2000, or a quarter of `lease.ttlMs` if that is less',
    doc: 'Time between the signals TERM and KILL when a command has to end. A task with `--grace` or `--checkpoint` has its own time while it keeps its lease.',
  }),
  voterPolicy: defineSetting<VoterPolicy>({
    key: 'authority.voter',
    env: ['POPULI_VOTER'],
    flag: 'voter',
    kind: choiceKind(VOTER_POLICIES),
    default: 'auto',
    defaultText: '`auto`, but a machine with a battery leaves its vote to machines without one',
    doc: 'Whether this node votes in the lease authority. With `auto` it votes if it is needed to have 1, 3 or 5 voters. With `always` it is preferred to nodes with `auto`. With `never` it follows the log without a vote, which suits machines that are often off. If this is set, also to `auto`, a battery does not count ([how many machines vote](../concepts/voters.md)).',
  }),
  witness: defineSetting({
    key: 'authority.witness',
    env: ['POPULI_WITNESS'],
    flag: 'witness',
    kind: onOffKind,
    default: false,
    doc: 'Makes this node a witness. It votes like a node with `authority.voter` = `always`, but neither submits nor runs tasks. Even a very small machine can be the witness that a mesh of two machines needs as its third voter.',
  }),
  meshEnabled: defineSetting({
    key: 'mesh.enabled',
    env: ['POPULI_MESH_ENABLED', 'VOX_MESH_ENABLED'],
    flag: 'mesh-enabled',
    kind: onOffKind,
    default: true,
    older: parseLegacyOffSwitch,
    doc: 'If this is off, the node neither connects to other machines nor listens for them. `populi switch mesh off` does the same at once.',
  }),
  lend: defineSetting({
    key: 'remote.lend',
    env: ['POPULI_LEND'],
    flag: 'lend',
    kind: onOffKind,
    default: false,
    doc: 'Whether this node runs tasks of other nodes. `populi lend on` and `populi lend off` write this setting, and the running node follows at once.',
  }),
  remoteExecute: defineSetting<boolean | undefined>({
    key: 'remote.execute',
    env: ['VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL'],
    flag: 'remote-execute',
    kind: onOffKind,
    default: undefined,
    defaultText: 'not set, which leaves the decision to `remote.lend`',
    doc: 'An older switch. If it or `remote.leaseGating` is set, these two decide instead of `remote.lend`: with both on, this node sends tasks to other nodes and runs tasks of theirs, and otherwise it does neither.',
  }),
  leaseGating: defineSetting<boolean | undefined>({
    key: 'remote.leaseGating',
    env: ['VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED'],
    flag: 'lease-gating',
    kind: onOffKind,
    default: undefined,
    defaultText: 'not set, which leaves the decision to `remote.lend`',
    doc: 'The second switch beside `remote.execute`. It does not turn leases off.',
  }),
  lending: defineSetting<LendingPriority>({
    key: 'remote.lending',
    env: ['POPULI_LENDING'],
    flag: 'lending',
    kind: choiceKind(LENDING),
    default: 'normal',
    doc: 'When other nodes use this node for their tasks. With `first` it is preferred to nodes with `normal`, unless it runs many more tasks. With `last` it is used only when no other node can run a task.',
  }),
  fleetRole: FLEET_ROLE,
  labels: defineSetting<readonly string[]>({
    key: 'node.labels',
    env: ['VOX_MESH_LABELS'],
    flag: 'labels',
    kind: labelsKind,
    default: [],
    defaultText: 'none',
    doc: 'Labels of this node. A task with `--label` runs only on nodes that have that label. A label does not replace hardware: a task that needs a GPU still runs only where a driver finds one.',
  }),
  provider: defineSetting<string | undefined>({
    key: 'node.provider',
    env: ['POPULI_PROVIDER'],
    flag: 'provider',
    kind: nameKind,
    default: undefined,
    defaultText: 'none, which means your own machine',
    doc: 'Name of the company from which this machine is rented. A rented machine gets only tasks that request it by name ([work types](work-types.md)).',
  }),
  keepsAwake: defineSetting({
    key: 'node.keepAwake',
    env: ['POPULI_KEEP_AWAKE'],
    flag: 'keep-awake',
    kind: onOffKind,
    default: true,
    doc: 'Whether this node [keeps its machine from suspending](../operating/service.md#keep-a-machine-awake) while it has work and is not on battery power. If this is off, the node takes no sleep locks at all.',
  }),
  hasPrivateTasks: defineSetting({
    key: 'node.privateTasks',
    env: ['POPULI_PRIVATE_TASKS'],
    flag: 'private-tasks',
    kind: onOffKind,
    default: false,
    doc: 'Whether commands and output of the tasks that are typed here are [hidden from other admins](../guides/anywhere.md#keep-tasks-private). They are then handed to a keeper only with `--keeper`.',
  }),
  gatesOpen: defineSetting({
    key: 'placement.openGates',
    env: ['VOX_ORCHESTRATOR_MESH_TRAINING_ROUTING_EXPERIMENTAL'],
    flag: 'open-gates',
    kind: onOffKind,
    default: false,
    doc: 'Opens the gated cells in the [matrix of work types](work-types.md) for tasks that are submitted on this node. Training may then also run on nodes behind a VPN or the internet.',
  }),
  hasGroups: defineSetting({
    key: 'placement.groups',
    env: ['POPULI_PLACEMENT_GROUPS'],
    flag: 'groups',
    kind: onOffKind,
    default: false,
    doc: 'Allows `--machines` for tasks that are submitted on this node. [Several machines for one task](../guides/groups.md) are a pilot.',
  }),
  isScored: defineSetting({
    key: 'placement.scoring',
    env: ['VOX_ORCHESTRATOR_MESH_ROUTING_EXPERIMENTAL'],
    flag: 'scoring',
    kind: onOffKind,
    default: true,
    doc: 'Whether placement also compares the GPUs, the connection and the setting `remote.lending` of suitable nodes. If this is off, it chooses the node with the fewest running tasks.',
  }),
  nvmlLibrary: defineSetting<string | undefined>({
    key: 'gpu.nvmlLibrary',
    env: ['POPULI_NVML_LIBRARY'],
    flag: 'nvml-library',
    kind: textKind('the path of a library, or its file name if the system can find it'),
    default: undefined,
    defaultText: '`libnvidia-ml.so.1`, if the kernel has an NVIDIA driver',
    doc: 'Library of the NVIDIA driver, which reports the GPUs and the programs that use them.',
  }),
  gpuSystemRoot: defineSetting({
    key: 'gpu.systemRoot',
    env: ['POPULI_GPU_SYSTEM_ROOT'],
    flag: 'gpu-system-root',
    kind: wordKind('an absolute path', (text) => (text.startsWith('/') ? text : new Refused())),
    default: '/',
    doc: "Folder below which the node reads the kernel's files about AMD and Intel GPUs. Tests set it to a made-up tree.",
  }),
  gpuIntegrated: defineSetting<boolean | undefined>({
    key: 'gpu.integrated',
    env: ['POPULI_GPU_INTEGRATED'],
    flag: 'gpu-integrated',
    kind: onOffKind,
    default: undefined,
    defaultText: 'only on a machine without a graphics card',
    doc: 'Whether tasks can have the GPU that is built into an AMD processor.',
  }),
  gpuLookEveryMs: defineSetting({
    key: 'gpu.lookEveryMs',
    env: ['POPULI_GPU_LOOK_EVERY_MS'],
    flag: 'gpu-look-every-ms',
    kind: durationMsKind(200, 600_000),
    default: 5000,
    doc: 'How often this node checks its GPUs. It notices after this time that a GPU was removed or that its owner uses it.',
  }),
  gpuDesktopMib: defineSetting({
    key: 'gpu.desktopMib',
    env: ['POPULI_GPU_DESKTOP_MIB'],
    flag: 'gpu-desktop-mib',
    kind: byteSizeKind({ min: 0, max: 1_048_576, unitBytes: MiB, takes: 'MiB' }),
    default: 1536,
    doc: 'GPU memory that a program which draws on the screen may use. If it uses more, such as a game, the GPU gets no new tasks, unless the program only draws and the GPU is idle. A program that computes without drawing keeps new tasks away whatever it uses.',
  }),
  gpuIgnorePrograms: defineSetting<readonly string[]>({
    key: 'gpu.ignorePrograms',
    env: ['POPULI_GPU_IGNORE_PROGRAMS'],
    flag: 'gpu-ignore-programs',
    kind: listKind(
      mapValueKind(textKind('a name', LIMITS.gpuNameCharsMax), (path) => path.replace(/.*\//, '')),
      {
        accepts: 'names of programs as `populi gpus` shows them, such as sunshine',
        max: LIMITS.gpuProcessesMax,
      },
    ),
    default: [],
    defaultText: 'none',
    doc: 'Programs that never keep tasks or models from a GPU, such as a streaming server that runs all day. Their memory still counts as used.',
  }),
  gpuYieldAfterMs: defineSetting<number | undefined>({
    key: 'gpu.yieldAfterMs',
    env: ['POPULI_GPU_YIELD_AFTER_MS'],
    flag: 'gpu-yield-after-ms',
    kind: durationMsKind(0, LIMITS.commandTimeoutMsMax),
    default: undefined,
    defaultText: 'never, which means that running tasks may finish',
    doc: 'How long a task may keep a GPU after the owner has started to use it. After this time the task gets TERM and its `--grace`, and starts again when a GPU is free, without using a retry. A container that a task starts with `docker run` instead of `--image` counts as a program of the owner.',
  }),
  gpuQuarantineMs: defineSetting({
    key: 'gpu.quarantineMs',
    env: ['POPULI_GPU_QUARANTINE_MS'],
    flag: 'gpu-quarantine-ms',
    kind: durationMsKind(1000, 30 * 24 * 3_600_000),
    default: 3_600_000,
    doc: 'How long a GPU gets no tasks after its last hardware error, and how long it is then on probation. The time doubles with each new error ([GPUs](../guides/gpus.md)).',
  }),
  deviceClass: defineSetting<string | undefined>({
    key: 'advertise.deviceClass',
    env: ['VOX_MESH_DEVICE_CLASS'],
    flag: 'device-class',
    kind: nameKind,
    default: undefined,
    defaultText: 'none',
    doc: 'Kind of machine, such as `workstation`. It is shown to people and to legacy clients. It also replaces the detection of a battery for votes and rules: with `laptop` the machine counts as having one, and with any other value as having none.',
  }),
  advertiseGpu: defineSetting<boolean | undefined>({
    key: 'advertise.gpu',
    env: ['VOX_MESH_ADVERTISE_GPU'],
    flag: 'advertise-gpu',
    kind: onOffKind,
    default: undefined,
    defaultText: 'the GPUs that the driver finds',
    doc: 'If this is off, the node hides its GPUs from other nodes and gets no tasks for them. Turning it on does not add GPUs that the driver does not find.',
  }),
  advertiseVulkan: defineSetting({
    key: 'advertise.vulkan',
    env: ['VOX_MESH_ADVERTISE_VULKAN'],
    flag: 'advertise-vulkan',
    kind: onOffKind,
    default: false,
    doc: 'Tells other nodes that Vulkan works on this machine. The node does not check it.',
  }),
  advertiseWebgpu: defineSetting({
    key: 'advertise.webgpu',
    env: ['VOX_MESH_ADVERTISE_WEBGPU'],
    flag: 'advertise-webgpu',
    kind: onOffKind,
    default: false,
    doc: 'Tells other nodes that WebGPU works on this machine. The node does not check it.',
  }),
  advertiseNpu: defineSetting({
    key: 'advertise.npu',
    env: ['VOX_MESH_ADVERTISE_NPU'],
    flag: 'advertise-npu',
    kind: onOffKind,
    default: false,
    doc: 'Tells other nodes that this machine has a neural processor. The node does not check it.',
  }),
  paths: PATHS_SETTING,
  commandsEnv: defineSetting<Readonly<Record<string, string>>>({
    key: 'commands.env',
    isTable: true,
    env: ['POPULI_COMMANDS_ENV'],
    flag: 'commands-env',
    kind: envVariablesKind,
    default: {},
    defaultText: 'none',
    doc: 'Environment variables for all commands that run on this machine, above all `PATH`. In the file this is a table `[commands.env]`. `--env` of a task replaces them, and they replace the variables with which the node was started. With `PATH` set here, the login shell is not asked for its folders. `$NAME` and `~` in a value are not replaced.',
  }),
  commandsCores: defineSetting<number | undefined>({
    key: 'commands.cores',
    env: ['POPULI_COMMANDS_CORES'],
    flag: 'commands-cores',
    kind: integerKind(1, LIMITS.commandCoresMax),
    default: undefined,
    defaultText: 'all cores of the machine',
    doc: 'Cores that this machine gives out to tasks with `--cores` and to the members of arrays.',
  }),
  commandsMemoryMib: defineSetting<number | undefined>({
    key: 'commands.memory',
    env: ['POPULI_COMMANDS_MEMORY'],
    flag: 'commands-memory',
    kind: byteSizeKind({ unitBytes: MiB, min: 1, max: LIMITS.commandMemoryMibMax }),
    default: undefined,
    defaultText: 'all memory of the machine',
    doc: 'Memory that this machine gives out to tasks with `--memory`, such as `16GiB`. Memory that other programs use is never given out.',
  }),
  commandsNice: defineSetting({
    key: 'commands.nice',
    env: ['POPULI_COMMANDS_NICE'],
    flag: 'commands-nice',
    kind: integerKind(0, 19),
    default: 10,
    doc: 'How much commands yield the CPU to the node and to your own programs, as with `nice`. With 0 they do not. Commands with a terminal never do.',
  }),
  containerEngine: defineSetting<'auto' | 'podman' | 'docker' | 'off'>({
    key: 'containers.engine',
    env: ['POPULI_CONTAINERS_ENGINE'],
    flag: 'containers-engine',
    kind: choiceKind(['auto', 'podman', 'docker', 'off'] as const),
    default: 'auto',
    doc: 'The program that runs tasks with `--image` on this machine. `auto` takes podman if it is installed, and else Docker. With `off`, the machine takes no such tasks.',
  }),
  commandsCwd: defineSetting<string | undefined>({
    key: 'commands.cwd',
    env: ['POPULI_COMMANDS_CWD'],
    flag: 'commands-cwd',
    kind: folderKind,
    default: undefined,
    defaultText: 'the home folder of the account that runs the node',
    doc: 'Folder on this machine in which commands start when their task has no `--cwd`. Version 0.1 used the folder in which the node was started, which is `.` here.',
  }),

  logLevel: defineSetting<LogLevel>({
    key: 'log.level',
    env: ['POPULI_LOG_LEVEL'],
    flag: 'log-level',
    kind: choiceKind(LOG_LEVELS),
    default: 'info',
    doc: 'Lowest level of messages in the log.',
  }),
} as const

export const allSettings = (features: readonly SettingsContributor[]): Settings =>
  Object.assign({}, SETTINGS, ...features.map(({ settings }) => settings))
