import { expect, test } from 'vitest'
import { RuleEvaluator, replayRuleEvents } from '../../../src/features/reactions/node/rule-evaluator.ts'
import { formatRuleOrderReason, type RuleEvent } from '../../../src/features/reactions/node/rule-event.ts'
import { event, MINUTE, rulesOf } from './support.ts'

const rule = (...lines: string[]): string => `[[reaction]]\n${lines.join('\n')}\ndo.speak = "say"\n`
const LOST = 'on = ["member:dead", "member:alive"]'
const isLaptop = (node: string): boolean => node === 'laptop'

/** The minute and the outcome of each verdict. */
function judged(text: string, events: readonly RuleEvent[], self = 'desk'): readonly string[] {
  const others = ['desk', 'attic', 'laptop'].filter((name) => name !== self)
  return replayRuleEvents(rulesOf(text).rules, events, { self, isLaptop, others }, 2000 * MINUTE).map(
    ({ atUnixMs, outcome }) => `${atUnixMs / MINUTE} ${outcome}`,
  )
}

const away = (node: string, from: number, to: number): RuleEvent[] => [
  event(from, 'member:dead', node),
  event(to, 'member:alive', node, { was: 'dead' }),
]
const inOrder = (...events: RuleEvent[]): RuleEvent[] =>
  events.sort((one, other) => one.atUnixMs - other.atUnixMs)
const failed = (minute: number, detail: RuleEvent['detail'] = {}): RuleEvent =>
  event(minute, 'task:failed', 'attic', { taskId: minute, ...detail })

test('a long task fires once, although its worker and its submitter both tell of it', () => {
  const long = { taskId: 7, ranMs: 6 * MINUTE, name: 'Train llama' }
  const events = [
    failed(1, long),
    failed(2, { ...long, taskId: 8, ranMs: MINUTE }),
    failed(3, { ...long, taskId: 9, name: 'tests' }),
    failed(600, long),
  ]
  expect(judged(rule('on = "task:failed"', 'ranLongerThan = "5m"', 'task = "train*"'), events)).toEqual([
    '1 fired',
  ])
})

test('a short absence and its end are no news, and a recovery does not end the cooldown', () => {
  const events = [
    ...away('attic', 1, 2),
    ...away('attic', 10, 20),
    ...away('attic', 30, 40),
    ...away('nas', 50, 60),
    ...away('attic', 400, 410),
  ]
  expect(judged(rule(LOST, 'lasts = "2m"', 'cooldown = "6h"'), events)).toEqual([
    '2 brief',
    '12 fired',
    '20 fired',
    '32 cooldown',
    '52 fired',
    '60 fired',
    '402 fired',
    '410 fired',
  ])
})

test('a laptop that naps all night fires no rule of another machine, unless the rule names it', () => {
  const night = Array.from({ length: 16 }, (_, nap) => away('laptop', 30 * nap + 1, 30 * nap + 30)).flat()
  expect(judged(rule(LOST, 'lasts = "2m"'), night)).toEqual(Array(16).fill(expect.stringMatching(/laptop/)))
  expect(judged(rule(LOST, 'node = "Laptop"'), night.slice(0, 2))).toEqual(['1 fired', '30 fired'])
})

test('a machine that wakes does not blame the others, but tells of one that stays away', () => {
  const events = inOrder(
    event(100, 'node:slept', 'desk', { ms: 90 * MINUTE }),
    ...away('nas', 100.25, 100.5),
    ...away('attic', 100.25, 200),
  )
  expect(judged(rule(LOST), events)).toEqual(['100.5 brief', '101.25 fired', '200 fired'])
})

test('the own sleep does not count as time that a fault has lasted', () => {
  const events = inOrder(...away('attic', 1, 100.5), event(100, 'node:slept', 'desk', { ms: 98 * MINUTE }))
  expect(judged(rule(LOST, 'lasts = "2m"'), events)).toEqual(['100.5 brief'])
})

