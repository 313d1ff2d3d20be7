/**
 * Tells what must change for a node to take a task: one clause for each reason against the node, with the facts that a person needs in order to
 * act on it (which GPU, how much memory, who holds it).
 */

import { formatFirstFew, formatSize, REASONS, type Reason, readOutsidePaths } from '../base/index.ts'
import { describeCapacityShortages } from './capacity.ts'
import {
  chooseGpusForTask,
  filterAcceptedGpus,
  isLargeEnough,
  type PlacementGpu,
  readGpuKind,
  readUsableMib,
} from './devices.ts'
import { findMissingLabels } from './labels.ts'
import { GPU_HELD_REASONS } from './passing.ts'
import type { Candidate, PlacementTask } from './plan.ts'

/** @param against the result of `findPlacementBlockers`. */
export function describeRequiredChanges(
  task: PlacementTask,
  candidate: Candidate,
  against: readonly Reason[],
): readonly string[] {
  const isAboutDevices = against.some((reason) => GPU_HELD_REASONS.has(reason))
  const known = {
    ...generalConditions(candidate.nodeId),
    ...taskConditions(task, candidate),
    ...describeCapacityShortages(task, candidate),
  }
  const conditions = against.flatMap((reason) =>
    GPU_HELD_REASONS.has(reason) ? [] : (known[reason] ?? reason),
  )
  const { missingGpus = [] } = candidate.machine ?? {}
  if (missingGpus.length > 0 && against.some((reason) => /^gpu_(too_small|\w*missing)$/.test(reason)))
    conditions.push(
      `the ${missingGpus.join(' and ')} of ${candidate.nodeId} is missing, as \`populi status\` says`,
    )
  return isAboutDevices
    ? [...conditions, ...describeGpusToFree(task, candidate.machine?.gpus ?? [])]
    : conditions
}

/** Maps rejection reasons to messages that compare this task's requirements with the machine. */
function taskConditions(task: PlacementTask, candidate: Candidate): Partial<Record<Reason, string>> {
  const { resources } = task
  const { nodeId: node, machine, sleep } = candidate
  const { gpus = [], driver, cuda, labels = [] } = machine ?? {}
  const { gpus: count = 0, min_vram_mib: vram = 0 } = resources
  const accepted = filterAcceptedGpus(resources, gpus)
  const largest = Math.max(0, ...accepted.map((one) => one.memoryMib))
  const size = gib(vram) === gib(largest) ? (mib: number) => `${mib} MiB` : gib
  const kinds = [...Map.groupBy(gpus, readGpuKind)].map(
    ([kind, { length }]) => `${length} of \`--gpu-kind ${kind}\``,
  )
  const wanted = resources.gpu_kind === 'any' ? 'one kind' : `kind ${resources.gpu_kind ?? 'nvidia'}`
  const { gpu_model: model, min_compute: minCompute } = resources
  const filters = [
    model && `\`--gpu-model ${model}\``,
    minCompute && `\`--min-compute ${minCompute}\``,
  ].filter(Boolean)
  const missing = findMissingLabels(labels, resources.labels).map((label) => `\`${label}\``)
  const unnamed = resources.paths?.filter((name) => !machine?.paths?.includes(name)) ?? []
  return {
    ...(candidate.otherProtocol && { worker_outdated: candidate.otherProtocol }),
    ...(candidate.missingPath && { worker_not_connected: candidate.missingPath }),
    ...(candidate.isRemoteOff === true && {
      worker_refuses_remote: `remote work must be switched on at ${node}; \`populi switch\` there says why it is off`,
    }),
    ...(sleep && { worker_asleep: sleep.notice, worker_not_woken: sleep.notice }),
    ...(task.group && {
      work_type_out_of_scope: `${node} must be in the same local network${candidate.isRelayed ? ', with a direct path' : ''}`,
    }),
    function_not_registered: `a program on ${node} must register the function \`${task.function}\``,
    room_missing: `the task brings ${formatSize(task.filesBytes)} of files, but ${node} has room for ${formatSize(candidate.filesFreeBytes ?? 0)}`,
    mount_missing:
      resources.same_path === true
        ? `the task has \`--same-path\`, but ${node} cannot mount its folder: ${candidate.noMount}`
        : `a file of the project names ${formatFirstFew(readOutsidePaths(resources).mounted)}, but ${node} cannot mount it there: ${candidate.noMount}. If the command does not need it, deselect it with \`--inputs ask\``,
    secrets_need_trust: `${node} has the role worker, and gets ${formatFirstFew(task.privateInputs ?? [])} only ${task.trustedOnly ? '' : `with \`--on ${node}\`, or `}after \`populi guests trust ${node}\``,
    option_unmet: `${node}: ${task.rejected?.get(candidate.peer)}`,
    label_missing: `${node} needs the ${missing.length === 1 ? 'label' : 'labels'} ${missing.join(', ')}`,
    path_missing: `${node} needs ${unnamed.join(', ')} in \`[paths]\` of its populi.toml`,
    driver_too_old: `the task needs driver ${resources.min_driver}, but ${node} has ${driver ?? 'no known version'}`,
    cuda_too_old: `the task needs CUDA ${resources.min_cuda}, but ${node} supports ${cuda ?? 'no known version'}`,
    gpu_missing: `the task needs ${counted(count, 'GPU')}, but ${node} has ${gpus.length}`,
    gpu_kind_missing: `the task needs ${counted(count, 'GPU')} of ${wanted}, but ${node} has ${kinds.join(' and ')}`,
    gpu_model_missing: `the task needs ${counted(count, 'GPU')} with ${filters.join(' and ')}, but ${node} has ${gpus.map(describeModel).join(', ')}`,
    gpu_build_missing: `${resources.gpu_builds?.name} has builds for CUDA ${resources.gpu_builds?.builds.map((one) => one.cuda).join(', ')}, and none fits the ${gpus.map(describeModel).join(', ')} of ${node} with its driver ${driver} (CUDA ${cuda})`,
    gpu_too_small: `the task needs ${counted(count, 'GPU')} with ${size(vram)}, but the largest ${filters.length > 0 ? 'such one ' : ''}of ${node} has ${size(largest)}`,
    gpu_not_linked: `the task needs ${counted(count, 'GPU')} joined by NVLink, but ${node} has fewer`,
    reserved_for_earlier: `the task for which ${node} holds its free GPUs must start first`,
  }
}

