import { KiB } from '../units.ts'

/** The part of the limits about the page of `populi dashboard`, and the lists of `populi top`. */
export const PAGE_LIMITS = {
  /** Browsers that are signed in. Above the limit, the browser that was unused for longest is signed out. */
  pageKeysMax: 32,
  /** Links that were made and not opened yet. Above the limit, the oldest one ends. */
  pageCodesMax: 32,
  /** Time in which a link must be opened: enough to fetch a phone. */
  pageCodeMsMax: 120_000,
  /** Headers of a request. A browser also sends the cookies of every other program on the same host, whatever its port. More is refused with status 431. */
  pageHeaderBytesMax: 64 * KiB,
  /** The body of a request names one task or machine. More is refused with `limit.exceeded`. */
  pageRequestBytesMax: 4 * KiB,
  /** Six connections for each of 32 browsers, and a few spare ones. Above the limit, the connection that was idle for longest is closed. */
  pageConnectionsMax: 256,
  /** The end of a task's output that the page shows. `populi logs` has the rest. */
  pageOutputBytesMax: 64 * KiB,
  /** The newest events that the page shows of a machine. `populi events` has the rest. */
  pageEventsMax: 20,
  /** The newest tasks that `populi top` lists for a search: ten screens. Another search finds older ones. */
  topTasksMax: 200,
} as const
