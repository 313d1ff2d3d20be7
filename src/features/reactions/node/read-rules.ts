/** Parses the `[[reaction]]` tables of `populi.toml`, and rejects rules that could never work as written. */
import { EVENT_TYPES, type EventType, LIMITS, REASONS, type Role } from '../../../base/index.ts'
import {
  choiceKind,
  durationKind,
  findClosestWord,
  integerKind,
  listKind,
  mapValueKind,
  onOffKind,
  Refused,
  textKind,
  type ValueKind,
} from '../../../base/values/index.ts'
import type { TomlFile } from '../../../node/config/index.ts'
import { readChannels } from './read-channels.ts'
import { hashValues, type NotificationChannel, type Rule, type RuleAction, type RuleSet } from './rule.ts'
import { matchesRuleFilter } from './rule-evaluator.ts'
import {
  END_EVENTS_BY_FAULT,
  RELAYED_EVENT_TYPES,
  SCHEDULE_END_EVENTS,
  SERVER_EVENTS,
  TASK_END_EVENTS,
} from './rule-event.ts'
import { ENTRY_COMMAND_KIND, RULE_OR_CHANNEL_NAME_KIND, TomlTableReader } from './toml-table-reader.ts'

const KEYS = [
  'name',
  'on',
  'node',
  'task',
  'reason',
  'ranLongerThan',
  'lasts',
  'cooldown',
  'priority',
  'watch',
  'do',
]
const ACTIONS = ['notify', 'speak', 'run', 'drain', 'quarantine']
const SOME_ACTION = 'a table such as { notify = "phone" }'
const PRIORITY_MAX = 1000

/** The rule keys that apply only to some event types, mapped to those types. */
const NEEDS = {
  task: [...TASK_END_EVENTS, ...SCHEDULE_END_EVENTS, ...SERVER_EVENTS, 'task:silent'],
  ranLongerThan: TASK_END_EVENTS,
  lasts: Object.keys(END_EVENTS_BY_FAULT),
}

/** The event types that a rule can match. Excludes `control:*`, which rules produce, and `node:stopped`, which is recorded after the rules stop. */
const TYPES = (Object.keys(EVENT_TYPES) as EventType[]).filter(
  (type) => !type.startsWith('control:') && type !== 'node:stopped',
)

const some = <Item>(item: ValueKind<Item>, accepts: string): ValueKind<readonly Item[]> =>
  mapValueKind(listKind(item, { accepts, max: TYPES.length }), (items) =>
    items.length === 0 ? new Refused('the list is empty') : [...new Set(items)],
  )

const EVENTS = some(
  choiceKind(TYPES),
  'types from docs/reference/events.md, such as "task:failed" or "member:dead"',
)
const WORDS = some(textKind('a name', LIMITS.eventTextCharsMax), 'a name, or a list of names')
const SPAN = durationKind({ minMs: 0, maxMs: LIMITS.ruleSpanMsMax })
const TARGET = mapValueKind(
  textKind('true for the machine that the event is about, or the name of a machine'),
  (text): string | boolean => {
    const isOn = onOffKind.read(text)
    // A machine can be named 0 or 1.
    return typeof isOn === 'boolean' && !/^\d$/.test(text) ? isOn : text
  },
)

/** @param role this machine's role, which limits the actions that rules may use. @throws CodedError `reaction.invalid` */
export function readRules(file: TomlFile, role: Role): RuleSet {
  const channels = readChannels(file)
  const rules: Rule[] = []
  for (const entry of TomlTableReader.allOf(file, 'reaction')) {
    entry.allow(KEYS)
    const name = entry.optional('name', RULE_OR_CHANNEL_NAME_KIND) ?? `rule-${rules.length + 1}`
    const content = { ...conditionsOf(entry), ...actionsOf(entry.inner('do', SOME_ACTION), channels, role) }
    const id = hashValues(content)
    if (rules.some((rule) => rule.name === name))
      throw entry.invalid('name', `two rules have the name ${name}`)
    const twin = rules.find((rule) => rule.id === id)
    if (twin !== undefined) throw entry.invalid(undefined, `this rule repeats the rule ${twin.name}`)
    // A server never fails, so whoever wants to hear of failures hears of this instead.
    const hearsOfServers = content.on.includes('task:failed') && content.acts.length === 0
    const on = [...new Set([...content.on, ...(hearsOfServers ? ['task:server_down' as const] : [])])]
    rules.push({ id, name, ...content, on })
  }
  return { channels, rules: rules.sort((one, other) => other.priority - one.priority) }
}

