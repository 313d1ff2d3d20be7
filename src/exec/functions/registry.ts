import { type Clock, checkLimit, invalidInput, LIMITS, type Logger, present } from '../../base/index.ts'
import type { Execution, OutputReader } from '../execution.ts'
import type { NodeKillDeadline } from '../node-guard.ts'
import type { FunctionHandler, FunctionSpec } from './handler.ts'
import { FunctionHostPool } from './host-pool.ts'
import type { FunctionHostLauncher, FunctionModule } from './host-process.ts'
import { InProcessFunctionCall } from './inline-call.ts'

interface FunctionRegistryInit {
  readonly guardian: FunctionHostLauncher & { readonly nodeGuard: Pick<NodeKillDeadline, 'hold' | 'release'> }
  readonly clock: Clock
  readonly logger: Logger
}

type Registered = { readonly handler: FunctionHandler } | { readonly module: FunctionModule }

const NAME_FIELD = 'function name'
const NAME = new RegExp(`^[A-Za-z0-9][A-Za-z0-9._-]{0,${LIMITS.functionNameCharsMax - 1}}$`)

/** The functions that a program registered at its node. */
export class FunctionRegistry {
  private readonly init: FunctionRegistryInit
  private readonly pool: FunctionHostPool
  private readonly functions = new Map<string, Registered>()

  constructor(init: FunctionRegistryInit) {
    this.init = init
    this.pool = new FunctionHostPool({ ...init, runner: init.guardian })
  }

  /** @throws CodedError `input.invalid`, `limit.exceeded` */
  register(name: string, handler: FunctionHandler | URL): void {
    checkFunctionName(name)
    if (this.functions.has(name)) throw invalidInput(NAME_FIELD, name, 'a name that is not registered yet')
    checkLimit('the number of functions that this node offers', this.functions.size + 1, LIMITS.functionsMax)
    this.functions.set(name, handler instanceof URL ? { module: { name, url: handler } } : { handler })
  }

  get names(): readonly string[] {
    return [...this.functions.keys()]
  }

  has(name: string): boolean {
    return this.functions.has(name)
  }

  /**
   * Calls a registered function. An error in the handler becomes an execution that ends with that error.
   *
   * @throws CodedError `limit.exceeded`
   */
  run(spec: FunctionSpec, reader: OutputReader): Execution {
    const registered = present(this.functions.get(spec.name), 'a registered function')
    if ('module' in registered) return this.pool.run(registered.module, spec, reader)
    const { clock, logger, guardian } = this.init
    return new InProcessFunctionCall(spec, reader, {
      handler: registered.handler,
      guard: guardian.nodeGuard,
      clock,
      logger,
    })
  }
}

/** @throws CodedError `input.invalid` */
export function checkFunctionName(name: string): void {
  if (!NAME.test(name))
    throw invalidInput(
      NAME_FIELD,
      name.slice(0, 2 * LIMITS.functionNameCharsMax),
      `1 to ${LIMITS.functionNameCharsMax} letters, digits, dots, hyphens and underscores`,
    )
}
