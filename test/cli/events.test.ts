import { expect, test } from 'vitest'
import { CodedError, LIMITS } from '../../src/base/index.ts'
import { EVENTS, FakeControl, NOW } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

test('one line per event: time, type, node, what happened and why, the facts', async () => {
  const { code, out, err } = await cli(['events'])
  expect({ code, err }).toStrictEqual({ code: 0, err: '' })
  expect(out).toBe(
    [
      `${new Date(NOW - 5000).toISOString()}  member:dead               attic     is taken for dead, because it has not answered for too long (no_refutation)  was=suspect incarnation=3`,
      `${new Date(NOW - 4000).toISOString()}  authority:leader_lost     -         does not lead the lease authority any more, and no other leader is known`,
      '',
    ].join('\n'),
  )
})

test('--json: one object per line, and what is absent is null', async () => {
  for (const argv of [
    ['events', '--json'],
    ['events', '--json', '--follow'],
  ]) {
    const { out } = await cli(argv)
    const lines = out.trimEnd().split('\n')
    expect(lines.map((line): unknown => JSON.parse(line))).toEqual(
      EVENTS.map((event) => ({ ...event, node: event.node ?? null, reason: event.reason ?? null })),
    )
  }
})

test.each([
  [[], { kinds: [], node: undefined, sinceUnixMs: undefined, limit: 100 }],
  [['--follow'], { kinds: [], node: undefined, sinceUnixMs: undefined, limit: 10 }],
  [
    ['--kind', 'member', '--kind', 'link', '--node', 'attic', '--limit', '0'],
    { kinds: ['member', 'link'], node: 'attic', sinceUnixMs: undefined, limit: 0 },
  ],
  [
    ['--since', '10m'],
    { kinds: [], node: undefined, sinceUnixMs: NOW - 600_000, limit: 3 * LIMITS.eventsKept },
  ],
  [
    ['--since', '3 min ago'],
    { kinds: [], node: undefined, sinceUnixMs: NOW - 180_000, limit: 3 * LIMITS.eventsKept },
  ],
  [
    ['--since', '2026-11-18 08:00Z'],
    { kinds: [], node: undefined, sinceUnixMs: Date.UTC(2026, 10, 18, 8), limit: 3 * LIMITS.eventsKept },
  ],
  [
    ['-f', '--since', '1s', '--limit', '5'],
    { kinds: [], node: undefined, sinceUnixMs: NOW - 1000, limit: 5 },
  ],
])('events %j asks for %j', async (options, query) => {
  const control = new FakeControl()
  await cli(['events', ...options], { control })
  expect(control.eventQueries).toEqual([query])
})

test.each([
  [['--kind', 'tasks'], 'populi: invalid --kind "tasks": expected one of node, member, link'],
  [['--limit', '-1'], 'populi: invalid --limit "-1": expected a whole number from 0 to 30000'],
  [['--limit', '30001'], 'populi: invalid --limit "30001"'],
  [['--since', '10'], 'populi: invalid --since "10"'],
  [['--since', '2027-01-02 08:00Z'], '(2027-01-02 08:00 UTC is 44 d 20 h in the future)'],
])('events %j is wrong use', async (options, said) => {
  const { code, out, err } = await cli(['events', ...options])
  expect({ code, out }).toEqual({ code: 2, out: '' })
  expect(err).toContain(said)
})

test('--follow: each event is written when it comes, until the node stops', async () => {
  const { code, out, err } = await cli(['events', '--follow'])
  expect({ code, err }).toStrictEqual({ code: 0, err: '' })
  expect(out.split('\n')).toHaveLength(3)
})

test('--follow: what was missed is told beside the events, and as an object with --json', async () => {
  const control = new FakeControl()
  control.onFollow = async (_, report) => report({ type: 'missed', count: 12 })
  const plain = await cli(['events', '--follow'], { control })
  expect(plain).toEqual({
    code: 0,
    out: '',
    err: 'populi: 12 events are missing, because they arrived faster than they could be printed\n',
  })
  expect(await cli(['events', '--follow', '--json'], { control })).toEqual({
    code: 0,
    out: '{"missed":12}\n',
    err: '',
  })
})

test('--follow: a node that goes away is a failure with its exit code', async () => {
  const control = new FakeControl()
  control.onFollow = () =>
    Promise.reject(new CodedError('control.interrupted', { what: 'the events', poll: 'populi status' }))
  expect(await cli(['events', '--follow'], { control })).toMatchObject({ code: 5, out: '' })
})

test('names and facts from elsewhere cannot move the cursor, and a type of a newer node is shown as it is', async () => {
  const control = new FakeControl()
  const [event] = EVENTS
  if (event === undefined) expect.fail('no event')
  const odd = { ...event, type: 'member:\u001b[2J', reason: '\u001b]0;x', detail: { text: 'a\nb' } }
  control.events = () => [odd]
  const { out } = await cli(['events'], { control })
  expect(out).not.toContain('\u001b')
  expect(out.split('\n')).toHaveLength(2)
})

test('a fact of several lines stays on the line of its event, and reads as one sentence after the other', async () => {
  const control = new FakeControl()
  const [event] = EVENTS
  if (event === undefined) expect.fail('no event')
  control.events = () => [
    { ...event, detail: { detail: 'not placed\n  attic  no: label\n  desk  no: label' } },
  ]
  const { out } = await cli(['events'], { control })
  expect(out).toMatch(/detail=not placed; attic {2}no: label; desk {2}no: label\n$/)
})

test('nothing found is said beside the answer, because a misspelt name finds nothing either', async () => {
  const control = new FakeControl()
  control.events = () => []
  const told = await cli(['events', '--node', 'atic'], { control })
  expect(told).toMatchObject({
    code: 0,
    out: '',
    err: 'No events about atic match; `populi nodes` lists the nodes.\n',
  })
  expect(await cli(['events', '--node', 'atic', '--json'], { control })).toMatchObject({ out: '', err: '' })
})
