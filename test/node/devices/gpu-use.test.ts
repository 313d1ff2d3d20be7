/** Whole nodes in virtual time, with played probes: what a task is told about its use of GPUs. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { bootMs, type Resources } from '../../../src/base/index.ts'
import type { SampledGpu } from '../../../src/gpu/index.ts'
import type { ReadyDriverSample } from '../../../src/node/devices/device-findings.ts'
import { GpuUseJudge } from '../../../src/node/devices/gpu-use.ts'
import { GpuUseMonitor } from '../../../src/node/devices/gpu-use-monitor.ts'
import { listAssignableGpus } from '../../../src/node/devices/inventory.ts'
import { explainUnusedGpu } from '../../../src/node/devices/unused-gpu-cause.ts'
import { addRunningMembers } from '../../../src/node/submitter/array-members.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { buildTaskView } from '../../../src/node/submitter/task-views.ts'
import { gpu } from '../../placement/support.ts'
import { VirtualMesh } from '../support/virtual-mesh.ts'
import { memory, played, process, ready } from './fake-sample.ts'

type Facts = Partial<SampledGpu>
const listGpus = (...all: Facts[]) =>
  listAssignableGpus(ready(all.map((facts, at) => played(at, facts))) as ReadyDriverSample)
const [OWN, OTHER, UNKNOWN] = [1, 2, 3]
const computing = (pid: number, mib = 500): Facts => ({
  processes: { value: [process(pid, mib)] },
  memory: memory(24_576, 100 + mib),
})
const load = (gpuPercent: number): Facts => ({ utilization: { value: { gpuPercent, memoryPercent: 0 } } })
const UNSUPPORTED = { missing: 'unsupported', reason: '' } as const
const DESKTOP: Facts = { graphics: { value: [process(9, 0)] } }

describe('the verdict on one GPU', () => {
  /** Each state lasts for 70 seconds. The first one is also that before the command. */
  function judge(states: readonly Facts[], everyMs = 5000) {
    const one = new GpuUseJudge(listGpus(states[0] ?? {}), bootMs(0))
    const whose = (pid: number) => (({ [OWN]: 'own', [OTHER]: 'other' }) as const)[pid]
    for (let now = 0; now < states.length * 70_000; now += everyMs)
      one.observe(listGpus(states[Math.floor(now / 70_000)] ?? {}), whose, false, bootMs(now))
    return one.verdict
  }

  it.each<[string, Facts[]]>([
    ['nothing is on it', [{}]],
    ['a desktop draws', [{ ...DESKTOP, ...load(6) }]],
    ['a desktop plays a video later', [DESKTOP, { graphics: { value: [process(8, 0)] }, ...load(40) }]],
    ['only an MPS server is on it', [{ processes: { value: [{ ...process(UNKNOWN, 30), isProxy: true }] } }]],
    ['only another task computes', [{}, { ...computing(OTHER), ...load(100) }]],
    ['no processes are listed, and nothing changes', [{ processes: UNSUPPORTED, ...load(0) }]],
  ])('is unused if %s', (_, states) => expect(judge(states)).toBe('gpu_unused'))

  it.each<[string, Facts[]]>([
    ['the command has left it again', [computing(OWN), {}]],
    ['the command comes late', [{}, computing(OWN)]],
    ['a process with a pid of the host, or a daemon, computes', [computing(UNKNOWN)]],
    ['its memory rises without a process, as under WSL2', [{}, { memory: memory(24_576, 400) }]],
    ['short processes cause load between the probes', [load(3)]],
    ['neither processes nor memory are known', [{ processes: UNSUPPORTED, memory: UNSUPPORTED }]],
    ['it cannot be read', [{ processes: { missing: 'lost', reason: '' } }]],
  ])('is none if %s', (_, states) => expect(judge(states)).toBeUndefined())

  it('is unused if the command has opened it and causes no load for five minutes, until it does', () => {
    const [idle, busy] = [0, 30].map((percent): Facts => ({ ...computing(OWN), ...load(percent) })) as [
      Facts,
      Facts,
    ]
    const long = Array<Facts>(5).fill(idle)
    const histories = [long.slice(1), long, [...long, busy], [busy, ...long]]
    expect(histories.map((states) => judge(states))).toEqual([undefined, 'gpu_unused', undefined, undefined])
  })

  it('is none if the probes are too rare', () => expect(judge([{}, {}], 40_000)).toBeUndefined())
})

