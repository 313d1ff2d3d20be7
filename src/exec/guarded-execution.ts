/**
 * One command under the guardian, from its start to the proof that nothing of it is left.
 *
 *   running ── exits by itself ── nothing left, or 0.5 s ─────┐
 *      │                                                      ▼
 *      └─ order or termAt: TERM ── group empty, or killAt ── KILL ── terminated ── output drained ── ended
 *
 * Processes that a command leaves in the background are part of the task. When the main process ends by itself, they
 * have half a second to finish, such as a `tee` that writes the last lines. Then they are killed, unless they are
 * its work (`background-work.ts`). When the command is told to end, its program gets TERM first (`stop-plan.ts`), and
 * the rest of its group when that has ended. All share the grace time. Daemons that left the group get no grace.
 *
 * An interrupt sends INT, and the command counts as running while it saves its work: its deadline applies and can be
 * extended. TERM follows when the command has ended, or after `execInterruptMsMax` (ADR 0073).
 */

import { uptime } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import {
  type BootMs,
  backoffMs,
  bootMs,
  type Clock,
  formatNoticeLines,
  LIMITS,
  notice,
} from '../base/index.ts'
import {
  commandLineOf,
  isAlive,
  isSignalForbidden,
  listWrittenFiles,
  type ProcessIdentity,
  type ProcessInfo,
  readActivityFacts,
  readProcessStatus,
  readSignalFacts,
  sendSignal,
  setSessionNice,
  TICKS_PER_SECOND,
  type WrittenFile,
} from '../os/index.ts'
import { listBackgroundWork } from './background-work.ts'
import type { CommandContainers } from './containers/command-containers.ts'
import type { ExecutionDeadline, LeftoverProcess } from './execution.ts'
import { InputPump } from './input-pump.ts'
import { interruptProcessGroup } from './interrupt.ts'
import { buildExecutionEnvMarker } from './markers.ts'
import { OutputPump } from './output-pump.ts'
import type { EndedEvent, GuardianEvent, RunCommand } from './protocol.ts'
import type { WindowSize } from './pseudo-terminal.ts'
import type { SpawnedCommand } from './spawn-command.ts'
import { planStopStep } from './stop-plan.ts'
import {
  killMatchingProcesses,
  type OrphanOwnership,
  type ProcessScan,
  ProcessSearch,
} from './termination.ts'

/** The interval of `GuardedExecution.poll`, and thus the longest delay in noticing a deadline, even after a suspend. */
export const POLL_MS = 50

const SAVING_POLL_MS = 10
/** How long before SIGKILL the engine is asked to stop the containers that the command started. */
const ENGINE_LEAD_MS = 750

type EndCause = Exclude<EndedEvent['cause'], 'spawn-failed'>

interface ExecutionParts {
  readonly clock: Clock
  readonly send: (event: GuardianEvent) => void
  /** Decides whether an orphaned process belongs to this execution (see `ProcessCriteria.ownerOfOrphan`). */
  readonly ownerOfOrphan: (orphan: ProcessInfo) => OrphanOwnership
  readonly containers: CommandContainers
}

interface Interruption {
  readonly until: BootMs
  readonly graceMs: number
  /** The processes that had a handler for INT when it was sent. */
  handlers: readonly ProcessIdentity[]
}

export class GuardedExecution {
  readonly quiet: Promise<boolean>
  readonly containers: CommandContainers
  private readonly resolveTerminated: (quiet: boolean) => void
  private readonly command: RunCommand
  private readonly leader: ProcessIdentity
  private readonly clock: Clock
  private readonly search: ProcessSearch
  private readonly output: OutputPump
  private readonly input: SpawnedCommand['input']
  private readonly inputPump: InputPump | undefined
  private readonly terminal: SpawnedCommand['terminal']
  private readonly controlGroup: SpawnedCommand['controlGroup']
  private readonly exited: Promise<void>
  private exit: Pick<EndedEvent, 'exitCode' | 'signal' | 'usage'> = {}
  private isSessionLowered = false
  private deadline: ExecutionDeadline
  /** Why the execution is ending; `undefined` while it runs normally. */
  private cause: EndCause | undefined
  private interruption: Interruption | undefined
  private graceEndsAt: BootMs | undefined
  /** The processes that have had TERM before the rest of the command. */
  private programs: readonly ProcessIdentity[] = []
  private hasKilledPrograms = false
  private termUnixMs: number | undefined
  private openAtSignal: WrittenFile[] | undefined
  private hasEndedUnforced = false
  private killing = false
  private hasAwaitedWork = false
  private firstKeyTicks: number | undefined
  private left: readonly LeftoverProcess[] = []

