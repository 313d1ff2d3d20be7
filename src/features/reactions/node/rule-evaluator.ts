/**
 * Decides which rules fire. It takes events and the time, and returns verdicts, with no clock and no side effects. So the same code
 * serves the running node and `populi reactions test`.
 */

import { z } from 'zod'
import { LIMITS, MINUTE_MS, traitsOfView } from '../../../base/index.ts'
import { setBoundedEntry, timestampEntriesSchema } from './outcome-tally.ts'
import type { Rule } from './rule.ts'
import {
  buildEventDedupKey,
  END_EVENTS_BY_FAULT,
  eventSubjectKey,
  FAULT_END_EVENT_TYPES,
  isConnectivityFault,
  isFaultEventType,
  listCausingRules,
  RECOVERY_EVENT_TYPES,
  RELAYED_EVENT_TYPES,
  type RuleEvent,
  ruleEventSchema,
  SCHEDULE_END_EVENTS,
  SERVER_EVENTS,
  TASK_END_EVENTS,
} from './rule-event.ts'

/** Time for a machine to reconnect to its peers after it was asleep, stopped or offline. */
const SETTLE_MS = MINUTE_MS

/**
 * `flood`: this firing exceeded the rate limit and muted its rule. `brief`: the fault ended before `lasts`. `member`: the task is an
 * array member, and the end of the whole array is reported instead.
 */
export const RULE_OUTCOMES = [
  'fired',
  'watched',
  'brief',
  'laptop',
  'cooldown',
  'recursion',
  'muted',
  'flood',
  'member',
] as const

export interface RuleEvaluation {
  readonly rule: Rule
  readonly news: RuleEvent
  readonly outcome: (typeof RULE_OUTCOMES)[number]
  readonly atUnixMs: number
}

interface Surroundings {
  readonly self: string
  isLaptop(node: string): boolean
  /** Whether this machine sees no other machine as alive. */
  isAlone(): boolean
}

/** A fault whose rule has not fired yet, because the fault has not lasted long enough or the rule is muted. */
const waitSchema = z.object({
  rule: z.string(),
  news: ruleEventSchema,
  dueUnixMs: z.number(),
  wasCutOff: z.boolean(),
  isMuted: z.boolean().optional(),
})
type Wait = z.infer<typeof waitSchema>

export const ruleEvaluatorStateSchema = z.object({
  waits: z.array(z.tuple([z.string(), waitSchema])),
  cooldowns: timestampEntriesSchema,
  told: timestampEntriesSchema,
  seen: timestampEntriesSchema,
  mutedUntilUnixMs: z.number(),
  floods: timestampEntriesSchema,
})
type JudgeState = z.infer<typeof ruleEvaluatorStateSchema>

export class RuleEvaluator {
  private mutedUntilUnixMs: number
  private rules: readonly Rule[] = []
  private readonly around: Surroundings
  private readonly waits: Map<string, Wait>
  /** The last firing time, keyed by rule, event type and subject. Used to enforce cooldowns. */
  private readonly cooldowns: Map<string, number>
  /** Ongoing faults that a rule has already reported. Only these trigger a recovery message when they end. */
  private readonly told: Map<string, number>
  /** Deduplicates relayed events: both the worker and the submitter may report the end of a task. */
  private readonly seen: Map<string, number>
  /** For each rule that exceeded its rate limit, the time until which it is muted. */
  private readonly floods: Map<string, number>
  /** The firings of each rule in the last minute. */
  private readonly firings = new Map<string, readonly number[]>()
  private settledUnixMs = 0

  constructor(around: Surroundings, saved?: JudgeState) {
    this.around = around
    this.waits = new Map(saved?.waits)
    this.cooldowns = new Map(saved?.cooldowns)
    this.told = new Map(saved?.told)
    this.seen = new Map(saved?.seen)
    this.floods = new Map(saved?.floods)
    this.mutedUntilUnixMs = saved?.mutedUntilUnixMs ?? 0
  }

  get state(): JudgeState {
    const { waits, cooldowns, told, seen, mutedUntilUnixMs } = this
    return {
      waits: [...waits],
      cooldowns: [...cooldowns],
      told: [...told],
      seen: [...seen],
      floods: [...this.floods],
      mutedUntilUnixMs,
    }
  }

  /** When `tick` must next be called. */
  get dueUnixMs(): number | undefined {
    if (this.waits.size === 0) return undefined
    return Math.min(...[...this.waits.values()].map(({ dueUnixMs }) => dueUnixMs))
  }

  mutedUntil(now: number): number | undefined {
    return this.mutedUntilUnixMs > now ? this.mutedUntilUnixMs : undefined
  }

  /** If the rule is muted for firing too often, returns when that ends. Otherwise `undefined`. */
  floodedUntil({ id }: Rule, now: number): number | undefined {
    const until = this.floods.get(id) ?? 0
    return until > now ? until : undefined
  }

