/** Prints an event on one line: time, type, node, description, reason and details. */
import { EVENT_TYPES } from '../../base/index.ts'
import { formatLocalIso } from '../../base/values/index.ts'
import type { NodeEvent } from '../../node/control/index.ts'
import type { Colour, TextColourizer } from './paint.ts'
import { printable } from './text.ts'

/** Widths that fit most types and names. A longer one moves the rest of its line to the right. */
const TYPE_WIDTH = 24
const NODE_WIDTH = 8

/** Colours for the events that a person should notice. */
const COLOURS: Readonly<Record<string, Colour>> = {
  'node:failed': 'red',
  'member:suspect': 'yellow',
  'member:dead': 'red',
  'member:alive': 'green',
  'authority:leader_lost': 'yellow',
  'lease:expired': 'yellow',
  'lease:revoked': 'yellow',
  'lease:forced': 'red',
  'task:fallback': 'yellow',
  'task:failed': 'red',
  'task:completed': 'green',
}

export function renderEvent(event: NodeEvent, paint: TextColourizer): string {
  const { atUnixMs, type, node, reason, detail } = event
  const colour = COLOURS[type]
  const name = printable(type).padEnd(TYPE_WIDTH)
  // Join multi-line details (one line per node), so that the event fits on one line.
  const facts = Object.entries(detail).map(
    ([key, value]) => `${key}=${`${value}`.replace(/\s*\n\s*/g, '; ')}`,
  )
  const why = reason === undefined ? '' : ` (${reason})`
  return [
    paint('dim', formatLocalIso(atUnixMs)),
    colour === undefined ? name : paint(colour, name),
    printable(node ?? '-').padEnd(NODE_WIDTH),
    printable(`${describeEventType(type)}${why}`),
    ...(facts.length === 0 ? [] : [paint('dim', printable(facts.join(' ')))]),
  ].join('  ')
}

/** The description of an event type; empty for an unknown type from a newer version of populi. */
export function describeEventType(type: string): string {
  return Object.hasOwn(EVENT_TYPES, type) ? EVENT_TYPES[type as keyof typeof EVENT_TYPES] : ''
}
