import { describe, expect, test } from 'vitest'
import { hasBuildFor } from '../../../src/base/index.ts'
import {
  type GpuTarget,
  isPlannedTorch,
  planBuild,
} from '../../../src/features/environments/core/build-plan.ts'
import { describeFix, listGpuBuilds } from '../../../src/features/environments/core/gpu-builds.ts'
import { listPackagesIn } from '../../../src/features/environments/core/installer-output.ts'
import type { Installer, Result } from '../../../src/features/environments/node/build/installer.ts'
import { PipBuild } from '../../../src/features/environments/node/build/pip-build.ts'

const parse = (text: string) => listPackagesIn(text.replaceAll(' ', '\n'))
const on = (cuda: string, computeCapability = '8.9') => ({
  kind: 'nvidia' as const,
  cards: [{ cuda, computeCapability }],
})
const plan = (text: string, target = on('12.4'), isLinux = true) =>
  planBuild({ packages: parse(text) }, isLinux, target)

/**
 * The architectures of each build for Linux on x86-64. The builds are the release channel of `tools/scripts/generate_binary_build_matrix.py`
 * in pytorch/test-infra at each release. The architectures are the "CUDA Support Matrix" in PyTorch's RELEASE.md, and `TORCH_CUDA_ARCH_LIST`
 * in its build script; for CUDA 13.4 and 13.5, they are `get_cuda_arch_list` in pytorch/test-infra. PyPI's build comes first.
 */
const OLD = '5.0 6.0 7.0 7.5 8.0 8.6 9.0'
const NEW = '7.5 8.0 8.6 9.0 10.0 12.0'
const MATRIX: Record<string, Record<string, string>> = {
  '2.4.1': { cu121: OLD, cu118: OLD, cu124: OLD },
  '2.5.1': { cu124: OLD, cu118: OLD, cu121: OLD },
  '2.6.0': { cu124: OLD, cu118: OLD, cu126: OLD },
  '2.7.1': { cu126: OLD, cu118: OLD, cu128: NEW },
  '2.8.0': { cu128: `7.0 ${NEW}`, cu126: OLD, cu129: `7.0 ${NEW}` },
  '2.9.1': { cu128: `7.0 ${NEW}`, cu126: OLD, cu130: NEW },
  '2.10.0': { cu128: `7.0 ${NEW}`, cu126: OLD, cu130: NEW },
  '2.11.0': { cu130: NEW, cu126: OLD, cu128: NEW },
  '2.12.1': { cu130: NEW, cu126: OLD, cu132: NEW },
  '2.13.0': { cu130: NEW, cu126: OLD, cu132: NEW },
  '2.14.1': { cu130: NEW, cu126: OLD, cu132: NEW },
  '2.15.0': { cu132: NEW, cu134: NEW },
  '2.16.0': { cu132: NEW, cu134: NEW, cu135: NEW },
}
const CARDS = {
  'GTX 1080': '6.1',
  V100: '7.0',
  'RTX 2080': '7.5',
  'RTX 3090': '8.6',
  'RTX 4090': '8.9',
  H100: '9.0',
  'RTX 5090': '12.0',
}
const DRIVERS = { 535: '12.2', 550: '12.4', 570: '12.8', 580: '13.0', 595: '13.2', 610: '13.3' }

describe.each(Object.entries(MATRIX))('torch %s', (version, builds) => {
  const [ofPypi = ''] = Object.keys(builds)
  const homes = {
    Linux: `torch==${version} nvidia-cuda-runtime==${ofPypi.slice(2, 4)}.${ofPypi[4]}.1`,
    'Linux without CUDA': `torch==${version}+cpu`,
    'a Mac': `torch==${version}`,
  }
  test.each(Object.entries(homes))(
    'recorded on %s gets a published build on each card and driver that has one',
    (home, text) => {
      for (const [name, capability] of Object.entries(CARDS))
        for (const [driver, cuda] of Object.entries(DRIVERS)) {
          // A kernel also runs on the later cards of its major version.
          const hasKernels = (one: string) =>
            Math.floor(+one) === Math.floor(+capability) && +one <= +capability
          const fitting = Object.keys(builds).filter(
            (build) => builds[build]?.split(' ').some(hasKernels) && (build < 'cu130' || +driver >= 580),
          )
          const target = on(cuda, capability)
          const { backends = [], withoutGpu } = plan(text, target, home !== 'a Mac')
          const found = {
            isPlaced: hasBuildFor(listGpuBuilds({ packages: parse(text) }), {
              cuda,
              computeCapability: capability,
            }),
            backends: backends.toSorted(),
            isNamed: withoutGpu !== undefined,
          }
          expect(found, `${name}, driver ${driver}`).toEqual({
            isPlaced: fitting.length > 0,
            backends: home === 'Linux' && fitting.includes(ofPypi) ? [] : fitting.toSorted(),
            isNamed: fitting.length === 0,
          })
        }
    },
  )
})

test('a version beyond the table is judged by its own metadata', () => {
  const text = 'torch==3.1.0 nvidia-cuda-runtime==14.0.1'
  const wanted = listGpuBuilds({ packages: parse(text) })
  expect(['13.2', '14.0'].map((cuda) => hasBuildFor(wanted, { cuda }))).toEqual([false, true])
  expect(plan(text, on('14.1'))).toEqual({})
  for (const cuda of ['13.2', '14.0'])
    expect(isPlannedTorch(parse(text), plan('torch==3.1.0', on(cuda), false), on(cuda))).toBe(cuda === '14.0')
})

