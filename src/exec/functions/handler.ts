/** The types for writing function handlers in a program that embeds the node. */
import type { ExecutionDeadline, ExecutionSpec } from '../execution.ts'

export interface FunctionContext {
  readonly taskId: string
  /**
   * Aborts when the call has to end: because it was cancelled, its time is over, or its lease ends. In the last case it
   * aborts early enough for the call to end before another node may start the task. If a handler in the node's own
   * process ignores it, the process is killed when the lease ends (ADR 0014).
   */
  readonly signal: AbortSignal
  /**
   * Identifies the lease that the call runs under, and rises with every grant. Send it along with writes to storage
   * that others may write to, and let the storage refuse a token smaller than the largest it has seen. `undefined` when
   * the submitter runs the call without a lease.
   */
  readonly fencingToken: number | undefined
  /** W3C Trace Context of the task, to be passed on by the handler to services that it calls. */
  readonly traceparent: string | undefined
  /** Adds a line to the output of the task. */
  readonly log: (line: string) => void
}

/**
 * Input and return value must be representable as JSON. The submitter supplies the input, and nothing checks that it
 * has the type `Input`, so validate it where that matters. A call is over when the handler settles, so everything that
 * it started must have ended by then.
 */
export type FunctionHandler<Input = never, Value = unknown> = (
  input: Input,
  context: FunctionContext,
) => Value | Promise<Value>

/** One call of a function. */
export interface FunctionSpec extends Pick<ExecutionSpec, 'executionId'> {
  readonly deadline: ExecutionDeadline
  readonly name: string
  readonly inputJson: string
  readonly taskId: string
  readonly fencingToken: number | undefined
  readonly traceparent: string | undefined
  /** Environment variables for the function host. Ignored when the function runs in the node's own process. */
  readonly env: Readonly<Record<string, string>>
  /** Whether the call has dedicated GPUs. If so, its host process is not reused, because only exiting frees a process's GPU resources. */
  readonly hasDevices: boolean
}
