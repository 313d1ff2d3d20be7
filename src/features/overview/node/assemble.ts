/** Builds the overview from this node's state and the reports of the other machines. */

import { type NodeId, type UnixMs, unixMs } from '../../../base/index.ts'
import type { ForecastView, NodeGpusView, NodeView, StatusView } from '../../../node/control/index.ts'
import type { MeshMachineView, MeshTaskView, OverviewView } from '../spec.ts'
import type { ReportWithOutlook } from './own-part.ts'

/** The latest report of one machine. */
export interface MachineReport {
  /** The machine's tasks and load. `undefined` until it has reported. */
  readonly part: ReportWithOutlook | undefined
  readonly ageMs: number
  readonly silence: MeshMachineView['figures']['silence']
}

interface Known {
  readonly now: UnixMs
  readonly self: NodeId
  readonly status: Pick<StatusView, 'authority' | 'problems'>
  readonly nodes: readonly NodeView[]
  /** The GPUs from the machines' gossiped records. */
  readonly gpus: readonly NodeGpusView[]
  readonly forecast: ForecastView
  readonly reports: ReadonlyMap<string, MachineReport>
}

export function assembleOverview(known: Known): OverviewView {
  const { now, self, status, forecast } = known
  const machines = known.nodes.map((node) => machineOf(node, known))
  return {
    node: self,
    atUnixMs: now,
    authority: status.authority,
    machines,
    ...tasksOf(known),
    forecast,
    banners: status.problems,
  }
}

const NO_GPUS = { driver: undefined, cuda: undefined, trouble: undefined, others: [], gpus: [] }

function machineOf(node: NodeView, { reports, gpus }: Known): MeshMachineView {
  const { part, ageMs, silence } = reports.get(node.nodeId) ?? { ageMs: 0, silence: 'away' }
  const why = silence === undefined ? {} : { silence }
  if (part !== undefined) {
    const { tasks: _, ended: __, guests: ___, outlook: ____, ...load } = part
    return { ...node, ...load, figures: { from: 'told', ageMs, ...why } }
  }
  const listed = gpus.find(({ nodeId }) => nodeId === node.nodeId)
  const recorded = listed === undefined ? NO_GPUS : gpuFieldsOf(listed)
  return {
    ...node,
    ...recorded,
    moreTasks: 0,
    figures: { from: 'record', ageMs: node.lastSeenAgoMs, ...why },
  }
}

const gpuFieldsOf = ({ nodeId: _, self: __, isThere: ___, ...fields }: NodeGpusView) => fields

/** Merges the tasks of all reports. The submitter's entry has more detail, so the worker's is used only if the submitter has not reported. */
function tasksOf({ now, reports, nodes, forecast }: Known): Pick<OverviewView, 'tasks' | 'ended'> {
  const parts = nodes.flatMap(({ nodeId }) => {
    const { part, ageMs = 0 } = reports.get(nodeId) ?? {}
    return part === undefined ? [] : [{ nodeId, part, at: now - ageMs }]
  })
  // A submitter alone does not know all tasks that wait for the same GPUs.
  const places = new Map(forecast.tasks.map(({ taskId, ahead }) => [taskId, ahead]))
  const submitted = (which: 'tasks' | 'ended'): readonly MeshTaskView[] =>
    parts.flatMap(({ nodeId: submitter, part, at }) =>
      part[which].map(({ createdAgoMs, inStateMs, ...task }) => {
        const times = { createdUnixMs: unixMs(at - createdAgoMs), sinceUnixMs: unixMs(at - inStateMs) }
        const waits = task.waits && { ...task.waits, ahead: places.get(task.taskId) ?? task.waits.ahead }
        return { ...task, waits, submitter, ...times }
      }),
    )
  const own = submitted('tasks')
  const seen = new Set(own.map(({ taskId }) => taskId))
  const reporters = new Set<string>(parts.map(({ nodeId }) => nodeId))
  const guests = parts.flatMap(({ nodeId: node, part, at }) =>
    part.guests
      // If the submitter has reported without this task, the task has already ended.
      .filter(({ taskId, submitter }) => !seen.has(taskId) && !reporters.has(submitter))
      .map(({ taskId, leaseId, name, submitter, inStateMs }): MeshTaskView => {
        const since = unixMs(at - inStateMs)
        return {
          taskId,
          leaseId,
          name,
          node,
          submitter: submitter as NodeId,
          state: 'running',
          reason: undefined,
          waits: undefined,
          now: `runs on ${node}`,
          createdUnixMs: since,
          sinceUnixMs: since,
        }
      }),
  )
  return {
    tasks: [...own, ...guests].toSorted((one, other) => one.createdUnixMs - other.createdUnixMs),
    ended: submitted('ended').toSorted((one, other) => other.sinceUnixMs - one.sinceUnixMs),
  }
}
