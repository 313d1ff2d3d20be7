/** A real Prometheus scrapes two real nodes, and finds data for every query of our board and of NVIDIA's. */
import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { parseStrictly } from '../features/metrics/strict-parser.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { PATIENT } from './support/conditions.ts'
import { ran, TestMesh } from './support/mesh.ts'
import { hasPrometheus, Prometheus } from './support/prometheus.ts'

const boardShape = z.object({
  panels: z.array(
    z.object({ title: z.string(), targets: z.array(z.object({ expr: z.string() })).default([]) }),
  ),
})
const board = boardShape.parse(
  JSON.parse(readFileSync(new URL('../../docs/grafana/populi.json', import.meta.url), 'utf8')),
)
const queries = board.panels.flatMap(({ title, targets }) =>
  targets.map(({ expr }) => [title, expr] as const),
)

/** What Grafana puts in place of the variables. */
const filledIn = (query: string): string =>
  query.replaceAll('$machine', '.*').replaceAll('$__rate_interval', '5m').replaceAll('$__range', '1h')

/** The series of NVIDIA's own board (Grafana 12239), which chooses by `instance` and `gpu`. */
const NVIDIA = [
  'DEV_GPU_TEMP',
  'DEV_POWER_USAGE',
  'DEV_SM_CLOCK',
  'DEV_GPU_UTIL',
  'DEV_FB_USED',
  'PROF_PIPE_TENSOR_ACTIVE',
]

describe.skipIf(!hasPrometheus || compiler === undefined)('2 real nodes and a Prometheus', () => {
  let folder: string
  let mesh: TestMesh
  let prometheus: Prometheus
  let url: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-metrics-'))
    const fake = FakeDriver.buildIn(folder)
    fake.set(['set 0 utilization 98 61', 'set 0 tensor 25'])
    const gpus = { POPULI_NVML_LIBRARY: fake.library, FAKE_NVML_SCENARIO: fake.scenario }
    mesh = await TestMesh.form(['desk', 'attic'], (name) => (name === 'attic' ? gpus : {}))
    url = (await mesh.status('desk')).facadeUrls[0] ?? ''
    const source = { url: `${url}/metrics/targets`, refresh_interval: '3s' }
    prometheus = await Prometheus.start(join(folder, 'prometheus'), {
      global: { scrape_interval: '3s', scrape_timeout: '3s' },
      scrape_configs: [{ job_name: 'populi', http_sd_configs: [source] }],
    })
    await vi.waitFor(async () => expect(await areUp()).toEqual({ attic: 1, desk: 1 }), PATIENT)
    // Only what is counted after the first scrape counts as an increase.
    await ran(mesh.get('desk'), 'attic', ['true'])
    const submit = (...task: readonly string[]) => mesh.get('desk').cli(['submit', ...task])
    await submit('--gpus', '2', '--', 'sleep', '3600')
    const givenGpus = () => prometheus.find('populi_gpu_task_info')
    await vi.waitFor(async () => expect(await givenGpus()).toHaveLength(2), PATIENT)
    await submit('--gpus', '1', '--', 'true')
  })

  afterAll(async () => {
    await prometheus?.end()
    await mesh?.end()
    await rm(folder, { recursive: true, force: true })
  })

  async function areUp(): Promise<Readonly<Record<string, number>>> {
    const found = await prometheus.find('up')
    return Object.fromEntries(found.map(({ labels, value }) => [labels['instance'] ?? '', value]))
  }

  it('each node answers in the strict format, and desk passes on the figures of attic', async () => {
    for (const [path, node] of [['/metrics', 'desk'] as const, ['/metrics?node=attic', 'attic'] as const]) {
      const scrape = parseStrictly(await (await fetch(url + path)).text())
      expect(scrape.value('populi_node_info', { node, nodename: hostname(), role: 'admin' })).toBe(1)
      expect(scrape.value('populi_members', { status: 'alive' })).toBe(2)
      expect(scrape.value('DCGM_FI_DEV_GPU_UTIL', { gpu: '0' })).toBe(node === 'attic' ? 98 : undefined)
    }
  })

  it.each(queries)('our board finds data for "%s": %s', async (_title, query) => {
    await expect.poll(() => prometheus.find(filledIn(query))).not.toEqual([])
  })

  it.each(NVIDIA)('the board of NVIDIA finds DCGM_FI_%s', async (name) => {
    const query = `DCGM_FI_${name}{instance=~"attic", gpu=~"0"}`
    await expect.poll(() => prometheus.find(query)).toHaveLength(1)
  })

  it('a machine that is killed counts as down, and the other one stays up', async () => {
    await mesh.get('attic').end('SIGKILL')
    await expect.poll(areUp).toEqual({ attic: 0, desk: 1 })
  })
})
