/**
 * What a machine offers of its GPUs after each poll, with leases, the owner's programs and quarantine, in virtual time.
 */

import { describe, expect, it, vi } from 'vitest'
import { type LeaseId, nodeId, type PeerId, type Resources, silentLogger } from '../../../src/base/index.ts'
import type { ProcessOwner } from '../../../src/exec/index.ts'
import type { CudaFailure, SampledGpu } from '../../../src/gpu/index.ts'
import type { GpuWithholdFinding } from '../../../src/node/devices/device-findings.ts'
import { GpuManager } from '../../../src/node/devices/gpu-manager.ts'
import { listNodeRecordGpus, toNodeRecordGpu } from '../../../src/node/devices/recorded-gpu.ts'
import type { WithheldDevice } from '../../../src/node/devices/withheld-devices.ts'
import type { NewEvent } from '../../../src/node/events/node-events.ts'
import { executionIdOf } from '../../../src/node/worker/execution-spec.ts'
import { chooseGpuSymptom, findGpuAdvice } from '../../../src/node/worker/gpu-advice.ts'
import { withGpusTaken } from '../../../src/placement/devices.ts'
import type { OfferRecord } from '../../../src/task/index.ts'
import { VirtualTime } from '../support/virtual-time.ts'
import { memory, played, process, ready } from './fake-sample.ts'

const HOUR_MS = 3_600_000
const OURS = 100
const NODE = 101
const GONE = 200
const ON_HOST = 3_000_000

const OWNERS: ReadonlyMap<number, ProcessOwner> = new Map([
  [OURS, 'task'],
  [NODE, 'node'],
  [GONE, 'gone'],
])

class Machine {
  readonly time = new VirtualTime()
  readonly events: NewEvent[] = []
  readonly saved = new Map<string, Uint8Array>()
  withheld: WithheldDevice[] = []
  hasNvidia = true
  readonly cuda = {
    failure: undefined as CudaFailure | undefined,
    checkForTask: async () => undefined,
    forget: vi.fn(),
    checkIfDue: async () => undefined,
  }
  changes = 0
  readonly yielded: string[] = []
  gpus = this.begin()

  /** Restarts the node over the same folder. */
  begin(): GpuManager {
    const { time, saved } = this
    this.gpus = new GpuManager({
      clock: time,
      logger: silentLogger,
      meta: { get: (key) => saved.get(key), put: async (key, value) => void saved.set(key, value) },
      events: { record: (event) => this.events.push(event) },
      self: nodeId('attic'),
      ownerOf: (pid) => OWNERS.get(pid) ?? 'foreign',
      isHostPid: (pid) => pid >= ON_HOST,
      withheld: () => this.withheld,
      desktopMib: 1536,
      ignoredPrograms: [],
      hasDriver: () => this.hasNvidia,
      renew: async () => undefined,
      cuda: this.cuda,
      quarantineMs: HOUR_MS,
      yieldAfterMs: 60_000,
      failed: (thrown) => expect.unreachable(String(thrown)),
    })
    this.gpus.onYielded((execution) => this.yielded.push(execution))
    this.gpus.onChanged(() => {
      this.changes++
    })
    return this.gpus
  }

  sample(...devices: readonly Partial<SampledGpu>[]): void {
    this.gpus.observe(ready(devices.map((more, index) => played(index, more))), 'nvidia')
  }

  async after(ms: number, ...devices: readonly Partial<SampledGpu>[]): Promise<void> {
    await this.time.run(ms)
    this.sample(...devices)
  }

  /** State, reason and holder of each device, without the absent ones. */
  get offers(): readonly string[] {
    return this.gpus.facts.gpus.map(({ state, reason, heldBy }) =>
      [state, reason, heldBy].filter((part) => part !== undefined).join(' '),
    )
  }

  get free(): readonly number[] {
    return this.gpus.facts.gpus.map(({ freeMib }) => freeMib)
  }

  take(task: number, resources: Resources): string | undefined {
    return this.gpus.take(offer(task, resources))
  }

  sees(task: number): string | undefined {
    return this.gpus.environmentOf(executionIdOf(offer(task)))['CUDA_VISIBLE_DEVICES']
  }

  giveBack(task: number): void {
    this.gpus.giveBack(executionIdOf(offer(task)))
  }
}

const offer = (task: number, resources?: Resources): OfferRecord => ({
  idempotencyKey: `key ${task}`,
  taskId: task,
  submitter: 'desk' as PeerId,
  leaseId: task as LeaseId,
  resources,
  state: 'new',
  starts: 0,
  runs: [],
})

