import { setTimeout } from 'node:timers/promises'

/** How long to wait for an optional result. It is short, because the user is waiting and a healthy node answers within milliseconds. */
const TIMEOUT_MS = 1000

/** Awaits an optional result. Returns `undefined` on failure or timeout. */
export const awaitBestEffort = <Value>(answer: Promise<Value>): Promise<Value | undefined> =>
  Promise.race([answer.catch(() => undefined), setTimeout(TIMEOUT_MS, undefined, { ref: false })])
