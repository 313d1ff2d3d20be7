/**
 * One node of a drill: a real `populi up`, started with `hold.ts`, which lets the drill stop a task at a certain step.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ControlClient, controlClient } from '../testbeds/control-client.ts'
import { DemoNode } from '../testbeds/demo-node.ts'
import { Holds } from './holds.ts'
import type { Machine } from './isolation.ts'
import { becomes } from './waiting.ts'

const HOLD = new URL('./hold.ts', import.meta.url).href
/** Fixed ports, so that a restarted node is found at the same address. */
const PORTS = { peer: 9846, facade: 9847 }

/** Time limit for an answer. A node that exceeds it is stopped or affected by a fault, and is asked again. */
const SILENCE_MS_MAX = 2000

const EXITS_WITHIN_MS = 2000

export class DrillNode {
  readonly name: string
  readonly node: DemoNode
  readonly control: ControlClient
  readonly holds: Holds
  /** For the folders of the user. */
  readonly home: string
  /** Absent on plain loopback. */
  readonly machine: Machine | undefined
  isUp = false
  private isStopped = false

  constructor(
    folder: string,
    name: string,
    env: Readonly<Record<string, string>>,
    machine?: Machine,
    asAccount: readonly string[] = [],
  ) {
    this.name = name
    this.machine = machine
    this.home = homeOf(folder, name)
    mkdirSync(this.home, { recursive: true })
    const own = machine === undefined ? undefined : listen(machine)
    this.holds = new Holds(join(folder, `${name}.holds`))
    const held = { NODE_OPTIONS: `--import ${HOLD}`, POPULI_DRILL_HOLDS: this.holds.folder }
    this.node = new DemoNode(folder, name, { ...env, ...held, ...own?.env }, own?.ports, [
      ...(machine?.prefix ?? []),
      ...asAccount,
    ])
    this.control = controlClient(this.node.dataDir, SILENCE_MS_MAX)
  }

  async up(): Promise<void> {
    await this.node.up()
    this.isUp = true
  }

  /** Resolves when the process has ended. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.isUp = false
    this.isStopped = false
    await this.node.end(signal)
  }

  /** Kills only the node's process. Its detached tasks go on. */
  async crash(): Promise<void> {
    this.isUp = false
    this.isStopped = false
    await this.node.crash()
  }

  /** Whether the node ended by itself, for example because its disk was full. */
  get hasEnded(): boolean {
    return this.isUp && !isAlive(this.node.pid)
  }

  stop(): void {
    process.kill(this.node.pid, 'SIGSTOP')
    this.isStopped = true
  }

  continue(): void {
    if (this.isStopped) process.kill(this.node.pid, 'SIGCONT')
    this.isStopped = false
  }

  /** Resolves when the node has seen the end. On a busy machine, a killed process takes longer to exit than an offer to arrive. */
  async killGuardian(): Promise<void> {
    const killed = childrenOf(this.node.pid)
    for (const pid of killed) process.kill(pid, 'SIGKILL')
    await becomes(() => killed.every((pid) => !existsSync(`/proc/${pid}`)), EXITS_WITHIN_MS)
  }

  /** @returns whether there was a files process. */
  killFilesProcess(): boolean {
    return killFilesProcess(this.node.pid)
  }
}

/** @returns whether the node had one. */
export function killFilesProcess(nodePid: number): boolean {
  const found = childrenOf(nodePid).filter((pid) => commandLineOf(pid).includes('files-main'))
  for (const pid of found) process.kill(pid, 'SIGKILL')
  return found.length > 0
}

export const homeOf = (folder: string, name: string): string => join(folder, `${name}.home`)

function listen({ address }: Machine) {
  const env = { POPULI_PEER_HOST: address, POPULI_FACADE_HOST: address, POPULI_FACADE_LEGACY: 'false' }
  return { env, ports: PORTS }
}

export function isAlive(pid: number): boolean {
  try {
    // A dead child process exists as a zombie until its parent has collected it.
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return false
  }
}

/** Without folders that are uploaded with tasks, the guardian is the only child process of a node. */
function childrenOf(pid: number): readonly number[] {
  return processes().filter((one) => {
    const stat = readStat(one)
    return stat !== undefined && Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]) === pid
  })
}

export function processes(): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
}

function readStat(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch {
    return undefined
  }
}

function commandLineOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}

/** The processes whose environment names the task. */
export function processesOf(taskId: string): readonly number[] {
  return processes().filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(`POPULI_TASK_ID=${taskId}`)
    } catch {
      return false
    }
  })
}