const describeModel = ({ name, computeCapability }: PlacementGpu): string =>
  computeCapability === undefined ? name : `${name} (${computeCapability})`

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

/** Maps the task-independent rejection reasons to messages that say how to fix them. */
const generalConditions = (node: string): Partial<Record<Reason, string>> => ({
  not_requested_node: 'the task must be submitted without `--on`',
  typed_there: `the task must be submitted with \`--keeper here\` or \`--on ${node}\`, because ${node} may sleep`,
  worker_tried_before: `${node} must report a change, or half a minute must pass`,
  quarantined: `the quarantine of ${node} must be lifted, with \`populi admin quarantine ${node} --off\``,
  maintenance: `the maintenance of ${node} must end, for example with \`populi admin maintenance ${node} --off\``,
  frozen: `the task must be submitted with \`--on ${node}\`, because ${node} is frozen`,
  retired: `the retirement of ${node} must be taken back`,
  remote_execute_disabled: 'remote work must be switched on here; `populi switch` says why it is off',
  outside_canary: 'the rollout must include the session and the channel of the task',
  lease_gating_disabled: '`remote.leaseGating` must be switched on here',
  work_type_gated: '`placement.openGates` must be switched on here',
  work_type_by_name_only: `the task must be submitted with \`--on ${node}\``,
  work_type_out_of_scope: `the task must have another work type, or ${node} must be in the same local network`,
  clock_unreliable: `the task must be submitted with \`--on ${node}\` and without \`--fallback local\`, because leases cannot rely on the clock of ${node}`,
  worker_suspect: `${node} must answer again`,
  worker_not_alive: `${node} must come back`,
  worker_not_connected: `${node} must be connected to this node`,
  worker_not_trusted: `${node} has the role worker, so the pool needs \`trust_workers=True\``,
  secrets_stay_home: `the task must be submitted with \`--on ${node}\`, because ${node} is rented`,
  worker_is_submitter: `${node} must join again with the role worker or admin`,
  worker_runs_no_commands: `the task needs a Linux machine, but ${node} is a Mac`,
  worker_refuses_remote: `${node} must lend itself, with \`populi lend on\` there`,
  sandbox_missing: `${node} needs bubblewrap for the tasks of guests, such as with \`sudo apt install bubblewrap\` there`,
  sandbox_refused: `the sandbox must work on ${node} for the tasks of guests; \`populi guests\` there says why it does not`,
  worker_unknown: `${node} must report its hardware`,
  limits_need_cgroup_v2: `${node} must boot with the kernel option \`systemd.unified_cgroup_hierarchy=1\``,
  limits_need_service: `${node} must run as a service that can enforce limits, with \`populi service install\` there`,
  memory_not_delegated: `${node} must get the memory controller (${REASONS.memory_not_delegated.hint})`,
  cpu_not_delegated: `${node} must get the cpu controller (${REASONS.cpu_not_delegated.hint})`,
  worker_full: `one of the tasks on ${node} must end`,
  gpu_no_access: `the account of ${node} must be allowed to use its GPU (${REASONS.gpu_no_access.hint})`,
  gpu_driver_updated: `${node} must be restarted`,
})

