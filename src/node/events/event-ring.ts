/** An in-memory ring buffer of the most recent events. Positions count from the first event ever pushed, and do not wrap around. */

import { LIMITS, present } from '../../base/index.ts'
import type { NodeEvent } from '../control/views/event-view.ts'

export class EventRing {
  /** Position of the next event. */
  end = 0
  private readonly slots: NodeEvent[] = []

  /** The position of the oldest event that is still kept; `end` when there is none. */
  get first(): number {
    return Math.max(0, this.end - LIMITS.eventsKept)
  }

  get newest(): NodeEvent | undefined {
    return this.end === 0 ? undefined : this.at(this.end - 1)
  }

  push(event: NodeEvent): void {
    this.slots[this.end % LIMITS.eventsKept] = event
    this.end += 1
  }

  /** The event at `position`. @param position must be at least `first` and less than `end`. */
  at(position: number): NodeEvent {
    return present(this.slots[position % LIMITS.eventsKept], 'an event of the ring')
  }

  /** The events from `position` on, in order, at most `max`. */
  from(position: number, max: number): NodeEvent[] {
    const count = Math.min(max, this.end - position)
    return Array.from({ length: count }, (_, place) => this.at(position + place))
  }
}

/** Reads several event ring buffers as one stream, ordered by `sequence`. A new cursor sees only events pushed after its creation. */
export class EventCursor {
  private readonly places: { readonly ring: EventRing; position: number }[]

  constructor(rings: readonly EventRing[]) {
    this.places = rings.map((ring) => ({ ring, position: ring.end }))
  }

  /** The number of events that were overwritten before this reader reached them, since the last call. */
  missed(): number {
    let count = 0
    for (const place of this.places) {
      const lost = Math.max(0, place.ring.first - place.position)
      place.position += lost
      count += lost
    }
    return count
  }

  /** Returns the next event. Call `missed()` immediately before, with no `await` in between, to skip any overwritten positions. */
  next(): NodeEvent | undefined {
    let taken: { place: { position: number }; event: NodeEvent } | undefined
    for (const place of this.places) {
      if (place.position >= place.ring.end) continue
      const event = place.ring.at(place.position)
      if (taken === undefined || event.sequence < taken.event.sequence) taken = { place, event }
    }
    if (taken !== undefined) taken.place.position += 1
    return taken?.event
  }
}
