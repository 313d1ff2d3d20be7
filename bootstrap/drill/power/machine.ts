/** A machine whose power can be cut: a node, all other processes that were started there, and two disks. */
import { existsSync, mkdirSync, readlinkSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ControlClient, controlClient } from '../../testbeds/control-client.ts'
import { DemoNode } from '../../testbeds/demo-node.ts'
import { DiskCalls, type Preload } from '../../testbeds/power/disk-calls.ts'
import { LoopDisk } from '../../testbeds/power/loop-disk.ts'
import { processes } from '../drill-node.ts'
import { run } from '../isolation.ts'
import { until } from '../waiting.ts'
import { type DiskName, MACHINES, type MachineName } from './plan.ts'

const FIRST_PORT = 9846
const EXITS_WITHIN_MS = 60_000

/** Empty variables undo the settings of the demo. */
const DEFAULT_SETTINGS = {
  VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
  VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
  POPULI_LEASE_TTL_MS: '',
}

export interface Site {
  /** Its `root` is a folder in memory, for the disks. */
  readonly preload: Preload
  readonly compileCache: string
  readonly logs: string
}

export class PoweredMachine extends DemoNode {
  override readonly dataDir: string
  readonly control: ControlClient
  readonly calls: DiskCalls
  readonly disks: Readonly<Record<DiskName, LoopDisk>>
  isOn = true
  /** A UTS namespace marks the processes of this machine, whatever becomes of their parents and variables. */
  private readonly namespace: string

  private constructor(name: MachineName, { preload, compileCache }: Site) {
    const base = join(preload.root, name)
    const calls = new DiskCalls(`${base}.calls`, preload)
    const env = {
      ...DEFAULT_SETTINGS,
      ...calls.env,
      HOME: join(base, 'system/home'),
      NODE_COMPILE_CACHE: compileCache,
      POPULI_LOG_LEVEL: 'debug',
      VOX_MESH_DEVICE_CLASS: name === 'laptop' ? 'laptop' : 'desktop',
    }
    const peer = FIRST_PORT + 2 * MACHINES.indexOf(name)
    super(base, name, env, { peer, facade: peer + 1 }, ['nsenter', `--uts=${base}.uts`])
    const disk = (kind: DiskName) => new LoopDisk(`${base}.${kind}.img`, join(base, kind))
    this.dataDir = join(base, 'system/populi')
    this.control = controlClient(this.dataDir)
    this.calls = calls
    this.disks = { system: disk('system'), external: disk('external') }
    this.namespace = `${base}.uts`
  }

  static async create(name: MachineName, site: Site): Promise<PoweredMachine> {
    const machine = new PoweredMachine(name, site)
    writeFileSync(machine.namespace, '')
    await run('unshare', [`--uts=${machine.namespace}`, 'true'])
    for (const disk of Object.values(machine.disks)) {
      await disk.create()
      mkdirSync(join(disk.path, 'home'))
    }
    // The log has to survive the cuts.
    symlinkSync(join(site.logs, `${name}.log`), `${machine.dataDir}.log`)
    for (const disk of Object.values(machine.disks)) disk.commitJournal()
    return machine
  }

  /** Also reaches the processes that are started meanwhile. @returns the pids. */
  signalAll(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): readonly number[] {
    const own = `uts:[${statSync(this.namespace).ino}]`
    const reached = new Set<number>()
    for (let known = -1; known < reached.size; ) {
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

  /** The processes stop first, so that none of them sees its disk fail and tells another machine. */
  cutPower(commitsJournal: boolean): void {
    this.signalAll('SIGSTOP')
    this.isOn = false
    for (const disk of Object.values(this.disks)) {
      if (commitsJournal) disk.commitJournal()
      disk.cutPower()
    }
  }

  async killAll(): Promise<void> {
    const dying = new Set<number>()
    await until(`the processes of ${this.name} have ended`, EXITS_WITHIN_MS, () => {
      for (const pid of this.signalAll('SIGKILL')) dying.add(pid)
      return [...dying].every((pid) => !existsSync(`/proc/${pid}`))
    })
    this.calls.holdAt(0)
  }

  /** Shows what a cut has left on the disks, and does not start the node. */
  async remount(): Promise<void> {
    for (const disk of Object.values(this.disks)) {
      await until(`${disk.path} is unmounted`, EXITS_WITHIN_MS, async () => {
        // A process that was starting or exiting at the cut is in no namespace yet or any more, but can use the disk.
        await this.killAll()
        return disk.unmount().then(
          () => true,
          () => false,
        )
      })
      await disk.mount()
    }
  }

  /** Starts the node after a cut, or wakes the machine. */
  async switchOn(): Promise<void> {
    if (this.isOn) this.signalAll('SIGCONT')
    else await this.up()
    this.isOn = true
  }
}
