/** Human-readable descriptions of events and rules. */
import { EVENT_TYPES, type EventType, LIMITS, REASONS, type Reason } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import type { Rule } from './rule.ts'
import { type RuleEvent, SCHEDULE_END_EVENTS, SERVER_EVENTS, TASK_END_EVENTS } from './rule-event.ts'

/** One line that also suits text-to-speech. Error messages are left out, because they may quote a command. */
export const describeRuleEvent = (event: RuleEvent): string =>
  `${sentenceOf(event)}.`.replace(/\p{Cc}+/gu, ' ')

function sentenceOf(event: RuleEvent): string {
  const { type, node = 'The mesh', reason, detail } = event
  if (TASK_END_EVENTS.includes(type)) return taskSentence(event)
  if (SCHEDULE_END_EVENTS.includes(type)) return scheduleSentence(event)
  if (type === 'node:switched_on' || type === 'node:switched_off')
    return `${node} has turned the switch ${detail['name']} ${type === 'node:switched_on' ? 'on' : 'off'}`
  if (type === 'task:ended')
    return `${taskSentence({ ...event, type: ENDS_AT_WORKER[String(detail['runState'])] ?? 'task:failed', node: undefined })}, here for ${node}`
  if (SERVER_EVENTS.includes(type))
    return `The server "${detail['name']}" on ${node} ${type === 'task:server_up' ? 'runs again' : (detail['fault'] ?? 'is down')}`
  if (type === 'task:silent')
    return `"${detail['name']}" on ${node} has not used its GPU for ${formatDuration(LIMITS.idleGpuTaskMsMax)}`
  if (type === 'member:dead') return `${node} does not answer any more`
  if (type === 'member:left') return `The node of ${node} was stopped`
  if (type === 'member:alive') return `${node} is back`
  if (type === 'node:slept') return `${node} has slept for ${formatDuration(Number(detail['ms']))}`
  if (type === 'admin:order_accepted')
    return `${detail['by']} has ${detail['on'] === true ? 'given' : 'lifted'} the order "${reason}" for ${node}`
  const phrase = Object.hasOwn(EVENT_TYPES, type) ? EVENT_TYPES[type as EventType] : `has reported ${type}`
  const subjects = Object.entries(SUBJECTS).flatMap(([key, word]) =>
    detail[key] === undefined ? [] : `${word} ${detail[key]}`,
  )
  const about = subjects.length === 0 ? '' : ` (${subjects.join(', ')})`
  return `${node} ${phrase.replace(/;.*`.*|, at most `.*/, '')}${about}${type === 'gpu:released' ? '' : because(reason)}`
}

/** The details that identify an event's subject, each with its label. */
const SUBJECTS: Readonly<Record<string, string>> = {
  taskId: 'task',
  leaseId: 'lease',
  scopeKey: 'for',
  uuid: 'GPU',
  server: 'server',
  port: 'port',
  voters: 'voters',
  count: 'number:',
  by: 'by',
}

const ENDS_AT_WORKER: Readonly<Record<string, string>> = {
  complete: 'task:completed',
  cancelled: 'task:cancelled',
}

function scheduleSentence({
  type,
  detail: { schedule, run, state, exitCode, ranMs, worker, times, why, cause },
}: RuleEvent): string {
  if (type === 'task:schedule_missed')
    return `The schedule "${schedule}" has missed ${times === 1 ? 'a run' : `${times} runs`}${why === undefined ? '' : `: ${why}`}`
  const result = state === 'cancelled' || state === 'missed' ? `was ${state}` : `has ${state}`
  const where = `${worker === undefined ? '' : ` on ${worker}`}${ranMs === undefined ? '' : ` after ${formatDuration(Number(ranMs))}`}`
  return `Run ${run} of the schedule "${schedule}" ${result}${where}${exitCode ? ` with exit code ${exitCode}` : because(cause?.toString())}`
}

function taskSentence({ type, node, reason, detail }: RuleEvent): string {
  const { name, taskId, ranMs, exitCode, members, incomplete } = detail
  const task = name === undefined ? `Task ${taskId}` : `"${name}"`
  const after = ranMs === undefined ? '' : ` after ${formatDuration(Number(ranMs))}`
  const where = `${node === undefined ? '' : ` on ${node}`}${after}`
  if (members !== undefined && type === 'task:completed')
    return `${task} has completed with all ${members} members${where}`
  if (members !== undefined && type === 'task:failed')
    return `${task} has failed${where}: ${incomplete} of ${members} members did not complete`
  if (type === 'task:completed') return `${task} has completed${where}`
  if (type === 'task:cancelled') return `${task} was cancelled${where}`
  if (type === 'task:fallback') return `${task} was interrupted${where}${because(reason)}`
  const hasExited = exitCode !== undefined && reason !== 'timed_out'
  return `${task} has failed${where}${hasExited ? ` with exit code ${exitCode}` : because(reason)}`
}

function because(reason: string | undefined): string {
  if (reason === undefined) return ''
  return `: ${Object.hasOwn(REASONS, reason) ? REASONS[reason as Reason].sentence : reason.replaceAll('_', ' ')}`
}

export function describeRule(rule: Rule): { readonly when: string; readonly does: string } {
  const among = (words: string, values: readonly string[]): readonly string[] =>
    values.length === 0 ? [] : [`${words} ${values.join(' or ')}`]
  const span = (words: string, ms: number): readonly string[] =>
    among(words, ms === 0 ? [] : [formatDuration(ms)])
  const when = [
    rule.on.join(' or '),
    ...among('node', rule.nodes),
    ...among('task', rule.tasks),
    ...among('reason', rule.reasons),
    ...span('ran longer than', rule.ranLongerThanMs),
    ...span('lasts', rule.lastsMs),
    ...span('cooldown', rule.cooldownMs),
  ]
  const does = [
    ...rule.notify.map((channel) => `notify ${channel}`),
    ...(rule.speak === undefined ? [] : ['speak']),
    ...rule.acts.map((act) =>
      act.type === 'run' ? 'run a command' : `${act.type} ${act.node ?? 'that machine'}`,
    ),
  ].join(', ')
  return { when: when.join(', '), does: rule.watch ? `only record that it would ${does}` : does }
}
