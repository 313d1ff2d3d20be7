/** The buttons that do what `populi queue` does. */

import type { VNode } from 'preact'
import type { ListedTask } from '../../../overview/render/index.ts'
import type { DashboardApi } from '../../spec.ts'
import { ActionButton, callAndDescribeResult } from '../actions.tsx'
import type { DashboardContext } from '../scene.ts'

export function QueueButtons({
  task,
  mayPreempt,
  scene,
}: {
  task: ListedTask
  mayPreempt: boolean
  scene: DashboardContext
}): VNode | null {
  const { taskId, name, priority, isHeld, preempts, partOf, source } = task
  // A task has no priority once it has left the queue.
  if (!scene.may.stop || priority === undefined || (partOf ?? source) !== undefined) return null
  const button = (
    label: string,
    change: Omit<DashboardApi['steer']['asks'], 'taskId'>,
    result: string,
    asks: { question?: string } = {},
  ): VNode => {
    const run = (): Promise<string> =>
      callAndDescribeResult('steer', { taskId, ...change }, () => `"${name}" ${result}.`)
    return <ActionButton scene={scene} label={label} of={name} run={run} {...asks} />
  }
  return (
    <p class="tools">
      {button('Run next', { priority: 'next', isHeld: false }, `is first in the queue of ${task.submitter}`)}
      {mayPreempt &&
        !preempts &&
        button('Preempt', { priority: 'next', isHeld: false, preempts: true }, 'is next, and may preempt', {
          question: `Run "${name}" next, and take GPUs for it? If none is free, tasks with \`--checkpoint\` and a lower priority save and go back into the queue.`,
        })}
      {isHeld
        ? button('Release', { isHeld: false }, 'is released')
        : button('Hold', { isHeld: true }, 'is held')}
      <span class="dim">{`${isHeld ? 'held' : task.state === 'running' ? 'runs' : 'queued'} with priority ${priority}${preempts ? ', and preempts' : ''}`}</span>
    </p>
  )
}
