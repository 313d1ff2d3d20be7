/** The buttons that do what `populi queue` does. */

import type { VNode } from 'preact'
import type { ListedTask } from '../../../overview/render/index.ts'
import type { DashboardApi } from '../../spec.ts'
import { ActionButton, callAndDescribeResult } from '../actions.tsx'
import type { DashboardContext } from '../scene.ts'

export function QueueButtons({ task, scene }: { task: ListedTask; scene: DashboardContext }): VNode | null {
  const { taskId, name, priority, isHeld, partOf, source } = task
  // A task has no priority once it has left the queue, or if its keeper is too old to change it.
  if (!scene.may.stop || priority === undefined || (partOf ?? source) !== undefined) return null
  const button = (
    label: string,
    change: Omit<DashboardApi['steer']['asks'], 'taskId'>,
    result: string,
  ): VNode => {
    const run = (): Promise<string> =>
      callAndDescribeResult('steer', { taskId, ...change }, () => `"${name}" ${result}.`)
    return <ActionButton scene={scene} label={label} of={name} run={run} />
  }
  return (
    <p>
      {button('Run next', { priority: 'next', isHeld: false }, `is first in the queue of ${task.submitter}`)}{' '}
      {isHeld
        ? button('Release', { isHeld: false }, 'is released')
        : button('Hold', { isHeld: true }, 'is held')}{' '}
      <span class="dim">{`${isHeld ? 'held' : 'queued'} with priority ${priority}`}</span>
    </p>
  )
}
