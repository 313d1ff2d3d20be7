import {
  assert,
  type BootMs,
  type Clock,
  type ExecutionId,
  toCodedError,
  unreachable,
} from '../base/index.ts'
import { isAlive, type ProcessIdentity, type ProcessInfo, sendSignal } from '../os/index.ts'
import type { CommandStarter } from './command-starter.ts'
import { CommandContainers, createGuardianEngineCall, isMonitor } from './containers/guardian-side.ts'
import { StartedContainers, wrappersFolder } from './containers/wrappers.ts'
import { GuardedExecution, POLL_MS } from './guarded-execution.ts'
import type { ExecutionJournal } from './journal.ts'
import { buildMarkerVariables, readGuardianOwnerId } from './markers.ts'
import type { GuardianCommand, GuardianEvent, RunCommand } from './protocol.ts'
import { type SpawnedCommand, spawnCommand } from './spawn-command.ts'
import type { OrphanOwner } from './termination.ts'

/**
 * Delay before a command is recorded in the journal. Most short commands have ended by then and cost no file; creating
 * one waits for other writes of the file system, often longer than the command runs. If node and guardian die within
 * this time, the owner's mark still finds the command.
 */
const RECORD_AFTER_MS = 5

interface GuardianInit {
  /** `undefined` when the node had ended before the guardian could read its identity. */
  readonly node: ProcessIdentity | undefined
  readonly directory: string
  readonly journal: ExecutionJournal
  readonly start: CommandStarter
  /** See `Delegation.folder`. */
  readonly delegated: string | undefined
  readonly clock: Clock
  readonly send: (event: GuardianEvent) => void
}

/** The guardian without its pipes: handles commands, sends events and supervises every execution. */
export class Guardian {
  private readonly init: GuardianInit
  private readonly executions = new Map<ExecutionId, GuardedExecution>()
  /**
   * Ended executions with a process that still hangs in a driver. Such a process has lost its memory, and thus its markers, and must not
   * be attributed to another execution.
   */
  private readonly lingering = new Set<GuardedExecution>()
  private readonly started: StartedContainers
  private pollTimer: NodeJS.Timeout | undefined
  private leaving = false
  /**
   * When the guardian has to kill the node itself, because a function call in it may not outlive its lease (ADR 0014).
   */
  private nodeGuard: { readonly killAt: BootMs; readonly label: string } | undefined

  constructor(init: GuardianInit) {
    this.init = init
    const env = { ...process.env, ...buildMarkerVariables(readGuardianOwnerId(), 'engine' as ExecutionId) }
    this.started = new StartedContainers(
      init.directory,
      readGuardianOwnerId(),
      createGuardianEngineCall(init.start, env),
    )
  }

  /** A command about an execution that has already ended has no effect. */
  handle(command: GuardianCommand): void {
    switch (command.kind) {
      case 'run':
        return this.run(command)
      case 'extend':
        return this.executions.get(command.executionId)?.extend(command.deadline)
      case 'feed':
        return this.executions.get(command.executionId)?.feed(command.deadline, command.bytes)
      case 'input':
        return this.executions.get(command.executionId)?.takeInput(command.bytes)
      case 'keys':
        return this.executions.get(command.executionId)?.type(command.bytes)
      case 'window':
        return this.executions.get(command.executionId)?.resize(command)
      case 'guard-node':
        return this.guardNode(command.killAt, command.label)
      case 'end':
        return this.executions.get(command.executionId)?.end(command.graceMs)
      case 'interrupt':
        return this.executions.get(command.executionId)?.interrupt(command.graceMs)
      case 'acknowledge':
        return this.executions.get(command.executionId)?.acknowledge(command.credit)
      case 'ping':
        return this.init.send({ kind: 'pong' })
      default:
        return unreachable(command)
    }
  }

  /** Called when the node is gone. Kills all executions without a grace period (ADR 0006). Resolves when they have terminated, or on timeout. */
  async leave(): Promise<void> {
    this.leaving = true
    const all = [...this.executions.values()]
    for (const execution of all) execution.kill('killed-on-order')
    await Promise.all(all.map((execution) => execution.quiet))
  }

