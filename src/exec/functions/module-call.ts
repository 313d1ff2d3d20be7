/** One call of a function in a host, which the worker treats like the execution of a command. */
import { randomBytes } from 'node:crypto'
import { type BootMs, CodedError, decode, type ExecutionId, type Logger, present } from '../../base/index.ts'
import type { Execution, ExecutionDeadline, ExecutionEnd, OutputReader, OutputStream } from '../execution.ts'
import { encodePipeFrame } from '../frames.ts'
import type { FunctionSpec } from './handler.ts'
import { type CallResult, callResultSchema, OUTPUT_DELIMITER_BYTES } from './host-protocol.ts'
import { CallOutputSplitter } from './marked-output.ts'

/** The methods through which a function call controls its host process. */
export interface FunctionHostControl {
  extend(deadline: ExecutionDeadline): void
  /** Ends the host, and the call with it. */
  end(reason: string): void
}

/** A host is reused only if at least this much time remains until its deadline. With less, the guardian may already be stopping the host. */
const REUSE_MARGIN_MS = 100

export class HostedFunctionCall implements Execution {
  readonly executionId: ExecutionId
  readonly started: Promise<{ readonly pid: number }>
  readonly ended: Promise<ExecutionEnd>
  readonly spec: FunctionSpec
  deadline: ExecutionDeadline
  private readonly reader: OutputReader
  private readonly logger: Logger
  /** The random delimiter that ends this call's output. It starts with 0xff, invalid in UTF-8, so text is never held back as a partial match. */
  private readonly mark = randomBytes(OUTPUT_DELIMITER_BYTES).fill(0xff, 0, 1)
  private readonly outputs = {
    stdout: new CallOutputSplitter(this.mark),
    stderr: new CallOutputSplitter(this.mark),
  }
  private readonly start = Promise.withResolvers<{ readonly pid: number }>()
  private readonly settled = Promise.withResolvers<ExecutionEnd>()
  private host: FunctionHostControl | undefined
  private wasToldToEnd = false
  /** Whether the call has ended, so that it needs no host. */
  isOver = false

  constructor(spec: FunctionSpec, reader: OutputReader, logger: Logger) {
    this.spec = spec
    this.executionId = spec.executionId
    this.deadline = spec.deadline
    this.reader = reader
    this.logger = logger
    this.started = this.start.promise
    this.started.catch(() => undefined)
    this.ended = this.settled.promise
  }

  extend(deadline: ExecutionDeadline): void {
    this.deadline = deadline
    this.host?.extend(deadline)
  }

  end(reason: string): void {
    this.wasToldToEnd = true
    if (this.host !== undefined) this.host.end(reason)
    else this.settle({ exitCode: undefined, signal: undefined, cause: 'killed-on-order', quiet: true })
  }

  /** Assigns the call to a host process. From then on, `extend` and `end` are forwarded to that host. */
  assignTo(host: FunctionHostControl): void {
    this.host = host
  }

  hostReceived(pid: number): void {
    this.start.resolve({ pid })
  }

  get frame(): Uint8Array {
    const { inputJson, taskId, fencingToken, traceparent } = this.spec
    const mark = this.mark.toString('hex')
    return encodePipeFrame({ mark, inputJson, taskId, fencingToken, traceparent })
  }

  /** Takes output of the host. @returns the result, once both streams have reached the mark. */
  async take(stream: OutputStream, chunk: Uint8Array): Promise<CallResult | undefined> {
    const printed = this.outputs[stream].push(chunk)
    if (printed.length > 0) await this.reader(stream, printed)
    return this.result
  }

  /** Whether the host can be reused. A host with GPUs cannot, because a process holds its GPU resources until it exits. */
  leavesHostClean(result: CallResult, now: BootMs): boolean {
    if (this.spec.hasDevices) return false
    return !this.wasToldToEnd && !result.isSpent && now + REUSE_MARGIN_MS < this.deadline.termAt
  }

  /** Ends the call with the handler's return value or error. */
  finish({ valueJson, error, stack }: CallResult, quiet: boolean): void {
    if (error === undefined)
      return this.settle({
        exitCode: 0,
        signal: undefined,
        cause: 'exited',
        quiet,
        valueJson: present(valueJson, 'a value'),
      })
    this.logger.warn(
      { task: this.spec.taskId, function: this.spec.name, error: error.message, stack },
      'a function failed',
    )
    const cause = error.code === 'function.not_loaded' ? 'spawn-failed' : 'exited'
    this.settle({ exitCode: 1, signal: undefined, cause, quiet, error })
  }

  /** Called when the host has exited. `end.quiet` says whether all its processes are gone. */
  async hostEnded(end: ExecutionEnd): Promise<void> {
    const { result } = this
    if (result !== undefined && !this.wasToldToEnd) return this.finish(result, end.quiet)
    // Flush held-back output only if the host exited by itself. If it was stopped, a slow reader must not delay the end.
    if (end.cause === 'exited')
      for (const stream of ['stdout', 'stderr'] as const)
        await this.reader(stream, this.outputs[stream].rest()).catch(() => undefined)
    this.settle(end.cause === 'exited' ? this.withoutResult(end) : end)
  }

  private get result(): CallResult | undefined {
    const { stdout, stderr } = this.outputs
    if (stdout.result === undefined || !stderr.isOver) return undefined
    return decode(callResultSchema, stdout.result, 'result of a function')
  }

  private withoutResult({ exitCode, signal, quiet }: ExecutionEnd): ExecutionEnd {
    const how = signal === undefined ? `exit code ${exitCode ?? 'unknown'}` : `killed by ${signal}`
    const error = new CodedError('function.host_lost', { function: this.spec.name, how }).toShape()
    return {
      exitCode: signal === undefined ? exitCode || 1 : undefined,
      signal,
      cause: 'exited',
      quiet,
      error,
    }
  }

  private settle(end: ExecutionEnd): void {
    this.isOver = true
    this.start.reject(new CodedError('operation.cancelled', { what: `function ${this.spec.name}` }))
    this.settled.resolve(end)
  }
}
