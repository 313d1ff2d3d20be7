/** Adds schedules that are due every second, and pauses them when the healed mesh has had time to show that it misses nothing. */

import type { Schedule } from '../../src/authority/index.ts'
import type { Random } from '../../src/base/index.ts'
import type { ScheduleRequest } from '../../src/features/schedules/spec.ts'
import { DUE_EVERY_MS, SETTLED_AFTER_MS } from '../schedule-facts.ts'
import type { World } from '../world/world.ts'

const AGAIN_MS = 500
const HEALTHY_MS = 4000
/** More than a second, so that a new leader's clock is often before the last due time. */
const CLOCKS_APART_MS_MAX = 1500
const WORK_MS_MAX = 400

export class ScheduleClient {
  private readonly world: World
  private readonly names: readonly string[]
  private readonly random: Random

  constructor(world: World, schedules: number, random: Random) {
    this.world = world
    this.names = Array.from({ length: schedules }, (_, at) => `s${at + 1}`)
    this.random = random
  }

  start(): void {
    const { world, random } = this
    const now = world.machine(0).clock.wall()
    for (const { clock } of world.machines)
      clock.jumpWall(now - clock.wall() + random.integer(0, CLOCKS_APART_MS_MAX))
    for (const name of this.names) {
      const settings = {
        cron: '* * * * * *',
        zone: 'UTC',
        lateMs: 3_600_000,
        env: {},
        cwd: undefined,
        timeoutMs: undefined,
        argv: ['work', String(random.integer(1, WORK_MS_MAX)), 'obeys'],
        on: name === 's1' ? 'm2' : undefined,
      }
      this.insist({ does: 'add', name, settings, replaces: false }, () => this.rowOf(name) !== undefined)
    }
  }

  stop(): void {
    this.world.queue.after(SETTLED_AFTER_MS + HEALTHY_MS, () => {
      for (const name of this.names)
        this.insist({ does: 'pause', name }, () => this.rowOf(name)?.isPaused === true)
    })
  }

  get isAtRest(): boolean {
    return this.names.map((name) => this.rowOf(name)).every((row) => row?.isPaused && row.open === undefined)
  }

  get dueTimes(): number {
    const rows = this.names.flatMap((name) => this.rowOf(name) ?? [])
    const spans = rows.map(({ doneUntilUnixMs, versions }) => doneUntilUnixMs - versions[0].atUnixMs)
    return spans.reduce((sum, ms) => sum + Math.floor(ms / DUE_EVERY_MS), 0)
  }

  private rowOf(name: string): Schedule | undefined {
    return this.world.machines
      .find(({ running }) => running?.authority.governs)
      ?.running?.authority.machine.schedule(name)
  }

  private insist(request: ScheduleRequest, isDone: () => boolean): void {
    if (isDone()) return
    const { world, random } = this
    const { schedules, process } = world.machine(random.integer(0, world.machines.length - 1))
    process?.take(() => void schedules?.ask(request).catch(() => undefined))
    world.queue.after(AGAIN_MS, () => this.insist(request, isDone))
  }
}
