/**
 * Checks the status of each answer. A status that a client takes for the loss of something is wrong while the client
 * still has it.
 */
import type { Told } from './history.ts'

export function checkStatuses(history: readonly Told[], ttlMs: number): readonly string[] {
  /** Until when a client certainly has something, by its own knowledge: `row 7 a`, `lease 12 b`. */
  const untilMs = new Map<string, number>()
  const acks = Map.groupBy(
    history.filter((one) => one.what === 'acknowledge'),
    ({ id }) => id,
  )
  // Anybody may acknowledge a message, also a client whose claim has expired meanwhile.
  const isAcknowledged = (one: Told): boolean =>
    one.what === 'renew claim' && (acks.get(one.id) ?? []).some(({ sinceMs }) => sinceMs <= one.untilMs)
  return history
    .toSorted((one, other) => one.untilMs - other.untilMs)
    .flatMap((one) => {
      const has = thingOf(one)
      const isOver = has !== undefined && one.untilMs >= (untilMs.get(has) ?? 0)
      const right = [200, ...othersOf(one, isOver), ...(isAcknowledged(one) ? [404] : [])].includes(
        one.status,
      )
      if (has !== undefined && one.status === 200) untilMs.set(has, expiryOf(one, ttlMs))
      return right ? [] : [`${one.client}: ${one.what} ${has ?? ''} was answered with ${one.status}`]
    })
}

function thingOf(one: Told): string | undefined {
  switch (one.what) {
    case 'claim':
      return one.row && `row ${one.row.id} ${one.node}`
    case 'renew claim':
      return `row ${one.id} ${one.node}`
    case 'grant':
      return one.lease && `lease ${one.lease.id} ${one.node}`
    case 'renew':
    case 'release':
      return `lease ${one.lease} ${one.node}`
    default:
      return undefined
  }
}

function expiryOf(one: Told, ttlMs: number): number {
  if (one.what === 'claim') return one.row?.expiresMs ?? 0
  if (one.what === 'grant') return one.lease?.expiresMs ?? 0
  return one.what === 'release' ? 0 : one.sinceMs + ttlMs
}

/** Acceptable statuses besides success. */
function othersOf(one: Told, isOver: boolean): readonly number[] {
  switch (one.what) {
    case 'renew claim':
      return isOver ? [404, 409] : []
    case 'renew':
      return isOver ? [404] : []
    case 'release':
      // An earlier attempt may have succeeded.
      return isOver || one.tries > 1 ? [404] : []
    case 'leave':
      return one.tries > 1 ? [404] : []
    // `check-leases.ts` checks whether another node could have had the lease.
    case 'grant':
      return [409]
    default:
      return []
  }
}