  constructor(
    command: RunCommand,
    { exited, output, input, terminal, identity, controlGroup }: SpawnedCommand,
    { clock, send, ownerOfOrphan, containers }: ExecutionParts,
  ) {
    const { executionId } = command
    this.command = command
    this.containers = containers
    this.leader = identity
    this.input = input
    this.terminal = terminal
    this.controlGroup = controlGroup
    if (input !== undefined && command.input === true)
      this.inputPump = new InputPump(input, (bytes) => send({ kind: 'input-read', executionId, bytes }))
    this.clock = clock
    this.deadline = command.deadline
    const marker = buildExecutionEnvMarker(executionId)
    this.search = new ProcessSearch({
      leader: identity,
      marker,
      controlGroup,
      mounts: containers.mounts,
      groupOutlivesLeader: true,
      isNew: true,
      ownerOfOrphan,
    })
    this.output = new OutputPump(output, (stream, bytes) =>
      send({ kind: 'output', executionId, stream, bytes }),
    )
    const { promise, resolve } = Promise.withResolvers<boolean>()
    this.quiet = promise
    this.resolveTerminated = resolve
    this.exited = exited.then((exit) => {
      this.exit = exit
      if (command.lingers) void this.linger().then(() => this.onExit())
      else this.onExit()
    })
    send({ kind: 'started', executionId, ...identity })
  }

  /** Enforces the deadline and polls the command's I/O every `POLL_MS`. It reads the clock, because timers pause during suspend. */
  poll(): void {
    const now = this.clock.now()
    if (now >= this.deadline.killAt) this.kill('deadline')
    else if (now >= (this.graceEndsAt ?? Number.POSITIVE_INFINITY)) this.endGrace(now)
    else if (now >= this.deadline.termAt) void this.stop('deadline')
    else if (now >= (this.interruption?.until ?? Number.POSITIVE_INFINITY)) this.endInterrupted()
    const killAt = Math.min(this.deadline.killAt, this.graceEndsAt ?? Number.POSITIVE_INFINITY)
    if (this.cause !== undefined && now >= killAt - ENGINE_LEAD_MS) this.containers.stopStarted()
    const { nice } = this.command
    if (nice !== undefined && this.cause === undefined)
      this.isSessionLowered ||= setSessionNice(this.leader.pid, nice)
    this.output.poll()
    this.inputPump?.poll()
  }

  extend(deadline: ExecutionDeadline): void {
    // A command that has just exited may go on with its work in the background.
    if (this.cause === undefined || this.cause === 'exited') this.deadline = deadline
    // A grace period may be longer than the lease, which is renewed meanwhile.
    else if (this.graceEndsAt !== undefined) this.deadline = { ...this.deadline, killAt: deadline.killAt }
  }

  feed(deadline: ExecutionDeadline, bytes: Uint8Array): void {
    if (this.cause !== undefined) return
    this.deadline = deadline
    this.input?.pipe.write(bytes)
  }

  /** @param bytes `undefined` when the input has ended. */
  takeInput(bytes: Uint8Array | undefined): void {
    if (this.terminal !== undefined) this.onKey()
    if (bytes === undefined) this.inputPump?.end()
    else this.inputPump?.write(bytes)
  }

  /** Like any terminal, drops keystrokes when the input buffer is full. */
  type(keys: Uint8Array): void {
    this.onKey()
    const typed = this.terminal?.keys
    if (typed?.writableNeedDrain === false) typed.write(keys)
  }

  resize(size: WindowSize): void {
    this.terminal?.resize(size)
  }

  private onKey(): void {
    this.firstKeyTicks ??= readTicksSinceBoot() - 1
  }

  /** Processes older than the first keystroke do not count: they belong to the shell's profile or to a sandbox. */
  async endIfIdle(graceMs: number): Promise<void> {
    const { firstKeyTicks = Number.POSITIVE_INFINITY, leader } = this
    const { found } = await this.search.scan()
    if (found.every(({ pid, startTicks }) => pid === leader.pid || startTicks < firstKeyTicks))
      this.end(graceMs)
  }

