/** Describes the mesh, its machines and its tasks, with the same wording for `populi top` and the dashboard. */

import { unreachable } from '../../../base/index.ts'
import { formatDuration as duration } from '../../../base/values/index.ts'
import {
  ago,
  type ColouredSpan,
  formatActiveOrders,
  formatForecast,
  formatProgress,
  shortenGpuName,
} from '../../../cli/render/index.ts'
import type { TaskForecast } from '../../../node/control/index.ts'
import type { MeshMachineView, MeshTaskView, OverviewView } from '../spec.ts'

export type Gpu = MeshMachineView['gpus'][number]

/** The age from which metrics are shown as stale. */
export const METRICS_STALE_MS = 5000

export const formatCountWithNoun = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`

export const isMachineOnline = ({ self, status }: MeshMachineView): boolean =>
  self || status === 'alive' || status === 'suspect' || status === 'legacy'

export interface ShownTask extends MeshTaskView {
  readonly forecast?: TaskForecast | undefined
  /** The unfinished members of an array. */
  readonly members?: readonly MeshTaskView[]
}

/** The unfinished tasks with their forecasts. An array runs while a member does, and otherwise waits for what its first member waits for. */
export function listShownTasks({ tasks, forecast: all }: OverviewView): readonly ShownTask[] {
  const forecasts = new Map(all?.tasks.map((one) => [one.taskId, one]))
  const parts = Map.groupBy(tasks, ({ partOf }) => partOf)
  return tasks.map((task): ShownTask => {
    const forecast = forecasts.get(task.taskId)
    if (task.reason !== 'array_at_work') return { ...task, forecast }
    const members = parts.get(task.taskId) ?? []
    // A member leaves the list before its results have arrived and the next one is made.
    const { completed = 0, failed = 0 } = forecast?.progress ?? {}
    const isBetweenMembers = members.length === 0 && completed + failed > 0
    if (isBetweenMembers || members.some(({ state }) => state !== 'queued'))
      return { ...task, forecast, members, state: 'running', waits: undefined }
    const { waits, now, sinceUnixMs } = members[0] ?? task
    return { ...task, forecast, members, waits, now, sinceUnixMs }
  })
}

/** Leaves out the members for which their array stands. One that was lost keeps its row. */
function foldArrays(tasks: readonly ShownTask[]): readonly ShownTask[] {
  const arrays = new Set(tasks.flatMap(({ taskId, members }) => (members ? taskId : [])))
  return tasks.filter(({ partOf, state }) => !partOf || !arrays.has(partOf) || state === 'fallback')
}

/** The machines and tasks that match the filter, in display order. A filter also finds the members of arrays. */
export function filterOverview(view: OverviewView, filter: string) {
  const { machines, ended } = view
  const wanted = filter.toLowerCase()
  const has = (...texts: readonly (string | undefined)[]): boolean =>
    texts.some((text) => text?.toLowerCase().includes(wanted) === true)
  const matches = ({ name, taskId, node, submitter, state }: MeshTaskView): boolean =>
    has(name, taskId, node, submitter, state)
  const tasks = listShownTasks(view)
  const kept = filter === '' ? foldArrays(tasks) : tasks.filter(matches)
  const turnOf = ({ waits }: ShownTask): number => waits?.ahead ?? Number.MAX_SAFE_INTEGER
  return {
    machines: machines.filter(({ nodeId, gpus, labels }) =>
      has(nodeId, ...gpus.map(({ name }) => name), ...labels),
    ),
    running: kept.filter(({ state }) => state !== 'queued'),
    waiting: kept
      .filter(({ state }) => state === 'queued')
      .toSorted((one, other) => turnOf(one) - turnOf(other)),
    ended: ended.filter(matches),
  }
}

/** The summary phrases for the title line, such as `3 of 4 machines` and `2 running`. */
export function summarizeOverview(view: OverviewView): readonly string[] {
  const { machines } = view
  const tasks = foldArrays(listShownTasks(view))
  const gpus = machines.filter(isMachineOnline).flatMap((machine) => machine.gpus)
  const atWork = gpus.filter(({ state }) => state === 'leased' || state === 'shared').length
  const waiting = tasks.filter(({ state }) => state === 'queued').length
  return [
    `${machines.filter(isMachineOnline).length} of ${formatCountWithNoun(machines.length, 'machine')}`,
    ...(gpus.length === 0 ? [] : [`${atWork} of ${formatCountWithNoun(gpus.length, 'GPU')} busy`]),
    `${tasks.length - waiting} running`,
    ...(waiting === 0 ? [] : [`${waiting} waiting`]),
  ]
}

export const formatMibAsGib = (mib: number): string => (mib / 1024).toFixed(1)

export const formatNoGpuLabel = (machine: MeshMachineView): string | undefined =>
  machine.others.length > 0 ? 'no usable GPU' : machine.status === 'legacy' ? 'joined over HTTP' : 'no GPU'

export function formatGpuMemory({ now, memoryMib, freeMib }: Gpu): string {
  return `${formatMibAsGib(now?.usedMib ?? memoryMib - freeMib)} of ${Math.round(memoryMib / 1024)} GiB`
}

export function formatOfflineStatus({ status, lastSeenAgoMs, isAsleep }: MeshMachineView): string {
  const seen = lastSeenAgoMs === undefined ? 'not seen lately' : `last seen ${ago(lastSeenAgoMs)}`
  return `${isAsleep ? 'asleep, ' : status === 'left' ? 'has left, ' : ''}${seen}`
}

/** A machine's status labels: unresponsive, under an admin order, or with stale or missing metrics. */
export function machineStatusLabels(machine: MeshMachineView): readonly ColouredSpan[] {
  const orders = formatActiveOrders(machine)
  return [
    ...(machine.status === 'suspect' ? [['yellow', 'does not answer'] as const] : []),
    ...(orders === undefined ? [] : [['yellow', orders] as const]),
    ...staleness(machine),
  ]
}

function staleness(machine: MeshMachineView): readonly ColouredSpan[] {
  const { from, ageMs = 0, silence } = machine.figures
  if (from === 'told' && ageMs >= METRICS_STALE_MS) return [['yellow', `metrics are ${duration(ageMs)} old`]]
  return silence === 'too_many' ? [['dim', 'was not asked for its load']] : []
}

export function describeGpuWork(
  { uuid, state, heldBy = '', heldFor }: Gpu,
  view: OverviewView,
): readonly ColouredSpan[] {
  const { tasks, machines } = view
  if (state === 'quarantined' || state === 'withheld') return [['red', state]]
  if (state === 'foreign') return [['yellow', `used by ${heldBy}`]]
  const isBarred = ({ gpus, orders }: MeshMachineView): boolean =>
    (orders.quarantined || orders.maintenance || orders.retired) && gpus.some((gpu) => gpu.uuid === uuid)
  if ((state === 'free' || state === 'probation') && machines.some(isBarred))
    return [['yellow', 'gets no tasks']]
  if (heldFor !== undefined) return [['yellow', `held for ${replaceIdsWithNames(`task ${heldFor}`, view)}`]]
  if (state === 'free' || state === 'probation')
    return [['dim', state === 'free' ? 'free' : 'free, on probation']]
  return heldBy.split(' ').map((id) => {
    const task = tasks.find(({ taskId }) => taskId === id)
    return task === undefined ? `task ${id}` : `"${task.name}"`
  })
}

export function describeMachineWork(
  { nodeId, runningTasks }: MeshMachineView,
  { tasks }: OverviewView,
): readonly ColouredSpan[] {
  const here = tasks.filter(({ node, state }) => node === nodeId && state === 'running')
  if (here.length === 0) return runningTasks === 0 ? [] : [`${runningTasks} running`]
  const [first, ...more] = here
  return [`"${first?.name}"${more.length === 0 ? '' : ` and ${more.length} more`}`]
}

/** Formats the elapsed time in whole seconds, because the screen refreshes only once a second. */
export const formatTimeSince = (atUnixMs: number, nowUnixMs: number): string =>
  duration(Math.max(1, Math.floor((nowUnixMs - atUnixMs) / 1000)) * 1000)

/** The status text that is shown after the task's name. */
export function formatTaskProgress(task: ShownTask, nowUnixMs: number): string {
  const { state, node = 'an unknown machine', submitter, waits, sinceUnixMs, forecast, members } = task
  const since = formatTimeSince(sinceUnixMs, nowUnixMs)
  const progress = forecast?.progress && formatProgress(forecast.progress)
  // A row has space for one time, and a waiting task is asked for its start.
  const expected = formatForecast(
    state === 'queued' && forecast ? { ...forecast, end: undefined } : forecast,
    nowUnixMs,
  )
  switch (state) {
    case 'running':
      return `${members ? (progress ?? task.now) : `on ${node} for ${since}`}${expected ? `, ${expected}` : ''}`
    case 'placing':
      return `is looked after by ${submitter}, which chooses a machine`
    case 'leasing':
      return `waits for its lease to ${node}`
    case 'offered':
      return `starts on ${node}`
    case 'fallback':
      return `was lost on ${node} ${since} ago`
    case 'queued':
      return `${progress ? `${progress}; ` : ''}${waits ? turnText(waits.ahead ?? 0) : ''}${expected ?? `has waited for ${since}`}`
    case 'completed':
    case 'failed':
    case 'cancelled':
      return `has ended: ${state}`
    default:
      return unreachable(state)
  }
}

/** Lists what must change on each machine before the task can start there. */
export function waitingReasons({ waits, now }: MeshTaskView, view: OverviewView): readonly string[] {
  const places = (waits?.places ?? []).map(
    ({ node, conditions }, at) => `${at === 0 ? '' : 'or '}on ${node}: ${conditions.join('; ')}`,
  )
  return (places.length === 0 ? [now] : places).map((reason) => replaceIdsWithNames(reason, view))
}

/** What blocks a task on each machine. The rows of the machines say which tasks run there, so busy ones share a line. */
export function listShortReasons(task: MeshTaskView, view: OverviewView): readonly string[] {
  const places = task.waits?.places ?? []
  const busy = places.flatMap(({ node, isBusy }) => (isBusy ? node : []))
  const reasons = waitingReasons(task, view)
  if (busy.length === 0) return reasons
  const others = reasons.filter((_, at) => !places[at]?.isBusy).map((one) => one.replace(/^on /, 'or on '))
  return [`on ${busy.join(' or ')}: other tasks must end or go first`, ...others]
}

function turnText(ahead: number): string {
  if (ahead === 0) return 'is next, and '
  return `comes after ${formatCountWithNoun(ahead, 'other')}, and `
}

/** Replaces task ids and GPU uuids with the names that people know. */
export const replaceIdsWithNames = (text: string, { tasks, machines }: OverviewView): string =>
  text.replace(/\btask (\d+)|\bGPU-[\w-]+/g, (number, id: string | undefined) => {
    if (id === undefined) return gpuName(number, machines) ?? number
    const task = tasks.find(({ taskId }) => taskId === id)
    return task === undefined ? number : `"${task.name}"`
  })

/** Names the GPU whose uuid begins with `start`. Returns `undefined` if its machine has several GPUs of that name. */
function gpuName(start: string, machines: OverviewView['machines']): string | undefined {
  const isMeant = ({ uuid }: Gpu): boolean => uuid.startsWith(start)
  const { gpus = [] } = machines.find((machine) => machine.gpus.some(isMeant)) ?? {}
  const { name = '' } = gpus.find(isMeant) ?? {}
  return gpus.filter((gpu) => gpu.name === name).length === 1 ? `the ${shortenGpuName(name)}` : undefined
}

/**
 * Picks the node to send a cancel to: the task's submitter, if remote and online. `undefined` means
 * the local node, which finds the worker if the submitter is unreachable.
 */
export const findOnlineRemoteSubmitter = (
  { submitter }: MeshTaskView,
  { machines }: OverviewView,
): string | undefined =>
  machines.find((one) => one.nodeId === submitter && !one.self && isMachineOnline(one))?.nodeId

/** The message for a listed task whose details only its submitter has. Returns `undefined` for other errors. */
export function formatRemoteTaskHint(
  { taskId, submitter }: MeshTaskView,
  code: string | undefined,
): string | undefined {
  if (code !== 'task.unknown' && code !== 'task.not_found') return undefined
  return `only ${submitter} has the details of this task: \`populi logs ${taskId}\` there shows its output`
}
