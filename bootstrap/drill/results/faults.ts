/** Causes the faults of a round, and ends each after its time. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { unreachable } from '../../../src/base/index.ts'
import { isAlive, killFilesProcess } from '../drill-node.ts'
import type { SmallMachine } from './machine.ts'
import type { Fault } from './plan.ts'
import type { Round } from './round.ts'

const LOCKED_FOLDERS = { data: 'populi', files: 'populi/files', projects: 'home' }
const POLL_MS = 200

export class Faults {
  struck = 0
  /** When the worker's commands were last ended, by `performance.now()`. */
  shutdownAtMs = Number.NEGATIVE_INFINITY
  private readonly round: Round
  /** The nodes and disks that have a fault now. */
  private readonly broken = new Set<string>()

  constructor(round: Round) {
    this.round = round
  }

  /** A fault that finds its target broken or absent does not count. */
  strike(fault: Fault, job: string): void {
    const { kind, machine, target, moment, lastsMs } = fault
    if (!this.begin(fault)) return
    this.struck++
    this.round.calmAtMs = Math.max(this.round.calmAtMs, performance.now() + lastsMs)
    const where = kind === 'full disk' || kind === 'unwritable folders' ? ` (${target})` : ''
    this.round.record(`FAULT ${kind} on ${machine}${where}, ${moment} of ${job}`)
  }

  async untilGone(): Promise<void> {
    await this.round.until('all nodes run', () => this.broken.size === 0, POLL_MS)
    await this.round.untilWhole()
  }

  /** Runs until the round is closed. A node that is no service would stay down. */
  async watchNodes(): Promise<void> {
    for (; ; await this.round.sleep(POLL_MS))
      for (const machine of Object.values(this.round.machines))
        if (!isAlive(machine.pid))
          this.restart(machine, 0, async () => {
            if (!machine.wasLockedOut())
              this.round.report(`crash: the node of ${machine.name} has ended by itself`)
            else if (machine.name === 'desk') this.shutdownAtMs = performance.now()
          })
  }

  private begin({ kind, machine: name, target, lastsMs }: Fault): boolean {
    const machine = this.round.machines[name]
    const diskName = target === 'projects' ? target : 'system'
    const [disk, folder] = [machine[diskName], LOCKED_FOLDERS[target]]
    const breakDisk = (begin: () => () => void) =>
      this.hold(`${kind} on ${name} (${diskName})`, () => this.round.sleep(lastsMs).finally(begin()))
    const shutDown = (stop: () => Promise<unknown>) =>
      this.restart(machine, lastsMs, async () => {
        if (name === 'desk') this.shutdownAtMs = Number.POSITIVE_INFINITY
        await stop()
        if (name === 'desk') this.shutdownAtMs = performance.now()
      })
    switch (kind) {
      case 'full disk':
        return breakDisk(() => disk.fill())
      case 'unwritable folders':
        return existsSync(join(disk.path, folder)) && breakDisk(() => disk.lock(folder))
      case 'killed files process':
        return isAlive(machine.pid) && killFilesProcess(machine.pid)
      case 'killed node':
        return this.restart(machine, lastsMs, () => machine.crash())
      case 'killed machine':
        return shutDown(() => {
          // Otherwise one process could react to the death of another.
          machine.signalAll('SIGSTOP')
          return machine.killAll()
        })
      case 'populi down':
        return shutDown(() =>
          this.round.until(`\`populi down\` has stopped ${name}`, async () => {
            const { code, out, err } = await machine.call(['down'])
            this.round.record(`exit code ${code} of populi down on ${name}\n${out}${err}`)
            return !isAlive(machine.pid)
          }),
        )
      default:
        return unreachable(kind)
    }
  }

  /** A node may refuse to start while its disk has a fault, so the start is repeated. */
  private restart(machine: SmallMachine, downMs: number, stop: () => Promise<unknown>): boolean {
    const { round } = this
    return this.hold(`outage of ${machine.name}`, async () => {
      machine.isDown = true
      await stop()
      await round.sleep(downMs)
      await round.until(`the node of ${machine.name} starts`, () =>
        // A node that refuses to start also prints a line, which `up` takes for readiness.
        machine
          .up()
          .then(() => machine.status())
          .then(
            () => true,
            () => false,
          ),
      )
      machine.isDown = false
    })
  }

  private hold(name: string, fault: () => Promise<void>): boolean {
    if (this.broken.has(name)) return false
    this.broken.add(name)
    void this.round.attempt(
      fault().then(() => {
        this.broken.delete(name)
        this.round.record(`END of the ${name}`)
      }),
    )
    return true
  }
}
