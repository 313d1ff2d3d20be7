/** Classifies events for rules: which are faults, what ends a fault, and how two machines recognise the same event. */

import { z } from 'zod'
import type { EventType } from '../../../base/index.ts'
import { eventSchema, optional } from '../../../node/control/index.ts'

/** An event of this machine or of another one, with a time of this machine's clock. */
export const ruleEventSchema = eventSchema.omit({ kind: true }).extend({
  /** A machine that is no admin has reported it about another machine. No order is given because of it. */
  isHearsay: optional(z.boolean()),
})
export type RuleEvent = z.infer<typeof ruleEventSchema>

const BACK: readonly EventType[] = ['member:alive', 'member:joined', 'member:removed']

/** Events that begin a fault, and those that end it. */
export const FAULTS: Readonly<Record<string, readonly string[]>> = {
  'member:suspect': [...BACK, 'member:left'],
  'member:dead': [...BACK, 'member:left'],
  'member:left': BACK,
  'link:down': ['link:up'],
  'link:fault': ['link:cleared', 'member:dead', 'member:left'],
  'link:long_lost': ['link:long_arrive'],
  'authority:leader_lost': ['authority:leader_known'],
  'gpu:withheld': ['gpu:released'],
} satisfies Partial<Record<EventType, readonly EventType[]>>

export const ENDS_OF_FAULTS: ReadonlySet<string> = new Set(Object.values(FAULTS).flat())

/** Events that matter only after a fault. */
export const RECOVERIES: readonly string[] = [
  'member:alive',
  'link:up',
  'link:cleared',
  'link:long_arrive',
  'authority:leader_known',
  'gpu:released',
] satisfies EventType[]

/** Events that tell the name of a task and how long it ran. */
export const TASK_ENDS: readonly string[] = [
  'task:completed',
  'task:failed',
  'task:cancelled',
  'task:fallback',
] satisfies EventType[]

export const SCHEDULE_ENDS: readonly string[] = [
  'task:schedule_ended',
  'task:schedule_missed',
] satisfies EventType[]

/** Events that only one machine records, and that it passes to the machines with rules. */
export const RELAYED: readonly string[] = [...TASK_ENDS, ...SCHEDULE_ENDS, 'gpu:withheld', 'gpu:released']

export const isFault = (type: string): boolean => Object.hasOwn(FAULTS, type)

/** A fault that a machine also sees when it is itself asleep or without a network. */
export const isLoss = (type: string): boolean => isFault(type) && type !== 'gpu:withheld'

/** The machine, with the GPU or the name of the task. Cooldowns and faults are kept for each subject. */
export function subjectOf({ type, node, reason, detail }: RuleEvent): string {
  // The success of a schedule must not hide its failure.
  if (SCHEDULE_ENDS.includes(type)) return `${detail['schedule']} ${reason}`
  return type.startsWith('authority:') ? '' : `${node ?? ''}/${detail['uuid'] ?? detail['name'] ?? ''}`
}

/** The same on every machine that learns of the event. Unless `isUnique`, a later event can have the same key. */
export function identityOf(event: RuleEvent): { readonly key: string; readonly isUnique: boolean } {
  const { type, node, reason, detail, sequence } = event
  const { taskId, leaseId, incarnation, uuid, on } = detail
  if (SCHEDULE_ENDS.includes(type))
    return { key: `${type} ${detail['schedule']} ${detail['run'] ?? detail['dueUnixMs']}`, isUnique: true }
  const id = leaseId ?? taskId ?? incarnation ?? (uuid === undefined ? undefined : sequence)
  if (id !== undefined) return { key: `${type} ${node} ${id}`, isUnique: true }
  return { key: `${type} ${node} ${on === undefined ? '' : `${reason} ${on}`}`, isUnique: false }
}

const ORDER_BY_RULE = 'by rule: '

/** The reason of an order carries the rules that led to it, so that every machine knows them. */
export const orderReasonOf = (causes: readonly string[]): string => ORDER_BY_RULE + causes.join(' ')

/** The rules that led to the event, the first one first. */
export function causesOf({ detail: { causedBy, why = '' } }: RuleEvent): readonly string[] {
  if (causedBy !== undefined) return String(causedBy).split(' ')
  return String(why).startsWith(ORDER_BY_RULE) ? String(why).slice(ORDER_BY_RULE.length).split(' ') : []
}