  end(graceMs: number): void {
    // The main process has already exited, so kill its leftovers without waiting any longer.
    if (this.cause === 'exited') this.kill('exited')
    if (this.cause !== undefined) return this.hurry()
    const now = this.clock.now()
    this.graceEndsAt = bootMs(now + graceMs)
    this.deadline = { ...this.deadline, termAt: now }
    void this.stop('killed-on-order')
  }

  interrupt(graceMs: number): void {
    if (this.cause !== undefined) return this.end(graceMs)
    if (this.interruption !== undefined) return
    const until = bootMs(this.clock.now() + Math.max(LIMITS.execInterruptMsMax, graceMs))
    this.interruption = { until, graceMs, handlers: [] }
    void this.sendInterrupt(this.interruption)
  }

  acknowledge(credit: number): void {
    this.output.acknowledge(credit)
  }

  /** Decides whether an orphan process without a marker variable belongs to this execution. */
  claims(orphan: ProcessInfo): OrphanOwnership {
    const { pid, startTicks } = this.leader
    if ([orphan.pid, orphan.group, orphan.session].includes(pid) || this.search.knows(orphan)) return 'ours'
    if (this.controlGroup?.holds(orphan.pid) === true) return 'ours'
    // Any orphan younger than the command could be its own, so `unclear` protects it. That is pointless once the command is being killed.
    return startTicks <= orphan.startTicks && !this.killing ? 'unclear' : 'strange'
  }

  /** The processes that were found to belong to this execution and are still alive. */
  get remaining(): readonly ProcessIdentity[] {
    return this.search.members.filter(isAlive)
  }

  /** Sends SIGKILL at once. `cause` is ignored if the execution is already ending for another reason. */
  kill(cause: EndCause, seen?: ProcessScan): void {
    this.cause ??= cause
    if (this.killing) return
    this.killing = true
    const isClosed = this.containers.closeGate()
    // For a container, scan again: the earlier scan may have missed a container that started just before `closeGate`.
    const first = this.command.client === undefined ? seen : undefined
    // An error of this search (for example, no file descriptor left) is deliberately not caught: guessing could report
    // a false proof of termination. The guardian ends instead, and the node takes over.
    void killMatchingProcesses(this.search, first).then(async (isTerminated) =>
      this.resolveTerminated((await this.containers.endStarted()) && isTerminated && isClosed),
    )
  }

  /** Resolves to the execution's final event, after all other events have been sent. */
  async ended(): Promise<EndedEvent> {
    const quiet = await this.quiet
    if (quiet) await this.exited
    const shortage = this.controlGroup?.shortage
    this.controlGroup?.remove()
    if (this.cause !== 'exited') this.hurry()
    this.terminal?.close()
    await this.output.drain()
    if (this.inputPump === undefined) this.input?.close()
    else this.inputPump.close()
    const { executionId } = this.command
    const processes = [...this.search.members]
    const remaining = (quiet ? [] : this.remaining)
      .slice(0, LIMITS.leftProcessesMax)
      .map(({ pid }) => ({ pid, command: commandLineOf(pid), isProtected: isSignalForbidden(pid) }))
    const left = this.left.filter(({ pid }) => !remaining.some((other) => other.pid === pid))
    return {
      kind: 'ended',
      executionId,
      cause: this.cause ?? 'exited',
      quiet,
      processes,
      ...(left.length > 0 && { left }),
      ...(remaining.length > 0 && { remaining }),
      ...(shortage !== undefined && { shortage }),
      ...(this.containers.wasSeen && { sawContainer: true }),
      ...(this.hasEndedUnforced && this.termUnixMs !== undefined && { termUnixMs: this.termUnixMs }),
      ...(this.openAtSignal && { openAtSignal: this.openAtSignal }),
      ...this.exit,
    }
  }

  private hurry(): void {
    this.output.hurry(LIMITS.execDrainMsMax / POLL_MS)
  }