type Actions = Pick<Rule, 'notify' | 'speak' | 'acts'>

function conditionsOf(entry: TomlTableReader): Omit<Rule, 'id' | 'name' | keyof Actions> {
  const on = entry.required('on', EVENTS)
  for (const [key, types] of Object.entries(NEEDS))
    if (entry.has(key) && !on.some((type) => types.includes(type)))
      throw entry.invalid(key, `${key} applies only to the events ${types.join(', ')}`)
  return {
    on,
    nodes: entry.optional('node', WORDS) ?? [],
    tasks: entry.optional('task', WORDS) ?? [],
    reasons: entry.optional('reason', WORDS) ?? [],
    ranLongerThanMs: entry.optional('ranLongerThan', SPAN) ?? 0,
    lastsMs: entry.optional('lasts', SPAN) ?? 0,
    cooldownMs: entry.optional('cooldown', SPAN) ?? 0,
    priority: entry.optional('priority', integerKind(0, PRIORITY_MAX)) ?? 0,
    watch: entry.optional('watch', onOffKind) ?? false,
  }
}

function actionsOf(entry: TomlTableReader, channels: readonly NotificationChannel[], role: Role): Actions {
  entry.allow(ACTIONS)
  const names = channels.map(({ name }) => name)
  const accepts = `the name of a [[notify]] table, and the file has ${names.join(', ') || 'none'}`
  const notify = entry.optional('notify', some(choiceKind(names), accepts)) ?? []
  const speak = entry.optional('speak', ENTRY_COMMAND_KIND)
  const command = entry.optional('run', ENTRY_COMMAND_KIND)
  const acts = [...ordersOf(entry), ...(command === undefined ? [] : [{ type: 'run', command } as const])]
  if (notify.length + acts.length === 0 && speak === undefined)
    throw entry.invalid(undefined, `the rule does nothing: expected ${SOME_ACTION}`)
  const barred = acts.find(({ type }) => (type === 'run' ? role === 'worker' : role !== 'admin'))
  if (barred === undefined) return { notify, speak, acts }
  const { type } = barred
  throw entry.invalid(type, `this machine has the role ${role}, so its rules cannot use ${type}`)
}

const ordersOf = (entry: TomlTableReader): readonly RuleAction[] =>
  (['quarantine', 'drain'] as const).flatMap((type) => {
    const target = entry.optional(type, TARGET) ?? false
    return target === false ? [] : [{ type, node: target === true ? undefined : target }]
  })

const RUN_RESULTS = ['completed', 'failed', 'cancelled', 'missed']

/** Warns about unknown values in a rule's `reason` filter, since a typo never matches. Not an error, so that a rule with a reason that populi no longer gives does not stop all others. */
export function listUnknownReasonWarnings({ name, on: types, reasons }: Rule): readonly string[] {
  const isAboutTasks = types.some((type) => TASK_END_EVENTS.includes(type) || type === 'gpu:withheld')
  const isAboutRuns = types.some((type) => SCHEDULE_END_EVENTS.includes(type))
  if (types.some((type) => !RELAYED_EVENT_TYPES.includes(type))) return []
  const known = [...(isAboutTasks ? Object.keys(REASONS) : []), ...(isAboutRuns ? RUN_RESULTS : [])]
  return reasons
    .filter((reason) => known.length > 0 && !known.some((one) => matchesRuleFilter([reason], one)))
    .map((reason) => {
      const meant = isAboutTasks ? findClosestWord(reason, known) : RUN_RESULTS.join(' or ')
      return `the rule ${name} names the reason ${reason}, which its events never have${meant === undefined ? '' : `; write ${meant}`}`
    })
}
