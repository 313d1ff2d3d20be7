/**
 * A server is a task with `--restart always` (ADR 0122). It differs from other tasks in three ways:
 *
 *   - It does not end by itself. Its command starts again after a pause, and nothing queues behind it.
 *   - Its starts share one copy of its folder and one set of volumes.
 *   - With a key, that data outlives the task. The next server with the same key takes its place, and finds the data.
 *
 * Guests and nodes before version 0.5 give it no key. Its data then counts as its results, and its volumes end with it.
 */
import type { Resources } from './resources.ts'

export const isServer = (resources: Resources | undefined): boolean =>
  resources?.extra?.['restart'] === 'always'

export const SERVER_KEY_PATTERN = /^[0-9a-f]{32}$/

export function serverKeyOf(resources: Resources | undefined): string | undefined {
  const key = resources?.extra?.['server']
  return isServer(resources) && typeof key === 'string' && SERVER_KEY_PATTERN.test(key) ? key : undefined
}
