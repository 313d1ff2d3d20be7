/** The tasks of the picture: those that run, and those that wait with the reason. */

import { ago, stateColour } from '../../../cli/render/index.ts'
import { progress, waitingReasons } from '../render/overview-tasks.ts'
import type { MeshTaskView, OverviewView } from '../spec.ts'
import { type Line, wrapped } from './spans.ts'

/** One line, because a person wants to see many of them. */
export function runningLine(task: MeshTaskView, { node: self }: OverviewView, nowUnixMs: number): Line {
  const { taskId, name, submitter, leaseId } = task
  const from = submitter === self ? '' : `, from ${submitter}`
  const lease = leaseId === undefined ? '' : `, lease ${leaseId}`
  return [
    [stateColour(task.state), `"${name}"`],
    ` ${progress(task, nowUnixMs)}`,
    ['dim', `  task ${taskId}${lease}${from}`],
  ]
}

/** What became of a task. */
export function endedLine({ taskId, name, state, now, sinceUnixMs }: MeshTaskView, nowUnixMs: number): Line {
  return [
    [stateColour(state), `"${name}"`],
    ` ${now}, ${ago(nowUnixMs - sinceUnixMs)}`,
    ['dim', `  task ${taskId}`],
  ]
}

/** The task, and below it what must change on each machine. */
export function waitingLines(
  task: MeshTaskView,
  view: OverviewView,
  nowUnixMs: number,
  width: number,
): readonly Line[] {
  const { taskId, name, submitter } = task
  const from = submitter === view.node ? '' : `, from ${submitter}`
  const first: Line = [
    ['yellow', `"${name}"`],
    ` ${progress(task, nowUnixMs)}`,
    ['dim', `  task ${taskId}${from}`],
  ]
  const lines = waitingReasons(task, view).flatMap((reason) => wrapped(reason, width - INDENT.length))
  return [first, ...lines.map((line) => [INDENT, line])]
}

const INDENT = '    '
