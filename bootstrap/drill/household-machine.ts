/** A keeper, a worker or a laptop with default settings: its node, and all other processes that were started there. */
import { existsSync, readlinkSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ControlClient, controlClient } from '../testbeds/control-client.ts'
import { DemoNode } from '../testbeds/demo-node.ts'
import { processes } from './drill-node.ts'
import { run } from './isolation.ts'
import { until } from './waiting.ts'

export const MACHINES = ['nas', 'desk', 'laptop'] as const
export type MachineName = (typeof MACHINES)[number]

const FIRST_PORT = 9846
export const EXITS_WITHIN_MS = 60_000

/** Empty variables undo the settings of the demo. */
const DEFAULT_SETTINGS = {
  VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
  VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
  POPULI_LEASE_TTL_MS: '',
}

export class HouseholdMachine extends DemoNode {
  override readonly dataDir: string
  readonly control: ControlClient
  /** A UTS namespace marks the processes of this machine, whatever becomes of their parents and variables. */
  private readonly namespace: string

  /** @param base has the disk with the data directory in its folder `system`. */
  protected constructor(base: string, name: MachineName, variables: Readonly<Record<string, string>>) {
    const env = {
      ...DEFAULT_SETTINGS,
      ...variables,
      HOME: join(base, 'system/home'),
      POPULI_LOG_LEVEL: 'debug',
      VOX_MESH_DEVICE_CLASS: name === 'laptop' ? 'laptop' : 'desktop',
    }
    const peer = FIRST_PORT + 2 * MACHINES.indexOf(name)
    super(base, name, env, { peer, facade: peer + 1 }, ['nsenter', `--uts=${base}.uts`])
    this.dataDir = join(base, 'system/populi')
    this.control = controlClient(this.dataDir)
    this.namespace = `${base}.uts`
  }

  /** Call this when the disks are mounted. @param logs a folder that no fault affects. */
  protected async prepare(logs: string): Promise<void> {
    writeFileSync(this.namespace, '')
    await run('unshare', [`--uts=${this.namespace}`, 'true'])
    symlinkSync(join(logs, `${this.name}.log`), `${this.dataDir}.log`)
  }

  /** Also reaches the processes that are started meanwhile. @returns the pids. */
  signalAll(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): readonly number[] {
    const own = `uts:[${statSync(this.namespace).ino}]`
    const reached = new Set<number>()
    for (let known = -1; known < reached.size;) {
      known = reached.size
      for (const pid of processes()) {
        try {
          if (reached.has(pid) || readlinkSync(`/proc/${pid}/ns/uts`) !== own) continue
          process.kill(pid, signal)
          reached.add(pid)
        } catch {
          // The process has ended.
        }
      }
    }
    return [...reached]
  }

  async killAll(): Promise<void> {
    const dying = new Set<number>()
    await until(`the processes of ${this.name} have ended`, EXITS_WITHIN_MS, () => {
      for (const pid of this.signalAll('SIGKILL')) dying.add(pid)
      return [...dying].every((pid) => !existsSync(`/proc/${pid}`))
    })
  }
}

/** Whether all nodes have a leader, reach each other, and know what the others offer. */
export async function isWhole(household: Readonly<Record<MachineName, HouseholdMachine>>): Promise<boolean> {
  for (const { control } of Object.values(household)) {
    const reached = (await control.nodes()).filter(
      ({ self, status, link, version }) => self || (status === 'alive' && link?.path && version),
    )
    if (reached.length < MACHINES.length || !(await control.status()).authority.leader) return false
  }
  return true
}
