/** The contract between a worker and its guardian for commands that outlive the node (promise P13, ADR 0102). */
import type { BootMs, ExecutionId } from '../base/index.ts'
import type { OutputProgress, OutputSpan, SurvivorEvent } from './protocol.ts'

export interface RestartSurvivalOptions {
  /** The state that a restarted node needs to take the command over. It contains secrets, so the guardian never writes it to disk. */
  readonly state: Uint8Array
  /** The task's timeout or deadline, which the guardian enforces while no node runs. */
  readonly endAt: BootMs | undefined
  /** How many already stored output bytes to replay too, so that a restarted node can mask a secret that spans the boundary. */
  readonly overlapBytes: number
}

/** A command that was started before the node restarted. It may have ended in the meantime. */
export type SurvivingCommandState = Omit<SurvivorEvent, 'kind' | 'pid' | 'startTicks'>

export interface SurvivingCommandControl {
  /** Returns the commands that survived the node's restart; later calls return none. The caller must resume (`isResumed`) or release each. */
  takeSurvivors(): readonly SurvivingCommandState[]
  /** Tells the guardian the layout of a task's output and how much of it is stored. Call before storing the output that the new spans describe. */
  reportOutput(executionId: ExecutionId, progress: OutputProgress): void
  /** Replaces `endAt`. Call it only if the offer record says that the command's guardian can do that. */
  setEndAt(executionId: ExecutionId, endAt: BootMs): void
  /** Lets the guardian forget a command, once its outcome is stored durably. If the command is still running, it is ended. */
  release(executionId: ExecutionId): void
  /** Stops following a command, so that the node can resume it after a restart. @returns false if the command would not survive the restart. */
  detach(executionId: ExecutionId): boolean
}

export const FIRST_OUTPUT_SPAN: OutputSpan = { offset: 0, stdout: 0, stderr: 0, source: 'stdout' }

/** Returns the span that contains `offset`, cut to begin there. */
export function findOutputSpanAt(spans: readonly OutputSpan[], offset: number): OutputSpan {
  const span = spans.findLast((one) => one.offset <= offset) ?? FIRST_OUTPUT_SPAN
  const { source } = span
  return { ...span, offset, ...(source !== 'node' && { [source]: span[source] + offset - span.offset }) }
}
