import {
  acceptsGpuKind,
  findLimitBlockers,
  hasResourceLimits,
  needsMount,
  type Reason,
} from '../base/index.ts'
import { findCapacityShortage, isAtTaskLimit, listGpusFor } from './capacity.ts'
import { filterAcceptedGpus, findGpuBlockers } from './devices.ts'
import { findMissingLabels } from './labels.ts'
import type { Candidate, MachineCapabilities, PlacementPolicy, PlacementTask } from './plan.ts'
import { isVersionAtLeast } from './version.ts'
import { isWorkTypeAllowed, WORK_TYPE_MATRIX, WORK_TYPE_RULES } from './work-types.ts'

/**
 * All reasons against running `task` on `candidate`; empty when the node is eligible. The list is complete, so that a person sees everything that must
 * change. It starts with the options of the task, followed by admin orders, the settings of this node, the state of the worker, and its hardware.
 */
export function findPlacementBlockers(
  task: PlacementTask,
  candidate: Candidate,
  policy: PlacementPolicy,
): readonly Reason[] {
  const found: Reason[] = []
  if (task.on !== undefined && candidate.nodeId !== task.on) found.push('not_requested_node')
  // Further objections are irrelevant for a node that cannot run commands.
  if (candidate.runsNoCommands) return [...found, 'worker_runs_no_commands']
  if (task.group?.on?.includes(candidate.nodeId) === false) found.push('not_requested_node')
  if (policy.exclude.has(candidate.peer)) found.push('worker_tried_before')
  if (candidate.barredBy !== undefined) found.push(candidate.barredBy)
  const isNamed = (task.on ?? task.group?.on) !== undefined
  if (candidate.nodeId === task.typedOn && !isNamed) found.push('typed_there')
  // This node counts as local only for its own tasks, not for tasks that it places on behalf of another machine.
  const isAtHome = candidate.self && policy.author === undefined && task.typedOn === undefined
  if (candidate.onlyByName !== undefined && !isNamed && !isAtHome) found.push(candidate.onlyByName)
  if (candidate.isSubmitter) found.push('worker_is_submitter')
  if (task.adminsOnly === true && candidate.hasWorkerRole === true) found.push('worker_not_trusted')
  const isOwn = policy.author === undefined ? isAtHome : candidate.peer === policy.author
  if (!isOwn) objectToRemoteWork(found, task, candidate, policy)
  if (!candidate.self) objectToWorker(found, candidate)
  if ((!isOwn || policy.sparesHome === true) && refusesOthers(candidate)) found.push('worker_refuses_remote')
  if (!candidate.self) {
    // A function call needs no sandbox, because the worker's owner registered its code.
    if (candidate.noSandbox !== undefined && task.function === undefined) found.push(candidate.noSandbox)
    if (task.hasSecrets === true && candidate.surface === 'cloud' && !isNamed) found.push('secrets_stay_home')
    const isChosen = isNamed && !task.isOnImplied && !task.trustedOnly
    if (task.privateInputs && !isChosen && isUntrustedWorker(task, candidate))
      found.push('secrets_need_trust')
    if (candidate.hasUnreliableClock === true && mayMoveElsewhere(task, candidate, policy))
      found.push('clock_unreliable')
  }
  if (task.rejected?.has(candidate.peer)) found.push('option_unmet')
  if (task.filesBytes > (candidate.filesFreeBytes ?? task.filesBytes)) found.push('room_missing')
  if (needsMount(task.resources) && candidate.noMount !== undefined) found.push('mount_missing')
  if (candidate.machine === undefined) found.push('worker_unknown')
  else objectToMachine(found, task, candidate, candidate.machine)
  return found
}

const mayMoveElsewhere = ({ moves }: PlacementTask, candidate: Candidate, policy: PlacementPolicy): boolean =>
  policy.onlyMachine !== candidate.peer &&
  (moves === 'always' || (moves === 'unless-bound' && candidate.needsLeases === true))

const isUntrustedWorker = (
  { trustedWorkers }: PlacementTask,
  { hasWorkerRole, peer, isTrusted }: Candidate,
): boolean => hasWorkerRole === true && !(trustedWorkers?.includes(peer) ?? isTrusted)

