/** A virtual mesh on whose machines `populi schedule` is typed. */
import { expect, onTestFinished } from 'vitest'
import type { Schedule } from '../../../src/authority/index.ts'
import { present } from '../../../src/base/index.ts'
import { cli, type Ended } from '../../cli/support.ts'
import { FakeControl } from '../../node/control/fake-control.ts'
import { done } from '../../node/support/expelling.ts'
import { TEST_CONFIG, VirtualMesh } from '../../node/support/virtual-mesh.ts'

export const THREE = ['desk', 'attic', 'box']
export const EVERY_10_S = '*/10 * * * * *'

export class Scene {
  readonly mesh: VirtualMesh

  constructor(mesh: VirtualMesh) {
    this.mesh = mesh
  }

  /** The first machine leads. */
  static async start(...init: Parameters<typeof VirtualMesh.start>): Promise<Scene> {
    const mesh = await VirtualMesh.start(...init)
    await mesh.time.run(4000)
    onTestFinished(() => expect(mesh.failures).toEqual([]))
    return new Scene(mesh)
  }

  /** @param line what follows `populi schedule`. */
  type(at: string, line: string): Promise<Ended> {
    return this.populi(at, `schedule ${line}`)
  }

  async populi(at: string, line: string): Promise<Ended> {
    const { handlers } = this.mesh.get(at).schedules
    const control = new FakeControl()
    const asked = Promise.withResolvers<void>()
    control.schedules = (request) => {
      asked.resolve()
      return handlers.schedules(request)
    }
    control.scheduleLogs = (...all) => {
      asked.resolve()
      return handlers.scheduleLogs(...all)
    }
    const words = Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word)
    const ended = cli(words, { control })
    // A command may first load modules, and virtual time would not wait for that.
    await Promise.race([ended, asked.promise])
    return done(this.mesh, ended)
  }

  async add(at: string, rest: string, cron = EVERY_10_S, name = 'job'): Promise<void> {
    expect(await this.type(at, `add ${name} --cron '${cron}' --zone UTC ${rest}`)).toMatchObject({ code: 0 })
  }

  row(at = this.mesh.nodes.find(({ up }) => up)?.name ?? ''): Schedule {
    return present(this.mesh.get(at).node.authority.machine.schedule('job'), 'the schedule')
  }

  /** The oldest first. */
  results(): readonly string[] {
    return this.row()
      .ended.map(({ result }) => result.state)
      .reverse()
  }

  /** All executions, the oldest first. */
  get starts(): readonly { readonly on: string; readonly from: number; readonly to: number | undefined }[] {
    const all = this.mesh.nodes.flatMap(({ name, executor }) =>
      executor.spans.map((span) => ({ on: name, ...span })),
    )
    return all.sort((a, b) => a.from - b.from)
  }

  untilStarts = (count: number) => this.mesh.time.until('starts', () => this.starts.length >= count, 60_000)
  untilResults = (count: number) =>
    this.mesh.time.until('results', () => this.results().length >= count, 60_000)

  /** Restarts the machine. @param tells whether its record says so. */
  async stopLending(name: string, tells = true): Promise<void> {
    this.mesh.kill(name)
    if (tells) this.mesh.facts.set(name, { remote_execute: false })
    await this.mesh.boot(name, { remote: { ...TEST_CONFIG.remote, lends: false } })
    await this.mesh.time.run(2000)
  }

  /** All machines are off for this long. */
  async blackout(ms: number): Promise<void> {
    for (const { name } of this.mesh.nodes) this.mesh.kill(name)
    await this.mesh.time.run(ms)
    for (const { name } of this.mesh.nodes) await this.mesh.boot(name)
  }
}