  private async stop(cause: EndCause): Promise<void> {
    if (this.cause !== undefined) return
    this.cause = cause
    // Scan before signalling, while parent links are still intact. The search remembers the processes it finds.
    let { found } = await this.search.scan()
    const inner = this.containers.groupsIn(found)
    // With a terminal, send SIGHUP to every process group: an interactive shell ignores SIGTERM, and each of its jobs has its own group.
    const outer = this.terminal ? [...new Set(found.map(({ group }) => group))] : [this.leader.pid]
    const groups = inner.length > 0 ? inner : outer
    const ofImage = inner.length > 0 ? this.containers.stopSignal : undefined
    const signal = this.terminal ? 'SIGHUP' : (ofImage ?? 'SIGTERM')
    // After INT has ended the command, TERM is only for what it has left.
    const isForCommand = this.termUnixMs === undefined || found.some(({ pid }) => pid === this.leader.pid)
    const suspended = new Set<number>()
    const describe = (one: ProcessInfo) => ({
      ...one,
      ...readSignalFacts(one.pid),
      ...(suspended.has(one.pid) && { onlyWaits: true }),
    })
    for (let step = 0; !this.killing; step++) {
      const { programs, wrappers } = planStopStep(signal === 'SIGTERM' ? found.map(describe) : [], groups)
      if (isForCommand) this.noteOpenFiles(found)
      for (const { pid } of wrappers) suspended.add(pid)
      for (const { pid } of wrappers) sendSignal(pid, 'SIGSTOP')
      const outside = found.filter(({ pid, group }) => suspended.has(pid) && !groups.includes(group))
      const rest = [...groups.map((group) => -group), ...outside.map(({ pid }) => pid)]
      const targets = programs.length > 0 ? programs.map(({ pid }) => pid) : rest
      for (const target of targets) sendSignal(target, signal)
      // A stopped process cannot handle the signal until it resumes.
      for (const target of targets) sendSignal(target, 'SIGCONT')
      if (isForCommand && step === 0) this.onSignalSent()
      this.programs = programs
      if (programs.length === 0) return
      found = await this.outlastPrograms(({ pid, group }) => groups.includes(group) && !suspended.has(pid))
    }
  }

  /** Waits for the programs, and then a moment for processes that end with them, such as a `tee`. @returns the processes that are left. */
  private async outlastPrograms(mayFollow: (one: ProcessInfo) => boolean): Promise<ProcessScan['found']> {
    while (!this.killing && this.programs.some(isAlive)) await pause(SAVING_POLL_MS)
    const by = this.clock.now() + (this.hasKilledPrograms ? 0 : LIMITS.execLeftMsMax)
    const poll = await this.pollUntil((found) => !found.some(mayFollow) || this.clock.now() >= by)
    return poll?.found ?? []
  }

  /** Kills only the programs at first, as `kill -9 PID` does. Their other processes get a moment to clean up, such as shared memory. */
  private endGrace(now: BootMs): void {
    const living = this.hasKilledPrograms ? [] : this.programs.filter(isAlive)
    if (living.length === 0) return this.kill('deadline')
    this.hasKilledPrograms = true
    this.graceEndsAt = bootMs(now + LIMITS.execLeftMsMax)
    for (const { pid } of living) sendSignal(pid, 'SIGKILL')
  }

  /** A handler may abandon these files and still exit with 0. They are listed before the signal, because afterwards it may begin a new save. */
  private noteOpenFiles(found: readonly ProcessInfo[]): void {
    const atInterrupt = this.termUnixMs === undefined ? [] : this.openAtSignal
    const open = listWrittenFiles(found.map(({ pid }) => pid))
    this.openAtSignal = atInterrupt && open && [...atInterrupt, ...open]
  }

  private onSignalSent(): void {
    // Rounded up, because file times have fractions of a millisecond.
    this.termUnixMs = Date.now() + 1
  }

  private async sendInterrupt(interruption: Interruption): Promise<void> {
    const { found } = await this.search.scan()
    const [group = this.leader.pid] = this.containers.groupsIn(found)
    if (this.cause !== undefined) return
    this.noteOpenFiles(found)
    interruption.handlers = interruptProcessGroup(group, found)
    this.onSignalSent()
  }

  private endInterrupted(): void {
    if (this.cause === undefined && this.interruption !== undefined) this.end(this.interruption.graceMs)
  }

  /** Waits for all processes that the command has left. */
  private async linger(): Promise<void> {
    while (this.isRunning) {
      const { found } = await this.search.scan()
      if (found.length === 0) return
      await this.runUntilEnded(found)
    }
  }

  /** The execution counts as running meanwhile, so its deadline can be extended. */
  private async runUntilEnded(processes: readonly ProcessIdentity[]): Promise<void> {
    do await pause(POLL_MS)
    while (this.isRunning && processes.some(isAlive))
  }