describe('a machine with 2 GPUs', () => {
  it('offers both, in the order of their uuids, with what is free on them', () => {
    const machine = new Machine()
    machine.sample({ uuid: { value: 'GPU-b' }, memory: memory(24_576, 1000) }, { uuid: { value: 'GPU-a' } })
    expect(machine.gpus.facts.gpus).toMatchObject([
      { uuid: 'GPU-a', state: 'free', memoryMib: 24_576, freeMib: 24_476 },
      { uuid: 'GPU-b', state: 'free', freeMib: 23_576 },
    ])
    expect(machine.events).toEqual([])
  })

  it('one of them lost by its driver, one unreadable: neither is offered, and both are when they are back', () => {
    const machine = new Machine()
    machine.sample(
      { processes: { missing: 'lost', reason: 'GPU is lost (15)' } },
      { processes: { missing: 'failed', reason: 'Unknown Error (999)' } },
    )
    expect(machine.offers).toEqual(['withheld gpu_lost', 'withheld gpu_unreadable'])
    machine.sample({}, {})
    expect(machine.offers).toEqual(['free', 'free'])
    machine.sample({})
    expect(machine.offers).toEqual(['free'])
    // One change each: found, back, unplugged.
    expect(machine.changes).toBe(3)
  })

  it('whose driver falls silent offers none, and none either when the driver is gone', () => {
    const machine = new Machine()
    machine.sample({}, {})
    machine.gpus.observe({ state: 'silent', reason: 'no answer within 10000 ms' }, 'nvidia')
    expect(machine.offers).toEqual(['withheld gpu_driver_silent', 'withheld gpu_driver_silent'])
    machine.gpus.observe({ state: 'absent', reason: 'no driver is loaded' }, 'nvidia')
    expect(machine.offers).toEqual([])
  })

  it('joined by NVLink, over a switch or straight: they are one group, and a third one is none', () => {
    const machine = new Machine()
    const at = (address: string, ...ends: readonly string[]): Partial<SampledGpu> => ({
      pci: { value: { address, id: '10de:2684' } },
      nvlinks: { value: ends },
    })
    machine.sample(at('1', '2'), at('2', '1'), at('3'), at('4', 'switch'), at('5', 'switch'), at('6', '9'))
    const groups = machine.gpus.facts.gpus.map(({ nvlinkGroup }) => nvlinkGroup)
    expect(groups).toEqual([0, 0, undefined, 1, 1, undefined])
  })

  it('one of them prohibited: it is not offered, and is listed with the cause', () => {
    const machine = new Machine()
    machine.sample({ computeMode: { value: 'prohibited' } }, {})
    expect(machine.gpus.facts).toMatchObject({
      gpus: [{ uuid: 'GPU-1' }],
      others: [{ id: 'GPU-0', layer: 'prohibited' }],
    })
  })

  it('both exclusive: tasks that would share get one each, as their submitter expects', () => {
    const machine = new Machine()
    const [exclusive, sharing] = [
      { computeMode: { value: 'exclusive' } } as const,
      { gpus: 1, share_gpu: true },
    ]
    machine.sample(exclusive, exclusive)
    const told = listNodeRecordGpus({ gpus: machine.gpus.list().map(toNodeRecordGpu) }).map((gpu) => ({
      ...gpu,
      reason: undefined,
    }))
    expect(withGpusTaken(told, told, '1', sharing)).toMatchObject([{ state: 'leased' }, { state: 'leased' }])
    expect([1, 2, 3].map((task) => machine.take(task, sharing))).toEqual([undefined, undefined, 'gpu_leased'])
    const server = process(OURS, 30, 'nvidia-cuda-mps-server')
    machine.sample({ ...exclusive, processes: { value: [server] } }, exclusive)
    expect(machine.take(3, sharing)).toBeUndefined()
  })

  it('one of them exclusive: the compute context of a desktop keeps tasks from it', () => {
    const machine = new Machine()
    const kwin = { value: [process(4242, 85, 'kwin_wayland')] }
    const desktop = { processes: kwin, graphics: kwin }
    machine.sample({ ...desktop, computeMode: { value: 'exclusive' } }, desktop)
    expect(machine.offers).toEqual(['foreign gpu_foreign_use 4242 kwin_wayland', 'free'])
  })

  it.each([
    ['known', memory(81_920, 0), 128],
    ['not told to this account', { missing: 'unsupported', reason: 'Insufficient Permissions (4)' }, 110],
  ] as const)(
    'one of them divided, its memory %s: half of it is slower than a whole one',
    (_, whole, speed) => {
      const machine = new Machine()
      const half = {
        uuid: { value: 'MIG-a' },
        name: { value: 'NVIDIA A100-SXM4-80GB MIG 3g.40gb' },
        number: { value: 1 },
        memory: memory(40_960, 0),
        processes: { value: [] },
      }
      const a100 = { computeCapability: { value: '8.0' }, memory: memory(81_920, 0) }
      machine.sample(a100, { ...a100, memory: whole, mig: { value: { isEnabled: true, instances: [half] } } })
      expect(machine.gpus.list()).toMatchObject([{ speed: 256 }, { speed }])
    },
  )

  it('one of them divided: its parts are offered, and what is against it is against them all', () => {
    const machine = new Machine()
    const part = (uuid: string) => ({
      uuid: { value: uuid },
      name: { value: 'MIG 1g.5gb' },
      number: { value: 1 },
      memory: memory(5000, 0),
      processes: { value: [] },
    })
    const mig = { value: { isEnabled: true, instances: [part('MIG-a'), part('MIG-b')] } } as const
    machine.sample({ mig }, {})
    const uuids = machine.gpus.facts.gpus.map(({ uuid }) => uuid)
    expect(uuids).toEqual(['GPU-1', 'MIG-a', 'MIG-b'])
    // CUDA shows a program one part and nothing besides.
    expect(machine.take(1, { gpus: 2 })).toBe('gpu_missing')
    expect(machine.take(1, { gpus: 1, min_vram_mib: 4000, smallest_gpu: true })).toBeUndefined()
    expect(machine.sees(1)).toBe('MIG-a')
    machine.giveBack(1)
    machine.sample({ mig, xids: { value: [79] } }, {})
    expect(machine.offers).toEqual([
      'free',
      'quarantined gpu_critical_error',
      'quarantined gpu_critical_error',
    ])
  })
})

