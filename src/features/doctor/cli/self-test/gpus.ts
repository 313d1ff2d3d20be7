/** One task allocates memory on all idle NVIDIA GPUs. The node must see that, attribute it to the task, and see it freed. */
import { z } from 'zod'
import { REASONS, tryOrUndefined } from '../../../../base/index.ts'
import type { Cli } from '../../../../cli/index.ts'
import { formatReasonSentence } from '../../../../cli/render/index.ts'
import { ALLOCATION_MIB, type Allocation, allocateOnGpus } from '../../../../gpu/index.ts'
import { loadConfig } from '../../../../node/config/index.ts'
import type { GpuView, NodeGpusView } from '../../../../node/control/index.ts'
import { OVERVIEW_CALLS } from '../../../overview/spec.ts'
import { buildFinding } from '../finding.ts'
import { failedTask, type Machine, runTestTask, TEST_TIMEOUT_MS, type TestResult } from './test-task.ts'

/** This node asks its driver for each poll. Another node reports its last probe, which is up to five seconds old. */
const POLLS = { own: 6, other: 30 } as const
const POLL_MS = 500

const allocationSchema = z.object({
  call: z
    .string()
    .regex(/^\w{1,40}$/)
    .optional(),
  code: z.int().optional(),
})

const NO_LIBRARY =
  'install the package of the driver that has libcuda.so.1, or start the container with NVIDIA_DRIVER_CAPABILITIES=compute,utility'

const CHECK_DRIVER = 'check the driver with `nvidia-smi` and `sudo dmesg`'

/** The fixes for values of `CUresult` in `cuda.h`. */
const FIXES: Readonly<Record<number, string>> = {
  2: 'end the program that holds the memory of the GPU, or restart the machine',
  34: 'take the folder `stubs` of the CUDA toolkit out of LD_LIBRARY_PATH',
  46: 'type `sudo nvidia-smi --compute-mode=DEFAULT`',
  100: 'give the account or container of the node access to /dev/nvidia*',
  802: 'type `sudo systemctl start nvidia-fabricmanager`',
  803: REASONS.gpu_driver_updated.hint,
  804: 'remove the package cuda-compat, which GeForce cards do not support',
  999: REASONS.gpu_cuda_failed.hint,
}

const isIdle = ({ state }: GpuView): boolean => state === 'free' || state === 'probation'
const nameOf = ({ uuid, name }: GpuView): string => `${uuid.slice(0, 12)} (${name})`

export async function testGpus(machine: Machine): Promise<readonly TestResult[]> {
  const own = await readGpus(machine)
  const all = own?.gpus ?? []
  const hasCard = own?.others.some(
    ({ layer, name }) => layer === 'nvidia-proc' || (layer === 'drm' && name.includes('NVIDIA')),
  )
  if (own?.trouble !== undefined && hasCard) {
    const finding = buildFinding(machine.node, 'doctor.gpu_driver', { why: own.trouble })
    return [{ kind: 'gpu', outcome: 'failed', finding }]
  }
  if (all.length === 0)
    return [
      {
        kind: 'gpu',
        outcome: 'skipped',
        text: `No GPU was tested, because ${machine.node} offers none${own?.trouble ? ` (${own.trouble})` : ''}.`,
      },
    ]
  const idle = all.filter((gpu) => gpu.kind !== 'amd' && isIdle(gpu))
  return [
    ...(idle.length === 0 ? [] : await testAllocation(machine, idle)),
    ...all.filter((gpu) => !idle.includes(gpu)).map((gpu) => describeUntested(machine, gpu)),
  ]
}

async function readGpus({
  cli,
  node,
  isSelf,
}: Machine): Promise<Pick<NodeGpusView, 'gpus' | 'others' | 'trouble'> | undefined> {
  const all = isSelf ? await cli.client.gpus() : (await cli.clientOf(OVERVIEW_CALLS).overview()).machines
  return all.find(({ nodeId }) => nodeId === node)
}

/** The command of the test task. It prints one `Allocation` as JSON, and keeps the memory until the task is cancelled. */
export async function holdAllocation({ dataDir, io, features }: Cli, gpus: number): Promise<void> {
  const config = tryOrUndefined(() => loadConfig({ dataDir, env: io.env, flags: {}, features }))
  const allocation = await allocateOnGpus(config?.nvmlLibrary, gpus)
  await io.stdout.write(`${JSON.stringify(allocation)}\n`)
  if (allocation.call === undefined) await io.pause(TEST_TIMEOUT_MS)
}

