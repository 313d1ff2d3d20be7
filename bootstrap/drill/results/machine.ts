import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { HouseholdMachine, type MachineName } from '../household-machine.ts'
import { SmallDisk } from './small-disk.ts'

/** What fills the worker's disk fits on the others. */
const WORKER_DISK = '192M'
const OTHER_DISKS = '1G'

export class SmallMachine extends HouseholdMachine {
  /** Has the data directory. */
  readonly system: SmallDisk
  /** Has the user's folders, on the laptop. */
  readonly projects: SmallDisk
  /** A fault has stopped the node, and the next one is not ready yet. */
  isDown = false
  private judgedLogBytes = 0

  constructor(root: string, name: MachineName, compileCache: string) {
    super(join(root, name), name, { NODE_COMPILE_CACHE: compileCache })
    this.system = new SmallDisk(join(root, name, 'system'))
    this.projects = new SmallDisk(join(root, name, 'projects'))
  }

  async create(logs: string): Promise<void> {
    await this.system.create(this.name === 'desk' ? WORKER_DISK : OTHER_DISKS)
    if (this.name === 'laptop') await this.projects.create(OTHER_DISKS)
    await this.prepare(logs)
  }

  /** Whether the node has stopped since the last call because it may not write its database. It waits only for space. */
  wasLockedOut(): boolean {
    const added = readFileSync(`${this.dataDir}.log`).subarray(this.judgedLogBytes)
    this.judgedLogBytes += added.length
    // LevelDB reports it as a failed write if it happens while the database is opened again after a full disk.
    const causes =
      /("store\.no_access"|Operation not permitted.*"store\.write_failed")\},"message":"the node stops"/
    return causes.test(added.toString())
  }
}
