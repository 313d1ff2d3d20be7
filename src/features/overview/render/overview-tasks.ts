/** Describes the tasks of the overview, in the same words in `populi top` and on the page. */

import { unreachable } from '../../../base/index.ts'
import { durationText as duration } from '../../../base/values/index.ts'
import { shortName } from '../../../cli/render/index.ts'
import type { MeshTaskView, OverviewView } from '../spec.ts'
import type { Gpu } from './overview.ts'

/** The result is in whole seconds, because the screen is refreshed no faster. */
export const timeSince = (atUnixMs: number, nowUnixMs: number): string =>
  duration(Math.max(1, Math.floor((nowUnixMs - atUnixMs) / 1000)) * 1000)

/** Follows the name of the task. */
export function progress(
  { state, node: known, submitter, waits, sinceUnixMs }: MeshTaskView,
  nowUnixMs: number,
): string {
  const since = timeSince(sinceUnixMs, nowUnixMs)
  const node = known ?? 'an unknown machine'
  switch (state) {
    case 'running':
      return `on ${node} for ${since}`
    case 'placing':
      return `is looked after by ${submitter}, which chooses a machine`
    case 'leasing':
      return `waits for its lease to ${node}`
    case 'offered':
      return `starts on ${node}`
    case 'fallback':
      return `was lost on ${node} ${since} ago`
    case 'queued':
      return `${waits === undefined ? '' : turnText(waits.ahead ?? 0)}has waited for ${since}`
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
  return (places.length === 0 ? [now] : places).map((reason) => named(reason, view))
}

function turnText(ahead: number): string {
  if (ahead === 0) return 'is next, and '
  return `comes after ${ahead} ${ahead === 1 ? 'other' : 'others'}, and `
}

/** People know the names of their tasks and GPUs, and not the numbers. */
export const named = (text: string, { tasks, machines }: OverviewView): string =>
  text.replace(/\btask (\d+)|\bGPU-[\da-f-]+/g, (number, id: string | undefined) => {
    if (id === undefined) return gpuName(number, machines) ?? number
    const task = tasks.find(({ taskId }) => taskId === id)
    return task === undefined ? number : `"${task.name}"`
  })

/** `undefined` when its machine has several GPUs of that name. */
function gpuName(start: string, machines: OverviewView['machines']): string | undefined {
  const isMeant = ({ uuid }: Gpu): boolean => uuid.startsWith(start)
  const { gpus = [] } = machines.find((machine) => machine.gpus.some(isMeant)) ?? {}
  const { name = '' } = gpus.find(isMeant) ?? {}
  return gpus.filter((gpu) => gpu.name === name).length === 1 ? `the ${shortName(name)}` : undefined
}
