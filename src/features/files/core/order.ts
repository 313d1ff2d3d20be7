/**
 * The stored form of a submission's place among those of its folder. It is one number: the Unix time in ms, made unique, with a
 * fraction for a retry at a keeper. Other code only compares two orders.
 */

/** A double that holds a time in milliseconds can still represent this fraction, so 1,024 retries fit between two submissions. */
const RETRY_STEP = 2 ** -11

export const nextOrder = (nowUnixMs: number, last = 0): number => Math.max(nowUnixMs, last + 1)

/** The order of a retry at a keeper: after the last upload and its earlier retries, and before the next upload. `undefined` if none is left. */
export function retryOrder(upload: number, taken: readonly number[]): number | undefined {
  const next = taken.reduce(
    (most, order) => (order < upload + 1 ? Math.max(most, order + RETRY_STEP) : most),
    upload + 0.5,
  )
  return next < upload + 1 ? next : undefined
}

/** When the folder was scanned for a submission, or 0 if that is not known. */
export const submittedAtMs = (order: number): number => Math.floor(order)
