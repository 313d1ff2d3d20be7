/**
 * `populi retry` of tasks that still wait, in random histories. Even seeds go through a keeper.
 * `SEEDS=500` runs more of them, and `SEED=17` one.
 */

import { afterEach, describe, expect, test, vi } from 'vitest'
import { taskIds } from '../../../simulations/world/incarnation.ts'
import { present, Random, type TaskId } from '../../../src/base/index.ts'
import type { RunRequest, TaskView } from '../../../src/node/control/index.ts'
import { unpredictableTaskIds } from '../../../src/node/submitter/task-ids.ts'
import { type Dependencies, listViolations, MEMBERS_MAX, Typed } from './checker.ts'
import { ReplacementScene } from './scene.ts'

const given = process.env['SEED']
const SEEDS = given
  ? [Number(given)]
  : Array.from({ length: Number(process.env['SEEDS'] ?? 24) }, (_, at) => at + 1)
const STEPS = 40
const RETRY = { onlyFailed: false, replacesWaiting: true }

class History {
  readonly random: Random
  readonly scene: ReplacementScene
  readonly typed = new Typed()
  /** The tasks whose ids the user has seen. */
  private readonly known: TaskId[] = []
  private names = 0

  constructor(seed: number) {
    this.random = new Random(seed)
    this.scene = new ReplacementScene(new Random(seed + 1e6), seed % 2 === 0 ? 'nas' : 'notebook')
    const ids = taskIds(new Random(seed + 2e6))
    vi.spyOn(unpredictableTaskIds, 'newTaskId').mockImplementation(() => ids.newTaskId())
  }

  isOneIn(count: number) {
    return this.random.integer(1, count) === 1
  }

  pick<One>(all: readonly One[]): One {
    return present(all[this.random.integer(0, all.length - 1)], 'a choice')
  }

  /** Most steps are about a task that has not ended, and the others may name one that was replaced. */
  pickTask(): TaskId {
    const open = this.scene.records.filter(({ partOf, endedUnixMs }) => !partOf && !endedUnixMs)
    return open.length === 0 || this.isOneIn(4) ? this.pick(this.known.slice(-8)) : this.pick(open).taskId
  }

  drawAfter(): Dependencies {
    const ids = new Set(Array.from({ length: this.pick([1, 1, 2]) }, () => this.pickTask()))
    return [...ids].map((taskId) => ({ taskId, anyEnd: this.isOneIn(3) }))
  }

  drawCommand() {
    return [this.isOneIn(8) ? 'fail' : 'sleep', `${this.pick([5, 40, 300, 1500])}`]
  }

  drawArray() {
    const indices = [[1, this.random.integer(1, MEMBERS_MAX)] as const]
    return { indices, atOnce: this.pick([0, 1, 2]) || undefined }
  }

  async submit(options: Partial<RunRequest>) {
    const name = `t${++this.names}`
    const request = {
      ...{ name, argv: ['sleep', '20'], env: {}, cwd: undefined, timeoutMs: undefined, on: 'desk' },
      demand: { resources: { cores: 1 } },
      keeper: this.scene.submitter === 'nas' ? 'nas' : 'here',
      ...options,
    }
    this.typed.after.set(name, options.after ?? [])
    const what = `submit ${name} ${JSON.stringify(options)}`
    return this.note(await this.scene.type(what, (client) => client.submit(request)))
  }

  async retry(id: TaskId, options?: Partial<RunRequest>) {
    const name = `t${++this.names}`
    const changes = { name, env: {}, cwd: undefined, timeoutMs: undefined, on: undefined, ...options }
    if (options?.after) this.typed.after.set(name, options.after)
    const made = await this.scene.type(`retry ${id} ${JSON.stringify(options) ?? ''}`, (client) =>
      client.retry(id, options ? { ...RETRY, changes } : RETRY),
    )
    return this.note(made)
  }

  async steer(id: TaskId, isHeld: boolean) {
    const { scene, typed } = this
    if (!isHeld && !typed.releasedMs.has(id)) typed.releasedMs.set(id, scene.time.now())
    const view = await scene.type(`${isHeld ? 'hold' : 'release'} ${id}`, (client) =>
      client.steer(id, { isHeld }),
    )
    if (view && isHeld) typed.held.add(id)
  }

  cancel(id: TaskId) {
    this.typed.cancelled.add(id)
    return this.scene.type(`cancel ${id}`, (client) => client.cancel(id, {}))
  }

  async wait<Answer>(answer: Promise<Answer>): Promise<Answer> {
    let isAnswered = false
    void answer.finally(() => {
      isAnswered = true
    })
    await this.scene.time.until('the command returns', () => isAnswered)
    return answer
  }

  /** Commands are not awaited, so that they race with each other, with starts and with faults. */
  async step() {
    const { scene } = this
    await scene.time.until('the laptop is up', () => scene.mesh.get('notebook').up)
    const kinds = [
      'submit',
      'submit',
      'submit',
      'retry',
      'retry',
      'retry',
      'twice',
      'steer',
      'cancel',
      'fault',
    ]
    const kind = this.known.length === 0 ? 'submit' : this.pick(kinds)
    if (kind === 'submit')
      void this.submit({
        argv: this.drawCommand(),
        ...(this.isOneIn(3) && { array: this.drawArray() }),
        ...(this.known.length > 0 && this.isOneIn(2) && { after: this.drawAfter() }),
      })
    else if (kind === 'steer') void this.steer(this.pickTask(), !this.isOneIn(3))
    else if (kind === 'cancel') void this.cancel(this.pickTask())
    else if (kind === 'fault') await this.strike()
    else {
      const id = this.pickTask()
      const changes = { argv: this.drawCommand(), ...(this.isOneIn(4) && { after: this.drawAfter() }) }
      if (this.isOneIn(6)) scene.crashAtWrite(this.pickSide(), this.random.integer(1, 9))
      void this.retry(id, this.isOneIn(2) ? changes : undefined)
      if (kind === 'twice') void this.retry(id)
    }
    await scene.time.run(this.random.integer(0, this.pick([5, 20, 60, 600])))
  }

