import type { EventKindOf, EventType, NodeId } from '../../base/index.ts'

/** An event to be recorded. The event log adds the sequence number and timestamp. */
export type NewEvent = {
  [Type in EventType]: { readonly kind: EventKindOf<Type>; readonly type: Type }
}[EventType] & {
  readonly node?: NodeId | undefined
  readonly reason?: string | undefined
  /** Stores the event with the high-volume lease and task events, whatever its kind, so that it cannot displace rare events. */
  readonly isFrequent?: boolean
  /** Fields that are `undefined` are left out. */
  readonly detail?: Readonly<Record<string, string | number | boolean | undefined>>
}

export interface EventSink {
  /** Records an event. Never throws or blocks. */
  record(event: NewEvent): void
}