it('without NVIDIA GPUs no variable hides those of AMD, but one does until the driver has answered', () => {
  const machine = new Machine()
  expect(machine.sees(1)).toBe('')
  machine.gpus.observe({ state: 'absent', reason: 'no driver is loaded' }, 'nvidia')
  expect(machine.sees(1)).toBeUndefined()
})

describe('a task that needs GPUs', () => {
  it('gets them for itself, sees them and no others, and gives them back', () => {
    const machine = new Machine()
    machine.sample({}, {}, {})
    expect(machine.take(1, { gpus: 2 })).toBeUndefined()
    expect(machine.sees(1)).toBe('GPU-0,GPU-1')
    expect(machine.offers).toEqual(['leased gpu_leased 1', 'leased gpu_leased 1', 'free'])
    expect(machine.take(2, { gpus: 2 })).toBe('gpu_leased')
    expect(machine.take(3, {})).toBeUndefined()
    expect(machine.sees(3)).toBe('')
    machine.giveBack(1)
    expect(machine.offers).toEqual(['free', 'free', 'free'])
    expect(machine.sees(1)).toBe('')
  })

  it('and shares the smallest: others that share come to the same one, as far as the memory goes that each was promised', () => {
    const machine = new Machine()
    machine.sample({}, {})
    const half = { gpus: 1, min_vram_mib: 12_000, share_gpu: true, smallest_gpu: true }
    for (const task of [1, 2]) expect(machine.take(task, half)).toBeUndefined()
    expect([machine.sees(1), machine.sees(2)]).toEqual(['GPU-0', 'GPU-0'])
    expect(machine.free).toEqual([576, 24_476])
    expect(machine.take(3, half)).toBeUndefined()
    expect(machine.sees(3)).toBe('GPU-1')
    expect(machine.take(4, { gpus: 1 })).toBe('gpu_leased')
  })

  it('and shares: is not promised what a task without --min-vram uses', () => {
    const machine = new Machine()
    const large = { gpus: 1, min_vram_mib: 11_500, share_gpu: true }
    machine.sample({})
    machine.take(1, { gpus: 1, share_gpu: true })
    machine.sample({ memory: memory(24_576, 10_000), processes: { value: [process(OURS, 10_000)] } })
    expect([machine.take(2, large), machine.take(3, large)]).toEqual([undefined, 'gpu_memory_taken'])
  })

  it('and shares: could have had the card alone, unless a server has it', () => {
    const machine = new Machine()
    const wasShared = () => machine.gpus.describeShortage(executionIdOf(offer(1)))?.wasShared
    machine.sample({})
    machine.take(1, { gpus: 1, share_gpu: true })
    expect(wasShared()).toBe(false)
    machine.take(2, { gpus: 1, share_gpu: true })
    machine.gpus.giveBack(executionIdOf(offer(2)))
    expect(wasShared()).toBe(true)
    machine.take(3, { gpus: 1, share_gpu: true, restart: 'always' })
    expect(wasShared()).toBe(false)
  })

  it('gets the small card of the screen last', () => {
    const machine = new Machine()
    const screen = { graphics: { value: [process(77, 200, 'Xorg')] } }
    machine.sample({ ...screen, memory: memory(2048, 200) }, screen)
    for (const task of [1, 2]) machine.take(task, { gpus: 1 })
    expect([machine.sees(1), machine.sees(2)]).toEqual(['GPU-1', 'GPU-0'])
  })

  it('with all memory of an empty card: fits its nominal size, although the driver keeps a part', () => {
    const machine = new Machine()
    const [totalBytes, reservedBytes] = [24 * 2 ** 30, 322 * 2 ** 20]
    machine.sample({ memory: { value: { totalBytes, usedBytes: reservedBytes, reservedBytes } } })
    expect(machine.take(1, { gpus: 1, min_vram_mib: 24_577 })).toBe('gpu_too_small')
    expect(machine.gpus.facts.gpus).toMatchObject([{ usableMib: 24_064 }])
    expect(machine.take(1, { gpus: 1, min_vram_mib: 24_576 })).toBeUndefined()
  })

  it('and shares: four spread over two equal cards', () => {
    const machine = new Machine()
    machine.sample({}, {})
    for (const task of [1, 2, 3, 4]) machine.take(task, { gpus: 1, min_vram_mib: 6000, share_gpu: true })
    expect([1, 2, 3, 4].map((task) => machine.sees(task))).toEqual(['GPU-0', 'GPU-1', 'GPU-0', 'GPU-1'])
  })

  const card = (
    name: string,
    compute: string,
    [cores, clock, memoryClock, bus]: [number, number, number, number],
  ) => ({
    name: { value: name },
    computeCapability: { value: compute },
    cores: { value: cores },
    clockMhzMax: { value: clock },
    memoryClockMhzMax: { value: memoryClock },
    busBits: { value: bus },
  })
  const P40 = card('Tesla P40', '6.1', [3840, 1531, 3615, 384])
  const RTX_3090 = card('NVIDIA GeForce RTX 3090', '8.6', [10_496, 2100, 9751, 384])
  const RTX_3080 = {
    ...card('NVIDIA GeForce RTX 3080', '8.6', [8704, 2100, 9501, 320]),
    memory: memory(10_240, 0),
  }

  it.each([
    [{ gpus: 1 }, 'GPU-3'],
    [{ gpus: 2 }, 'GPU-0,GPU-2'],
    [{ gpus: 3 }, 'GPU-3,GPU-1,GPU-0'],
    [{ gpus: 1, smallest_gpu: true }, 'GPU-1'],
    [{ gpus: 2, min_compute: '8' }, 'GPU-3,GPU-1'],
    [{ gpus: 1, min_compute: '8.9' }, 'gpu_model_missing'],
    [{ gpus: 1, gpu_model: 'p40' }, 'GPU-0'],
    [{ gpus: 1, gpu_model: 'A100, rtx3080' }, 'GPU-1'],
    [{ gpus: 1, gpu_model: 'P4' }, 'gpu_model_missing'],
  ])('of two P40, a 3080 and a 3090, %j gets %s', (resources, expected) => {
    const machine = new Machine()
    machine.sample(P40, RTX_3080, P40, RTX_3090)
    expect(machine.take(1, resources) ?? machine.sees(1)).toBe(expected)
  })

  it('with more memory than is free: refused, and let in when it is', () => {
    const machine = new Machine()
    const ofThisProgram = { processes: { value: [process(NODE, 19_900, 'node')] } }
    machine.sample({ memory: memory(24_576, 20_000), ...ofThisProgram })
    expect(machine.take(1, { gpus: 1, min_vram_mib: 10_000 })).toBe('gpu_memory_taken')
    machine.sample({})
    expect(machine.take(1, { gpus: 1, min_vram_mib: 10_000 })).toBeUndefined()
  })

  it('after a restart of the node: not on a device on which the driver still lists a process that has ended', () => {
    const machine = new Machine()
    machine.sample({ processes: { value: [process(GONE, 500, 'python3')] } })
    expect(machine.offers).toEqual(['withheld gpu_not_quiet 200 python3'])
    machine.sample({})
    expect(machine.offers).toEqual(['free'])
  })
})