  /** Ends the faults, releases what is held, and lets the queue drain. */
  async drain() {
    const { scene } = this
    scene.defuse()
    await scene.time.run(3000)
    await scene.untilWhole()
    for (const endMs = scene.time.now() + 90_000; scene.time.now() < endMs; await scene.time.run(500)) {
      const open = (await scene.client.tasks()).filter(({ endedUnixMs }) => !endedUnixMs)
      const records = scene.records.filter(({ endedUnixMs }) => !endedUnixMs)
      if (open.length + records.length === 0) break
      for (const { taskId, isHeld, partOf } of records) if (isHeld && !partOf) void this.steer(taskId, false)
    }
  }

  judge() {
    const { lines, records, spans } = this.scene
    const story = [
      ...lines,
      ...records.map(({ taskId, name, state, reason, replaces, history }) =>
        JSON.stringify({
          taskId,
          name,
          state,
          reason,
          replaces,
          states: history.map((one) => `${one.atUnixMs % 1e6} ${one.state}`),
        }),
      ),
      ...spans.map(({ key, from, to }) => `${key} ran ${from}–${to}`),
    ]
    const violations = listViolations(this.scene, this.typed)
    expect(violations, [...violations, ...(given ? story : [])].join('\n')).toEqual([])
  }

  private pickSide() {
    return this.isOneIn(3) ? 'notebook' : this.scene.submitter
  }

  private async strike() {
    const { scene } = this
    const { mesh, time } = scene
    const kind = this.pick(['crash', 'restart', 'silence', 'sleep'])
    if (kind === 'crash') scene.crashAtWrite(this.pickSide(), this.random.integer(1, 20))
    else if (kind === 'restart') scene.restart(this.pickSide())
    else if (kind === 'silence') {
      const [from, to] = this.isOneIn(2) ? ['notebook', 'nas'] : ['nas', 'notebook']
      time.after(this.random.integer(0, 40), () => {
        scene.log(`messages from ${from} to ${to} are lost`)
        mesh.silenceOneWay(from, to)
      })
      time.after(this.random.integer(50, 3000), () => mesh.restore(from, to))
    } else if (mesh.get('notebook').up) {
      scene.log('notebook sleeps')
      mesh.stop('notebook')
      await time.run(this.pick([200, 2000, 8000]))
      mesh.goOn('notebook')
    }
  }

  private note(view: TaskView | undefined) {
    if (view === undefined) return undefined
    this.known.push(view.taskId)
    // A task that its keeper has not answered for yet may still be refused.
    if (this.scene.records.some(({ taskId }) => taskId === view.taskId))
      this.typed.acknowledged.add(view.taskId)
    return view.taskId
  }
}

let history: History

afterEach(async () => {
  await history.scene.stop()
  vi.restoreAllMocks()
})

describe('3 nodes with crashes, lost messages and a sleeping laptop', () => {
  test.each(SEEDS)(
    'a replaced task never runs, and its dependents wait for its successor: seed %i',
    async (seed) => {
      history = new History(seed)
      await history.scene.start(history.pick([1, 2]))
      for (let step = 0; step < STEPS; step++) await history.step()
      await history.drain()
      history.judge()
    },
  )
})

describe('3 nodes with one busy core', () => {
  test.each(SEEDS.slice(0, Math.ceil(SEEDS.length / 3)))(
    'a successor starts where the replaced task would have: seed %i',
    async (seed) => {
      history = new History(seed)
      const { scene } = history
      const type = async (command: Promise<TaskId | undefined>) => {
        const id = present(await history.wait(command), `a task in\n${scene.lines.join('\n')}`)
        await scene.time.run(50)
        return id
      }
      await scene.start(1)
      const blocker = await type(history.submit({ argv: ['forever'] }))
      await scene.time.until('the core is busy', () => scene.spans.length > 0)
      // A restart makes the waiting members of every array anew, behind the other tasks.
      const restarts = history.isOneIn(2)
      const queue: TaskId[] = []
      for (let count = 0; count < 5; count++)
        queue.push(
          await type(history.submit(!restarts && history.isOneIn(2) ? { array: history.drawArray() } : {})),
        )
      for (let count = 0; count < 6; count++) {
        const at = history.random.integer(0, queue.length - 1)
        const changes = history.isOneIn(2) ? { argv: ['sleep', '30'] } : undefined
        queue[at] = await type(history.retry(present(queue[at], 'a task'), changes))
        if (!restarts || !history.isOneIn(3)) continue
        scene.crash(scene.submitter)
        // For some seconds after a restart, the old tasks wait for the peers, and new ones may pass them.
        await scene.time.run(10_000)
        await scene.untilWhole()
      }
      void history.cancel(blocker)
      await history.drain()
      history.judge()
      const started = scene.spans.map(
        ({ key }) => scene.records.find(({ taskId }) => taskId === key)?.partOf ?? key,
      )
      expect([...new Set(started)], scene.lines.join('\n')).toEqual([blocker, ...queue])
    },
  )
})
