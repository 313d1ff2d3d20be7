import { CodedError } from '../base/index.ts'

/** Waits for `work`. @throws CodedError `node.stopping` if the node stops first. */
export type UnlessStopped = (work: Promise<void>) => Promise<void>

/** A `Promise.race` with `nodeStopped` would keep every wait in memory until the node stops. */
export function createUnlessStopped(nodeStopped: Promise<void>): UnlessStopped {
  const waiting = new Set<(error: CodedError) => void>()
  let isStopped = false
  const rejectAll = (): void => {
    isStopped = true
    for (const reject of waiting) reject(new CodedError('node.stopping'))
    waiting.clear()
  }
  nodeStopped.then(rejectAll, rejectAll)
  return (work) =>
    new Promise((resolve, reject) => {
      waiting.add(reject)
      void work.then(resolve, reject).then(() => waiting.delete(reject))
      // Work that is already done still resolves.
      if (isStopped) queueMicrotask(rejectAll)
    })
}
