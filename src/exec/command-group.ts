/**
 * The control group of one command, below the group that was delegated to the node (`delegation.ts`). The kernel
 * describes the files in Documentation/admin-guide/cgroup-v2.rst.
 */

import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type ExecutionId, MiB } from '../base/index.ts'
import { CGROUPS_FOLDER, controlGroupOf } from '../os/index.ts'
import type { CommandLimits, OomKillCause } from './execution.ts'

/** The kernel's default period for the CPU quota in `cpu.max`. */
const PERIOD_MICROS = 100_000

export class CommandCgroup {
  private readonly folder: string

  /** Does not create the cgroup. A cgroup that does not exist counts as empty. */
  constructor(delegated: string, executionId: ExecutionId) {
    this.folder = join(delegated, `command-${encodeURIComponent(executionId)}`)
  }

  /** @throws Error when the group cannot be made, or a limit cannot be set. */
  create({ memoryMib, cores }: CommandLimits, nice?: number): void {
    // An earlier execution with this id may have left its cgroup behind, with a stale OOM kill count.
    this.remove()
    mkdirSync(this.folder)
    // Apply `nice` as a cgroup weight too: with the cpu controller on, only the weights divide CPU time between a command and the node.
    if (nice !== undefined) ifPossible(() => this.write('cpu.weight.nice', String(nice)))
    if (cores !== undefined) this.write('cpu.max', `${Math.round(cores * PERIOD_MICROS)} ${PERIOD_MICROS}`)
    if (memoryMib === undefined) return
    this.write('memory.max', String(memoryMib * MiB))
    // On OOM, kill the whole cgroup. Otherwise the survivors may wait forever for the one killed process.
    this.write('memory.oom.group', '1')
    // Disable swap, or a command at its memory limit would fill it. Kernels without swap accounting lack this file.
    if (existsSync(join(this.folder, 'memory.swap.max'))) this.write('memory.swap.max', '0')
  }

  /** Wraps `argv` in a shell that joins the cgroup and then execs the command, so that the command never runs outside the cgroup. */
  entering(argv: readonly string[]): readonly [string, ...string[]] {
    const script = 'echo 0 >"$1" || exit 126; shift; exec "$@"'
    return ['/bin/sh', '-c', script, 'populi', join(this.folder, 'cgroup.procs'), ...argv]
  }

  get exists(): boolean {
    return existsSync(this.folder)
  }

  holds(pid: number): boolean {
    return `${CGROUPS_FOLDER}${controlGroupOf(pid) ?? ''}/`.startsWith(`${this.folder}/`)
  }

  /** Whether the cgroup has no processes. Unlike a scan of the process table, this also sees processes hidden by `hidepid`. */
  get isEmpty(): boolean {
    return this.counter('cgroup.events', 'populated') === 0
  }

  /** The cause of an OOM kill in this cgroup: its own limit, or the machine's memory. `undefined` if there was no OOM kill. */
  get shortage(): OomKillCause | undefined {
    if (this.counter('memory.events', 'oom_kill') === 0) return undefined
    return this.counter('memory.events', 'oom') > 0 ? 'limit' : 'machine'
  }

  /** Kills all processes in the cgroup, including root's. This needs Linux 5.14, so the caller also sends signals. */
  kill(): void {
    ifPossible(() => this.write('cgroup.kill', '1'))
    // Lift the CPU limit: a killed process needs CPU time to exit, and must do so before the lease expires.
    ifPossible(() => this.write('cpu.max', 'max'))
  }

  /** Removes the cgroup if it is empty. Otherwise systemd removes it with its unit. */
  remove(): void {
    ifPossible(() => removeTree(this.folder))
  }

  private write(file: string, value: string): void {
    // Open write-only and without O_CREAT: `cgroup.kill` cannot be opened for reading, and a missing file must not be created.
    const descriptor = openSync(join(this.folder, file), constants.O_WRONLY)
    try {
      writeFileSync(descriptor, value)
    } finally {
      closeSync(descriptor)
    }
  }

  /** Reads a counter from a cgroup file, or 0 if the file is missing. Other errors throw, because a false 0 would report live processes as gone. */
  private counter(file: string, name: string): number {
    try {
      const lines = readFileSync(join(this.folder, file), 'latin1').split('\n')
      return Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length) ?? 0)
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return 0
      throw thrown
    }
  }
}

/** Removes a cgroup recursively, because the command may have created child cgroups. */
function removeTree(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeTree(join(folder, entry.name))
  rmdirSync(folder)
}

function ifPossible(change: () => void): void {
  try {
    change()
  } catch {
    // Safe to ignore, because only `isEmpty` is used to confirm that the processes have exited.
  }
}
