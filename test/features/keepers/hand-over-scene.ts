/**
 * One task on its way from the laptop `notebook` to the keeper `nas`, in virtual time. It runs on `desk`, which is the only voter and never
 * fails. The scene announces each write about the task and each message between the two, so that a test can strike there.
 */

import { z } from 'zod'
import { Keeping } from '../../../simulations/world/keeping.ts'
import { decode, present, taskId } from '../../../src/base/index.ts'
import type { HandOverRecord } from '../../../src/features/keepers/node/hand-over-record.ts'
import type { RunRequest } from '../../../src/node/control/index.ts'
import type { Submission } from '../../../src/node/index.ts'
import { peerOf, TEST_CONFIG, VirtualMesh } from '../../node/support/virtual-mesh.ts'

export const SIDES = ['notebook', 'nas'] as const
export type Side = (typeof SIDES)[number]
export type Moment = 'before' | 'after'

export const TASK = taskId('481516234200')
/** Nobody gets a vote beside the founder. */
const CONFIG = { timings: { ...TEST_CONFIG.timings, stableLearnerMs: 1e12 } }
const WRITE_MS = 1
/** The latency of the virtual network. */
const MESSAGE_MS = 2
const DOWN_MS = 100

const frameSchema = z.object({ kind: z.string(), id: z.number(), method: z.string().optional() })

export class HandOverScene {
  readonly mesh: VirtualMesh
  /** Such as `nas writes the verdict`, in the order of their beginnings. */
  readonly steps: string[] = []
  /** The machines whose disks have ever had the task in their journals. */
  readonly journals = new Set<Side>()
  lends = true
  onStep: (step: number, moment: Moment) => void = () => undefined
  private readonly keepings = new Map<Side, Keeping>()
  /** The methods of the laptop's requests, by id. */
  private readonly methods = new Map<number, string>()

  private constructor(mesh: VirtualMesh) {
    this.mesh = mesh
  }

  static async start(): Promise<HandOverScene> {
    const scene = new HandOverScene(await VirtualMesh.start(['desk', ...SIDES], CONFIG))
    const { mesh } = scene
    for (const side of SIDES) {
      scene.watchWrites(side)
      scene.connect(side)
    }
    await mesh.time.until('all machines know each other', () =>
      mesh.nodes.every(({ node }) => node.membership.members().filter(({ record }) => record).length === 3),
    )
    await mesh.time.until('there is a leader', () => mesh.leader() !== undefined)
    return scene
  }

  at(side: Side): Keeping {
    return present(this.keepings.get(side), 'a side')
  }

  get entry(): HandOverRecord | undefined {
    return this.at('notebook').handOvers.get(TASK)
  }

  submission(side: Side): Submission | undefined {
    return this.mesh.get(side).node.submitter.get(TASK)
  }

  /** How often the command was started, and how many of these processes still run. */
  get executions(): { readonly started: number; readonly running: number } {
    const spans = this.mesh.nodes.flatMap(({ executor }) => executor.spans)
    return { started: spans.length, running: spans.filter(({ to }) => to === undefined).length }
  }

  /** Resolves when the laptop has acknowledged the task. */
  add(request: Partial<RunRequest> = {}): Promise<void> {
    const whole = {
      argv: ['sleep', '20'],
      on: 'desk',
      cwd: undefined,
      env: {},
      timeoutMs: undefined,
      ...request,
    }
    const laptop = this.at('notebook')
    return laptop.handOvers.add(laptop.noticeFor(TASK, whole, peerOf('nas')))
  }

  sync(): void {
    void this.at('notebook').handOvers.sync(peerOf('nas'))
  }

  /** The power fails, and the machine starts again. */
  crash(side: Side): void {
    this.mesh.kill(side)
    this.mesh.time.after(DOWN_MS, () => void this.mesh.boot(side, CONFIG).then(() => this.connect(side)))
  }

  /** Strikes once, just after the first step of this name. */
  after(what: string, strike: () => void): void {
    this.onStep = (step, moment) => {
      if (moment === 'after' && step === this.steps.indexOf(what)) strike()
    }
  }

  /** SIGTERM. The process goes on for a moment after its submitter has stopped, as when its worker has commands to end. */
  stop(side: Side): void {
    const { node, time } = this.mesh.get(side)
    void node.stop(Promise.resolve())
    time.after(DOWN_MS, () => this.crash(side))
  }

  private connect(side: Side): void {
    const { node, meta, time } = this.mesh.get(side)
    const lends = (): boolean => this.lends
    const keeping = new Keeping({ name: side, node, meta, clock: time, scheduler: time, lends })
    this.keepings.set(side, keeping)
    this.watchMessages(side)
    keeping.start()
  }

  /** A process that dies during a write never hears of its outcome. */
  private watchWrites(side: Side): void {
    const { disk } = this.mesh.get(side)
    const write = disk.write.bind(disk)
    const never = new Promise<void>(() => undefined)
    disk.write = async (engine, operations) => {
      const what = operations.flatMap(({ type, key }) => describeWrite(type, Buffer.from(key)) ?? [])
      if (what.length === 0) return write(engine, operations)
      if (!disk.isHeldBy(engine)) await never
      const { time } = this.mesh.get(side)
      const step = this.begin(`${side} ${what.join(' and ')}`)
      await new Promise<void>((resolve) => time.after(WRITE_MS, resolve))
      await write(engine, operations)
      if (what.includes('writes the task')) this.journals.add(side)
      this.onStep(step, 'after')
      if (time.isOver) await never
    }
  }

  private watchMessages(side: Side): void {
    const { transport, time } = this.mesh.get(side)
    const send = transport.send.bind(transport)
    transport.send = (peer, protocol, bytes) => {
      const what = protocol === 'rpc' && peer !== peerOf('desk') && this.describeMessage(side, bytes)
      if (time.isOver) return 'disconnected'
      if (!what) return send(peer, protocol, bytes)
      const step = this.begin(`${side} ${what}`)
      const result = time.isOver ? 'disconnected' : send(peer, protocol, bytes)
      this.mesh.time.after(MESSAGE_MS, () => this.onStep(step, 'after'))
      return result
    }
  }

  private describeMessage(side: Side, bytes: Uint8Array): string | false {
    const { kind, id, method = '' } = decode(frameSchema, bytes, 'rpc frame')
    if ((kind === 'request') !== (side === 'notebook')) return false
    if (kind === 'request') this.methods.set(id, method)
    const name = this.methods.get(id) ?? ''
    return name.startsWith('keeper.') && `${kind === 'request' ? 'sends' : 'answers'} ${name}`
  }

  private begin(what: string): number {
    const step = this.steps.push(what) - 1
    this.onStep(step, 'before')
    return step
  }
}

/** The first byte of a key names its set of records. */
function describeWrite(type: string, key: Buffer): string | undefined {
  const names = { [`hand-over/${TASK}`]: 'note', [`verdict/${TASK}`]: 'verdict', [TASK]: 'task' }
  const name = names[key.subarray(1).toString()]
  return name && `${type === 'put' ? 'writes' : 'removes'} the ${name}`
}