describe('the owner of a machine', () => {
  it('computes on a GPU: it gets no new task, and is back a while after the program has gone', async () => {
    const machine = new Machine()
    machine.sample({ processes: { value: [process(4242, 300, 'blender')] } }, {})
    expect(machine.offers).toEqual(['foreign gpu_foreign_use 4242 blender', 'free'])
    expect(machine.take(1, { gpus: 2 })).toBe('gpu_foreign_use')
    await machine.after(5000, {}, {})
    expect(machine.offers[0]).toContain('foreign')
    await machine.after(15_000, {}, {})
    expect(machine.offers).toEqual(['free', 'free'])
    expect(machine.events).toMatchObject([
      { type: 'gpu:withheld', reason: 'gpu_foreign_use', detail: { uuid: 'GPU-0', detail: '4242 blender' } },
      { type: 'gpu:released', reason: 'gpu_foreign_use', detail: { uuid: 'GPU-0' } },
    ])
  })

  it('comes to a GPU that a task has: the task may finish, or is told to leave after a while', async () => {
    const machine = new Machine()
    const game = { graphics: { value: [process(79, 8000, 'game')] } }
    machine.sample({})
    machine.take(1, { gpus: 1 })
    machine.sample(game)
    await machine.after(59_000, game)
    expect([machine.offers, machine.yielded]).toEqual([['leased gpu_leased 1'], []])
    await machine.after(1000, game)
    expect(machine.yielded).toEqual([executionIdOf(offer(1))])
    machine.giveBack(1)
    expect(machine.offers).toEqual(['foreign gpu_foreign_use 79 game'])
  })

  it('has a desktop: it draws with little memory, and only a game takes the GPU', () => {
    const machine = new Machine()
    const desktop = [process(77, 400, 'Xorg'), process(78, 900, 'firefox')]
    machine.sample({ graphics: { value: desktop } })
    expect(machine.offers).toEqual(['free'])
    machine.sample({ graphics: { value: [...desktop, process(79, 8000, 'game')] } })
    expect(machine.offers).toEqual(['foreign gpu_foreign_use 79 game'])
  })

  describe('has an idle compositor that holds gigabytes', () => {
    const desktop = (gpuPercent: number, ...others: ReturnType<typeof process>[]) => ({
      graphics: { value: [process(77, 2560, 'niri'), ...others] },
      memory: memory(24_576, 2700),
      utilization: { value: { gpuPercent, memoryPercent: 0 } },
    })

    it('its memory is taken, and it neither ends a training nor delays the next one', async () => {
      const machine = new Machine()
      machine.sample(desktop(6))
      expect([machine.offers, machine.free]).toEqual([['free'], [21_876]])
      machine.take(1, { gpus: 1 })
      for (let probes = 0; probes < 30; probes++) await machine.after(5000, desktop(100))
      machine.giveBack(1)
      await machine.after(500, desktop(100))
      expect([machine.offers, machine.yielded]).toEqual([['free'], []])
    })

    it('a game takes the GPU while it loads and while it is played', async () => {
      const machine = new Machine()
      const game = process(79, 8000, 'game')
      machine.sample(desktop(0))
      for (const percent of [0, 0, 0, 90, 90, 90, 90, 90]) {
        await machine.after(5000, desktop(percent, game))
        expect(machine.offers).toEqual(['foreign gpu_foreign_use 79 game'])
      }
      await machine.after(15_000, desktop(0))
      expect(machine.offers).toEqual(['free'])
    })

    it('a game that begins during a training makes it leave', async () => {
      const machine = new Machine()
      machine.sample(desktop(0))
      machine.take(1, { gpus: 1 })
      for (const ms of [5000, 60_000]) await machine.after(ms, desktop(100, process(79, 8000, 'game')))
      expect(machine.yielded).toEqual([executionIdOf(offer(1))])
    })
  })

  it('has a driver that names nobody: much memory in use says as much, unless a task has it', () => {
    const machine = new Machine()
    const processes = { missing: 'unsupported', reason: 'Not Supported (3)' } as const
    machine.sample({ processes, memory: memory(24_576, 1000) })
    expect(machine.take(1, { gpus: 1 })).toBeUndefined()
    machine.sample({ processes, memory: memory(24_576, 9000) })
    expect(machine.offers).toEqual(['leased gpu_leased 1'])
    machine.giveBack(1)
    machine.sample({ processes, memory: memory(24_576, 9000) })
    expect(machine.offers).toEqual(['foreign gpu_foreign_use a program that the driver does not name'])
  })

  it('computes outside of the container of this node: memory that no listed program has says as much', () => {
    const machine = new Machine()
    const desktop = { graphics: { value: [process(77, 900, 'Xorg')] } }
    machine.sample({ ...desktop, memory: memory(24_576, 2000) }, { memory: memory(81_920, 2048) })
    // Memory that a driver keeps for itself belongs to no program.
    expect(machine.offers).toEqual(['free', 'free'])
    machine.sample({ ...desktop, memory: memory(24_576, 9000) }, { memory: memory(81_920, 9000) })
    const unnamed = 'foreign gpu_foreign_use a program that the driver does not name'
    expect(machine.offers).toEqual([unnamed, unnamed])
  })

  it('has a GPU without memory of its own: what the system uses of it is no program on the GPU', () => {
    const machine = new Machine()
    const value = { totalBytes: 120 * 2 ** 30, usedBytes: 20 * 2 ** 30, isSystems: true } as const
    machine.sample({ memory: { value } })
    expect(machine.gpus.facts.gpus).toMatchObject([
      { state: 'free', memoryMib: 120 * 1024, freeMib: 100 * 1024, isSystemMemory: true },
    ])
    expect(machine.take(1, { gpus: 1, min_vram_mib: 90 * 1024 })).toBeUndefined()
  })

  it('is not the program that the node is part of, nor a task that has the device; one that took it without is as good', () => {
    const machine = new Machine()
    machine.sample({ processes: { value: [process(NODE, 300, 'node')] } })
    expect(machine.offers).toEqual(['free'])
    machine.take(1, { gpus: 1 })
    const busy = { processes: { value: [process(OURS, 300, 'python3')] } }
    machine.sample(busy)
    expect(machine.offers).toEqual(['leased gpu_leased 1'])
    machine.giveBack(1)
    machine.sample(busy)
    expect(machine.offers).toEqual(['foreign gpu_foreign_use 100 python3'])
  })
})

