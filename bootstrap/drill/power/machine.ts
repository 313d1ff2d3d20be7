/** A machine whose power can be cut: a node, all other processes that were started there, and two disks. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { DiskCalls, type Preload } from '../../testbeds/power/disk-calls.ts'
import { LoopDisk } from '../../testbeds/power/loop-disk.ts'
import { EXITS_WITHIN_MS, HouseholdMachine, type MachineName } from '../household-machine.ts'
import { until } from '../waiting.ts'
import type { DiskName } from './plan.ts'

export interface Site {
  /** Its `root` is a folder in memory, for the disks. */
  readonly preload: Preload
  readonly compileCache: string
  readonly logs: string
}

export class PoweredMachine extends HouseholdMachine {
  readonly calls: DiskCalls
  readonly disks: Readonly<Record<DiskName, LoopDisk>>
  isOn = true

  private constructor(name: MachineName, { preload, compileCache }: Site) {
    const base = join(preload.root, name)
    const calls = new DiskCalls(`${base}.calls`, preload)
    super(base, name, { ...calls.env, NODE_COMPILE_CACHE: compileCache })
    const disk = (kind: DiskName) => new LoopDisk(`${base}.${kind}.img`, join(base, kind))
    this.calls = calls
    this.disks = { system: disk('system'), external: disk('external') }
  }

  static async create(name: MachineName, site: Site): Promise<PoweredMachine> {
    const machine = new PoweredMachine(name, site)
    for (const disk of Object.values(machine.disks)) {
      await disk.create()
      mkdirSync(join(disk.path, 'home'))
    }
    await machine.prepare(site.logs)
    for (const disk of Object.values(machine.disks)) disk.commitJournal()
    return machine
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

  override async killAll(): Promise<void> {
    await super.killAll()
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
