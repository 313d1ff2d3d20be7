// biome-ignore-all lint/style/noRestrictedGlobals: this file needs timers, and is in base because two adapters that may not import each other use it.
/**
 * Connects to a peer that has several addresses ("Happy Eyeballs", RFC 8305). An address that drops packets fails only after seconds, so the next
 * address is tried at the same time.
 */

/** Time between the starts of two attempts. RFC 8305 §5 recommends 250 ms. With 300 ms, most good addresses answer before the next attempt starts. */
const STAGGER_MS = 300

/**
 * Starts an attempt for the first candidate, then another one every 300 ms, or at once when all running ones have failed. The first attempt that
 * succeeds wins, and the signals of the others are aborted. An attempt calls `answers` when the other side responds. No new attempt starts while an answered attempt
 * continues, so that a good address does not lose because one side is busy.
 * @throws AggregateError with the failures of all attempts, in the order of the candidates. After `signal` is aborted, no attempt starts.
 */
export function raceStaggered<Candidate, Result>(
  candidates: readonly Candidate[],
  attempt: (candidate: Candidate, signal: AbortSignal, answers: () => void) => Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>()
  const begun: AbortController[] = []
  const answering = new Set<AbortController>()
  const failures: unknown[] = []
  let failed = 0
  let hasWinner = false
  let timer: ReturnType<typeof setTimeout> | undefined

  const begin = (): void => {
    clearTimeout(timer)
    const at = begun.length
    const candidate = candidates[at]
    if (candidate === undefined || hasWinner || signal?.aborted === true) {
      if (failed === at) reject(new AggregateError(failures, 'no address could be reached'))
      return
    }
    const own = new AbortController()
    begun.push(own)
    const next = (): void => {
      if (begun.at(-1) === own && answering.size === 0) begin()
    }
    // `setImmediate` lets pending I/O run first: in a busy process, the timer can fire before an answer that has arrived is read.
    timer = setTimeout(() => setImmediate(next), STAGGER_MS)
    const ownSignal = signal === undefined ? own.signal : AbortSignal.any([signal, own.signal])
    attempt(candidate, ownSignal, () => answering.add(own)).then(
      (result) => {
        clearTimeout(timer)
        hasWinner = true
        resolve(result)
        // Abort only the losing attempts. The winner's socket may still be tied to its abort signal.
        for (const other of begun) if (other !== own) other.abort()
      },
      (failure: unknown) => {
        failures[at] = failure
        failed += 1
        const wasAwaited = answering.delete(own) && answering.size === 0
        if (failed === begun.length || wasAwaited) begin()
      },
    )
  }
  begin()
  return promise
}
