/** A list of tasks. The row of a waiting task shows the unmet conditions on each machine. */

import type { VNode } from 'preact'
import { ago, stateColour } from '../../../cli/render/index.ts'
import { formatTaskProgress, waitingReasons } from '../../overview/render/index.ts'
import type { MeshTaskView } from '../../overview/spec.ts'
import { StopTaskButton } from './actions.tsx'
import { BACKGROUND_POLLING, buildDialogLink, usePolledCall } from './live.ts'
import { TextWithCode } from './parts.tsx'
import type { DashboardContext } from './scene.ts'

/** Only the first rows show their last line of output, because each one takes a request. */
const LAST_LINES_MAX = 8

interface TasksProps {
  readonly title: string
  readonly tasks: readonly MeshTaskView[]
  /** The placeholder for an empty list. Without it, an empty list is left out. */
  readonly none?: string | undefined
  readonly isWide?: boolean
  readonly scene: DashboardContext
}

export function Tasks({ title, tasks, none, isWide = false, scene }: TasksProps): VNode | null {
  if (tasks.length === 0 && none === undefined) return null
  return (
    <section aria-label={title} class={isWide ? 'wide' : undefined}>
      <h2>{title}</h2>
      <ul class="card">
        {tasks.map((task, at) => (
          <Task
            key={task.taskId}
            task={task}
            hasLastLine={scene.may.output && at < LAST_LINES_MAX}
            scene={scene}
          />
        ))}
        {tasks.length === 0 && (
          <li class="dim">
            <TextWithCode text={none ?? ''} />
          </li>
        )}
      </ul>
    </section>
  )
}

function LastLine(asks: { taskId: string }): VNode {
  return <samp class="dim">{usePolledCall('last-line', asks, BACKGROUND_POLLING).value?.line}</samp>
}

function Task({
  task,
  hasLastLine,
  scene,
}: {
  task: MeshTaskView
  hasLastLine: boolean
  scene: DashboardContext
}): VNode {
  const { view, time } = scene
  const { taskId, name, state, submitter, typedOn = submitter, now, sinceUnixMs } = task
  return (
    <li class="task">
      <div class="subject">
        <i class={`dot ${state === 'queued' ? 'hollow' : stateColour(state)}`} />
        <a href={buildDialogLink('task', taskId)}>{name}</a>
        <p class="dim">
          {view.ended.includes(task) ? `${now}, ${ago(time - sinceUnixMs)}` : formatTaskProgress(task, time)}
          {typedOn !== view.node && `, from ${typedOn}`}
        </p>
        {state === 'running' && hasLastLine && <LastLine taskId={taskId} />}
        {state === 'queued' && <ReasonList of={waitingReasons(task, view)} />}
      </div>
      <StopTaskButton task={task} scene={scene} />
    </li>
  )
}

export function ReasonList({ of }: { of: readonly string[] }): VNode {
  return (
    <div class="reasons">
      {of.map((reason) => (
        <p key={reason}>
          <TextWithCode text={reason} />
        </p>
      ))}
    </div>
  )
}