  private get isRunning(): boolean {
    return this.cause === undefined && this.interruption === undefined
  }

  private onExit(): void {
    if (this.cause !== undefined) void this.outlast(this.cause)
    else if (this.interruption !== undefined) void this.letSave(this.interruption)
    else void this.letFinish()
  }

  /**
   * If SIGINT killed the main process, waits for the processes that handle SIGINT: a wrapper such as `flock` dies at once, while its
   * child is still saving. A shell's background jobs ignore SIGINT and are not waited for.
   */
  private async letSave({ handlers }: Interruption): Promise<void> {
    const saving = this.exit.signal === 'SIGINT' ? handlers : []
    while (this.cause === undefined && saving.some(isAlive)) await pause(SAVING_POLL_MS)
    this.endInterrupted()
    await this.outlast('killed-on-order')
  }

  /** After the main process exits by itself, gives its remaining processes a moment to finish, but not beyond `killAt`. */
  private async letFinish(): Promise<void> {
    this.cause = 'exited'
    const exitTicks = readTicksSinceBoot()
    const by = this.clock.now() + LIMITS.execLeftMsMax
    const poll = await this.pollUntil((found) => found.length === 0 || this.clock.now() >= by)
    if (poll === undefined) return
    const work = this.findWork(poll.found, exitTicks)
    if (work.length === 0) {
      this.left = namesOf(poll.found)
      return this.kill('exited', poll)
    }
    this.cause = undefined
    this.hasAwaitedWork = true
    const processes = namesOf(work).map(({ command }) => command)
    this.output.insert(formatNoticeLines(notice('task.background_work', { processes })))
    await this.runUntilEnded(work)
    this.onExit()
  }

  /** A container has ended with its first process, so what is left there belongs to its engine. */
  private findWork(found: readonly ProcessInfo[], exitTicks: number): readonly ProcessInfo[] {
    const { exitCode, usage } = this.exit
    if (exitCode !== 0 || this.hasAwaitedWork || this.command.fed || this.command.client) return []
    const left = withoutSandbox(found).map((one) => ({ ...one, ...readActivityFacts(one.pid) }))
    return listBackgroundWork(left, { session: this.leader.pid, exitTicks, cpuMs: usage?.cpuMs ?? 0 })
  }

  /** Called when the main process has exited after SIGTERM. Waits for the rest of its process group, at most until `killAt`. */
  private async outlast(cause: EndCause): Promise<void> {
    const poll = await this.pollUntil(
      (found) => !found.some((info) => info.group === this.leader.pid) && !this.programs.some(isAlive),
    )
    if (poll === undefined) return
    // In a container or sandbox, the kernel may have killed the other processes together with the first one.
    const isConfined = this.containers.exist || this.command.isIsolated === true
    this.hasEndedUnforced =
      poll.found.length === 0 && !isConfined && !this.hasKilledPrograms && this.exit.signal !== 'SIGKILL'
    this.kill(cause, poll)
  }

  /** Scans the execution's processes until `isOver` accepts them. @returns that scan, or `undefined` if SIGKILL was sent first. */
  private async pollUntil(
    isOver: (found: ProcessScan['found']) => boolean,
  ): Promise<ProcessScan | undefined> {
    for (let round = 0; !this.killing; round++) {
      const poll = await this.search.scan()
      if (isOver(poll.found)) return this.killing ? undefined : poll
      await pause(backoffMs(round + 1, 1, POLL_MS))
    }
    return undefined
  }
}

const readTicksSinceBoot = (): number => Math.floor(uptime() * TICKS_PER_SECOND)

/** The sandbox's PID 1 only waits for the others. */
const withoutSandbox = (all: readonly ProcessInfo[]): ProcessInfo[] =>
  all.filter(({ pid }) => readProcessStatus(pid)?.name !== 'bwrap')

/** Lists the leftover processes, omitting children of listed ones. */
function namesOf(all: readonly ProcessInfo[]): readonly LeftoverProcess[] {
  const found = withoutSandbox(all)
  const pids = new Set(found.map(({ pid }) => pid))
  return found
    .filter(({ parent }) => !pids.has(parent))
    .slice(0, LIMITS.leftProcessesMax)
    .map(({ pid }) => ({ pid, command: commandLineOf(pid) }))
}