describe('evidence against a GPU', () => {
  const errors = (uncorrected: number): Partial<SampledGpu> => ({
    eccVolatile: { value: { corrected: 5, uncorrected } },
  })

  it('memory errors: an hour of quarantine, an hour of probation, then it is as before', async () => {
    const machine = new Machine()
    machine.sample(errors(2))
    expect(machine.offers).toEqual(['quarantined gpu_memory_errors'])
    expect(machine.take(1, { gpus: 1 })).toBe('gpu_quarantined')
    // The same errors are seen again and again, and count once.
    await machine.after(HOUR_MS, errors(2))
    expect(machine.offers).toEqual(['probation'])
    expect(machine.take(1, { gpus: 1 })).toBeUndefined()
    machine.giveBack(1)
    await machine.after(HOUR_MS, errors(2))
    expect(machine.offers).toEqual(['free'])
    // The driver was loaded again and counts from 0.
    machine.sample(errors(0))
    machine.sample(errors(1))
    expect(machine.offers).toEqual(['quarantined gpu_memory_errors'])
  })

  it('again while it is on probation: it is away for twice as long', async () => {
    const machine = new Machine()
    machine.sample(errors(1))
    await machine.after(1.5 * HOUR_MS, errors(2))
    expect(machine.offers).toEqual(['quarantined gpu_memory_errors'])
    await machine.after(1.5 * HOUR_MS, errors(2))
    expect(machine.offers).toEqual(['quarantined gpu_memory_errors'])
    await machine.after(HOUR_MS, errors(2))
    expect(machine.offers).toEqual(['probation'])
  })

  it('critical errors of the hardware count, and those of programs do not', () => {
    const machine = new Machine()
    machine.sample({ xids: { value: [13, 31, 43, 45, 160] } })
    expect(machine.offers).toEqual(['free'])
    machine.sample({ xids: { value: [31, 79] } })
    expect(machine.gpus.facts.gpus[0]).toMatchObject({
      state: 'quarantined',
      evidence: [{ reason: 'gpu_critical_error', detail: 'Xid 79' }],
    })
  })

  it('a brake that the hardware pulls counts when it holds for a minute', async () => {
    const machine = new Machine()
    const hot = { slowdowns: { value: ['hardware_thermal'] }, temperatureC: { value: 94 } } as const
    machine.sample(hot)
    await machine.after(59_000, hot)
    expect(machine.offers).toEqual(['free'])
    await machine.after(1000, {})
    await machine.after(1000, hot)
    await machine.after(59_000, hot)
    expect(machine.offers).toEqual(['free'])
    await machine.after(1000, hot)
    expect(machine.offers).toEqual(['quarantined gpu_slowed_down'])
    expect(machine.gpus.facts.gpus[0]?.evidence[0]?.detail).toBe('hardware thermal at 94 °C')
  })

  it('a task that it did not let go of: probation the first time, quarantine the second', () => {
    const machine = new Machine()
    const finding: GpuWithholdFinding = { uuid: 'GPU-0', reason: 'gpu_not_quiet', detail: 'pid 4242' }
    machine.sample({})
    machine.gpus.heldChanged(finding)
    expect(machine.offers).toEqual(['probation'])
    machine.gpus.heldChanged(finding)
    expect(machine.offers).toEqual(['quarantined gpu_not_quiet'])
  })

  it('is kept over restarts, and a person can end it: then the same errors count no more', () => {
    const machine = new Machine()
    machine.sample(errors(2))
    machine.begin()
    machine.sample(errors(2))
    expect(machine.offers).toEqual(['quarantined gpu_memory_errors'])
    expect(() => machine.gpus.release('GPU-1')).toThrow('"GPU-1"')
    expect(machine.gpus.release('GPU')).toMatchObject({ uuid: 'GPU-0', state: 'free' })
    machine.begin()
    machine.sample(errors(2))
    expect(machine.offers).toEqual(['free'])
  })

  it('from a clock that was years ahead is void when the clock is right', async () => {
    const machine = new Machine()
    const { wall } = machine.time
    machine.time.wall = () => (wall.call(machine.time) + 3650 * 24 * HOUR_MS) as ReturnType<typeof wall>
    machine.sample(errors(2))
    machine.time.wall = wall
    machine.sample(errors(2))
    expect(machine.offers).toEqual(['free'])
  })
})

