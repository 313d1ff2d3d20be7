/** The node as a library: everything that an embedding program can do with it. `docs/guides/embedding.md` is the guide. */

import { setTimeout as pause } from 'node:timers/promises'
import {
  CodedError,
  type Demand,
  invalidInput,
  LIMITS,
  type Logger,
  type NodeId,
  type PeerId,
  ROLES,
  type Role,
  resourcesSchema,
  type ScopeId,
  taskId,
  taskRequirementsSchema,
  unixMs,
} from '../base/index.ts'
import {
  absoluteTimeKind,
  choiceKind,
  durationKind,
  findClosestWord,
  findMatchingName,
  parseValueOrThrow,
} from '../base/values/index.ts'
import {
  checkFunctionName,
  type FunctionHandler,
  type OutputReader,
  stringifyJsonOrThrow,
} from '../exec/index.ts'
import { ALL_CALLS, FEATURES } from '../features/index.ts'
import type { OverviewView } from '../features/overview/spec.ts'
import { unknownKeyError } from '../node/config/index.ts'
import {
  type Client,
  CORE_CALLS,
  type InviteView,
  type NodeView,
  type RunEvent,
  type StatusView,
} from '../node/control/index.ts'
import {
  buildTaskWork,
  checkRequestedNode,
  type EmbeddableNode,
  type NewTask,
  resolveFallbackPolicy,
  startNode,
} from '../node/index.ts'
import { allTaskOptions, optionName, TASK_NAME_KIND } from '../node/task-options/index.ts'
import type { FallbackPolicy, Work } from '../task/index.ts'
import { type CommandResult, type MeshTask, SubmittedMeshTask } from './mesh-task.ts'
import { convertSettingsToFlags, type NodeSettings } from './settings.ts'
import { createUnlessStopped, type UnlessStopped } from './unless-stopped.ts'

export interface NodeOptions {
  /**
   * A folder that `initNode`, `joinNode`, `populi init` or `populi join` has made. One process at a time can use it.
   */
  readonly dataDir: string
  /** Settings that are left out come from the environment, `populi.toml` or the default. */
  readonly settings?: NodeSettings
  /** Functions to register, as with `handle`. They are registered before any work starts, so that tasks from before a restart can find them. */
  readonly functions?: Readonly<Record<string, FunctionHandler | URL>>
  /** A custom logger. By default the node writes JSON lines to stderr; pass `silentLogger` to log nothing. */
  readonly logger?: Logger
}

/** Options of every task. */
interface TaskOptions {
  /** The task's display name, which other machines see too. Defaults to the name of the program or function. */
  readonly name?: string
  /** The name of the node that shall run the task. Without it the mesh chooses. */
  readonly on?: string
  /** The hardware that the task needs, and how it waits for placement. */
  readonly demand?: Demand
  /**
   * Applies when the chosen node cannot finish the task: `local` runs the task on this node, `none` lets it fail, and
   * `wait` waits for that node. By default the task acts as with `none` if it has `on` or calls a function that is not
   * registered here, and as with `local` otherwise. Unless `local` or `none` is given, it may be bound to its node, and
   * then needs no lease authority.
   */
  readonly fallback?: FallbackPolicy
  /** `true` (default): the task ends when this program exits. `false`: it keeps running under its lease, and can be looked up later by its id. */
  readonly attached?: boolean
  /** The task is ended after running for this long. */
  readonly timeoutMs?: number
  /** A wall-clock deadline: the task is not started after it, and is terminated if it is still running then. */
  readonly deadline?: Date
  /** The W3C Trace Context of the caller. Without one, a trace begins with the task. */
  readonly traceparent?: string
  /** Receives the output. The next chunk follows when the returned promise has settled, so a slow reader applies backpressure to the task. */
  readonly onOutput?: OutputReader
}

export interface FunctionCall extends TaskOptions {
  readonly function: string
  /** Any JSON-serializable value that fits into a task envelope. */
  readonly input: unknown
}

