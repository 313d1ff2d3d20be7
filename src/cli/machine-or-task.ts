/** The arguments of `cp` and `forward`, which name a machine or else a task. */

import { isErrorWithCode } from '../base/index.ts'
import { findMatchingName } from '../base/values/index.ts'
import type { TaskUse, TaskView } from '../node/control/index.ts'
import type { Cli } from './command.ts'

interface Place {
  /** The name of the machine or the id of the task, so that the node cannot take another task than the one that was announced. */
  readonly word: string
  readonly task?: TaskView | undefined
  /** The machine, or that of the task, if it is asleep. */
  readonly sleeper?: string | undefined
}

/** @throws CodedError `task.ambiguous`. The calling command reports an absent node or an unknown name. */
export async function findMachineOrTask(cli: Cli, typed: string, use: TaskUse): Promise<Place> {
  const nodes = await cli.client.nodes().catch(() => undefined)
  if (nodes === undefined) return { word: typed }
  const ifAsleep = (name?: string) =>
    nodes.find(({ nodeId, isAsleep }) => isAsleep && nodeId === name)?.nodeId
  const machine = findMatchingName(
    typed,
    nodes.map(({ nodeId }) => nodeId),
  )
  if (machine !== undefined) return { word: typed, sleeper: ifAsleep(machine) }
  const named = await cli.findTask(typed, use).catch((thrown: unknown) => {
    if (isErrorWithCode(thrown, 'task.ambiguous')) throw thrown
  })
  if (named === undefined) return { word: typed }
  const word = await cli.announce(named)
  const needsView = named.task === undefined && nodes.some(({ isAsleep }) => isAsleep)
  const task = needsView ? await cli.client.task(word).catch(() => undefined) : named.task
  return { word, task, sleeper: ifAsleep(task?.node) }
}

/** Returns when the sleeping machines of `places` answer. @throws CodedError `wake.*` */
export async function wakePlaces(cli: Cli, places: readonly Place[]): Promise<void> {
  for (const node of new Set(places.flatMap(({ sleeper }) => sleeper ?? [])))
    await cli.features.find((one) => one.wake)?.wake?.(cli, node)
}
