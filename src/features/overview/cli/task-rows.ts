/** The task rows of `populi top`. */

import { ago, stateColour } from '../../../cli/render/index.ts'
import { formatTaskProgress, waitingReasons } from '../render/overview.ts'
import type { MeshTaskView, OverviewView } from '../spec.ts'
import { type Line, wrapAtWords } from './spans.ts'

/** A running task takes one line, so that many fit on the screen. */
export function renderRunningTaskRow(
  task: MeshTaskView,
  { node: self }: OverviewView,
  nowUnixMs: number,
): Line {
  const { taskId, name, submitter, typedOn = submitter } = task
  const from = typedOn === self ? '' : `, from ${typedOn}`
  return [
    [stateColour(task.state), `"${name}"`],
    ` ${formatTaskProgress(task, nowUnixMs)}`,
    ['dim', `  task ${taskId}${from}`],
  ]
}

export function renderEndedTaskRow(
  { taskId, name, state, now, sinceUnixMs }: MeshTaskView,
  nowUnixMs: number,
): Line {
  return [
    [stateColour(state), `"${name}"`],
    ` ${now}, ${ago(nowUnixMs - sinceUnixMs)}`,
    ['dim', `  task ${taskId}`],
  ]
}

/** Renders a waiting task, followed by what blocks it on each machine. */
export function renderWaitingTaskRows(
  task: MeshTaskView,
  view: OverviewView,
  nowUnixMs: number,
  width: number,
): readonly Line[] {
  const { taskId, name, submitter, typedOn = submitter } = task
  const from = typedOn === view.node ? '' : `, from ${typedOn}`
  const first: Line = [
    ['yellow', `"${name}"`],
    ` ${formatTaskProgress(task, nowUnixMs)}`,
    ['dim', `  task ${taskId}${from}`],
  ]
  const lines = waitingReasons(task, view).flatMap((reason) => wrapAtWords(reason, width - INDENT.length))
  return [first, ...lines.map((line) => [INDENT, line])]
}

const INDENT = '    '
