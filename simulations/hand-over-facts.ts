/** Facts about tasks that one machine hands to another. */
import type { PeerId, TaskId } from '../src/base/index.ts'
import type { HandOverRecord } from '../src/features/keepers/node/index.ts'

interface OfTask {
  /** The machine on which the task was typed. */
  readonly node: PeerId
  readonly task: TaskId
}

/** The user was told that the task exists. With `isKeeperRequired`, a refusal ends it. */
interface HandOverBegun extends OfTask {
  readonly type: 'hand-over-begun'
  readonly isKeeperRequired: boolean
}

/** The disk contains this state of the record. Each process reports the records that it finds. */
interface HandOverRecorded extends OfTask {
  readonly type: 'hand-over-noted'
  readonly state: HandOverRecord['state'] | 'removed'
}

export type HandOverFact = HandOverBegun | HandOverRecorded

export const isHandOver = (fact: { readonly type: string }): fact is HandOverFact =>
  fact.type.startsWith('hand-over-')

export function describeHandOver(fact: HandOverFact): string {
  switch (fact.type) {
    case 'hand-over-begun':
      return `begins to hand task ${fact.task} over`
    case 'hand-over-noted':
      return `the note of task ${fact.task} is ${fact.state}`
  }
}