export interface CommandCall extends TaskOptions {
  /** Program and arguments. */
  readonly command: readonly [string, ...string[]]
  /** The working directory. Defaults to the home directory of the user that runs the worker. */
  readonly cwd?: string
  /** Extra environment variables for the command. */
  readonly env?: Readonly<Record<string, string>>
}

/** The role of an invited machine, and how long its membership lasts. */
export interface InvitedMembership {
  /** The default is `admin`. */
  readonly role?: Role
  /** How long the machine belongs to the mesh. By default, until it leaves or is expelled. */
  readonly forMs?: number
}

export interface EmbeddedNode {
  readonly nodeId: NodeId
  readonly peerId: PeerId
  readonly scopeId: ScopeId
  /**
   * Registers a function under a name, which the other nodes learn within seconds.
   *
   * A *URL* names a module whose default export is the handler. It runs in a process of its own, which is ended when a
   * call does not end in time. A *function* runs in this process. That costs only microseconds, but if the function
   * continues after its lease has ended, this process is ended. So pass only functions that obey their signal and never
   * block the event loop for long.
   *
   * @throws CodedError `input.invalid`: no name, or registered already; `limit.exceeded`
   */
  handle<Input = unknown, Value = unknown>(name: string, handler: FunctionHandler<Input, Value> | URL): void
  /**
   * Resolves when the task is on this node's disk. From then on it is certain to get exactly one result.
   * @throws CodedError `input.invalid`, `task.too_large`, `task.too_many`, `task.no_such_node`, `node.stopping`,
   * `node.witness`, `role.not_allowed`
   */
  submit<Value = unknown>(call: FunctionCall): Promise<MeshTask<Value>>
  submit(call: CommandCall): Promise<MeshTask<CommandResult>>
  /** Finds a task that was submitted at this node, even before a restart. @throws CodedError `task.unknown`, `input.invalid` */
  task(id: string): MeshTask<unknown>
  /**
   * The nodes that can run the function now, as far as this node knows: they are alive, reachable, and have registered
   * it.
   */
  providers(name: string): readonly NodeId[]
  /**
   * Waits until some node provides the function, and returns the providers. A newly started node knows no peers yet.
   * @throws CodedError `operation.timeout`
   */
  whenProvided(name: string, timeoutMs: number): Promise<readonly NodeId[]>
  status(): Promise<StatusView>
  nodes(): Promise<readonly NodeView[]>
  /** An overview of the whole mesh: machines, GPUs, tasks, queued work with its reasons, and problems. Each call queries the other machines. */
  overview(): Promise<OverviewView>
  /**
   * Makes an invite for another machine, whose program passes it to `joinNode`.
   * @throws CodedError `input.invalid`, `role.not_allowed`, `authority.no_leader`,
   * `enrol.no_root_key`
   */
  invite(ttlMs: number, membership?: InvitedMembership): Promise<InviteView>
  /** Resolves after `close`; rejects with the error that made the node stop by itself. */
  readonly closed: Promise<void>
  /** Ends the work on this node, returns its leases, and stops. Attached tasks of this node are cancelled. */
  close(): Promise<void>
}

/**
 * Starts a node in this process.
 * @throws CodedError `store.absent`, `store.in_use`, `store.corrupt`, `net.port_in_use`, `config.*`, …
 */
export async function createNode(options: NodeOptions): Promise<EmbeddedNode> {
  refuseMisspelt(options, ['dataDir', 'settings', 'functions', 'logger'], 'the options of createNode')
  const { dataDir, settings = {}, functions = {}, logger } = options
  const running = await startNode({
    dataDir,
    flags: convertSettingsToFlags(settings),
    features: FEATURES,
    program: { functions, logger },
  })
  return new RunningEmbeddedNode(running)
}

/** How often `whenProvided` polls. The interval is short, because node records spread within one heartbeat and the check is local and cheap. */
const PROVIDERS_POLL_MS = 50

class RunningEmbeddedNode implements EmbeddedNode {
  readonly nodeId: NodeId
  readonly peerId: PeerId
  readonly scopeId: ScopeId
  readonly closed: Promise<void>
  private readonly running: EmbeddableNode
  private readonly unlessStopped: UnlessStopped
  private readonly control: Client<typeof ALL_CALLS>