/** Checks the settings of this node, and whether this kind of work may use the connection. */
function objectToRemoteWork(
  found: Reason[],
  { workType, on, group, isOutsideCanary }: PlacementTask,
  { surface, nodeId }: Candidate,
  { remoteExecuteEnabled, leaseGatingEnabled, gatesOpen }: PlacementPolicy,
): void {
  if (!remoteExecuteEnabled) found.push('remote_execute_disabled')
  if (!leaseGatingEnabled) found.push('lease_gating_disabled')
  if (isOutsideCanary === true) found.push('outside_canary')
  const isMet = isWorkTypeAllowed(workType, surface, {
    gatesOpen,
    isNamed: on === nodeId || group !== undefined,
  })
  const { otherwise } = WORK_TYPE_RULES[WORK_TYPE_MATRIX[workType][surface]]
  if (!isMet && otherwise !== undefined) found.push(otherwise)
}

function objectToWorker(
  found: Reason[],
  { status, connected, otherProtocol, sleep, missingPath }: Candidate,
): void {
  if (otherProtocol !== undefined) return void found.push('worker_outdated')
  const isWakeable = sleep !== undefined && sleep.state !== 'not_woken'
  if (sleep !== undefined) found.push(isWakeable ? 'worker_asleep' : 'worker_not_woken')
  else if (status !== 'alive' && missingPath === undefined)
    found.push(status === 'suspect' ? 'worker_suspect' : 'worker_not_alive')
  if (!connected && !isWakeable) found.push('worker_not_connected')
}

const refusesOthers = ({ machine, remoteExecute, isSubmitter }: Candidate): boolean =>
  machine !== undefined && !remoteExecute && !isSubmitter

function objectToMachine(
  found: Reason[],
  task: PlacementTask,
  candidate: Candidate,
  machine: MachineCapabilities,
): void {
  const { gpus, driver, cuda, cpus = 0, labels, paths, engine, isEngineDown } = machine
  const { id, function: called, resources } = task
  if (called !== undefined && !candidate.functions.includes(called)) found.push('function_not_registered')
  if (isAtTaskLimit(task, candidate)) found.push('worker_full')
  const lack = cpus < (resources.cpus ?? 0) ? 'cores_missing' : findCapacityShortage(task, candidate)
  if (lack !== undefined) found.push(lack)
  if (findMissingLabels(labels, resources.labels).length > 0) found.push('label_missing')
  if (resources.image !== undefined && engine === undefined) found.push('engine_missing')
  if (resources.image !== undefined && isEngineDown === true) found.push('engine_down')
  if (hasResourceLimits(resources)) found.push(...findLimitBlockers(resources, machine.limitBlockers))
  if (resources.paths?.some((name) => !paths?.includes(name))) found.push('path_missing')
  if (resources.gpus === undefined || resources.gpus === 0) return
  // A driver problem hides the machine's GPUs. Report the problem instead of missing GPUs, so that the task can wait for a fix.
  const problem =
    (acceptsGpuKind(resources, 'nvidia') ? machine.gpuProblem : undefined) ??
    (acceptsGpuKind(resources, 'amd') ? machine.amdProblem : undefined)
  if (problem !== undefined && filterAcceptedGpus(resources, gpus).length === 0)
    return void found.push(problem)
  if (!isVersionAtLeast(driver, resources.min_driver)) found.push('driver_too_old')
  if (!isVersionAtLeast(cuda, resources.min_cuda)) found.push('cuda_too_old')
  const open = listGpusFor(task, candidate)
  if (open !== gpus && findGpuBlockers(resources, open).length === 0) return
  const blockers = findGpuBlockers(resources, gpus)
  // The task's own GPUs are held while it waits for cores or memory.
  if (
    blockers.length === 0 &&
    candidate.gpuLine?.draining.includes(id) &&
    findCapacityShortage(task, candidate)
  )
    return
  found.push(...(blockers.length === 0 && open !== gpus ? (['reserved_for_earlier'] as const) : blockers))
}