describe('AMD beside NVIDIA', () => {
  const amd = (index: number, isIntegrated = false): SampledGpu =>
    played(index, {
      uuid: { value: `amd-${index}` },
      pci: { value: { address: '0000:03:00.0', id: '1002:744c' } },
      amd: {
        isIntegrated,
        files: [{ path: '/dev/kfd', group: 44 }],
        rocm: { architecture: 'gfx1100', selector: '1' },
      },
    })

  it('a silent driver withholds only its own GPUs', () => {
    const machine = new Machine()
    machine.sample({})
    machine.gpus.observe(ready([amd(0)]), 'amd')
    machine.gpus.observe({ state: 'silent', reason: 'hangs' }, 'nvidia')
    expect(machine.offers).toEqual(['withheld gpu_driver_silent', 'free'])
    machine.sample({})
    machine.gpus.observe({ state: 'silent', reason: 'hangs' }, 'amd')
    expect(machine.offers).toEqual(['free', 'withheld gpu_driver_silent'])
  })

  it('a task sees no GPU of the other kind, and one without a kind never gets an AMD GPU', () => {
    const machine = new Machine()
    machine.sample({})
    machine.gpus.observe(ready([amd(0)]), 'amd')
    const [first, second, third] = [
      offer(1, { gpus: 1 }),
      offer(2, { gpus: 1 }),
      offer(3, { gpus: 1, gpu_kind: 'amd' }),
    ]
    expect([first, second, third].map((one) => machine.gpus.take(one))).toEqual([
      undefined,
      'gpu_leased',
      undefined,
    ])
    expect([first, third].map((one) => machine.gpus.environmentOf(executionIdOf(one)))).toEqual([
      { CUDA_VISIBLE_DEVICES: 'GPU-0', NVIDIA_VISIBLE_DEVICES: 'GPU-0', HIP_VISIBLE_DEVICES: '' },
      {
        CUDA_VISIBLE_DEVICES: '',
        NVIDIA_VISIBLE_DEVICES: 'void',
        DRI_PRIME: 'pci-0000_03_00_0!',
        ROCR_VISIBLE_DEVICES: '1',
        HIP_VISIBLE_DEVICES: '0',
      },
    ])
    expect([first, third].map((one) => machine.gpus.deviceFilesOf(executionIdOf(one)).length)).toEqual([0, 1])
  })

  it('an APU is offered only without a card', () => {
    const machine = new Machine()
    const offered = (...devices: SampledGpu[]) => {
      machine.gpus.observe(ready(devices), 'amd')
      return machine.gpus.inventory.map(({ uuid }) => uuid)
    }
    expect(offered(amd(0, true))).toEqual([])
    machine.hasNvidia = false
    expect([offered(amd(0, true)), offered(amd(0, true), amd(1))]).toEqual([['amd-0'], ['amd-1']])
    expect(machine.gpus.facts.others).toMatchObject([{ layer: 'integrated', id: 'amd-0' }])
  })
})

