/** What tasks learn of their GPU memory, from the queue's rules and the tasks' state machines together. */
import { describe, expect, it } from 'vitest'
import {
  type BootMs,
  LIMITS,
  present,
  type Resources,
  taskId,
  unixMs,
  ZERO_RESOURCES,
} from '../../src/base/index.ts'
import type { Candidate, PlacementGpu } from '../../src/placement/index.ts'
import {
  chooseMemberCoreShare,
  EMPTY_QUEUE,
  planQueue,
  planTask,
  type QueueView,
} from '../../src/queue/index.ts'
import {
  createTaskArrayState,
  decodeTaskRecord,
  encodeTaskRecord,
  isFinal,
  type Outcome,
  readAttemptResources,
  SubmittedTask,
  type SubmitterEvent,
  suggestMinVramMib,
  type TaskRecord,
} from '../../src/task/index.ts'
import { candidate, gpu, OPEN, withGpus } from '../placement/support.ts'
import { exited, granted, L1, newRecord, result, started } from '../task/support.ts'

const GIB = 1024
const HOME = candidate('home', { self: true, runsNoCommands: true })
const ARRAY = 100
const SHARED = { gpus: 1, share_gpu: true }

const machine = (name: string, gib: number, fields: Partial<PlacementGpu> = {}): Candidate =>
  withGpus(name, [gpu(name, { memoryMib: gib * GIB - 6, speed: 100, ...fields })])

const outOfMemory = (gib: number, wasShared: boolean): Outcome => ({
  ...exited(1),
  gpuShortage: { cardMib: gib * GIB - 6, wasShared },
})

/** Every record passes through the journal's codec after each event, as it would in a restart. */
class Mesh {
  nowMs = 1000
  workers: readonly Candidate[]
  private state = EMPTY_QUEUE
  private readonly tasks = new Map<string, TaskRecord>()

  constructor(...workers: Candidate[]) {
    this.workers = workers
  }

  get(id: number): TaskRecord {
    return present(this.tasks.get(`${id}`), 'the task')
  }

  /** Where the task is and what it has asked for there, or why it waits. */
  show(id: number): string {
    const record = this.get(id)
    if (record.state === 'queued' || isFinal(record.state)) return `${record.state} ${record.reason}`
    const { min_vram_mib: mib = 0, share_gpu } = readAttemptResources(record) ?? {}
    return `${record.attempt?.nodeId} ${mib}${share_gpu ? ' shared' : ''}`
  }

  submit(id: number, resources: Resources, fields: Partial<TaskRecord> = {}): string {
    const record = newRecord({ taskId: taskId(`${id}`), attached: false, demand: { resources }, ...fields })
    this.tasks.set(record.taskId, record)
    this.tell(id, { type: 'submitted' })
    return this.show(id)
  }

  /** @param peakMib of one member that has ended. */
  array(resources: Resources, peakMib?: number): this {
    const ended =
      peakMib === undefined
        ? {}
        : { next: 1, usage: { cpuMs: 0, peakGpuMemoryMib: peakMib, peakMemoryMib: GIB } }
    this.submit(ARRAY, resources, { array: { ...createTaskArrayState({ indices: [[1, 99]] }), ...ended } })
    return this
  }

  member(fields: Partial<TaskRecord> = {}): string {
    this.tell(ARRAY, { type: 'member-made' })
    const { array, demand, taskId: partOf } = this.get(ARRAY)
    return this.submit(ARRAY + (array?.next ?? 0), demand.resources ?? {}, { partOf, ...fields })
  }

  start(id: number): void {
    this.tell(id, granted(L1))
    this.tell(id, { type: 'message', from: this.peerOf(id), message: started(L1) })
  }

  end(id: number, outcome: Outcome): string {
    this.start(id)
    this.tell(id, { type: 'message', from: this.peerOf(id), message: result(L1, outcome) })
    this.nowMs += LIMITS.retryPauseMsMax
    this.tell(id, { type: 'hold-checked' })
    return this.show(id)
  }

  scan(): void {
    const { state, effects } = planQueue(this.view())
    this.state = state
    for (const effect of effects)
      if (effect.type === 'tell-task') this.tell(Number(effect.taskId), effect.event)
  }