/** The paths are from the memory maps of the real packages, except those of builds of torch for CUDA. */
describe('the cause', () => {
  const TORCH = ['/env/lib/libtorch.so', '/env/lib/libtorch_cpu.so']
  const CUDA = [...TORCH, '/env/lib/libtorch_cuda.so']
  const JAX = '/site-packages/jaxlib/_jax.so'

  it.each([
    [TORCH, 'its torch is a build for the CPU'],
    [
      [...CUDA, '/env/lib/libcudart.so.13.0.96'],
      'torch is a build for CUDA 13, and the driver runs at most CUDA 12.4',
    ],
    [[...CUDA, '/env/lib/libcudart.so.12.9.79'], 'selects the device `cuda`'],
    [[JAX], 'its jax has no plugin'],
    [[JAX, '/site-packages/jax_cuda13_plugin/_versions.so'], 'its jax is a build for CUDA 13'],
    [[...CUDA, '/site-packages/onnxruntime/capi/libonnxruntime_providers_shared.so'], 'onnxruntime-gpu'],
    [['/site-packages/faiss/_swigfaiss.abi3.so'], 'faiss-cpu'],
    [[JAX, '/site-packages/jax_cuda12_plugin/_versions.so'], undefined],
    [['/usr/lib/libc.so.6'], undefined],
  ])('for %j is: %s', (libraries, text) => {
    const cause = explainUnusedGpu(libraries, { kind: 'nvidia', cuda: '12.4' })
    expect(cause).toEqual(text && expect.stringContaining(text))
  })

  it('on an AMD GPU is a build for CUDA', () => {
    const libraries = [...CUDA, '/env/lib/libcudart.so.12']
    expect(explainUnusedGpu(libraries, { kind: 'amd', cuda: undefined })).toContain('for ROCm')
  })
})

