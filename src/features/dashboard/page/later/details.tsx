/** The dialog of an opened task, machine or comparison. */

import type { ComponentChildren, VNode } from 'preact'
import { Dialog } from '../parts.tsx'
import type { DashboardContext } from '../scene.ts'
import { MetricCurvesChart } from './curves.tsx'
import { RunDifference } from './difference.tsx'
import { MachineDetails } from './machine-details.tsx'
import { DialogHeading } from './parts.tsx'
import { TaskDetails } from './task-details.tsx'

interface DetailsProps {
  readonly opened: URLSearchParams
  readonly scene: DashboardContext
  readonly isOld: boolean
  readonly onClose: () => void
  /** Error banners and notices. They are rendered inside the dialog, which would otherwise cover them. */
  readonly children: ComponentChildren
}

export function DetailsDialog({ opened, scene, isOld, onClose, children }: DetailsProps): VNode {
  return (
    <Dialog kind="details" label="Details" onClose={onClose}>
      {children}
      <div class={isOld ? 'sheet old' : 'sheet'}>{contentOf(opened, scene)}</div>
    </Dialog>
  )
}

function contentOf(opened: URLSearchParams, scene: DashboardContext): VNode {
  const [taskId, compared] = [opened.get('task'), opened.get('compare')]
  const [one, other, ...more] = compared?.split(',') ?? []
  if (taskId !== null) return <TaskDetails key={taskId} taskId={taskId} scene={scene} />
  if (compared !== null)
    return (
      <>
        <DialogHeading title="Compare tasks" />
        <MetricCurvesChart taskIds={compared.split(',')} saysIfEmpty />
        {one && other && more.length === 0 && scene.may.files && scene.may.output && (
          <RunDifference one={one} other={other} />
        )}
      </>
    )
  const machine = scene.view.machines.find(({ nodeId }) => nodeId === opened.get('machine'))
  if (machine === undefined) return <DialogHeading title="The mesh has no such machine" />
  return <MachineDetails key={machine.nodeId} machine={machine} scene={scene} />
}