function describeUntested({ node }: Machine, gpu: GpuView): TestResult {
  const { kind, state, reason = state, heldBy } = gpu
  const why = `${formatReasonSentence(reason)}${heldBy === undefined ? '' : ` (${heldBy})`}`
  if (state === 'withheld' || state === 'quarantined') {
    const finding = buildFinding(node, 'doctor.gpu_unusable', { gpu: nameOf(gpu), why })
    const { hint } = REASONS[reason as keyof typeof REASONS] ?? finding
    return { kind: 'gpu', outcome: 'failed', finding: { ...finding, hint } }
  }
  const text = `${nameOf(gpu)} was not tested, because ${kind === 'amd' ? 'the test needs CUDA' : why}.`
  return { kind: 'gpu', outcome: 'skipped', text }
}

async function testAllocation(machine: Machine, before: readonly GpuView[]): Promise<readonly TestResult[]> {
  const { node } = machine
  const argv = ['populi', 'doctor', '--allocate', `${before.length}`]
  let allocation: Allocation | undefined
  let during = before
  const demand = { resources: { gpus: before.length, gpu_kind: 'nvidia' } } as const
  const { view: task } = await runTestTask(machine, { argv, demand }, async (line) => {
    allocation = tryOrUndefined(() => allocationSchema.parse(JSON.parse(line)))
    if (allocation && allocation.call === undefined) during = await pollGpus(machine, before, hasTaskProgram)
  })
  if (allocation === undefined) {
    // The worker asks its driver again before a start, and may have found a fault or another user.
    const now = task?.exitCode === undefined ? await pollGpus(machine, before, (gpu) => !isIdle(gpu)) : before
    return now.every(isIdle)
      ? [failedTask(machine, 'gpu', task)]
      : now.filter((gpu) => !isIdle(gpu)).map((gpu) => describeUntested(machine, gpu))
  }
  const { call, code } = allocation
  if (call !== undefined) {
    const why = code === undefined ? 'libcuda.so.1 cannot be loaded' : `${call} returned ${code}`
    const fix = code === undefined ? NO_LIBRARY : (FIXES[code] ?? CHECK_DRIVER)
    return [
      {
        kind: 'gpu',
        outcome: 'failed',
        call,
        code,
        finding: buildFinding(node, 'doctor.cuda_failed', { node, why, fix }),
      },
    ]
  }
  const after = await pollGpus(machine, before, (gpu) => isIdle(gpu) || gpu.state === 'foreign')
  return before.map((gpu, at) => judge(node, gpu, during[at] ?? gpu, after[at] ?? gpu))
}

const hasTaskProgram = ({ now }: GpuView): boolean => now?.programs.some(({ isTask }) => isTask) === true

/** The newest views of `gpus`, once `isReached` holds for all of them or the time is up. */
async function pollGpus(
  machine: Machine,
  gpus: readonly GpuView[],
  isReached: (gpu: GpuView) => boolean,
): Promise<readonly GpuView[]> {
  for (let polls = 1; ; polls++) {
    const own = await readGpus(machine)
    const views = gpus.map(
      (gpu) =>
        own?.gpus.find(({ uuid }) => uuid === gpu.uuid) ?? { ...gpu, state: 'withheld', reason: 'gpu_lost' },
    )
    if (polls === POLLS[machine.isSelf ? 'own' : 'other'] || views.every(isReached)) return views
    await machine.cli.io.pause(POLL_MS)
  }
}

function judge(node: string, before: GpuView, during: GpuView, after: GpuView): TestResult {
  const gpu = nameOf(before)
  const fail = (why: string): TestResult => ({
    kind: 'gpu',
    outcome: 'failed',
    finding: buildFinding(node, 'doctor.gpu_untracked', { gpu, why }),
  })
  const isSeen = hasTaskProgram(during)
  if (!isSeen && after.state === 'foreign') return fail(`takes ${after.heldBy} for a program of the owner`)
  const hasGrown = (during.now?.usedMib ?? 0) - (before.now?.usedMib ?? 0) >= ALLOCATION_MIB
  if (!isSeen && !hasGrown && !before.isSystemMemory) return fail('sees neither its process nor its memory')
  if (!isIdle(after))
    return fail(`does not see it freed: ${formatReasonSentence(after.reason ?? after.state)}`)
  const how = isSeen ? 'attributed to its task and freed' : 'although its driver lists no programs'
  return { kind: 'gpu', outcome: 'passed', text: `an allocation on ${gpu}, ${how}` }
}
