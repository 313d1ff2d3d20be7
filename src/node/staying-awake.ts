/** Connects the sleep locks with the parts of the node that have work. */

import { sizeOfRanges } from '../base/values/index.ts'
import { isOnBattery } from '../os/index.ts'
import { isArrayAtWork, type TaskRecord } from '../task/index.ts'
import { KeepAwake } from './awake/keep-awake.ts'
import { takeLock } from './awake/sleep-locks.ts'
import type { MeshNode } from './mesh/mesh-node.ts'
import type { OpenedNode } from './open-node.ts'

export function createKeepAwake(
  { config, scheduler, logger, events }: OpenedNode,
  { worker, submitter }: MeshNode,
): KeepAwake {
  const awake = new KeepAwake({
    ...{ isOn: config.keepsAwake, scheduler, takeLock, isOnBattery, beforeSleep: async () => undefined },
    logger: logger.child({ room: 'awake' }),
    runsTasks: () => worker.running > 0,
    hasOpenTasks: () => submitter.unfinishedCount > 0,
    hasWaitingTasks: () => submitter.unfinished().some(({ task }) => hasYetToStart(task.record)),
  })
  events.listen(({ kind }) => {
    if (kind === 'task') awake.notice()
  })
  return awake
}

/** An array is `queued` until its last member has ended, but needs this node only until it has made that member. */
function hasYetToStart(record: TaskRecord): boolean {
  const { state, array } = record
  return array !== undefined && isArrayAtWork(record)
    ? array.next < sizeOfRanges(array.indices)
    : state !== 'running'
}