it('a task that has outlived its node keeps its GPU, although a probe came before the reattach', () => {
  const machine = new Machine()
  machine.sample({})
  machine.take(1, { gpus: 1 })
  const uuids = machine.gpus.uuidsOf(executionIdOf(offer(1)))
  machine.begin()
  machine.sample({ processes: { value: [{ pid: OURS, usedBytes: 2 ** 33 }] } })
  machine.gpus.resume(offer(1, { gpus: 1 }), uuids)
  expect([machine.sees(1), machine.take(2, { gpus: 1 })]).toEqual(['GPU-0', 'gpu_leased'])
  machine.gpus.giveBack(executionIdOf(offer(1)))
  expect(machine.offers).toEqual(['free'])
})

it.each(['gpu_cuda_failed', 'gpu_driver_updated'] as const)(
  'a GPU is withheld while CUDA fails: %s',
  (failure) => {
    const machine = new Machine()
    machine.cuda.failure = failure
    machine.sample({})
    expect(machine.take(1, { gpus: 1 })).toBe(failure)
    machine.cuda.failure = undefined
    machine.sample({})
    expect(machine.events).toMatchObject([{ type: 'gpu:withheld' }, { type: 'gpu:released' }])
  },
)

it('CUDA is tested again after any critical error', () => {
  const machine = new Machine()
  machine.sample({})
  expect(machine.cuda.forget).not.toHaveBeenCalled()
  machine.sample({ xids: { value: [31] } })
  expect(machine.cuda.forget).toHaveBeenCalled()
})

