import type { EventKindOf, EventType, NodeId } from '../../base/index.ts'

/** An event without the fields that the log adds. `node`, `reason` and `detail` may be left out. */
export type NewEvent = {
  [Type in EventType]: { readonly kind: EventKindOf<Type>; readonly type: Type }
}[EventType] & {
  readonly node?: NodeId | undefined
  readonly reason?: string | undefined
  /** The event is kept with those of leases and tasks, whatever its kind. */
  readonly isFrequent?: boolean
  /** Fields that are `undefined` are left out. */
  readonly detail?: Readonly<Record<string, string | number | boolean | undefined>>
}

export interface EventSink {
  /** Does not throw and does not wait. */
  record(event: NewEvent): void
}
