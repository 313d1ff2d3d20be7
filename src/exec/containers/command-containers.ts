/** Container support in the guardian: finds the processes of containers, and calls engines. */
import { constants } from 'node:os'
import { text } from 'node:stream/consumers'
import { type ProcessInfo, readPidInContainer, readProcessStatus, sendSignal } from '../../os/index.ts'
import type { CommandStarter } from '../command-starter.ts'
import { findProgram } from '../find-program.ts'
import type { RunCommand } from '../protocol.ts'
import type { EngineCliRunner } from './engine.ts'
import { gateMountSuffix, removeContainerGate } from './places.ts'
import type { TaskStartedContainers } from './task-started-containers.ts'

/** The containers of one command: the container it runs in, or those that it starts itself. */
export class CommandContainers {
  /** Whether a scan has found processes inside the container. Reported as `ExecutionEnd.sawContainer`. */
  wasSeen = false
  private readonly command: RunCommand
  private readonly directory: string
  private readonly started: TaskStartedContainers
  private isStopping = false

  constructor(command: RunCommand, directory: string, started: TaskStartedContainers) {
    this.command = command
    this.directory = directory
    this.started = started
  }

  get exist(): boolean {
    return this.command.client !== undefined || this.hasStartedAny
  }

  get stopSignal(): NodeJS.Signals | undefined {
    const names = Object.keys(constants.signals) as NodeJS.Signals[]
    return names.find((name) => constants.signals[name] === this.command.client?.stopSignal)
  }

  get mounts(): readonly string[] {
    const { client } = this.command
    return client?.isOwn ? [gateMountSuffix(client.name)] : []
  }

  /** The container's process groups, for sending SIGTERM or SIGINT directly. The engine's client forwards no signals if the engine hangs. */
  groupsIn(found: readonly ProcessInfo[]): readonly number[] {
    const groups = this.command.client === undefined ? [] : innerGroupsOf(found)
    this.wasSeen ||= groups.length > 0
    return groups
  }

  /** Deletes the container's gate (a folder it must mount), so that the engine cannot start it late. @returns false if that failed. */
  closeGate(): boolean {
    const { client } = this.command
    return !client?.isOwn || removeContainerGate(this.directory, client.name)
  }

  /** Asks the engine early to stop the containers that the command started, because too little time remains after SIGKILL. */
  stopStarted(): void {
    if (this.isStopping || !this.hasStartedAny) return
    this.isStopping = true
    this.started.stop(this.command.executionId).catch(() => undefined)
  }

  /** Stops the containers that the command started itself. Call after SIGKILL. @returns whether all are confirmed stopped. */
  async endStarted(): Promise<boolean> {
    return !this.hasStartedAny || (await this.started.end(this.command.executionId))
  }

  private get hasStartedAny(): boolean {
    return this.command.hasWrappers === true && this.started.has(this.command.executionId)
  }
}

/** The process groups of the program in a container. PID 1 is omitted: it forwards signals, so the program would get each one twice. */
function innerGroupsOf(found: readonly ProcessInfo[]): readonly number[] {
  const inner = found.filter(({ pid }) => (readPidInContainer(pid) ?? 1) !== 1)
  const pids = new Set(inner.map(({ pid }) => pid))
  const first = inner.filter(({ parent, group }) => !pids.has(parent) && pids.has(group))
  return [...new Set(first.map(({ group }) => group))]
}

/** Detects conmon, podman's container monitor. It detaches from its parent, drops its environment, and exits after the container. */
export const isConmonProcess = ({ pid }: ProcessInfo): boolean => readProcessStatus(pid)?.name === 'conmon'

/** Creates the guardian's `EngineCliRunner`. @param env must contain a marker variable, so that the engine's client is not taken for a task's orphan. */
export function createGuardianEngineRunner(start: CommandStarter, env: NodeJS.ProcessEnv): EngineCliRunner {
  return async (argv, timeoutMs) => {
    try {
      const path = findProgram(argv[0], env['PATH'])
      const { pid, output, exited } = start({ path, argv, env, cwd: '/', fed: false })
      const timer = setTimeout(() => sendSignal(-pid, 'SIGKILL'), timeoutMs)
      void exited.then(() => clearTimeout(timer))
      const [stdout, stderr, { exitCode }] = await Promise.all([
        text(output.stdout),
        text(output.stderr),
        exited,
      ])
      return { isOk: exitCode === 0, stdout, stderr }
    } catch (thrown) {
      return { isOk: false, stdout: '', stderr: String(thrown) }
    }
  }
}