  /** Mutes all rules until the given time, replacing any earlier mute, including those from the rate limit. */
  mute(untilUnixMs: number): void {
    this.mutedUntilUnixMs = untilUnixMs
    this.firings.clear()
    this.floods.clear()
    for (const wait of this.waits.values()) if (wait.isMuted === true) wait.dueUnixMs = untilUnixMs
  }

  use(rules: readonly Rule[]): void {
    this.rules = rules
    for (const [key, { rule }] of this.waits) if (!rules.some(({ id }) => id === rule)) this.waits.delete(key)
  }

  hear(event: RuleEvent, now: number): readonly RuleEvaluation[] {
    if (event.type === 'node:slept' || event.type === 'node:started') this.cameBack(event, now)
    return this.rules.flatMap((rule) => {
      const brief = this.endWaits(rule, event, now)
      const outcome = this.consider(rule, event, now)
      return outcome === undefined ? brief : [...brief, { rule, news: event, outcome, atUnixMs: now }]
    })
  }

  tick(now: number): readonly RuleEvaluation[] {
    const due = [...this.waits].filter(([, { dueUnixMs }]) => dueUnixMs <= now)
    const verdicts: RuleEvaluation[] = []
    for (const rule of this.rules)
      for (const [key, wait] of due) {
        if (wait.rule !== rule.id || this.postponeWhileOffline(wait, now)) continue
        this.waits.delete(key)
        verdicts.push({ rule, news: wait.news, outcome: this.fire(rule, wait.news, now), atUnixMs: now })
      }
    return verdicts
  }

  /** Defers connectivity faults while this laptop sees no peers, and for a while afterwards: it has probably just left the network. */
  private postponeWhileOffline(wait: Wait, now: number): boolean {
    const { around } = this
    const isCutOff = isConnectivityFault(wait.news.type) && around.isLaptop(around.self) && around.isAlone()
    if (!isCutOff && !wait.wasCutOff) return false
    wait.wasCutOff = isCutOff
    wait.dueUnixMs = now + SETTLE_MS
    return true
  }

  /** Postpones pending faults after a sleep or restart: this node has missed events, so it cannot know yet whether the faults persist. */
  private cameBack({ type }: RuleEvent, now: number): void {
    if (type === 'node:slept') this.settledUnixMs = now + SETTLE_MS
    for (const [key, wait] of this.waits) {
      // After a restart, drop all pending faults except `member:*`: no event would ever arrive to end them.
      if (type === 'node:started' && !wait.news.type.startsWith('member:')) this.waits.delete(key)
      wait.dueUnixMs = Math.max(wait.dueUnixMs, now + SETTLE_MS)
    }
  }

  private endWaits(rule: Rule, event: RuleEvent, now: number): readonly RuleEvaluation[] {
    return faultsEndedBy(rule, event).flatMap((key) => {
      const wait = this.waits.get(key)
      this.waits.delete(key)
      return wait === undefined ? [] : [{ rule, news: wait.news, outcome: 'brief', atUnixMs: now }]
    })
  }

  /** @returns `undefined` when the rule does not match, or its firing is deferred. */
  private consider(rule: Rule, event: RuleEvent, now: number): RuleEvaluation['outcome'] | undefined {
    const faults = faultsEndedBy(rule, event)
    const wasTold = faults.filter((key) => this.told.delete(key)).length > 0
    if (!rule.on.some((type) => type === event.type)) return undefined
    if (RECOVERY_EVENT_TYPES.includes(event.type)) {
      if (faults.length > 0) return wasTold ? this.fire(rule, event, now) : undefined
      // A node rediscovers its peers after its own start or sleep, which is not a recovery.
      if (event.detail['was'] === 'unseen' || now < this.settledUnixMs) return undefined
    }
    if (!matches(rule, event) || this.isRepeated(rule, event, now)) return undefined
    if (rule.nodes.length === 0 && this.isLaptopSleep(event)) return 'laptop'
    if (isReportedByArray(rule, event)) return 'member'
    const dueUnixMs = this.dueOf(rule, event, now)
    if (dueUnixMs <= now) return this.fire(rule, event, now)
    const key = keyOf(rule, event.type, event)
    if (!this.waits.has(key))
      setBoundedEntry(this.waits, key, { rule: rule.id, news: event, dueUnixMs, wasCutOff: false })
    return undefined
  }

  private isRepeated(rule: Rule, event: RuleEvent, now: number): boolean {
    if (!RELAYED_EVENT_TYPES.includes(event.type)) return false
    const key = `${rule.id} ${buildEventDedupKey(event).key}`
    const isKnown = this.seen.has(key)
    setBoundedEntry(this.seen, key, now)
    return isKnown
  }

  private isLaptopSleep({ type, node }: RuleEvent): boolean {
    const comesOrGoes =
      /^(member|link):/.test(type) && (isConnectivityFault(type) || RECOVERY_EVENT_TYPES.includes(type))
    return comesOrGoes && node !== undefined && this.around.isLaptop(node)
  }

  private dueOf({ lastsMs }: Rule, { type }: RuleEvent, now: number): number {
    if (!isFaultEventType(type)) return now
    const mayBeAway = now < this.settledUnixMs || this.around.isLaptop(this.around.self)
    return now + Math.max(lastsMs, isConnectivityFault(type) && mayBeAway ? SETTLE_MS : 0)
  }

