import { expect, test } from 'vitest'
import { createLastSeenLookup } from '../../../src/node/events/event-log.ts'

test('the events of earlier runs tell when a machine was last there', () => {
  const events = [
    ['member:alive', 'laptop'],
    ['member:alive', 'nas'],
    ['member:dead', 'laptop'],
    ['node:stopped', 'desk'],
    ['node:started', 'desk'],
    ['member:alive', 'attic'],
  ].map(([type, node], atUnixMs) => ({ type, node, atUnixMs }))
  expect(['laptop', 'nas', 'box'].map(createLastSeenLookup({ query: () => events as never }))).toEqual([
    2,
    3,
    undefined,
  ])
})
