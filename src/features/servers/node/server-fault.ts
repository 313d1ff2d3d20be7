import { LIMITS } from '../../../base/index.ts'
import { hasEndlessAttempts, isFinal, type TaskRecord } from '../../../task/index.ts'

/**
 * Says why a server is down, without quoting its command.
 * @param mayBeAway this machine travels, so a worker that is out of its reach may well be running.
 */
export function findServerFault(record: TaskRecord, now: number, mayBeAway: boolean): string | undefined {
  const { state, attempt, restartPause, history, runs, isHeld, cancelRequested } = record
  if (!hasEndlessAttempts(record) || isFinal(state) || isHeld || cancelRequested) return undefined
  const outcome = restartPause?.after
  const lastRun = history.findLastIndex((change) => change.state === 'running')
  const since = state === 'running' ? runs.findLast((run) => run.state === 'start') : history[lastRun + 1]
  const sinceMs = now - (since?.atUnixMs ?? now)
  const provenMs = Math.min(
    Math.max(LIMITS.serverProvenMsMin, 2 * (outcome?.ranMs ?? 0)),
    LIMITS.restartPauseMsMax,
  )
  // The pause doubles with each early end.
  const loops = (restartPause?.ms ?? 0) >= LIMITS.restartPauseMsMin * 2 ** (LIMITS.serverLoopEnds - 1)
  if (loops && outcome !== undefined && (state !== 'running' || sinceMs < provenMs)) {
    const { cause, signal, exitCode, outOfMemory } = outcome
    if (cause !== 'exited') return 'keeps failing to run'
    return `keeps ending ${outOfMemory ? 'for lack of memory' : `with ${signal ?? `exit code ${exitCode}`}`}`
  }
  if (mayBeAway) return undefined
  if (now - (attempt?.awaySinceUnixMs ?? now) > LIMITS.serverDownMsMin) return 'is out of reach'
  return state !== 'running' && sinceMs > LIMITS.serverDownMsMin ? 'waits to start again' : undefined
}
