/** Events and rules in words for people. */
import { EVENT_TYPES, type EventType, REASONS, type Reason } from '../../base/index.ts'
import { durationText } from '../../base/values/index.ts'
import { type News, TASK_ENDS } from './news.ts'
import type { Rule } from './rule.ts'

/** One line that can also be spoken. Error messages are left out, because they may quote a command. */
export const textOf = (news: News): string => `${sentenceOf(news)}.`.replace(/\p{Cc}+/gu, ' ')

function sentenceOf(news: News): string {
  const { type, node = 'The mesh', reason, detail } = news
  if (TASK_ENDS.includes(type)) return taskSentence(news)
  if (type === 'member:dead') return `${node} does not answer any more`
  if (type === 'member:left') return `The node of ${node} was stopped`
  if (type === 'member:alive') return `${node} is back`
  if (type === 'node:slept') return `${node} has slept for ${durationText(Number(detail['ms']))}`
  if (type === 'admin:order_accepted')
    return `${detail['by']} has ${detail['on'] === true ? 'given' : 'lifted'} the order "${reason}" for ${node}`
  const phrase = Object.hasOwn(EVENT_TYPES, type) ? EVENT_TYPES[type as EventType] : `has reported ${type}`
  return `${node} ${phrase}${type === 'gpu:released' ? '' : because(reason)}`
}

function taskSentence({ type, node, reason, detail: { name, taskId, ranMs, exitCode } }: News): string {
  const task = name === undefined ? `Task ${taskId}` : `"${name}"`
  const after = ranMs === undefined ? '' : ` after ${durationText(Number(ranMs))}`
  const where = `${node === undefined ? '' : ` on ${node}`}${after}`
  if (type === 'task:completed') return `${task} has completed${where}`
  if (type === 'task:cancelled') return `${task} was cancelled${where}`
  if (type === 'task:fallback') return `${task} was interrupted${where}${because(reason)}`
  const hasExited = exitCode !== undefined && reason !== 'timed_out'
  return `${task} has failed${where}${hasExited ? ` with exit code ${exitCode}` : because(reason)}`
}

const because = (reason: string | undefined): string =>
  reason !== undefined && Object.hasOwn(REASONS, reason) ? `: ${REASONS[reason as Reason].sentence}` : ''

export function ruleInWords(rule: Rule): { readonly when: string; readonly does: string } {
  const among = (words: string, values: readonly string[]): readonly string[] =>
    values.length === 0 ? [] : [`${words} ${values.join(' or ')}`]
  const span = (words: string, ms: number): readonly string[] =>
    among(words, ms === 0 ? [] : [durationText(ms)])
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
