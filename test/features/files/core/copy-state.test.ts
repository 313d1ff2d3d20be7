import { expect, test } from 'vitest'
import {
  type CopyEvent,
  type CopyState,
  mayDeleteCopy,
  newCopyState,
  nextCopyState,
} from '../../../../src/features/files/core/index.ts'

/** Beside the state: the executions whose commands run, and whether the folder has files that exist nowhere else. */
interface Reached {
  readonly state: CopyState
  readonly running: readonly string[]
  readonly hasResults: boolean
}

const SERVER_KEYS: Record<string, string> = { '4-all-x': 'web', '5-all-x': 'web' }
const MEMBERS = ['1-7-x', '2-8-x']
const EVENTS = [...MEMBERS, '3-all-x', ...Object.keys(SERVER_KEYS)].flatMap((execution) =>
  (['take', 'filled', 'start', 'reenter', 'join', 'release', 'end', 'collected'] as const).map(
    (type) => ({ type, execution, atMs: 1, server: SERVER_KEYS[execution] }) as CopyEvent,
  ),
)

/** Every state that any order of events reaches. A holder of a copy in use may run its command at any time. */
function explore() {
  const first: Reached = { state: newCopyState('thesis'), running: [], hasResults: false }
  const all = new Map([[JSON.stringify(first), first]])
  const add = (next: Reached) =>
    all.set(JSON.stringify([Object.entries(next.state).sort(), next.running, next.hasResults]), next)
  for (const { state, running, hasResults } of all.values()) {
    for (const holder of state.phase === 'in_use' ? state.holders : [])
      add({ state, running: [...new Set([...running, holder])].sort(), hasResults: true })
    for (const event of EVENTS) {
      const { type, execution } = event
      if (type === 'release' && MEMBERS.includes(execution) && running.includes(execution)) continue
      if (type === 'join' && ![execution, ...state.holders].every((one) => MEMBERS.includes(one))) continue
      const next = nextCopyState(state, event)
      if (next)
        add({
          state: next,
          running: running.filter((one) => next.holders.includes(one)),
          hasResults: hasResults && type !== 'collected',
        })
    }
  }
  return [...all.values()]
}

const REACHED = explore()

test('the search reaches every phase', () => {
  expect(new Set(REACHED.map(({ state }) => state.phase)).size).toBe(5)
})

test('a copy with results is neither evicted nor filled, except by an update of its own server', () => {
  for (const { state } of REACHED.filter(({ hasResults }) => hasResults)) {
    const takers = EVENTS.filter((event) => event.type === 'take' && nextCopyState(state, event))
    expect(
      takers.map(({ execution }) => execution),
      JSON.stringify(state),
    ).toEqual(state.server ? Object.keys(SERVER_KEYS) : [])
    expect(mayDeleteCopy(state, 'eviction')).toBe(false)
    if (state.server || state.holders.length > 1)
      expect(mayDeleteCopy(state, { resultsOf: `${state.holders[0]}` })).toBe(false)
  }
})

test('every copy is free once each of its holders has ended and was collected', () => {
  for (const { state } of REACHED) {
    const events = state.holders.flatMap((execution): CopyEvent[] => [
      { type: 'end', execution, atMs: 1 },
      { type: 'collected', execution },
    ])
    expect(events.reduce((now, event) => nextCopyState(now, event) ?? now, state).phase).toBe('free')
  }
})
