/** Membership forgets at a restart when it last saw each machine. The events of earlier runs still tell. */
import { LIMITS } from '../../base/index.ts'
import type { NodeEvent } from '../control/views/event-view.ts'
import type { EventLog } from './event-log.ts'

const THERE = ['member:alive', 'member:renewed']
const GONE = ['member:suspect', 'member:dead', 'member:left']

/** Reads the log when it is first asked. */
export function seenBefore(events: Pick<EventLog, 'query'>): (node: string) => number | undefined {
  let times: ReadonlyMap<string, number> | undefined
  return (node) => {
    times ??= lastSeenIn(
      events.query({ kinds: [], node: undefined, sinceUnixMs: undefined, limit: LIMITS.eventsKept }),
    )
    return times.get(node)
  }
}

function lastSeenIn(
  events: readonly Pick<NodeEvent, 'type' | 'node' | 'atUnixMs'>[],
): ReadonlyMap<string, number> {
  const times = new Map<string, number>()
  const there = new Set<string>()
  for (const { type, node = '', atUnixMs } of events) {
    if (type === 'node:started') there.clear()
    if (THERE.includes(type)) there.add(node)
    for (const name of there) times.set(name, atUnixMs)
    if (GONE.includes(type)) there.delete(node)
  }
  return times
}
