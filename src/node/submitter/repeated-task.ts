/** `populi retry`: the request for a new task with the command and options of one that has ended, or that still waits. */
import {
  CodedError,
  includesTask,
  LAUNCHER_TOKEN_VARIABLE,
  pickLauncherFields,
  rangesOfTask,
  serverKeyOf,
  type TaskId,
  type TaskRanges,
  withDatasetOptions,
} from '../../base/index.ts'
import { collapseToRanges, expandRanges } from '../../base/values/index.ts'
import {
  type Command,
  commandOf,
  countArrayMembersByState,
  isFinal,
  isPastPlacement,
  listIncompleteIndices,
  pickArrayRequest,
  type TaskRecord,
  uploadedFolderOf,
} from '../../task/index.ts'
import type { RetryRequest, RunRequest, TaskView } from '../control/views/task-view.ts'

interface Tasks {
  get(id: TaskId): { readonly task: { readonly record: TaskRecord } } | undefined
  membersOf(id: TaskId): readonly { readonly task: { readonly record: TaskRecord } }[]
}

/** Whether a task waits, and nothing of it has run or may run yet. */
export function isReplaceable(record: TaskRecord, tasks: Tasks): boolean {
  const waits = (one: TaskRecord): boolean =>
    !(isPastPlacement(one) || one.starts > 0 || one.cancelRequested || one.attempt?.mayExecute)
  const { open = [], next = 0 } = record.array ?? {}
  // After a crash, the journal may have members that the record of their array does not count yet.
  const members = tasks.membersOf(record.taskId).map(({ task }) => task.record)
  return record.partOf === undefined && next === open.length && [record, ...members].every(waits)
}

/** The tasks in `--after`, with those that have replaced them while they waited. */
export function followSuccessors(
  after: NonNullable<RunRequest['after']>,
  tasks: readonly Pick<TaskView, 'taskId' | 'successor'>[],
): NonNullable<RunRequest['after']> {
  const successors = new Map(
    tasks.flatMap(({ taskId, successor }) => (successor ? [[taskId, successor] as const] : [])),
  )
  return after.map((one) => {
    const chain = new Set([one.taskId])
    for (const id of chain) chain.add(successors.get(id) ?? id)
    return { ...one, taskId: [...chain].at(-1) ?? one.taskId }
  })
}

/**
 * Builds a request that repeats a task. Unless that still waits, it omits the deadline and dependencies, since a past deadline or failed
 * dependency would end the new task too.
 * @throws CodedError `task.no_retry`
 */
export function buildRetryRequest(
  record: TaskRecord,
  { onlyFailed, replaces, replacesWaiting, secretValues, changes }: RetryRequest,
  tasks: Tasks,
): RunRequest {
  const { taskId, array, group, name, on, demand, retries, folder } = record
  const fallback = record.mayBind === true && record.fallback !== 'wait' ? undefined : record.fallback
  const refused = (why: string): CodedError => new CodedError('task.no_retry', { taskId, why })
  const command = commandOf(record.work)
  if (command === undefined) throw refused('it is a call of a function')
  const isWaiting = replacesWaiting === true && isReplaceable(record, tasks)
  const isReplaced = (replaces === true || isWaiting) && serverKeyOf(demand.resources) !== undefined
  // The failed members of an array can be repeated while the others run.
  const hasChosenMembers = array !== undefined && changes?.members !== undefined
  const blocker = isReplaced ? undefined : blockerOf(record, command, isWaiting || hasChosenMembers)
  if (blocker !== undefined) throw refused(blocker)
  if (onlyFailed && record.state === 'completed') throw refused('it has completed')
  const { argv, cwd, env, timeout_ms: timeoutMs, files, environment, exported } = command
  // Drop the launcher token from the secrets, because the new task gets a fresh one.
  const { [LAUNCHER_TOKEN_VARIABLE]: _, ...secrets } = command.secrets ?? {}
  const { inside, setup, checkpoint } = files ?? {}
  const whole = record.partOf && tasks.get(record.partOf)?.task.record
  const datasets = withDatasetOptions(
    whole?.datasets ?? record.datasets ?? record.outcome?.datasets,
    demand.resources,
  )
  return {
    argv,
    cwd,
    env,
    timeoutMs,
    name,
    on,
    demand,
    fallback,
    ...(environment && { environment }),
    ...(Object.keys(secrets).length > 0 && { secrets }),
    ...(exported && { exported }),
    ...(secretValues && { secretValues }),
    ...pickLauncherFields(group),
    ...(isWaiting &&
      !isReplaced && { replaces: taskId, after: record.after, deadlineUnixMs: record.deadlineUnixMs }),
    keeper: (isReplaced || isWaiting) && record.endedUnixMs === undefined ? 'here' : record.keeper,
    ...(group && { machines: group.size, on: group.on?.join(',') }),
    ...(record.typedOn && { typedOn: record.typedOn }),
    ...(files?.owner && { copyOf: { owner: files.owner, workspace: files.workspace } }),
    ...((onlyFailed || hasChosenMembers) && datasets && { datasets }),
    retries: retries?.max,
    folderSeen: folder && { after: folder.after },
    retryOf: taskId,
    submittedAfter: record.submittedAfter,
    array: array && {
      ...pickArrayRequest(array),
      indices: collapseToRanges(onlyFailed ? listIncompleteIndices(array) : expandRanges(array.indices)),
      ...(!array.columns &&
        array.lines?.[0]?.includes('\0') && { maxArgs: array.lines[0].split('\0').length }),
    },
    folder: folder && {
      path: folder.path,
      origin: uploadedFolderOf(record.work)?.origin,
      alias: files?.alias,
      also: [],
      alsoIfThere: folder.also,
      keep: folder.keep,
      deletes: folder.deletes,
      ...(folder.followsChanges && { followsEdits: true }),
      ...(folder.head && { head: true }),
      ...(files?.watch && { watch: files.watch }),
      ...(files?.shared && { isShared: true }),
      inside,
      setup,
      checkpoint,
    },
  }
}