  constructor(running: EmbeddableNode) {
    this.running = running
    this.control = running.control.as('program', ALL_CALLS)
    const { nodeId, peerId, scopeId } = running.ready
    this.nodeId = nodeId
    this.peerId = peerId
    this.scopeId = scopeId
    this.closed = running.stopped
    this.unlessStopped = createUnlessStopped(running.stopped)
  }

  handle(name: string, handler: FunctionHandler | URL): void {
    this.running.functions.register(name, handler)
  }

  submit<Value>(call: FunctionCall): Promise<MeshTask<Value>>
  submit(call: CommandCall): Promise<MeshTask<CommandResult>>
  async submit(asked: FunctionCall | CommandCall): Promise<MeshTask<unknown>> {
    refuseMisspelt(asked, CALL_OPTIONS, 'the options of a task')
    warnOfUnused(asked)
    const call =
      asked.on === undefined
        ? asked
        : { ...asked, on: findMatchingName(asked.on, this.running.registry.names()) ?? asked.on }
    const { node } = this.running
    const { onOutput } = call
    const reader = async (event: RunEvent): Promise<void> => {
      if (event.type === 'output') await onOutput?.(event.stream, event.chunk)
    }
    const submission = node.submitter.submitWork(this.taskOf(call), onOutput && reader)
    await submission.accepted
    return new SubmittedMeshTask(submission, this.unlessStopped)
  }

  task(id: string): MeshTask<unknown> {
    const { node } = this.running
    return new SubmittedMeshTask(node.submitter.find(taskId(id)), this.unlessStopped)
  }

  providers(name: string): readonly NodeId[] {
    const { node, functions } = this.running
    return node.membership
      .members()
      .filter(({ self, peer, status, record }) =>
        self
          ? functions.has(name)
          : status === 'alive' && node.canReach(peer) && record?.functions?.includes(name),
      )
      .map((member) => member.nodeId)
  }

  async whenProvided(name: string, timeoutMs: number): Promise<readonly NodeId[]> {
    const endsAt = performance.now() + timeoutMs
    for (;;) {
      const providers = this.providers(name)
      if (providers.length > 0) return providers
      if (performance.now() >= endsAt)
        throw new CodedError('operation.timeout', {
          what: `finding a node with function ${name}`,
          ms: timeoutMs,
        })
      await pause(PROVIDERS_POLL_MS)
    }
  }

  status(): Promise<StatusView> {
    return this.control.status()
  }

  nodes(): Promise<readonly NodeView[]> {
    return this.control.nodes()
  }

  overview(): Promise<OverviewView> {
    return this.control.overview()
  }

  async invite(ttlMs: number, membership: InvitedMembership = {}): Promise<InviteView> {
    refuseMisspelt(membership, ['role', 'forMs'], 'the options of an invite')
    const refusal = this.running.node.rights.refusalHere(CORE_CALLS.invite.roles)
    if (refusal !== undefined) throw refusal
    const { role, forMs } = membership
    return this.control.invite({
      ttlMs,
      ...(role !== undefined && { role: parseValueOrThrow(choiceKind(ROLES), 'role', role) }),
      ...(forMs !== undefined && { forMs: parseValueOrThrow(MEMBERSHIP, 'forMs', forMs) }),
    })
  }

  close(): Promise<void> {
    return this.running.stop()
  }

