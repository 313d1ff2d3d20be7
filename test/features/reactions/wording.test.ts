import { expect, test } from 'vitest'
import { EVENT_TYPES } from '../../../src/base/index.ts'
import { redactRuleEvent } from '../../../src/features/reactions/node/relay.ts'
import { describeRuleEvent } from '../../../src/features/reactions/node/wording.ts'
import { event } from './support.ts'

const DETAIL = { taskId: 4711, name: 'train', schedule: 'photos', run: 3, state: 'failed', times: 2 }
const TYPES = Object.keys(EVENT_TYPES).filter((type) => !type.startsWith('control:'))

test('each type of event has a message of its own, which names its subject', () => {
  const detail = { ...DETAIL, ms: 1000, by: 'desk' }
  const texts = TYPES.map((type) =>
    describeRuleEvent({ ...event(1, type, 'attic', detail), reason: 'quarantined' }),
  )
  expect(new Set(texts).size).toBe(TYPES.length)
  for (const [at, text] of texts.entries()) {
    expect(text).toMatch(TYPES[at]?.startsWith('task:') ? /4711|train|photos/ : /attic/)
    expect(text).not.toMatch(/undefined|NaN/)
  }
})

test.each([
  ['task:schedule_ended', { state: 'completed' }, 'Run 3 of the schedule "photos" has completed.'],
  [
    'task:schedule_ended',
    { exitCode: 7, worker: 'nas' },
    'Run 3 of the schedule "photos" has failed on nas with exit code 7.',
  ],
  ['task:schedule_missed', { why: 'nas is away' }, 'The schedule "photos" has missed 2 runs: nas is away.'],
  [
    'task:failed',
    { members: 12, incomplete: 5 },
    '"train" has failed on attic: 5 of 12 members did not complete.',
  ],
])('%s with %j tells its result, also on another machine', (type, detail, text) => {
  expect(describeRuleEvent(redactRuleEvent(event(1, type, 'attic', { ...DETAIL, ...detail })))).toBe(text)
})