  private fire(rule: Rule, event: RuleEvent, now: number): RuleEvaluation['outcome'] {
    const causes = listCausingRules(event)
    if (causes.includes(rule.name) || causes.length >= LIMITS.ruleChainMax) return 'recursion'
    const key = keyOf(rule, event.type, event)
    const last = this.cooldowns.get(key)
    // Compare the absolute difference, because the wall clock may have been set back.
    if (last !== undefined && Math.abs(now - last) < rule.cooldownMs) return 'cooldown'
    const outcome = rule.watch ? 'watched' : this.admit(rule, now)
    if (outcome === 'muted' || outcome === 'flood') {
      const dueUnixMs = Math.max(this.mutedUntilUnixMs, this.floods.get(rule.id) ?? 0)
      if (isFaultEventType(event.type))
        setBoundedEntry(this.waits, key, {
          rule: rule.id,
          news: event,
          dueUnixMs,
          wasCutOff: false,
          isMuted: true,
        })
      return outcome
    }
    if (rule.cooldownMs > 0) setBoundedEntry(this.cooldowns, key, now)
    if (isFaultEventType(event.type)) setBoundedEntry(this.told, key, now)
    return outcome
  }

  private admit(rule: Rule, now: number): 'fired' | 'muted' | 'flood' {
    if ((this.mutedUntil(now) ?? this.floodedUntil(rule, now)) !== undefined) return 'muted'
    const firings = [...(this.firings.get(rule.id) ?? []).filter((at) => Math.abs(now - at) < MINUTE_MS), now]
    setBoundedEntry(this.firings, rule.id, firings)
    if (firings.length <= LIMITS.ruleFiringsPerMinuteMax) return 'fired'
    setBoundedEntry(this.floods, rule.id, now + LIMITS.ruleFloodMuteMs)
    return 'flood'
  }
}

/** Whether to skip an array member's end event in favour of the whole array's. Not for rules with actions, or filters by machine, reason or array member. */
function isReportedByArray({ acts, nodes, reasons, tasks }: Rule, { type, detail }: RuleEvent): boolean {
  if (detail['arrayIndex'] === undefined || !TASK_END_EVENTS.includes(type) || type === 'task:fallback')
    return false
  const arrayName = String(detail['name']).replace(/\[\d+\]$/, '')
  return acts.length + nodes.length + reasons.length === 0 && matchesRuleFilter(tasks, arrayName)
}

const keyOf = ({ id }: Rule, type: string, event: RuleEvent): string =>
  `${id} ${type} ${eventSubjectKey(event)}`

const faultsEndedBy = (rule: Rule, event: RuleEvent): readonly string[] =>
  FAULT_END_EVENT_TYPES.has(event.type)
    ? rule.on
        .filter((type) => END_EVENTS_BY_FAULT[type]?.includes(event.type))
        .map((type) => keyOf(rule, type, event))
    : []

function matches(
  { nodes, tasks, reasons, ranLongerThanMs }: Rule,
  { type, node, reason, detail }: RuleEvent,
): boolean {
  if (!matchesRuleFilter(nodes, node) || !matchesRuleFilter(reasons, reason)) return false
  if (SCHEDULE_END_EVENTS.includes(type)) return matchesRuleFilter(tasks, detail['schedule']?.toString())
  if (SERVER_EVENTS.includes(type) || type === 'task:silent')
    return matchesRuleFilter(tasks, detail['name']?.toString())
  if (!TASK_END_EVENTS.includes(type)) return true
  // A rule that names tasks asks for them, whatever their kind.
  if (tasks.length === 0 && !traitsOfView({ kind: detail['taskKind']?.toString() }).notifies) return false
  return (
    matchesRuleFilter(tasks, detail['name']?.toString()) && Number(detail['ranMs'] ?? 0) >= ranLongerThanMs
  )
}

/** Matching ignores case, and a trailing `*` is a wildcard. */
export function matchesRuleFilter(patterns: readonly string[], value: string | undefined): boolean {
  const fits = (pattern: string, text: string): boolean =>
    pattern.endsWith('*') ? text.startsWith(pattern.slice(0, -1)) : text === pattern
  if (patterns.length === 0) return true
  return value !== undefined && patterns.some((pattern) => fits(pattern.toLowerCase(), value.toLowerCase()))
}

const GONE = ['member:suspect', 'member:dead', 'member:left', 'member:removed']

/** Simulates `rules` on past events up to `now`, and returns what each rule would have done. */
export function replayRuleEvents(
  rules: readonly Rule[],
  events: readonly RuleEvent[],
  around: Omit<Surroundings, 'isAlone'> & { readonly others: readonly string[] },
  now: number,
): readonly RuleEvaluation[] {
  const alive = new Set(around.others)
  const judge = new RuleEvaluator({ ...around, isAlone: () => alive.size === 0 })
  const verdicts: RuleEvaluation[] = []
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
