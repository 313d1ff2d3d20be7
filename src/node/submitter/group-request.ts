/** Makes a group of a request for several machines, and the tasks of its members. */
import { randomBytes } from 'node:crypto'
import { CodedError, LIMITS, nodeId, present } from '../../base/index.ts'
import { commandOf, membersOf, type TaskRecord } from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'
import { nameOfWork } from '../events/task-facts.ts'
import type { NewTask } from './new-task.ts'
import { checkRequestedNode } from './placing.ts'
import { RAY_TOKEN, rayCommand, rayParts } from './ray-command.ts'

/**
 * @param existing returns the name of the node that the user means.
 * @throws CodedError `task.not_for_groups`, `task.no_such_node`, `input.invalid`
 */
export function acceptedGroup(
  request: RunRequest,
  known: readonly string[],
  existing: (typed: string) => string,
): RunRequest {
  const { machines, on, array, retries = 0, terminal, input, inside, folder, fallback } = request
  const [option] =
    Object.entries({
      '--array': array !== undefined,
      '--retries': retries > 0,
      '--tty': terminal !== undefined,
      '--interactive': input === true,
      '--checkpoint': folder?.checkpoint !== undefined,
      '--fallback local': fallback === 'local',
      '--fallback wait': fallback === 'wait',
      'populi exec': inside !== undefined,
    }).find(([, isGiven]) => isGiven) ?? []
  if (option !== undefined) throw new CodedError('task.not_for_groups', { option })
  if (on === undefined) return request
  const names = [...new Set(namesIn(on).map(existing))]
  for (const name of names) checkRequestedNode(name, known.map(nodeId))
  if (names.length >= present(machines, 'the number of machines')) return { ...request, on: names.join(',') }
  const accepts = `at least ${machines} different machines, separated by commas, because of --machines ${machines}`
  throw new CodedError('input.invalid', { field: '--on', got: on, accepts })
}

/** Gives a request with `--ray` a new token. @throws CodedError `task.ray_needs_machines`, `task.ray_program_unclear` */
export function withRayToken(request: RunRequest): RunRequest {
  if (request.ray !== true) return request
  if (request.machines === undefined) throw new CodedError('task.ray_needs_machines')
  rayParts(request.argv)
  return {
    ...request,
    secrets: { ...request.secrets, [RAY_TOKEN]: '' },
    secretValues: { ...request.secretValues, [RAY_TOKEN]: randomBytes(32).toString('hex') },
  }
}

const namesIn = (on: string): readonly string[] => on.split(/[\s,]+/).filter((name) => name !== '')

/** The fields in which a group differs from another task. Its work type keeps it off overlay networks. */
export function groupFields({ machines: size, on, demand, ray }: RunRequest): Partial<NewTask> {
  if (size === undefined) return {}
  return {
    on: undefined,
    fallback: 'none',
    demand: { ...demand, workType: 'collectives' },
    group: {
      size,
      on: on === undefined ? undefined : namesIn(on).map(nodeId),
      rounds: 0,
      members: [],
      ...(ray && { ray }),
    },
  }
}

export function memberTask(group: TaskRecord, rank: number): NewTask {
  const { attached, deadlineUnixMs, folder, name = nameOfWork(group.work) } = group
  const members = membersOf(group)
  const { taskId, nodeId: on } = present(members[rank], 'a member')
  const typed = present(commandOf(group.work), 'the command of a group')
  const command = group.group?.ray === true ? rayCommand(typed, on, group.demand.resources) : typed
  const suffix = `[${rank}]`
  // The group has had its turn in the session.
  const { queue: _, ...demand } = group.demand
  return {
    ...{ on, attached, deadlineUnixMs, folder, fallback: 'none', names: { taskId } },
    ...{ partOf: group.taskId, typedOn: group.typedOn },
    demand,
    work: { command: { ...command, group: { taskId: group.taskId, rank, members } } },
    name: name.slice(0, LIMITS.taskNameCharsMax - suffix.length).toWellFormed() + suffix,
    traceparent: group.continuesTrace === true ? group.traceparent : undefined,
  }
}
