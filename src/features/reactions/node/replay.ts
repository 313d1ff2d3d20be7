import { Judge, type Surroundings, type Verdict } from './judge.ts'
import type { News } from './news.ts'
import type { Rule } from './rule.ts'

const GONE = ['member:suspect', 'member:dead', 'member:left', 'member:removed']

/** What `rules` would have made of past events, up to `now`. */
export function replay(
  rules: readonly Rule[],
  events: readonly News[],
  around: Omit<Surroundings, 'isAlone'> & { readonly others: readonly string[] },
  now: number,
): readonly Verdict[] {
  const alive = new Set(around.others)
  const judge = new Judge({ ...around, isAlone: () => alive.size === 0 })
  const verdicts: Verdict[] = []
  const passUntil = (end: number): void => {
    for (let due = judge.dueUnixMs; due !== undefined && due <= end; due = judge.dueUnixMs)
      verdicts.push(...judge.tick(due))
  }
  judge.use(rules)
  for (const event of events) {
    const { type, node = '', atUnixMs, detail } = event
    // Nothing becomes due while the node is off or asleep.
    if (type !== 'node:started') passUntil(atUnixMs - (type === 'node:slept' ? Number(detail['ms']) : 0))
    if (GONE.includes(type)) alive.delete(node)
    if (type === 'member:alive') alive.add(node)
    verdicts.push(...judge.hear(event, atUnixMs))
  }
  passUntil(now)
  return verdicts
}