  private peerOf(id: number) {
    return present(this.get(id).attempt, 'an attempt').peer
  }

  private tell(id: number, event: SubmitterEvent): void {
    const task = new SubmittedTask({ ...HOME, spanMs: (ms) => ms, runsNothing: true }, this.get(id))
    const effects = task.handle(event, this.view().time)
    this.tasks.set(`${id}`, decodeTaskRecord(encodeTaskRecord(task.record)))
    if (effects.some(({ type }) => type === 'place'))
      this.tell(id, planTask(this.view(), this.get(id), [])[1])
  }

  view(): QueueView {
    const all = [...this.tasks.values()]
    return {
      state: this.state,
      time: { wall: unixMs(this.nowMs), boot: this.nowMs as BootMs },
      nowMs: this.nowMs,
      isScanPending: false,
      tasks: all.filter(({ state }) => !isFinal(state)),
      members: [HOME, ...this.workers],
      policy: OPEN,
      settings: { bindsTasks: true, gpuChoice: 'fastest', remote: {} },
      filters: [],
      isOutsideCanary: undefined,
      findTask: (id) => this.tasks.get(id),
      listAllTasks: () => all,
      isBackground: () => false,
      readOverbooking: () => undefined,
      listFailingWorkers: () => new Map(),
      findNodeRecord: () => undefined,
      nameOf: (id) => id,
    }
  }
}

describe('a task that runs out of memory on a card of 12 GiB', () => {
  const retries = { max: 2, failedOn: [] }
  const [small, busy] = [machine('tiny', 12), machine('big', 24, { state: 'leased', freeMib: 0 })]

  it('waits with its retry for the card of 24 GiB, and stays there if that fails too', () => {
    const mesh = new Mesh(small, busy)
    expect(mesh.submit(1, { gpus: 1 }, { retries })).toBe('tiny 0')
    expect(mesh.end(1, outOfMemory(12, false))).toMatch(/^queued/)
    mesh.workers = [small, machine('big', 24)]
    mesh.scan()
    expect(mesh.show(1)).toBe(`big ${13 * GIB}`)
    expect(mesh.end(1, outOfMemory(24, false))).toMatch(/^big /)
    expect(mesh.get(1).demand.resources).toEqual({ gpus: 1 })
  })

  it.each([
    ['there is no larger one', [small], {}],
    ['the larger one is off', [small, { ...busy, status: 'dead', connected: false }], {}],
    ['it names its machine', [small, busy], { on: 'tiny' }],
  ] as const)('takes the same card again, and suggests none, if %s', (_, workers, fields) => {
    const mesh = new Mesh(...workers)
    mesh.submit(1, { gpus: 1 }, { retries: { max: 1, failedOn: [] }, ...fields })
    expect(mesh.end(1, outOfMemory(12, false))).toMatch(/^tiny /)
    expect(mesh.end(1, outOfMemory(12, false))).toMatch(/^failed/)
    expect(suggestMinVramMib(mesh.get(1))).toBeUndefined()
  })

  it.each([
    [false, 13],
    [true, 12],
  ])('without retries fails, and suggests a size (shared: %s)', (wasShared, gib) => {
    const mesh = new Mesh(small, busy)
    mesh.submit(1, SHARED)
    expect(mesh.end(1, outOfMemory(12, wasShared))).toMatch(/^failed/)
    expect(suggestMinVramMib(mesh.get(1))).toBe(gib * GIB)
  })
})

