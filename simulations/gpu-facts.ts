/** What is observed of GPUs and of the tasks that wait for them. */

import type { PeerId, TaskId } from '../src/base/index.ts'

export interface WaitingGpuTask {
  readonly task: TaskId
  readonly gpus: number
  readonly vramMib: number
  /** As a worker counts it, which caps a guest's. */
  readonly priority: number
  readonly isGroup: boolean
  /** The workers that its submitter can talk to. */
  readonly reaches: readonly PeerId[]
}

export interface ObservedGpu {
  readonly node: PeerId
  readonly uuid: string
  readonly memoryMib: number
  readonly holder: { readonly task: string; readonly priority: number } | undefined
  /** Its node's record says that it is held back. */
  readonly isHeld: boolean
}

/** A periodic count on all machines that are awake. */
export interface GpuCensus {
  readonly type: 'gpu-census'
  readonly gpus: readonly ObservedGpu[]
  /** The workers of tasks that are placed and have no lease yet. */
  readonly awaitingLease: readonly PeerId[]
  /** What workers keep for tasks. */
  readonly reserved: readonly string[]
  readonly waiting: readonly WaitingGpuTask[]
}

export const describeGpuCensus = ({ gpus, waiting }: GpuCensus): string =>
  [
    ...gpus.map(({ uuid, holder, isHeld }) => `${uuid} ${holder?.task ?? (isHeld ? 'held' : 'free')}`),
    `waiting: ${waiting.map(({ task }) => task).join(' ')}`,
  ].join(', ')
