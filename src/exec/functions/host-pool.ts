import { assert, type Clock, checkLimit, LIMITS, type Logger, toCodedError } from '../../base/index.ts'
import type { Execution, OutputReader } from '../execution.ts'
import type { FunctionSpec } from './handler.ts'
import { type FunctionHostLauncher, FunctionHostProcess, type FunctionModule } from './host-process.ts'
import { HostedFunctionCall } from './module-call.ts'

interface HostPoolInit {
  readonly runner: FunctionHostLauncher
  readonly clock: Clock
  readonly logger: Logger
}

interface Waiting {
  readonly module: FunctionModule
  readonly call: HostedFunctionCall
}

/**
 * A node's function hosts: one per concurrent call, at most `LIMITS.functionHostsMax`. Further calls queue in FIFO order. An idle host of
 * another function is stopped to free a slot.
 */
export class FunctionHostPool {
  private readonly init: HostPoolInit
  private readonly hosts = new Set<FunctionHostProcess>()
  private waiting: Waiting[] = []

  constructor(init: HostPoolInit) {
    this.init = init
  }

  /** @throws CodedError `limit.exceeded`: too many calls wait already. */
  run(module: FunctionModule, spec: FunctionSpec, reader: OutputReader): Execution {
    checkLimit(
      'the number of calls waiting for a function host',
      this.waiting.length + 1,
      LIMITS.executionsMax,
    )
    const call = new HostedFunctionCall(spec, reader, this.init.logger)
    this.waiting.push({ module, call })
    this.serve()
    return call
  }

  /** Assigns waiting calls to hosts, as far as there is capacity. */
  private serve(): void {
    this.waiting = this.waiting.filter(({ module, call }) => !call.isOver && !this.place(module, call))
  }

  private place(module: FunctionModule, call: HostedFunctionCall): boolean {
    const idle = [...this.hosts].filter((host) => host.isIdle)
    const own = call.spec.hasDevices ? undefined : idle.find((host) => host.module === module)
    if (own !== undefined) own.begin(call)
    else if (this.hosts.size < LIMITS.functionHostsMax) this.launch(module, call)
    else {
      idle[0]?.end('another function needs its place')
      return false
    }
    return true
  }

  private launch(module: FunctionModule, call: HostedFunctionCall): void {
    const { runner, clock, logger } = this.init
    try {
      const onFree = (host: FunctionHostProcess): void => {
        this.serve()
        if (host.isIdle) host.becomeIdle()
      }
      const onEnded = (host: FunctionHostProcess): void => {
        assert(this.hosts.delete(host), 'a host ends once')
        this.serve()
      }
      this.hosts.add(new FunctionHostProcess({ runner, module, clock, logger, onFree, onEnded }, call))
    } catch (thrown) {
      const error = toCodedError(thrown).toShape()
      void call.hostEnded({
        exitCode: undefined,
        signal: undefined,
        cause: 'spawn-failed',
        quiet: true,
        error,
      })
    }
  }
}