/**
 * The retries of the tasks in `--after` and of their members. The new task needs all of them, or the results of the first run would replace
 * theirs. One that has failed too is there only for its results, because it must not end the new task at once.
 */
export function findRetriedDependencies(
  { submittedAfter = [] }: RunRequest,
  tasks: readonly (Pick<TaskView, 'taskId' | 'retryOf' | 'state' | 'createdUnixMs' | 'successor'> & {
    readonly array?: { readonly size: number } | TaskRecord['array']
  })[],
): { readonly after: NonNullable<RunRequest['after']>; readonly awaited: readonly TaskId[] } {
  const oldestFirst = tasks
    .filter(({ retryOf }) => retryOf)
    .sort((one, other) => one.createdUnixMs - other.createdUnixMs)
  const rangesOf = (id: TaskId): TaskRanges => {
    const { array } = tasks.find(({ taskId }) => taskId === id) ?? {}
    return rangesOfTask({
      taskId: id,
      array: array && ('size' in array ? array : countArrayMembersByState(array)),
    })
  }
  const [after, awaited] = [new Map<TaskId, boolean>(), new Set<TaskId>()]
  for (const { taskId, anyEnd } of submittedAfter) {
    const family = [...rangesOf(taskId)]
    const retries = oldestFirst.filter(
      ({ taskId: id, retryOf = id }) => includesTask(family, retryOf) && family.push(...rangesOf(id)),
    )
    for (const { taskId: id, state } of retries.filter(({ successor }) => successor === undefined)) {
      const hasFailed = isFinal(state) && state !== 'completed'
      after.set(id, (anyEnd || hasFailed) && after.get(id) !== false)
      if (anyEnd || !hasFailed) awaited.add(id)
    }
  }
  return { after: Array.from(after, ([taskId, anyEnd]) => ({ taskId, anyEnd })), awaited: [...awaited] }
}

function blockerOf(
  { endedUnixMs, successor, partOf, schedule, inputRead = 0 }: TaskRecord,
  { group, terminal, inside }: Command,
  mayBeUnfinished: boolean,
): string | undefined {
  if (successor !== undefined) return `task ${successor} has replaced it, and can be retried instead`
  if (endedUnixMs === undefined && !mayBeUnfinished)
    return partOf ? `it has not ended, and only its array ${partOf} can be replaced` : 'it has not ended'
  if (schedule !== undefined)
    return `it is a run of a schedule, which \`populi schedule run ${schedule.name}\` repeats`
  if (group !== undefined)
    return `it is one member of the group ${group.taskId}, which can be repeated as a whole`
  if (inside !== undefined) return 'it ran inside another task'
  if (terminal !== undefined) return 'it needs a terminal'
  return inputRead > 0 ? 'its standard input was not kept' : undefined
}
