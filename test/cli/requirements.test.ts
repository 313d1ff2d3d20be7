import { expect, test } from 'vitest'
import { DETAIL, FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

async function demandOf(...options: readonly string[]): Promise<unknown> {
  const control = new FakeControl()
  expect((await cli(['run', ...options, 'x'], { control })).code).toBe(0)
  return control.runs[0]?.demand
}

test('what a task needs, as flags', async () => {
  expect(
    await demandOf(
      ...['--gpus', '2', '--min-vram', '20GiB', '--cpus', '8', '--label', 'fast', '--label', 'quiet'],
      ...['--min-driver', '550.54', '--min-cuda', '12.4', '--same-nvlink', '--share-gpu'],
      ...['--work-type', 'training', '--priority', '200', '--session', 'paper', '--no-wait'],
    ),
  ).toStrictEqual({
    resources: {
      gpus: 2,
      min_vram_mib: 20_480,
      cpus: 8,
      labels: ['fast', 'quiet'],
      min_driver: '550.54',
      min_cuda: '12.4',
      same_nvlink: true,
      share_gpu: true,
    },
    workType: 'training',
    priority: 200,
    session: 'paper',
    noWait: true,
  })
})

test.each(['run', 'submit'])('%s passes the limits on', async (verb) => {
  const control = new FakeControl()
  const line = [verb, '--max-memory', '8G', '--max-cores', '1.5', 'x']
  await cli(line, { control })
  expect([...control.runs, ...control.submitted]).toMatchObject([
    { demand: { resources: { max_memory_mib: 8192, max_cores: 1.5 } } },
  ])
})

test('labels may contain spaces, and are separated by commas', async () => {
  expect(await demandOf('--label', 'gaming pc, big', '--label', 'quiet')).toStrictEqual({
    resources: { labels: ['gaming pc', 'big', 'quiet'] },
  })
})

test('what is not said is not there; part of a mebibyte is a whole one', async () => {
  expect(await demandOf()).toStrictEqual({})
  expect(await demandOf('--min-vram', '0.001GiB')).toStrictEqual({ resources: { min_vram_mib: 2 } })
})

test.each([
  ['--gpus', '17', 'a whole number from 0 to 16'],
  ['--cpus', '0', 'a whole number from 1 to 10000'],
  ['--min-vram', '20', 'a size such as 20GiB or 800MB (write 20MiB or 20GiB)'],
  ['--min-vram', '0GiB', 'a size such as 20GiB or 800MB (0GiB is too small)'],
  ['--max-memory', '8KiB', 'a size such as 20GiB or 800MB (8KiB is too small)'],
  ['--max-cores', '0', 'a number from 0.01 to 10000'],
  ['--min-driver', 'newest', 'a version number such as 550.54'],
  ['--work-type', 'play', 'one of agent, inference, training, collectives'],
  ['--priority', '256', 'a whole number from 0 to 255'],
  ['--label', '', 'up to 32 labels of 1 to 64 characters'],
  ['--session', '', '1 to 128 characters'],
])('%s %s is refused, with what it accepts', async (flag, value, accepts) => {
  const control = new FakeControl()
  const { code, err } = await cli(['submit', flag, value, 'x'], { control })
  expect({ code, submitted: control.submitted }).toStrictEqual({ code: 2, submitted: [] })
  expect(err).toContain(`: expected ${accepts}`)
})

test('`populi task` says what it needs in words', async () => {
  const control = new FakeControl()
  const resources = {
    gpus: 2,
    min_vram_mib: 20_480,
    same_nvlink: true,
    min_cuda: '12.4',
    cpus: 1,
    labels: ['a', 'b'],
  }
  control.task = async () => ({ ...DETAIL, demand: { resources, session: 'paper' } })
  const { out } = await cli(['task', '81'], { control })
  expect(out).toMatch(/^needs +2 GPUs, 20 GiB free each, joined by NVLink, CUDA 12\.4; 1 core; labels a, b$/m)
  expect(out).toMatch(/^kind .*; if its node is lost, it starts again on another suitable node$/m)
  expect(out).toMatch(/^session +paper$/m)
  expect(out).not.toMatch(/^priority/m)
})