describe('an array with --share-gpu on a card of 24 GiB', () => {
  const fill = (mesh: Mesh): string[] => {
    const shown = [mesh.member()]
    while (!shown.at(-1)?.startsWith('queued') && shown.length < 20) shown.push(mesh.member())
    return shown
  }

  it.each([
    [3000, 7],
    [10_000, 2],
    [24_000, 1],
  ])('with a peak of %i MiB runs %i members at once', (peakMib, count) => {
    const shown = fill(new Mesh(machine('big', 24)).array(SHARED, peakMib))
    expect(shown.filter((one) => one.startsWith('big'))).toHaveLength(count)
  })

  it('fills the card although its record names only the first four members', () => {
    const mesh = new Mesh(machine('big', 24)).array(SHARED, 3000)
    const ids = [2, 3, 4, 5, 6, 7].map((at) => ARRAY + at)
    for (const id of ids) {
      mesh.member()
      mesh.start(id)
    }
    const heldBy = ids.slice(0, 4).join(' ').padEnd(LIMITS.gpuNameCharsMax)
    mesh.workers = [machine('big', 24, { state: 'shared', heldBy, freeMib: 4096 })]
    expect(mesh.member()).toBe('big 3450 shared')
  })

  it('runs one member until it has ended', () => {
    const mesh = new Mesh(machine('big', 24)).array(SHARED)
    expect(fill(mesh)).toEqual(['big 0 shared', 'queued gpu_memory_unknown'])
    mesh.end(ARRAY + 1, { ...exited(0), usage: { cpuMs: 0, peakGpuMemoryMib: 6000 } })
    mesh.scan()
    expect([mesh.show(ARRAY + 2), mesh.member()]).toEqual(['big 6000 shared', 'big 6900 shared'])
  })

  it('or for a minute, after which the card tells, without a list of processes', () => {
    const mesh = new Mesh(machine('big', 24)).array(SHARED)
    fill(mesh)
    mesh.workers = [machine('big', 24, { state: 'shared', heldBy: `${ARRAY + 1}`, freeMib: 24 * GIB - 6006 })]
    mesh.scan()
    mesh.start(ARRAY + 1)
    mesh.scan()
    expect(mesh.show(ARRAY + 2)).toBe('queued gpu_memory_unknown')
    mesh.nowMs += LIMITS.gpuMemoryMeasureMs
    mesh.scan()
    expect([mesh.show(ARRAY + 2), ...fill(mesh)]).toEqual([
      'big 6900 shared',
      'big 6900 shared',
      'queued gpu_memory_taken',
    ])
  })

  it.each([
    [2, 64, 3000, 0.28],
    [2, 64, 500, 0.25],
    [2, 8, 500, 0.5],
    [2, 64, 10_000, undefined],
    [8, 64, 500, undefined],
  ])('with %i cores, %i GiB and a peak of %i MiB gives a member %s cores', (cores, gib, peakMib, share) => {
    const capacity = {
      ...{ isContested: false, isOnBattery: false, reservingTasks: 0, plainTasks: 0 },
      ...{ otherUse: ZERO_RESOURCES, reserved: ZERO_RESOURCES, overbooked: ZERO_RESOURCES },
      total: { cores, memoryMib: gib * GIB },
    }
    const mesh = new Mesh({ ...machine('big', 24), capacity }).array(SHARED, peakMib)
    expect(chooseMemberCoreShare(mesh.view(), mesh.get(ARRAY))).toBe(share)
  })

  it('keeps a typed --min-vram', () => {
    const mesh = new Mesh(machine('big', 24)).array({ ...SHARED, min_vram_mib: 8000 }, 1000)
    expect(fill(mesh).slice(0, -1)).toEqual(Array(3).fill('big 8000 shared'))
  })

  it('repeats a member alone, once, that runs out of memory beside another', () => {
    const mesh = new Mesh(machine('big', 24)).array(SHARED, 3000)
    mesh.member()
    mesh.member()
    expect(mesh.end(ARRAY + 3, outOfMemory(24, true))).toMatch(/^queued/)
    mesh.end(ARRAY + 2, exited(0))
    mesh.scan()
    expect(mesh.show(ARRAY + 3)).toMatch(/^big \d+$/)
    expect(mesh.end(ARRAY + 3, outOfMemory(24, true))).toMatch(/^failed/)
  })

  it('but not with --restart never', () => {
    const mesh = new Mesh(machine('big', 24)).array(SHARED, 3000)
    mesh.member()
    mesh.member({ demand: { resources: { ...SHARED, restart: 'never' } } })
    expect(mesh.end(ARRAY + 3, outOfMemory(24, true))).toMatch(/^failed/)
  })
})
