import { setTimeout } from 'node:timers/promises'

/** A person waits for the prompt, and a node that works answers within milliseconds. */
const TIMEOUT_MS = 1000

/** For an answer that a command can do without: `undefined` if it fails or is late. */
export const unlessSlow = <Value>(answer: Promise<Value>): Promise<Value | undefined> =>
  Promise.race([answer.catch(() => undefined), setTimeout(TIMEOUT_MS, undefined, { ref: false })])
