/** What must hold on a card. Each check begins and ends with a free card. */
import { mkdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { type Ended, expect, expectSuccess, type Rig, type Running, WITH_FILES } from './rig.ts'

/** Commands that succeed if the machine has what a check needs. */
export const NEEDS = {
  'a real card': ['sh', '-c', 'test -z "$FAKE_NVML_SCENARIO"'],
  JAX: ['python3', '-c', 'import importlib.util as u; assert u.find_spec("jax_plugins")'],
  CuPy: ['python3', '-c', 'import importlib.util as u; assert u.find_spec("cupy")'],
  nvcc: ['nvcc', '--version'],
  bubblewrap: ['bwrap', '--dev-bind', '/', '/', 'true'],
  MPS: ['sh', '-c', 'command -v nvidia-cuda-mps-control'],
} as const

export interface Check {
  readonly name: string
  readonly needs?: readonly (keyof typeof NEEDS)[]
  /** These commands run by hand before all tasks, because the card takes none for 15 s after a program of its owner. */
  readonly listByHand?: (rig: Rig) => readonly (readonly string[])[]
  /** @returns what was seen. @throws DrillFailure */
  readonly run: (rig: Rig, byHand: readonly Ended[]) => Promise<string>
}

/** The memory of a card may differ by this much between two idle moments. */
const IDLE_NOISE_MIB = 64

export const buildCase = (...words: readonly string[]): readonly string[] => ['python3', 'cases.py', ...words]
const buildTraining = (rig: Rig, out: string): readonly string[] => ['python3', 'train.py', rig.data, out]

function expectSame(task: Pick<Ended, 'out'>, byHand: Ended | undefined): string {
  const expected = byHand && expectSuccess(byHand).out.trim()
  expect(
    expected !== '' && task.out.trim() === expected,
    `printed ${task.out.trim()}, and by hand ${expected}`,
  )
  return `${expected}, as by hand`
}

function checkMainLine(name: string, out: string, isMounted: boolean): Check {
  const build = (rig: Rig): readonly string[] => [...buildTraining(rig, out), '--workers', '2']
  return {
    name,
    needs: isMounted ? ['bubblewrap'] : [],
    listByHand: (rig) => [build(rig)],
    async run(rig, [byHand]) {
      const ended = expectSuccess(await rig.run(build(rig), isMounted ? [] : ['--no-same-path']))
      const factsSchema = z.object({ folder: z.string(), inode: z.number() })
      const { folder, inode } = factsSchema.parse(JSON.parse(/^facts (.*)/m.exec(ended.err)?.[1] ?? ''))
      expect((folder === rig.project) === isMounted, `the task ran in ${folder}`)
      expect(inode !== (await stat(join(rig.data, 'rows.json'))).ino, "the task read the laptop's own data")
      expectSame({ out: await readFile(join(rig.project, out, 'weights.txt'), 'utf8') }, byHand)
      return expectSame(ended, byHand)
    },
  }
}

const checkProgram = (
  name: string,
  need: keyof typeof NEEDS,
  argv: readonly string[],
  shows = '',
): Check => ({
  name,
  needs: [need, 'a real card'],
  listByHand: () => [argv],
  async run(rig, [byHand]) {
    const ended = expectSuccess(await rig.run(argv))
    expect(ended.out.includes(shows), `it did not use the card: ${ended.out}`)
    return expectSame(ended, byHand)
  },
})

/** The task must fail as the command by hand does, with this advice, and without evidence against the card. */
const checkFailure = (name: string, need: keyof typeof NEEDS, which: string, advice?: string): Check => ({
  name,
  needs: [need, 'a real card'],
  listByHand: () => [buildCase(which)],
  async run(rig, [byHand]) {
    const { code, err } = await rig.run(buildCase(which), ['--name', which])
    rig.records[which] = err
    expect(code !== 0 && code === byHand?.code, `exit code ${code}, and by hand ${byHand?.code}`)
    const given = (await rig.readTask(which)).advice ?? undefined
    expect(given === advice, `the advice is ${given}`)
    return `exit code ${code}, as by hand; ${advice ?? 'no advice'}`
  },
})

async function cancelFullCard(rig: Rig): Promise<string> {
  const before = (await rig.readCard()).now.usedMib
  const id = await rig.submit(buildCase('hold', '0.98'))
  await rig.untilPrinted(id, 'holding')
  const { now } = await rig.readCard()
  expect(
    now.programs.some(({ isTask }) => isTask),
    `no program counts as the task: ${JSON.stringify(now)}`,
  )
  await rig.capture('full')
  const cancelledAt = performance.now()
  await rig.succeed(['cancel', id])
  await rig.untilFree()
  const seconds = ((performance.now() - cancelledAt) / 1000).toFixed(1)
  const after = (await rig.readCard()).now.usedMib
  expect(after <= before + IDLE_NOISE_MIB, `the card counts as free with ${after} MiB in use`)
  return `${now.usedMib} MiB were free again after ${seconds} s`
}

/** A task waits while the program is on the card, and runs afterwards. */
async function yieldToOwner(
  rig: Rig,
  program: Running,
  scene: string,
  options: readonly string[] = [],
): Promise<string> {
  await rig.until(
    'the program has memory',
    () => program.readOutput() !== '' || program.child.exitCode !== null,
  )
  if (program.child.exitCode !== null) expectSuccess(await program.ended)
  const id = await rig.submit(buildCase('first_kernel'), options)
  await rig.until('the task waits for the owner', async () => {
    const { reason, starts } = await rig.readTask(id)
    expect(starts === 0, 'the task has started beside the program')
    return reason === 'gpu_foreign_use'
  })
  const { heldBy } = await rig.readCard()
  await rig.capture(scene)
  expect(Number.parseInt(heldBy ?? '', 10) === program.child.pid, `the card is held by ${heldBy}`)
  program.child.kill()
  await rig.succeed(['wait', id])
  return 'the task waited for the program, which was named, and then ran'
}

/** The daemon has a folder of its own, so it serves no other program. */
async function shareWithMps(rig: Rig): Promise<string> {
  const folder = join(rig.folder, 'mps')
  const env = { CUDA_MPS_PIPE_DIRECTORY: folder, CUDA_MPS_LOG_DIRECTORY: folder }
  await mkdir(folder)
  const daemon = rig.startByHand(['nvidia-cuda-mps-control', '-f'], env)
  try {
    await rig.until('the daemon listens', () => stat(join(folder, 'control')).then(Boolean, () => false))
    const options = ['--env', `CUDA_MPS_PIPE_DIRECTORY=${folder}`]
    const seen = await yieldToOwner(rig, rig.startByHand(buildCase('hold'), env), 'mps-client', options)
    await rig.capture('mps-idle')
    const { state, now } = await rig.readCard()
    expect(state === 'free' && now.programs.length === 1, `${state}, with ${JSON.stringify(now.programs)}`)
    return `${seen} as a client; the idle server left the card free`
  } finally {
    rig.startByHand(['sh', '-c', 'echo quit | nvidia-cuda-mps-control'], env)
    await daemon.ended
  }
}

/** The verdict on a task that has opened the card takes five minutes. It needs a load of 0 in all polls but two, so three with load settle it. */
async function judgeUse(rig: Rig): Promise<string> {
  const tiny = await rig.submit(buildCase('tiny_model', 'gpu'), ['--share-gpu'])
  await rig.untilPrinted(tiny, 'training')
  // It begins later, because load on a card without a listed program would count as its own.
  const unused = await rig.submit(buildCase('tiny_model', 'cpu'), ['--share-gpu'])
  await rig.capture('tiny')
  const loads: number[] = []
  await rig.until('the unused GPU is reported', async () => {
    loads.push((await rig.readCard()).now.gpuPercent ?? 0)
    return (await rig.readTask(unused)).advice === 'gpu_unused'
  })
  const { adviceDetail } = await rig.readTask(unused)
  const { advice } = await rig.readTask(tiny)
  await rig.succeed(['cancel', unused, tiny])
  rig.records['tiny-loads'] = loads
  expect(
    adviceDetail?.startsWith('its torch is a build for') === true,
    `the cause is given as ${adviceDetail}`,
  )
  expect(!advice, `the tiny model has the advice ${advice}`)
  const loaded = loads.filter((percent) => percent > 0).length
  const seen = `the tiny model caused load in ${loaded} of ${loads.length} polls`
  expect(loaded >= loads.length / 10, seen)
  return `the task on the CPU was told why; ${seen}`
}

async function preempt(rig: Rig, [byHand]: readonly Ended[]): Promise<string> {
  const id = await rig.submit(
    [...buildTraining(rig, 'saved'), '--workers', '2', '--wait-at', '100'],
    ['--checkpoint', 'saved'],
  )
  await rig.untilPrinted(id, 'waiting')
  const urgent = expectSuccess(await rig.run(buildCase('first_kernel'), ['--preempt']))
  await rig.succeed(['wait', id])
  expect((await rig.readLogs(id)).includes('begins after step 100'), 'the training did not resume')
  const same = expectSame({ out: await readFile(join(rig.project, 'saved/weights.txt'), 'utf8') }, byHand)
  const waitedS = Number.parseFloat(urgent.out) - urgent.beganUnixMs / 1000
  return `the urgent task began after ${waitedS.toFixed(1)} s; the training resumed and gave ${same}`
}

async function hideOtherCards(rig: Rig): Promise<string> {
  const { uuid } = await rig.readCard()
  const list = async (options: readonly string[], ...env: readonly string[]): Promise<string> =>
    rig.succeed([
      'run',
      ...WITH_FILES,
      '--same-path',
      ...options,
      '--',
      'env',
      ...env,
      ...buildCase('visible_cards'),
    ])
  const seen = [
    await list(['--gpus', '1'], 'CUDA_VISIBLE_DEVICES=0'),
    await list(['--gpus', '1', '--env', 'CUDA_DEVICE_ORDER=PCI_BUS_ID']),
    await list([], 'CUDA_VISIBLE_DEVICES=0'),
  ]
  expect(seen.join() === `${uuid},${uuid},`, `the three tasks saw ${JSON.stringify(seen)}`)
  return 'with CUDA_VISIBLE_DEVICES=0, a task saw its own card, and one without GPUs saw none'
}

async function runDoctor(rig: Rig): Promise<string> {
  const said = await rig.succeed(['doctor', '--test', 'desk'])
  expect(said.includes('attributed to its task and freed'), said)
  return 'its allocation was attributed to its task and freed'
}

export const CHECKS: readonly Check[] = [
  checkMainLine('main line, with the mount', 'mounted', true),
  checkMainLine('main line, without the mount', 'unmounted', false),
  checkProgram('JAX', 'JAX', buildCase('jax_sum'), 'gpu'),
  checkProgram('CuPy', 'CuPy', buildCase('cupy_sum')),
  checkProgram('torch.compile', 'a real card', buildCase('torch_compile')),
  checkProgram('nvcc', 'nvcc', ['sh', '-c', 'nvcc -arch=native -o kernel kernel.cu && ./kernel']),
  checkProgram('NCCL', 'a real card', buildCase('nccl_rank')),
  checkFailure('out of memory in PyTorch', 'a real card', 'torch_memory', 'gpu_out_of_memory'),
  checkFailure('out of memory in JAX', 'JAX', 'jax_memory', 'gpu_out_of_memory'),
  checkFailure('out of memory in CuPy', 'CuPy', 'cupy_memory', 'gpu_out_of_memory'),
  checkFailure('device-side assert', 'a real card', 'device_assert'),
  { name: 'cancel on a full card', run: cancelFullCard },
  { name: 'hidden cards', needs: ['bubblewrap', 'a real card'], run: hideOtherCards },
  { name: 'preemption', listByHand: (rig) => [buildTraining(rig, 'saved')], run: preempt },
  { name: 'doctor --test', run: runDoctor },
  { name: "owner's program", run: (rig) => yieldToOwner(rig, rig.startByHand(buildCase('hold')), 'owner') },
  { name: 'MPS', needs: ['MPS', 'a real card'], run: shareWithMps },
  { name: 'unused GPU and tiny model', run: judgeUse },
]
