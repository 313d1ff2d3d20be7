/**
 * The user of a laptop, who hands tasks to the other machines and cancels some. Meanwhile keepers stop and start lending, journals
 * drop ended tasks, and old offers arrive again. A task that will be cancelled never ends by itself, so a lost cancel is noticed.
 */

import { type Random, type TaskId, taskId } from '../../src/base/index.ts'
import {
  type HandOverRecord,
  isHandOverAbandoned,
  OFFER_TASK_TO_KEEPER,
} from '../../src/features/keepers/node/index.ts'
import type { Keeping } from '../world/keeping.ts'
import type { Machine } from '../world/machine.ts'
import type { World } from '../world/world.ts'

const CANCELLED_PART = 0.35
const FORCED_PART = 0.3
const KEEPER_REQUIRED_PART = 0.15
const LATE_OFFER_PART = 0.4
const LENDING_PART = 0.6
const WORK_MS_MAX = 300
const ENDLESS_MS = 86_400_000
/** Most cancels come while the hand-over is under way. */
const CANCEL_MS_MAX = 120
const LATE_MS_MAX = 6000
const CHANGE_MS_MAX = 1500
const AGAIN_MS = 500

export class HandOverClient {
  /** Number of tasks that the laptop has acknowledged. */
  lives = 0
  private readonly world: World
  private readonly everyMs: number
  private readonly random: Random
  private readonly laptop: Machine
  private lastId = 0
  private isStopped = false

  constructor(world: World, everyMs: number, random: Random) {
    this.world = world
    this.everyMs = everyMs
    this.random = random
    this.laptop = world.machine(world.machines.length - 1)
  }

  start(): void {
    const { random } = this
    this.repeat(2 * this.everyMs, () => this.atLaptop((keeping) => this.submit(keeping)))
    for (const machine of this.world.machines) {
      this.repeat(CHANGE_MS_MAX, () => {
        machine.isKeeper = random.float() < LENDING_PART
      })
      this.repeat(CHANGE_MS_MAX, () => machine.take(() => machine.keeping?.dropEnded()))
    }
  }

  stop(): void {
    this.isStopped = true
  }

  get isAtRest(): boolean {
    const notices = this.laptop.keeping?.handOvers.all()
    return (
      notices?.every((observe) => observe.state === 'over' && !isHandOverAbandoned(observe)) === true &&
      this.world.machines.every(({ running }) => running?.submitter.unfinishedCount === 0)
    )
  }

  private async submit(keeping: Keeping): Promise<void> {
    const { world, random } = this
    const task = taskId(String(++this.lastId))
    const keeper = world.machine(random.integer(0, world.machines.length - 2))
    const isCancelled = random.float() < CANCELLED_PART
    const isKeeperRequired = random.float() < KEEPER_REQUIRED_PART
    const request = {
      argv: ['work', String(isCancelled ? ENDLESS_MS : random.integer(1, WORK_MS_MAX)), 'obeys'],
      on: undefined,
      cwd: undefined,
      env: {},
      timeoutMs: undefined,
      keeper: isKeeperRequired ? keeper.name : undefined,
    }
    const observe = keeping.noticeFor(task, request, keeper.peer)
    // The record may reach the disk although the laptop crashes before it has acknowledged the task.
    if (isCancelled) world.queue.after(random.integer(0, CANCEL_MS_MAX), () => this.cancel(task, keeper))
    await keeping.handOvers.add(observe)
    this.lives += 1
    world.observe({ type: 'hand-over-begun', node: this.laptop.peer, task, isKeeperRequired })
    if (random.float() < LATE_OFFER_PART) this.offerLate(observe)
    await keeping.handOvers.sync(keeper.peer)
  }

  /** Repeats the cancel until the laptop has acknowledged a withdrawal, or the run ends. */
  private cancel(task: TaskId, keeper: Machine): void {
    const { world, laptop, random } = this
    const stopRepeating = world.queue.after(AGAIN_MS, () => this.cancel(task, keeper))
    this.atLaptop(async (keeping) => {
      if (!(await keeping.withdraw(task))) {
        const holder = keeping.handOvers.get(task)?.state === 'kept' ? keeper : laptop
        return holder.take(() => holder.running?.submitter.get(task)?.cancel())
      }
      stopRepeating()
      const isForced = random.float() < FORCED_PART
      await keeping.handOvers.sync(keeper.peer)
      if (isForced) await keeping.giveUp(task)
    })
  }

  /** As a request does that has waited in an earlier connection. */
  private offerLate({ keeper, offer }: HandOverRecord): void {
    this.world.queue.after(this.random.integer(0, LATE_MS_MAX), () =>
      this.atLaptop(async () => {
        if (offer && !this.isStopped)
          await this.laptop.running?.rpc.request(keeper.peer, OFFER_TASK_TO_KEEPER, offer, AGAIN_MS)
      }),
    )
  }

  /** The user sees a failure, and has then not been told that anything was done. */
  private atLaptop(work: (keeping: Keeping) => Promise<void>): void {
    const { laptop } = this
    if (laptop.keeping === undefined) return
    laptop.take(() => void (laptop.keeping && work(laptop.keeping).catch(() => undefined)))
  }

  private repeat(pauseMsMax: number, work: () => void): void {
    this.world.queue.after(this.random.integer(1, pauseMsMax), () => {
      if (this.isStopped) return
      work()
      this.repeat(pauseMsMax, work)
    })
  }
}
