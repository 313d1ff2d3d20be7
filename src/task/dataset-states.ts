/** The states of a task's data sets, which the first worker to take each one fixes (ADR 0129). */

import { type CodedError, type FixedDataset, isSameDatasetState, LIMITS } from '../base/index.ts'
import type { Outcome } from './messages.ts'

/** Fixes a state, or adds a holder to it. @returns `fixed` itself if that is nothing new, or another state than the fixed one. */
export function addTakenDataset(fixed: FixedDataset[], taken: FixedDataset, worker: string): FixedDataset[] {
  const known = fixed.find(({ name }) => name === taken.name)
  if (known === undefined) return [...fixed, { ...taken, holders: [worker] }]
  const { holders = [] } = known
  // A whole state replaces one that is only its part before the dash.
  const state = taken.state.length > known.state.length ? taken.state : known.state
  if (!isSameDatasetState(known.state, taken.state) || (holders.includes(worker) && state === known.state))
    return fixed
  const next = { ...known, state, holders: [...new Set([...holders, worker])].slice(-LIMITS.rosterMax) }
  return fixed.map((one) => (one === known ? next : one))
}

/** A command that has read other data than that of its task fails, whatever its exit code was. */
export const failForChangedDataset = (
  { exitCode }: Outcome,
  { code, message, hint }: CodedError,
): Partial<Outcome> => ({
  error: `${message}; ${hint}`,
  errorCode: code,
  ...(exitCode === 0 && { exitCode: 1 }),
})
