/** A virtual mesh with one GPU on each machine but `a`, and tasks that need several machines. */
import { expect } from 'vitest'
import { taskId } from '../../../src/base/index.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import type { PlacementGpu } from '../../../src/placement/index.ts'
import { listGroupRanks, type TaskRecord } from '../../../src/task/index.ts'
import type { Options } from './task-scene.ts'
import { VirtualMesh, type VirtualNode } from './virtual-mesh.ts'

interface Start {
  readonly at: string
  readonly env: Readonly<Record<string, string>>
}

/** Leaves space for the ids of all members. */
const ID_STEP = 1000

export class GroupScene {
  readonly mesh: VirtualMesh
  readonly starts: Start[] = []
  private readonly gpusTaken = new Set<string>()
  private readonly early: string[] = []
  private lastId = 0

  private constructor(mesh: VirtualMesh) {
    this.mesh = mesh
    const factsOf = mesh.net.factsOf.bind(mesh.net)
    mesh.net.factsOf = (self, peer) => {
      const at = mesh.peers().indexOf(self)
      return { ...factsOf(self, peer), local: { address: `10.0.0.${at}`, interfaceName: `eth${at}` } }
    }
    for (const node of mesh.nodes) this.equip(node)
  }

  static async start(names = ['a', 'b', 'c']): Promise<GroupScene> {
    const scene = new GroupScene(await VirtualMesh.start(names))
    const { mesh } = scene
    await mesh.time.until('3 voters', () => {
      const agreed = mesh.leader()?.node.core.status.committedConfiguration
      return agreed?.votersOutgoing.length === 0 && agreed.voters.length === 3
    })
    await mesh.time.run(3000)
    return scene
  }

  /** @param commands of `VirtualExecutor`, one for each rank. */
  submit(commands: readonly string[], options: Options = {}, at = 'a'): Submission {
    this.lastId += ID_STEP
    return this.mesh.get(at).node.submitter.submit({
      argv: commands,
      cwd: undefined,
      env: {},
      on: undefined,
      timeoutMs: undefined,
      machines: commands.length,
      attached: false,
      demand: { resources: { gpus: 1 } },
      names: { taskId: taskId(String(this.lastId)), idempotencyKey: `key${this.lastId}` },
      ...options,
    })
  }

  async running(commands: readonly string[], options: Options = {}): Promise<Submission> {
    const group = this.submit(commands, { on: 'b,c', ...options })
    await this.mesh.time.until('all run', () => this.executing().length === commands.length)
    return group
  }

  /** Also finds the group after a restart of its submitter. */
  async finish({ task }: Submission, at = 'a'): Promise<TaskRecord> {
    const group = this.mesh.get(at).node.submitter.find(task.taskId)
    await this.mesh.time.until('the group has its result', () => group.isSettled, 600_000)
    const ids = new Set<string>(listGroupRanks(group.task.record).map((member) => member.taskId))
    const spans = this.mesh.nodes.flatMap(({ executor }) => executor.spans)
    expect(spans.filter(({ key, to }) => ids.has(key) && to === undefined)).toEqual([])
    return group.task.record
  }

  startsOf({ task }: Submission): readonly Start[] {
    const isOwn = (id: number): boolean => id - (id % ID_STEP) === Number(task.taskId)
    return this.starts.filter(({ env }) => isOwn(Number(env['POPULI_TASK_ID'])))
  }

  executing(): readonly string[] {
    const isBusy = ({ executor }: VirtualNode): boolean => executor.spans.some(({ to }) => to === undefined)
    return this.mesh.nodes.filter(isBusy).map(({ name }) => name)
  }

  holding(): readonly string[] {
    const holds = ({ up, gpus }: VirtualNode): boolean => up && gpus.fields().gpus?.[0]?.state === 'leased'
    return this.mesh.nodes.filter(holds).map(({ name }) => name)
  }

  async untilAllIsBack(withinMs = 60_000): Promise<void> {
    const hasNoLease = (): boolean => this.mesh.leader()?.node.authority.machine.leases().length === 0
    await this.mesh.time.until('all is back', () => hasNoLease() && this.holding().length === 0, withinMs)
  }

  /** No command has started before all members had their GPUs, and nothing stays taken. */
  async judge(): Promise<void> {
    expect(this.early).toEqual([])
    expect(this.mesh.failures).toEqual([])
    await this.untilAllIsBack()
  }

  private equip({ name, gpus, executor }: VirtualNode): void {
    const gpu = {
      uuid: `GPU-${name}`,
      name: 'card',
      memoryMib: 8192,
      freeMib: 8192,
      state: 'free',
    } as PlacementGpu
    if (name !== 'a') gpus.devices = [gpu]
    const [take, run] = [gpus.take.bind(gpus), executor.run.bind(executor)]
    gpus.take = (record, among) => {
      const lack = take(record, among)
      if (lack === undefined) this.gpusTaken.add(String(record.taskId))
      return lack
    }
    executor.run = (spec, onOutput) => {
      const { PET_NODE_RANK: rank = '0', POPULI_TASK_ID: id, CUDA_VISIBLE_DEVICES: own } = spec.env
      const ids = spec.argv.map((_, other) => String(Number(id) - Number(rank) + other))
      if (own && !ids.every((one) => this.gpusTaken.has(one))) this.early.push(`${id} on ${name}`)
      this.starts.push({ at: name, env: spec.env })
      const [program = '', ...rest] = spec.argv[Number(rank)]?.split(' ') ?? []
      return run({ ...spec, argv: [program, ...rest] }, onOutput)
    }
  }
}
