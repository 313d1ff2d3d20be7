/**
 * The log of events: what happened to this node and what it saw of the others, for its owner.
 *
 * Events go into rings in memory, which answer questions and feed followers, and from there to disk. Three lanes keep
 * rare events from being displaced by frequent ones: a busy hour of leases and tasks takes no space from the hour in
 * which a member died. Readers and the disk each have a position in the rings, so nothing is queued for them. A reader
 * that falls behind by a whole ring misses the oldest events and is told how many.
 *
 * `record` neither waits nor throws. It costs some microseconds and no sync. A follower has the event before the next
 * turn of the event loop. The disk gets it at once, or together with the other events of `WRITE_PAUSE_MS` when there
 * are many, because a write for each event took a fifth of a busy submitter's time. The log tells what this process saw
 * and when it saw it; it proves nothing to another node.
 *
 * Rejected: a queue per follower (a bounded one drops events as well, and a hundred of them hold a hundred copies); one
 * ring for all kinds.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { type Clock, LIMITS, type Logger, toCodedError } from '../../base/index.ts'
import { RotatingLineLog } from '../../store/index.ts'
import {
  type EventQuery,
  type EventStreamItem,
  eventSchema,
  type NodeEvent,
} from '../control/views/event-view.ts'
import { fromJson } from '../transport/json.ts'
import { EventCursor, EventRing } from './event-ring.ts'
import type { EventSink, NewEvent } from './node-events.ts'

/** The minimum interval between two writes to one event file. A node that is killed under load may lose the events of this interval. */
const WRITE_PAUSE_MS = 20

/** The file that stores one category of events. Implemented by `RotatingLineLog`, or by a fake in tests. */
export interface EventLogFile {
  /** The lines that the file held when it was opened, oldest first. */
  readonly found: readonly string[]
  append(lines: readonly string[]): Promise<void>
  close(): Promise<void>
}

interface EventLogInit {
  readonly clock: Pick<Clock, 'wall'>
  readonly logger: Logger
  /** The file for events about the mesh, such as membership and leader changes. */
  readonly mesh: EventLogFile
  /** The file for high-volume events, mainly those about leases and tasks. */
  readonly work: EventLogFile
  /** The file for the audit log. If omitted, audit events go into the `mesh` file. */
  readonly control?: EventLogFile
  /** Sleeps between two writes to the same file. Resolves early when `signal` aborts. */
  readonly pause: (signal: AbortSignal) => Promise<void>
}

interface Lane {
  readonly ring: EventRing
  readonly file: EventLogFile
  /** The ring position up to which events have been written to disk. */
  written: number
  writing: Promise<void> | undefined
  isFailing: boolean
}

export class EventLog implements EventSink {
  private readonly init: EventLogInit
  private readonly mesh: Lane
  private readonly work: Lane
  private readonly control: Lane
  private readonly listeners: ((event: NodeEvent) => void)[] = []
  private readonly lanes: readonly Lane[]
  private readonly waiting = new Set<() => void>()
  private sequence: number
  private readonly closing = new AbortController()

  constructor(init: EventLogInit) {
    this.init = init
    this.mesh = this.laneOf(init.mesh)
    this.work = this.laneOf(init.work)
    this.control = init.control === undefined ? this.mesh : this.laneOf(init.control)
    this.lanes = [...new Set([this.mesh, this.work, this.control])]
    this.sequence = Math.max(...this.lanes.map(({ ring }) => ring.newest?.sequence ?? 0))
  }

  /** Opens the log files in `folder`. Never fails: if the disk is unusable, the log holds only the events since the node started. */
  static async open(
    folder: string,
    { clock, logger }: Pick<EventLogInit, 'clock' | 'logger'>,
  ): Promise<EventLog> {
    const ring = (name: string): Promise<RotatingLineLog> =>
      RotatingLineLog.open({
        folder,
        name,
        linesMax: LIMITS.eventsKept,
        isSynced: name === 'control',
        onDamage: (what) => logger.warn({ what }, 'some old events cannot be read'),
      })
    const pause = (signal: AbortSignal): Promise<void> =>
      sleep(WRITE_PAUSE_MS, undefined, { signal, ref: false }).catch(() => undefined)
    const files = { mesh: await ring('mesh'), work: await ring('work'), control: await ring('control') }
    return new EventLog({ clock, logger, pause, ...files })
  }

  record({ kind, type, node, reason, detail = {}, isFrequent = false }: NewEvent): void {
    this.sequence += 1
    const isWork = isFrequent || kind === 'lease' || kind === 'task'
    const lane = isWork ? this.work : kind === 'control' ? this.control : this.mesh
    const event = {
      sequence: this.sequence,
      atUnixMs: this.init.clock.wall(),
      kind,
      type,
      node,
      reason,
      detail: plain(detail),
    }
    lane.ring.push(event)
    for (const wake of this.waiting) wake()
    if (!this.closing.signal.aborted) lane.writing ??= this.write(lane)
    for (const listener of this.listeners) listener(event)
  }

