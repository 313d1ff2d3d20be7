/** The contract between a worker and its guardian for commands that outlive the node (promise P13, ADR 0102). */
import type { BootMs, ExecutionId } from '../base/index.ts'
import type { OutputProgress, OutputSpan, SurvivorEvent } from './protocol.ts'

export interface SurvivalTerms {
  /** The state with which the next node takes the command over. It has secrets, so the guardian keeps it in memory only. */
  readonly state: Uint8Array
  /** The task's timeout or deadline, which the guardian enforces while no node runs. */
  readonly endAt: BootMs | undefined
  /** Output that is replayed although it is stored, so that the next node recognises a secret that begins in it. */
  readonly overlapBytes: number
}

/** A command of an earlier node. It may have ended meanwhile. */
export type Survivor = Omit<SurvivorEvent, 'kind' | 'pid' | 'startTicks'>

export interface Survivors {
  /** Returns the commands found at the start, once. The caller runs each with `isResumed`, or releases it. */
  takeSurvivors(): readonly Survivor[]
  /** Call this before the output that it describes is stored. */
  reportOutput(executionId: ExecutionId, progress: OutputProgress): void
  /** The outcome is durable, so the guardian may forget the command. A command that still runs is ended. */
  release(executionId: ExecutionId): void
  /** Leaves a command to the next node: its output and its end no longer arrive. @returns false if it would not survive. */
  detach(executionId: ExecutionId): boolean
}

export const FIRST_OUTPUT_SPAN: OutputSpan = { offset: 0, stdout: 0, stderr: 0, source: 'stdout' }

/** Returns the span that contains `offset`, cut to begin there. */
export function findSpanAt(spans: readonly OutputSpan[], offset: number): OutputSpan {
  const span = spans.findLast((one) => one.offset <= offset) ?? FIRST_OUTPUT_SPAN
  const { source } = span
  return { ...span, offset, ...(source !== 'node' && { [source]: span[source] + offset - span.offset }) }
}