  private run(command: RunCommand): void {
    const { executionId } = command
    assert(!this.executions.has(executionId), `execution ${executionId} runs already`)
    if (this.leaving) return
    if (this.init.clock.now() >= command.deadline.termAt) {
      this.init.send({ kind: 'ended', executionId, cause: 'deadline', quiet: true })
      return
    }
    try {
      const { start, delegated, directory } = this.init
      const wrapped = command.hasWrappers ? { ...command, wrappers: wrappersFolder(directory) } : command
      void this.guard(command, spawnCommand(wrapped, start, delegated))
    } catch (thrown) {
      const error = toCodedError(thrown).toShape()
      this.init.send({ kind: 'ended', executionId, cause: 'spawn-failed', quiet: true, error })
    }
  }

  private async guard(command: RunCommand, spawned: SpawnedCommand): Promise<void> {
    const { executionId } = command
    const { journal, clock, send, directory } = this.init
    const ownerOfOrphan = (orphan: ProcessInfo): OrphanOwner => this.ownerOfOrphan(orphan, executionId)
    const containers = new CommandContainers(command, directory, this.started)
    const execution = new GuardedExecution(command, spawned, { clock, send, ownerOfOrphan, containers })
    let isRecorded = false
    const record = setTimeout(() => {
      isRecorded = true
      this.journaled(() => journal.add({ executionId, leader: spawned.identity }))
    }, RECORD_AFTER_MS)
    this.executions.set(executionId, execution)
    this.updatePollTimer()
    const isTerminated = await execution.quiet
    if (isTerminated) clearTimeout(record)
    if (isTerminated && isRecorded) this.journaled(() => journal.remove(executionId))
    // Record the surviving processes for a retry at the next start, when nothing else may link them to the execution.
    if (!isTerminated)
      this.journaled(() =>
        journal.add({ executionId, leader: spawned.identity, remaining: execution.remaining }),
      )
    const ended = await execution.ended()
    this.executions.delete(executionId)
    if (!isTerminated) this.remember(execution)
    send(ended)
    this.updatePollTimer()
  }

  /**
   * Adds to `lingering`, and prunes the executions whose processes have exited. No timer prunes them, because a process can
   * hang for days and stale entries are harmless.
   */
  private remember(execution: GuardedExecution): void {
    this.lingering.add(execution)
    for (const one of this.lingering) if (one.remaining.length === 0) this.lingering.delete(one)
  }

  /** Attributes an orphan to the given execution only if it can belong to no other. */
  private ownerOfOrphan(orphan: ProcessInfo, executionId: ExecutionId): OrphanOwner {
    if (isMonitor(orphan) && [...this.executions.values()].some(({ containers }) => containers.exist))
      return 'strange'
    const others = [...this.executions].flatMap(([id, other]) => (id === executionId ? [] : other))
    const claims = [...others, ...this.lingering].map((other) => other.claims(orphan))
    if (claims.includes('ours')) return 'strange'
    return claims.includes('unclear') ? 'unclear' : 'ours'
  }

  private guardNode(killAt: BootMs | undefined, label: string): void {
    this.nodeGuard = killAt === undefined ? undefined : { killAt, label }
    this.updatePollTimer()
  }

  /** Runs the poll timer only while there is a deadline to enforce. */
  private updatePollTimer(): void {
    if (this.executions.size > 0 || this.nodeGuard !== undefined) {
      this.pollTimer ??= setInterval(() => this.poll(), POLL_MS)
      return
    }
    clearInterval(this.pollTimer)
    this.pollTimer = undefined
  }

  private poll(): void {
    for (const execution of this.executions.values()) execution.poll()
    if (this.nodeGuard !== undefined && this.init.clock.now() >= this.nodeGuard.killAt)
      this.killNode(this.nodeGuard.label)
  }

  /** Kills the node. Its pipe closes then, and the guardian ends the rest as after any death of the node. */
  private killNode(label: string): void {
    const { node, journal } = this.init
    this.nodeGuard = undefined
    this.updatePollTimer()
    if (node === undefined || !isAlive(node)) return
    this.journaled(() => journal.recordNodeKilled(label))
    sendSignal(node.pid, 'SIGKILL')
  }

  /** A failed journal write (such as a full disk) is only a warning, because the environment markers find the same processes, at a higher cost. */
  private journaled(write: () => void): void {
    try {
      write()
    } catch (thrown) {
      this.init.send({ kind: 'warning', message: toCodedError(thrown).message })
    }
  }
}