test('a laptop on a train tells of no loss, and at home only of a machine that is still away', () => {
  const trip = (atticBack: number): RuleEvent[] =>
    inOrder(...away('desk', 1, 299.75), ...away('attic', 1, atticBack))
  expect(judged(rule(LOST), trip(300.25), 'laptop')).toEqual(['299.75 brief', '300.25 brief'])
  expect(judged(rule(LOST), trip(400), 'laptop')).toEqual(['299.75 brief', '301 fired', '400 fired'])
})

test('each GPU has a fault of its own', () => {
  const gpu = (minute: number, verb: string, uuid: string): RuleEvent =>
    event(minute, `gpu:${verb}`, 'attic', { uuid })
  const events = [gpu(1, 'withheld', 'a'), gpu(2, 'withheld', 'b'), gpu(3, 'released', 'a')]
  expect(judged(rule('on = "gpu:withheld"', 'lasts = "5m"'), events)).toEqual(['3 brief', '7 fired'])
})

test('no rule fires for what it has caused, and a chain ends after three rules', () => {
  const events = [
    failed(1, { causedBy: 'me other' }),
    failed(2, { causedBy: 'a b' }),
    failed(3, { causedBy: 'a b c' }),
    event(4, 'admin:order_accepted', 'attic', { why: formatRuleOrderReason(['me']) }),
  ]
  expect(judged(rule('name = "me"', 'on = "task:failed, admin:order_accepted"'), events)).toEqual([
    '1 recursion',
    '2 fired',
    '3 recursion',
    '4 recursion',
  ])
})

test('the eleventh firing in a minute mutes the rule for an hour, unless it only watches', () => {
  const events = [...Array.from({ length: 12 }, (_, taskId) => failed(1, { taskId })), failed(60), failed(61)]
  expect(judged(rule('on = "task:failed"'), events).slice(9)).toEqual([
    '1 fired',
    '1 flood',
    '1 muted',
    '60 muted',
    '61 fired',
  ])
  expect(judged(rule('on = "task:failed"', 'watch = true'), events).at(11)).toBe('1 watched')
})

test('a flood mutes no other rule, and a fault that lasts through a muting is told afterwards', () => {
  const failures = Array.from({ length: 11 }, (_, taskId) => failed(1, { taskId }))
  const lost = event(2, 'member:dead', 'attic')
  expect(judged(rule('on = "task:failed"') + rule(LOST), [...failures, lost]).at(-1)).toBe('2 fired')
  expect(judged(rule('on = "task:failed, member:dead"'), [...failures, lost]).slice(-2)).toEqual([
    '2 muted',
    '61 fired',
  ])
})

test('an array fires a rule once', () => {
  const members = Array.from({ length: 12 }, (_, at) =>
    failed(1, { taskId: at, arrayIndex: at, name: `x[${at}]` }),
  )
  const events = [...members, failed(2, { taskId: 99, name: 'x', members: 12, incomplete: 12 })]
  expect(judged(rule('on = "task:failed"'), events)).toEqual([...Array(12).fill('1 member'), '2 fired'])
})

test('a higher priority goes first, and a cooldown survives a restart with reordered rules', () => {
  const [low, high] = [
    rule('on = "task:failed"', 'cooldown = "1h"'),
    rule('on = "task:failed"', 'priority = 5'),
  ]
  const around = { self: 'desk', isLaptop, isAlone: () => false }
  const before = new RuleEvaluator(around)
  before.use(rulesOf(low + high).rules)
  expect(before.hear(failed(1), MINUTE).map(({ rule }) => rule.name)).toEqual(['rule-2', 'rule-1'])
  const after = new RuleEvaluator(around, before.state)
  after.use(rulesOf(high + low).rules)
  expect(after.hear(failed(2), 2 * MINUTE).map(({ outcome }) => outcome)).toEqual(['fired', 'cooldown'])
})
