/** On the worker: releases the states of tasks that have ended, or whose submitter has vanished. */

import { LIMITS, MINUTE_MS, type PeerId } from '../../../base/index.ts'
import type { Host } from '../../../node/index.ts'
import { LIST_ENDED_TASKS, UNPIN_STATES } from './messages.ts'
import { ANSWER_MS_MAX } from './source.ts'
import type { DatasetStore } from './store.ts'

/** A confirmation is a write to the disk, so it is recorded only so often. */
const RENEW_MS = 60 * MINUTE_MS

export const formatPin = (submitter: PeerId, task: string): string => `${submitter} ${task}`

export class DatasetPins {
  private readonly host: Host
  private readonly store: DatasetStore

  constructor(host: Host, store: DatasetStore) {
    this.host = host
    this.store = store
    host.node.rpc.handle(UNPIN_STATES, ({ task }, from) => {
      store.updatePins((pin, atUnixMs) => (pin === formatPin(from, task) ? undefined : atUnixMs))
      return {}
    })
  }

  start(): void {
    const { scheduler, logger, onStop } = this.host
    const refresh = (): void =>
      void this.refresh().catch((err: unknown) =>
        logger.warn({ err }, 'the pins of data sets were not updated'),
      )
    onStop(scheduler.every(MINUTE_MS, refresh))
  }

  /** Asks the submitters which of their tasks have ended. */
  async refresh(): Promise<void> {
    const { node, clock, clockHistory } = this.host
    const isEnded = new Map<string, boolean>()
    const bySubmitter = Map.groupBy(this.store.listPins(), (pin) => pin.replace(/ .*/, '') as PeerId)
    const ask = async ([peer, pins]: readonly [PeerId, string[]]): Promise<void> => {
      const tasks = pins.slice(0, LIMITS.datasetPinsMax).map((pin) => pin.replace(/.* /, ''))
      const ended = await node.rpc.request(peer, LIST_ENDED_TASKS, { tasks }, ANSWER_MS_MAX)
      for (const task of tasks) isEnded.set(formatPin(peer, task), ended.tasks.includes(task))
    }
    await Promise.allSettled([...bySubmitter].map(ask))
    const now = clock.wall()
    this.store.updatePins((pin, atUnixMs) => {
      if (isEnded.get(pin) ?? clockHistory.measureAge(atUnixMs) > LIMITS.datasetPinMsMax) return undefined
      return isEnded.has(pin) && now - atUnixMs > RENEW_MS ? now : atUnixMs
    })
  }
}
