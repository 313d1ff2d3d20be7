import { randomUUID } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { type Clock, type ExecutionId, LIMITS, type Logger } from '../../base/index.ts'
import { NODE_FLAGS } from '../../os/index.ts'
import {
  type ExecutionDeadline,
  type ExecutionSpec,
  type ExecutionWithInput,
  NO_DEADLINE,
  type OutputReader,
  type OutputStream,
} from '../execution.ts'
import type { FunctionHostControl, HostedFunctionCall } from './module-call.ts'

/** The path of the function host's entry script: `.ts` in the repository, `.js` in the package. */
const PROGRAM = fileURLToPath(new URL(`./host-main${import.meta.url.slice(-3)}`, import.meta.url))

const HOST_PREFIX = 'function-'

/** Whether the execution id belongs to a function host process. Used for executions left behind by an earlier guardian. */
export function isFunctionHost(executionId: ExecutionId): boolean {
  return executionId.startsWith(HOST_PREFIX)
}

/** The part of `GuardianClient` that hosts need. */
export interface FunctionHostLauncher {
  runFed(spec: ExecutionSpec, reader: OutputReader): ExecutionWithInput
}

/** A function and the module that exports it. */
export interface FunctionModule {
  readonly name: string
  readonly url: URL
}

interface HostProcessInit {
  readonly runner: FunctionHostLauncher
  readonly module: FunctionModule
  readonly clock: Clock
  readonly logger: Logger
  /** Called when the host process has finished a call and can take another. */
  readonly onFree: (host: FunctionHostProcess) => void
  readonly onEnded: (host: FunctionHostProcess) => void
}

/**
 * A process that runs the calls of one function, one after another. It runs under the guardian like a command, so it is
 * ended at the deadline of its call, and with its node.
 *
 *   started ── call ⇄ idle ── told to end, or crashed ── ended
 */
export class FunctionHostProcess implements FunctionHostControl {
  readonly module: FunctionModule
  private readonly init: HostProcessInit
  private readonly execution: ExecutionWithInput
  private call: HostedFunctionCall | undefined
  private isEnding = false
  private idleTimer: NodeJS.Timeout | undefined

  /** Starts the process for its first call. @throws CodedError `node.stopping`, `limit.exceeded` */
  constructor(init: HostProcessInit, first: HostedFunctionCall) {
    this.init = init
    this.module = init.module
    const { name, url } = init.module
    this.execution = init.runner.runFed(
      {
        executionId: `${HOST_PREFIX}${randomUUID()}` as ExecutionId,
        argv: [process.execPath, ...NODE_FLAGS, PROGRAM, url.href, name],
        cwd: undefined,
        env: first.spec.env,
        deadline: first.deadline,
      },
      (stream, chunk) => this.read(stream, chunk),
    )
    void this.execution.ended.then(async (end) => {
      this.isEnding = true
      clearTimeout(this.idleTimer)
      const { call } = this
      this.call = undefined
      init.onEnded(this)
      await call?.hostEnded(end)
    })
    this.begin(first)
  }

  get isIdle(): boolean {
    return this.call === undefined && !this.isEnding
  }

  begin(call: HostedFunctionCall): void {
    clearTimeout(this.idleTimer)
    this.call = call
    call.assignTo(this)
    void this.execution.started.then(
      ({ pid }) => {
        if (this.call !== call || this.isEnding) return
        this.execution.feed(call.frame, call.deadline)
        call.hostReceived(pid)
      },
      () => undefined, // `ended` reports the reason
    )
  }

  extend(deadline: ExecutionDeadline): void {
    this.execution.extend(deadline)
  }

  end(reason: string): void {
    this.isEnding = true
    this.execution.end(reason)
  }

  /** Keeps the idle host for a while, then ends it. */
  becomeIdle(): void {
    this.execution.extend(NO_DEADLINE)
    this.idleTimer = setTimeout(() => this.end('it was idle'), LIMITS.functionHostIdleMs)
    this.idleTimer.unref()
  }

  private async read(stream: OutputStream, chunk: Uint8Array): Promise<void> {
    const { call } = this
    // Output between two calls belongs to neither of them, and is discarded.
    if (call === undefined) return
    const result = await call.take(stream, chunk)
    if (result === undefined || this.call !== call) return
    // If the host cannot be reused, the call finishes only after the host and all its leftover processes have exited.
    if (!call.leavesHostClean(result, this.init.clock.now()))
      return this.end('its call left it unfit for another')
    this.call = undefined
    call.finish(result, true)
    this.init.onFree(this)
  }
}