describe('a task of desk on the two GPUs of attic', () => {
  let mesh: VirtualMesh
  let monitor: GpuUseMonitor
  let script: string
  const holders = new Map<string, string[]>()
  const listCommands = () => mesh.get('attic').node.worker.listCommands()

  beforeEach(async () => {
    mesh = await VirtualMesh.start(['desk', 'attic'])
    const { gpus, node } = mesh.get('attic')
    gpus.devices = [0, 1].map((at) => ({ ...gpu(''), uuid: `GPU-${at}` }))
    gpus.onChanged = () => node.gpusChanged()
    script = ''
    holders.clear()
    const uuidsOf = (execution: string) => holders.get(execution.replace(/-.*/, '')) ?? ['GPU-0']
    monitor = new GpuUseMonitor({
      node: 'attic',
      listCommands,
      uuidsOf,
      tasksOn: (uuid) => [...holders].flatMap(([id, uuids]) => (uuids.includes(uuid) ? id : [])),
      pidsOf: (execution) => (execution === listCommands()[0]?.executions[0] ? [OWN] : [OTHER]),
      isModelServer: () => false,
      executionOf: () => undefined,
      readArguments: () => ['sh', '-c', script],
      listLibraries: () => ['/env/lib/libtorch_cpu.so'],
    })
    await mesh.time.run(5000)
  })

  afterEach(() => expect(mesh.failures).toEqual([]))

  const submit = (ms: number, more: object = {}, resources: Resources = {}) =>
    mesh.get('desk').node.submitter.submit({
      argv: ['sleep', String(ms), 'train'],
      demand: { resources: { gpus: 1, ...resources } },
      on: undefined,
      cwd: undefined,
      env: {},
      timeoutMs: undefined,
      attached: false,
      ...more,
    })

  async function probe(seconds: number, first: Facts = {}, second: Facts = {}): Promise<void> {
    for (let left = seconds; left > 0; left -= 5) {
      await mesh.time.run(4900)
      monitor.observe(listGpus(first, second), '12.4', bootMs(mesh.time.now()))
      await mesh.time.run(100)
    }
  }

  const view = ({ task }: Submission) =>
    addRunningMembers(buildTaskView(task.record), mesh.get('desk').node.submitter)
  const outputBytes = ({ task }: Submission) => task.record.attempt?.outputBytes

  it('is told once after a minute, and keeps that at its end', async () => {
    const task = submit(90_000)
    await probe(55)
    expect([view(task).advice, outputBytes(task), monitor.needsProbes]).toEqual([undefined, 0, true])
    await probe(15)
    const told = { advice: 'gpu_unused', adviceDetail: expect.stringContaining('its torch') }
    expect(view(task)).toMatchObject({ state: 'running', ...told })
    const bytes = outputBytes(task)
    expect([bytes, monitor.needsProbes]).toEqual([expect.toSatisfy((count) => count > 0), false])
    await probe(30)
    expect(view(task)).toMatchObject({ state: 'completed', ...told })
    expect(outputBytes(task)).toBe(bytes)
  })

  it('loses the advice when it begins to use its GPU', async () => {
    const task = submit(90_000)
    await probe(70)
    await probe(5, computing(OWN))
    expect(view(task).advice).toBeUndefined()
    await probe(25)
    expect([view(task).state, view(task).advice]).toEqual(['completed', undefined])
  })

  it('is told that it has only opened its GPU, although a probe has seen it load the model', async () => {
    const task = submit(400_000)
    await probe(5, { ...computing(OWN), ...load(4) })
    await probe(310, { ...computing(OWN), ...load(0) })
    expect(view(task)).toMatchObject({
      advice: 'gpu_unused',
      adviceDetail: expect.stringContaining('no load'),
    })
  })

  it('has its minute after the setup', async () => {
    script = 'uv sync; exec "$@"'
    const task = submit(200_000)
    await probe(70, computing(OWN))
    script = ''
    await probe(50)
    expect(view(task).advice).toBeUndefined()
    await probe(15)
    expect(view(task).advice).toBe('gpu_unused')
  })

  it('is told that it uses only one of two', async () => {
    const task = submit(90_000, {}, { gpus: 2 })
    holders.set(task.task.taskId, ['GPU-0', 'GPU-1'])
    await probe(70, computing(OWN))
    expect(view(task).advice).toBe('gpu_partly_used')
  })

  it('is not told if it only waits to be entered', async () => {
    const task = submit(0, { argv: ['sleep', '90000'] })
    await probe(70)
    expect([view(task).advice, monitor.needsProbes]).toEqual([undefined, false])
  })

  it('as an array has the advice itself, and its members print none', async () => {
    const array = submit(80_000, { array: { indices: [[1, 2]] } })
    await probe(70)
    expect(view(array)).toMatchObject({ endedUnixMs: undefined, advice: 'gpu_unused' })
    const members = mesh
      .get('desk')
      .node.submitter.unfinished()
      .filter((one) => one !== array)
    expect(members.map(outputBytes)).toEqual([0, 0])
    await probe(20)
    expect(view(array)).toMatchObject({ state: 'completed', adviceDetail: expect.stringContaining('torch') })
  })

  it('G10: is told which GPU it took from whom, which is no use by the other', async () => {
    const thief = submit(90_000)
    holders.set(thief.task.taskId, ['GPU-1'])
    await probe(5, computing(OWN, 4))
    expect(view(thief).advice).toBeUndefined()
    const victim = submit(90_000)
    holders.set(victim.task.taskId, ['GPU-0'])
    await probe(10, computing(OWN))
    await probe(90)
    const adviceDetail = expect.stringContaining(
      `GPU 0 of attic (NVIDIA GeForce RTX 4090) from task ${victim.task.taskId}`,
    )
    expect(view(thief)).toMatchObject({ state: 'completed', advice: 'gpu_taken', adviceDetail })
    expect(view(victim).advice).toBe('gpu_unused')
  })
})