const NAMED_GPUS_MAX = 4

/** Describes which GPUs must be freed for the task to fit, the easiest first. For a task with one GPU, any of them will do. */
function describeGpusToFree({ resources }: PlacementTask, gpus: readonly PlacementGpu[]): readonly string[] {
  const conditions: string[] = []
  let devices = filterAcceptedGpus(resources, gpus).filter((device) => isLargeEnough(device, resources))
  const held = devices
    .filter((device) => chooseGpusForTask({ ...resources, gpus: 1 }, [device]) === undefined)
    .toSorted((one, other) => EFFORT[one.state] - EFFORT[other.state] || other.freeMib - one.freeMib)
  const describe = (device: PlacementGpu): string => describeGpuToFree(device, resources.min_vram_mib ?? 0)
  if (resources.gpus === 1 && held.length === devices.length)
    return [[...new Set(held.slice(0, NAMED_GPUS_MAX).map(describe))].join(', or ')]
  for (const device of held) {
    if (chooseGpusForTask(resources, devices) !== undefined) break
    conditions.push(describe(device))
    const freed = { ...device, state: 'free', freeMib: readUsableMib(device) } as const
    devices = devices.map((one) => (one === device ? freed : one))
  }
  return conditions
}

/** Ranks GPU states by the effort to free the GPU, lowest first. For example, ending a program is easier than lifting a quarantine. */
const EFFORT = {
  free: 0,
  probation: 0,
  shared: 1,
  leased: 2,
  foreign: 3,
  quarantined: 4,
  withheld: 5,
} as const

function describeGpuToFree(device: PlacementGpu, vram: number): string {
  const { state, freeMib, heldBy } = device
  const name = nameOf(device)
  const holder = heldBy === undefined ? '' : ` by ${holderText(device, heldBy)}`
  if (device.reason === 'gpu_serving')
    return `the model on ${name} must finish its requests and be unloaded${holder}`
  if (device.reason === 'gpu_cuda_failed')
    return `CUDA must work again on ${name} (${REASONS.gpu_cuda_failed.hint})`
  if (device.reason === 'gpu_driver_updated') return `${name} needs a restart of its machine`
  if (state === 'quarantined') return `the quarantine of ${name} must end`
  if (state === 'withheld') return `${name} must be released${holder === '' ? ' by its driver' : holder}`
  if (state === 'leased' || state === 'shared') return `${name} must be given back${holder}`
  if (vram > freeMib) return `${gib(vram - freeMib)} of memory on ${name} must be freed${holder}`
  const orIgnored = holder.includes('`') ? ', unless `gpu.ignorePrograms` there lists that program' : ''
  return `${name} must be freed${holder}${orIgnored}`
}

/** Names the holder of a GPU: a task, or a process with its pid and program name. */
function holderText({ state }: PlacementGpu, heldBy: string): string {
  if (state === 'leased' || state === 'shared') return `task ${heldBy.replaceAll(' ', ', ')}`
  const [, pid, program] = /^(\d+) (.+)$/.exec(heldBy) ?? []
  return pid === undefined ? heldBy : `pid ${pid} \`${program}\``
}

/** A uuid prefix that is long enough to recognise the GPU: `GPU-1f2e3d4c`. */
const nameOf = ({ uuid }: PlacementGpu): string => uuid.slice(0, 'GPU-1f2e3d4c'.length)

const gib = (mib: number): string => `${Number((mib / 1024).toFixed(1))} GiB`