  private taskOf(call: FunctionCall | CommandCall): NewTask {
    const { config, registry, functions, node } = this.running
    const refusal = node.rights.refusalHere(CORE_CALLS.run.roles)
    if (refusal !== undefined) throw refusal
    if (config.witness) throw new CodedError('node.witness')
    checkRequestedNode(call.on, registry.names())
    const demand = parseRequirements(call.demand)
    const mayRunHere = 'command' in call || functions.has(call.function)
    return {
      work: 'command' in call ? commandWork(call) : functionWork(call),
      name: call.name === undefined ? undefined : parseValueOrThrow(TASK_NAME_KIND, 'name', call.name),
      on: call.on,
      channel: 'program',
      demand,
      attached: call.attached ?? true,
      ...resolveFallbackPolicy({ ...call, demand }, this.nodeId),
      ...(!mayRunHere && { fallback: call.fallback ?? 'none' }),
      traceparent: call.traceparent,
      deadlineUnixMs:
        call.deadline === undefined
          ? undefined
          : unixMs(parseValueOrThrow(absoluteTimeKind(), 'deadline', call.deadline)),
    }
  }
}

const CALL_OPTIONS = Object.keys({
  attached: true,
  command: true,
  cwd: true,
  deadline: true,
  demand: true,
  env: true,
  fallback: true,
  function: true,
  input: true,
  name: true,
  on: true,
  onOutput: true,
  timeoutMs: true,
  traceparent: true,
} satisfies Record<keyof FunctionCall | keyof CommandCall, true>)

/** CLI task options that `submit` lacks or names differently, keyed by their camelCase names. */
const unusedOptions = new Map(
  allTaskOptions(FEATURES)
    .map((one) => [optionName(one).replace(/-(.)/g, (_, first) => first.toUpperCase()), one.field] as const)
    .filter(([name]) => !CALL_OPTIONS.includes(name)),
)

/** Warns once per CLI option name that `submit` ignores. It does not throw, because programs may keep their own fields in the call object. */
function warnOfUnused(call: object): void {
  for (const name of Object.keys(call)) {
    const field = unusedOptions.get(name)
    if (field === undefined) continue
    unusedOptions.delete(name)
    const advice = CALL_OPTIONS.includes(field.replace(/\..*/, ''))
      ? `write \`${field}\``
      : 'only the command line has it'
    process.emitWarning(`submit() of populi does not use \`${name}\`; ${advice}`)
  }
}

function parseRequirements(demand: Demand = {}): Demand {
  refuseMisspelt(demand, Object.keys(taskRequirementsSchema.shape), 'the demand of a task')
  refuseMisspelt(demand.resources ?? {}, Object.keys(resourcesSchema.in.shape), 'the resources of a task')
  const { data, error } = taskRequirementsSchema.safeParse(demand)
  if (data !== undefined) return data
  const { path = [], message: accepts = '' } = error.issues[0] ?? {}
  const got = path.reduce<unknown>((value, key) => Object(value)[key], demand)
  throw invalidInput(['demand', ...path].join('.'), String(got), accepts)
}

function functionWork({ function: name, input, timeoutMs }: FunctionCall): Work {
  checkFunctionName(name)
  const timeout =
    timeoutMs === undefined ? {} : { timeout_ms: parseValueOrThrow(TIMEOUT, 'timeoutMs', timeoutMs) }
  return {
    function: { name, input_json: stringifyJsonOrThrow(input, `input of function ${name}`), ...timeout },
  }
}

function commandWork({ command: argv, cwd, env = {}, timeoutMs }: CommandCall): Work {
  return buildTaskWork({
    argv,
    cwd,
    env,
    timeoutMs: timeoutMs === undefined ? undefined : parseValueOrThrow(TIMEOUT, 'timeoutMs', timeoutMs),
  })
}

const MEMBERSHIP = durationKind({ maxMs: LIMITS.credentialValidityMs, takesMs: true })
const TIMEOUT = durationKind({ maxMs: LIMITS.commandTimeoutMsMax, takesMs: true })

/**
 * Refuses a key that resembles a known option, because a typo in untyped code would be silently ignored. Other unknown keys are allowed,
 * since they may be the program's own fields.
 * @throws CodedError `config.unknown_key`
 */
function refuseMisspelt(given: object, known: readonly string[], where: string): void {
  for (const key of Object.keys(given)) {
    const meant = known.includes(key) ? undefined : findClosestWord(key, known)
    if (meant !== undefined && !Object.hasOwn(given, meant)) throw unknownKeyError(key, where, known)
  }
}