test.each([
  ['2.16.0', '12.4', '8.9', 'update the driver to 580, or install torch 2.14'],
  ['2.16.0', '13.0', '6.1', 'install torch 2.14'],
  ['2.14.1', '12.8', '12.0', 'update the driver to 580, or install torch 2.11'],
  ['2.5.1', '13.0', '12.0', 'install torch 2.7'],
])('torch %s with CUDA %s and capability %s needs this: %s', (version, cuda, computeCapability, fix) => {
  const wanted = listGpuBuilds({ packages: parse(`torch==${version}`) })
  expect(wanted && describeFix(wanted, { cuda, computeCapability })).toBe(fix)
})

test.each([
  ['jax==0.6.2', '13.0', ['jax[cuda12]'], undefined],
  ['jax==0.8.0 jax-cuda12-plugin==0.8.0', '13.0', undefined, undefined],
  [
    'jax==0.8.0 jax-cuda13-plugin==0.8.0 nvidia-cudnn-cu13==9',
    '12.4',
    ['jax[cuda12]'],
    ['jax-cuda13-plugin', 'nvidia-cudnn-cu13'],
  ],
  ['jax==0.8.0 tensorflow==2.20.0', '13.0', ['tensorflow[and-cuda]', 'jax[cuda12]'], undefined],
  ['jax==0.8.0 torch==2.14.1+cu130', '13.0', ['jax[cuda13]'], undefined],
])('%s with CUDA %s gets %j', (text, cuda, names, gone) => {
  const { extras, replaced } = plan(text, on(cuda))
  expect([extras?.map(({ name }) => name), replaced]).toEqual([names, gone])
})

test.each([
  ['cuda126_mkl_py312', on('12.4'), undefined],
  ['cuda130_mkl_py312', on('12.4'), '12.4'],
  ['cuda130_mkl_py312', on('13.0', '6.1'), '12.6'],
  ['py3.11_cuda12.1_cudnn9', on('13.0', '12.0'), '13.0'],
  ['gpu_mps_py312', on('12.4'), '12.4'],
])("conda's build %s on %j is solved anew for CUDA %s", (build, target, cuda) => {
  const recorded = { packages: [], conda: [{ name: 'pytorch', version: '2.9.1', build }] }
  expect(planBuild(recorded, true, target).conda?.cuda).toBe(cuda)
  expect(hasBuildFor(listGpuBuilds(recorded), target.cards[0] ?? {})).toBe(!cuda || build.includes('mps'))
})

test('an AMD card keeps a build for ROCm, and any other is chosen anew', () => {
  const forAmd = (text: string) => planBuild({ packages: parse(text) }, true, { kind: 'amd', cards: [{}] })
  expect(['rocm6.4', 'cu128'].map((tag) => forAmd(`torch==2.9.1+${tag}`).backends)).toEqual([
    undefined,
    ['auto'],
  ])
})

/** @param answer plays uv, but for `pip list`. */
async function build(text: string, target: GpuTarget, answer: (line: string) => Result) {
  const calls: string[] = []
  const uv = async (words: readonly string[]) =>
    words[1] === 'list' ? { isOk: true, output: '' } : answer(calls[calls.push(words.join(' ')) - 1] ?? '')
  const installer = { prefix: '', init: { variables: {} }, uv, writeList: String } as unknown as Installer
  const shortfalls = { unverified: new Map(), absent: new Map(), withoutGpu: new Map() }
  const home = { indexes: [], site: '', platform: 'linux-x64', isSamePlatform: true }
  const packages = parse(text)
  await new PipBuild({
    ...shortfalls,
    ...home,
    installer,
    target,
    plan: planBuild({ packages }, true, target),
  }).install(packages)
  return { ...shortfalls, calls }
}
const OF_PYPI = { isOk: true, output: ' + torch==2.14.1\n + nvidia-cuda-runtime==13.0.96' }

test.each(['rocm7.14/../../x', 'rocm7.14@example.test', 'rocm..', 'rocm7.2.git1'])(
  'the tag %s goes into no URL',
  async (tag) => {
    const failed = { isOk: false, output: 'error: no solution' }
    const { calls, absent } = await build(`torch==2.14.1+${tag}`, { kind: 'amd', cards: [{}] }, () => failed)
    expect([calls.filter((one) => one.includes('https:')), [...absent]]).toEqual([
      [],
      [['torch', 'no solution']],
    ])
  },
)

test("a build whose libraries the user's indexes lack gives way to theirs", async () => {
  const { calls, withoutGpu } = await build('torch==2.14.1+cpu', on('12.4'), (line) => {
    if (line.includes('/whl/cu126')) return { isOk: true, output: ' + torch==2.14.1+cu126' }
    return line.includes('+cu126') ? { isOk: false, output: 'error: no cuDNN' } : OF_PYPI
  })
  expect([...withoutGpu]).toEqual([['torch', 'no cuDNN']])
  expect(calls.slice(-2)).toEqual([
    expect.stringMatching(/^pip uninstall .* torch$/),
    expect.stringContaining('torch==2.14.1 '),
  ])
})

test("a build that cannot use the GPU is named, if PyTorch's index is out of reach", async () => {
  const { withoutGpu } = await build('torch==2.14.1+cpu', on('12.4'), (line) =>
    line.includes('download.pytorch.org')
      ? { isOk: false, output: 'error: Request failed after 3 retries\n  cause: dns error' }
      : OF_PYPI,
  )
  expect([...withoutGpu]).toEqual([['torch', 'dns error']])
})