  /** Registers a listener. `record` calls it synchronously, so it must be quick and must not throw. */
  listen(listener: (event: NodeEvent) => void): void {
    this.listeners.push(listener)
  }

  /** The newest events that match the query, oldest first. */
  query(query: EventQuery): readonly NodeEvent[] {
    const found = this.lanes
      .flatMap(({ ring }) => newest(ring, query))
      .sort((a, b) => a.sequence - b.sequence)
    return found.slice(Math.max(0, found.length - query.limit))
  }

  /**
   * Streams the matching past events, then new ones, until `signal` aborts and the backlog is sent. Each call to `report` is awaited; a
   * reader that is too slow gets a `missed` notice for overwritten events.
   */
  async follow(
    query: EventQuery,
    report: (notice: EventStreamItem) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const cursor = new EventCursor(this.lanes.map(({ ring }) => ring))
    for (const event of this.query(query)) await report({ type: 'event', event })
    for (;;) {
      const missed = cursor.missed()
      if (missed > 0) {
        await report({ type: 'missed', count: missed })
        continue
      }
      const event = cursor.next()
      if (event !== undefined) {
        if (fits(event, query)) await report({ type: 'event', event })
      } else if (signal.aborted) return
      else await this.nextChange(signal)
    }
  }

  /** Resolves when all events so far have been written to the files. Later events stay in memory. */
  async close(): Promise<void> {
    this.closing.abort()
    for (const lane of this.lanes) {
      await lane.writing
      await lane.file.close()
    }
  }

  private laneOf(file: EventLogFile): Lane {
    const ring = new EventRing()
    let unreadable = 0
    for (const line of file.found)
      try {
        ring.push(fromJson(eventSchema, line, 'event'))
      } catch {
        unreadable += 1
      }
    if (unreadable > 0)
      this.init.logger.warn({ unreadable }, 'some old events were written by another version of populi')
    return { ring, file, written: ring.end, writing: undefined, isFailing: false }
  }

  /** Resolves when an event was recorded or `signal` aborts. */
  private nextChange(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.waiting.delete(wake)
        signal.removeEventListener('abort', wake)
        resolve()
      }
      this.waiting.add(wake)
      signal.addEventListener('abort', wake, { once: true })
    })
  }

  /** Appends the ring buffer's unwritten events to its file, in batches, until none are left. */
  private async write(lane: Lane): Promise<void> {
    const { ring, file } = lane
    while (lane.written < ring.end) {
      const from = Math.max(lane.written, ring.first)
      if (from > lane.written)
        this.init.logger.warn({ count: from - lane.written }, 'the disk is too slow for all events')
      const events = ring.from(from, LIMITS.eventBatchMax)
      lane.written = from + events.length
      try {
        await file.append(events.map(lineOf))
        lane.isFailing = false
      } catch (thrown) {
        if (!lane.isFailing)
          this.init.logger.warn({ err: toCodedError(thrown) }, 'events are not kept on disk')
        lane.isFailing = true
      }
      await this.init.pause(this.closing.signal)
    }
    lane.writing = undefined
  }
}

/** Up to `query.limit` matching events from one ring buffer, newest first. */
function newest(ring: EventRing, query: EventQuery): NodeEvent[] {
  const found: NodeEvent[] = []
  for (let position = ring.end - 1; position >= ring.first && found.length < query.limit; position -= 1) {
    const event = ring.at(position)
    if (fits(event, query)) found.push(event)
  }
  return found
}

function fits(event: NodeEvent, { kinds, node, sinceUnixMs }: EventQuery): boolean {
  return (
    (kinds.length === 0 || kinds.includes(event.kind)) &&
    (node === undefined || event.node === node) &&
    (sinceUnixMs === undefined || event.atUnixMs >= sinceUnixMs)
  )
}

/** Serializes an event. Faster than `toJson`, which checks every field for `undefined`, because only `node` and `reason` can be undefined. */
const lineOf = ({ node, reason, ...event }: NodeEvent): string =>
  JSON.stringify({ ...event, node: node ?? null, reason: reason ?? null })

function plain(detail: NonNullable<NewEvent['detail']>): NodeEvent['detail'] {
  const kept: Record<string, string | number | boolean> = {}
  for (const [name, value] of Object.entries(detail))
    if (value !== undefined)
      kept[name] = typeof value === 'string' ? value.slice(0, LIMITS.eventTextCharsMax) : value
  return kept
}

const THERE = ['member:alive', 'member:renewed']
const GONE = ['member:suspect', 'member:dead', 'member:left']

/** Returns a lookup for when a machine was last seen. It reads the event log on first use, because membership forgets this on restart. */
export function createLastSeenLookup(events: Pick<EventLog, 'query'>): (node: string) => number | undefined {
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
