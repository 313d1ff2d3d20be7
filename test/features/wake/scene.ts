/** A virtual mesh with local networks, in which a magic packet continues the stopped machine whose address it has. */
import { expect, onTestFinished } from 'vitest'
import { nodeId, present, type Role, silentLogger } from '../../../src/base/index.ts'
import { subnetContainsHost } from '../../../src/features/wake/core/magic-packet.ts'
import type { WakeSystem } from '../../../src/features/wake/node/system.ts'
import { createWakeFeature, type WakeSettings } from '../../../src/features/wake/node/waking.ts'
import type { WakeProgressEvent } from '../../../src/features/wake/spec.ts'
import type { NodeEvent, RunRequest } from '../../../src/node/control/index.ts'
import { resolveFallbackPolicy } from '../../../src/node/index.ts'
import { done } from '../../node/support/expelling.ts'
import type { VirtualMesh } from '../../node/support/virtual-mesh.ts'
import { Scene } from '../schedules/scene.ts'

export class Machine {
  settings: WakeSettings = { wakeable: false, sleepWhenIdleMs: 0 }
  /** Machines at different places may have the same addresses. */
  place = 'home'
  cidr: string | undefined
  /** Whether its card reacts to the magic packet. */
  listens = true
  isLoggedIn = false
  refusesSuspend = false
  suspends = 0
  parts: ReturnType<typeof createWakeFeature> | undefined
  readonly mac: string

  constructor(number: number) {
    this.mac = `02:00:00:00:00:0${number}`
    this.cidr = `192.168.1.${number}/24`
  }
}

const RESUME_MS = 8000

export class WakeScene {
  readonly schedules: Scene
  readonly mesh: VirtualMesh
  /** Such as `nas > desk`. */
  readonly packets: string[] = []
  private readonly machines: ReadonlyMap<string, Machine>

  private constructor(schedules: Scene) {
    this.schedules = schedules
    this.mesh = schedules.mesh
    this.machines = new Map(this.mesh.nodes.map(({ name }, at) => [name, new Machine(at + 1)]))
  }

  /** `nas` leads, `rover` is in another network, and `desk` and the further machines may be woken. */
  static async start(more: readonly string[] = [], roles: Record<string, Role> = {}): Promise<WakeScene> {
    const names = ['nas', 'rover', 'desk', ...more]
    const scene = new WakeScene(await Scene.start(names, {}, {}, {}, roles))
    Object.assign(scene.machine('rover'), { place: 'hotel', cidr: '10.0.0.2/24' })
    for (const name of ['desk', ...more])
      scene.machine(name).settings = { wakeable: true, sleepWhenIdleMs: 0 }
    for (const name of names) scene.addFeature(name)
    await scene.mesh.time.run(6000)
    onTestFinished(() => expect(scene.mesh.overlaps()).toEqual([]))
    return scene
  }

  machine(name: string): Machine {
    return present(this.machines.get(name), 'a machine')
  }

  parts(name: string): ReturnType<typeof createWakeFeature> {
    return present(this.machine(name).parts, 'the feature')
  }

  async restart(name: string): Promise<void> {
    this.mesh.kill(name)
    await this.mesh.boot(name)
    this.addFeature(name)
  }

  /** Returns when the others have noticed it. */
  async suspend(...names: readonly string[]): Promise<void> {
    for (const name of names) this.mesh.stop(name)
    const isDead = (name: string): boolean =>
      ['nas', 'rover'].every(
        (at) => this.mesh.get(at).node.membership.member(this.mesh.get(name).peer)?.status === 'dead',
      )
    await this.mesh.time.until('they are asleep', () => names.every(isDead), 60_000)
  }

  isAsleep = (name: string): boolean => this.mesh.get(name).time.isStopped

  submit(more: Partial<RunRequest> = {}) {
    const task = { argv: ['sleep', '100'], cwd: undefined, env: {}, on: undefined, timeoutMs: undefined }
    return this.mesh.get('rover').node.submitter.submit({
      ...task,
      ...resolveFallbackPolicy({ on: more.on, demand: more.demand ?? {} }, nodeId('rover')),
      attached: false,
      ...more,
    })
  }

  async wake(node: string): Promise<readonly WakeProgressEvent[]> {
    const notices: WakeProgressEvent[] = []
    const report = async (notice: WakeProgressEvent): Promise<void> => void notices.push(notice)
    const { wake } = this.parts('rover').handlers
    await done(this.mesh, Promise.resolve(wake({ node }, report, new AbortController().signal)))
    return notices
  }

  private addFeature(name: string): void {
    const entry = this.mesh.get(name)
    const machine = this.machine(name)
    const listeners: ((event: NodeEvent) => void)[] = []
    entry.log = {
      record: (event) => {
        entry.events.push(event)
        for (const tell of listeners) tell(event as NodeEvent)
      },
    }
    machine.parts = createWakeFeature(
      {
        ...entry,
        self: entry.peer,
        clock: entry.time,
        scheduler: entry.time,
        logger: silentLogger,
        events: { record: entry.log.record, listen: (listener) => void listeners.push(listener) },
        system: this.systemOf(name, machine),
      },
      machine.settings,
      (change) => Object.assign(machine.settings, change),
    )
    entry.node.hooks.add(machine.parts)
  }

  private systemOf(name: string, machine: Machine): WakeSystem {
    return {
      cards: () => {
        const { mac, cidr } = machine
        return cidr === undefined ? [] : [{ name: 'eth0', mac, cidr, isWireless: false, mayWake: true }]
      },
      broadcast: async ({ to, packet }) => {
        for (const [target, { mac, place, cidr, listens }] of this.machines) {
          if (Buffer.from(packet.slice(-6)).toString('hex') !== mac.replaceAll(':', '')) continue
          this.packets.push(`${name} > ${target}`)
          if (listens && place === machine.place && subnetContainsHost(cidr ?? '0.0.0.0/0', to))
            this.mesh.time.after(RESUME_MS, () => this.isAsleep(target) && this.mesh.goOn(target))
        }
      },
      wakeOnLan: async () => (machine.listens ? 'on' : 'off'),
      isAnyoneLoggedIn: async () => machine.isLoggedIn,
      suspendDeniedTo: async () => (machine.refusesSuspend ? 'kim' : undefined),
      suspend: async () => {
        if (machine.refusesSuspend) throw new Error('Access denied')
        machine.suspends += 1
        this.mesh.time.after(100, () => this.mesh.stop(name))
      },
    }
  }
}