it('an MPS server keeps no task from its GPU, but a client of the owner does', () => {
  const machine = new Machine()
  const server = { ...process(77, 30, 'nvidia-cuda-mps-server'), isProxy: true } as const
  const computeMode = { value: 'exclusive' } as const
  machine.sample(
    { computeMode, processes: { value: [server] } },
    { computeMode, processes: { value: [server, process(78, 10, 'python3')] } },
  )
  expect(machine.offers).toEqual(['free', 'foreign gpu_foreign_use 78 python3'])
})

describe('a container whose driver reports the pids of the host (nvidia-docker, issue 1483)', () => {
  const shared = { gpus: 1, min_vram_mib: 4000, share_gpu: true }
  const computing = (...pids: number[]) => ({ processes: { value: pids.map((pid) => process(pid, 900)) } })

  it('a second task shares the GPU, which is free as soon as both have ended', () => {
    const machine = new Machine()
    machine.sample({})
    machine.take(1, shared)
    machine.sample(computing(ON_HOST))
    expect(machine.take(2, shared)).toBeUndefined()
    machine.sample(computing(ON_HOST, ON_HOST + 1))
    machine.sample({})
    for (const task of [1, 2]) machine.giveBack(task)
    expect(machine.offers).toEqual(['free'])
  })

  it('a program that was there before, outlasts the task, or draws belongs to the owner', () => {
    const machine = new Machine()
    machine.sample(computing(ON_HOST), {}, {})
    for (const task of [1, 2]) machine.take(task, { gpus: 1 })
    const game = { value: [process(ON_HOST + 2, 9000)] }
    const all = [computing(ON_HOST), computing(ON_HOST + 1), { processes: game, graphics: game }]
    machine.sample(...all)
    expect(machine.gpus.facts.gpus.map(({ users }) => users[0]?.isTask)).toEqual([undefined, true, undefined])
    for (const task of [1, 2]) machine.giveBack(task)
    machine.sample(...all)
    expect(machine.gpus.facts.gpus.map(({ state }) => state)).toEqual(['foreign', 'foreign', 'foreign'])
  })
})

it('PyTorch 1.13, which counts no GPU among uuids, is told of indices unless it has them', () => {
  const error =
    'RuntimeError: Attempting to deserialize object on CUDA device 0 but torch.cuda.device_count() is 0.'
  const advice = ['GPU-0', '0'].map((CUDA_VISIBLE_DEVICES) => {
    const symptom = chooseGpuSymptom(offer(1, { gpus: 1 }), { CUDA_VISIBLE_DEVICES })
    return symptom && findGpuAdvice(symptom, Buffer.from(error))
  })
  expect(advice).toEqual(['gpu_uuid_refused', undefined])
})
