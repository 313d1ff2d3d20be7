/** Turns a request for several machines into a group task and one task for each rank. */

import { CodedError, invalidInput, LIMITS, nodeId, pickLauncherFields, present } from '../../base/index.ts'
import { commandOf, listGroupRanks, type TaskRecord } from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'
import { defaultTaskNameOf } from '../events/task-facts.ts'
import type { NewTask } from './new-task.ts'
import { checkRequestedNode } from './placing.ts'
import type { SubmitterContext } from './submitter-context.ts'

/** @param existing resolves user input to a node name. @throws CodedError `task.not_for_groups`, `task.no_such_node`, `input.invalid` */
export function validateGroupRequest(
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
  throw invalidInput('--on', on, accepts)
}

const namesIn = (on: string): readonly string[] => on.split(/[\s,]+/).filter((name) => name !== '')

/** Builds the extra fields of a group (multi-machine) task. The work type `collectives` keeps the group off overlay networks. */
export function buildGroupTaskFields(request: RunRequest): Partial<NewTask> {
  const { machines: size, on, demand } = request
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
      ...pickLauncherFields(request),
    },
  }
}

export function buildRankTask({ rankCommand }: SubmitterContext, group: TaskRecord, rank: number): NewTask {
  const { attached, deadlineUnixMs, folder, name = defaultTaskNameOf(group.work) } = group
  const members = listGroupRanks(group)
  const { taskId, nodeId: on } = present(members[rank], 'a member')
  const typed = present(commandOf(group.work), 'the command of a group')
  const command = rankCommand?.(group, typed, on) ?? typed
  const suffix = `[${rank}]`
  // Drop `queue`: the group task has already waited in its session's queue.
  const { queue: _, ...demand } = group.demand
  return {
    on,
    attached,
    deadlineUnixMs,
    folder,
    fallback: 'none',
    names: { taskId },
    partOf: group.taskId,
    typedOn: group.typedOn,
    demand,
    work: { command: { ...command, group: { taskId: group.taskId, rank, members } } },
    name: name.slice(0, LIMITS.taskNameCharsMax - suffix.length).toWellFormed() + suffix,
    traceparent: group.continuesTrace === true ? group.traceparent : undefined,
  }
}
