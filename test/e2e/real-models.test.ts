/** Real servers and real clients: ollama on a desk with a fake GPU driver, and llama-server on a laptop without a GPU. */

import { copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import {
  isInstalled,
  llamaCommand,
  llamaServer,
  modelIn,
  ollamaSays,
  type ServerProcess,
  startOllama,
} from '../../bootstrap/testbeds/models/real-servers.ts'
import { compiler } from '../gpu/fake-nvml/fake-driver.ts'
import { NIGHTLY } from '../nightly.ts'
import { processesOf, untilTerminated } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { answeredBy, askWithEveryClient } from './support/model-clients.ts'
import { ModelGpu } from './support/model-gpu.ts'
import { addressOf, answerer, chat, modelsEnv, placesOf } from './support/models.ts'

const hasServers = isInstalled('ollama')
if (!hasServers)
  process.stderr.write(
    'the tests with real model servers are skipped: run bootstrap/testbeds/models/install.sh\n',
  )

describe.skipIf(!hasServers || compiler === undefined)('2 real nodes with real model servers', () => {
  let folder: string
  let mesh: TestMesh
  let desk: DemoNode
  let laptop: DemoNode
  let ollama: ServerProcess
  let llama: ServerProcess
  let url: string
  let gpu: ModelGpu
  let router: ServerProcess

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-models-'))
    llama = llamaServer(folder, '--model', modelIn(folder), '--alias', 'tiny')
    await llama.start()
    ollama = await startOllama(folder)
    const other = join(folder, 'more', 'other.gguf')
    await mkdir(dirname(other))
    await copyFile(modelIn(folder), other)
    router = llamaServer(folder, '--models-dir', dirname(other))
    await router.start()
    gpu = new ModelGpu(folder, [ollama.pid, router.pid])
    const command = llamaCommand('--model', modelIn(folder), '--port', '$PORT')
    const start = {
      large: { command, min_vram: '20GiB' },
      brief: { command, gpus: 0, idle: '1s' },
      talk: { command: [...command, '--n-predict', '8'], gpus: 0 },
      broken: { command: ['sh', '-c', 'exit 3', '$PORT'], gpus: 0 },
    }
    const ofDesk = {
      ...modelsEnv(ollama.url, router.url),
      POPULI_MODELS_SHARE: 'on',
      ...gpu.env,
      POPULI_LEASE_TTL_MS: '120000',
      POPULI_MODELS_START: Object.entries(start)
        .map(([name, table]) => `${name}=${JSON.stringify(table)}`)
        .join('\n'),
    }
    mesh = await TestMesh.form(['laptop', 'desk'], (name) =>
      name === 'desk'
        ? ofDesk
        : { ...modelsEnv(llama.url), POPULI_LEASE_TTL_MS: '120000', POPULI_MODELS_WAIT_MS: '240000' },
    )
    desk = mesh.get('desk')
    laptop = mesh.get('laptop')
    url = await addressOf(laptop)
  })

  afterAll(async () => {
    await Promise.all([mesh?.end(), router?.end(), ollama?.end(), llama?.end()])
    await rm(folder, { recursive: true, force: true })
  })

  const expectClientsAt = async (node: string): Promise<void> =>
    expect((await askWithEveryClient(url)).join()).toMatch(answeredBy(node))
  const expectDesk = (state: string) =>
    expect.poll(() => placesOf(laptop, 'tiny')).toMatchObject({ desk: state })

  it("every client gets desk's GPU, although the laptop has the model loaded", async () => {
    await expect
      .poll(() => laptop.cli(['models', 'tiny']).catch(String))
      .toContain('A request goes to ollama on desk.')
    await expectClientsAt('desk')
    await expectDesk('loaded')
  })

  it("ollama's own command line works with the laptop's address", async () => {
    expect(await ollamaSays(folder, url, 'run', 'tiny', 'hello')).toMatch(/^[a-z]{8}\s*$/)
    for (const command of ['list', 'ps'])
      expect(await ollamaSays(folder, url, command)).toContain('tiny:latest')
  })

  /** Submits a task for desk's GPU, and returns its id. */
  const submit = async (): Promise<string> =>
    (await laptop.cli(['submit', '--min-vram', '20GiB', '--', 'sleep', '600'])).trim()
  const tasksOf = ({ dataDir }: DemoNode) => controlClient(dataDir).tasks()
  const expectRunning = (id: string) =>
    expect
      .poll(async () => (await tasksOf(laptop)).find(({ taskId }) => taskId === id)?.state)
      .toBe('running')
  const expectUnloaded = () => expect.poll(() => gpu.follow()).toBe(0)

  it('idle models leave the GPU for a task; requests go elsewhere or wait, and the model returns', async () => {
    expect(await answerer(chat(url, 'other'))).toBe('desk')
    expect(gpu.follow()).toBe(2)
    await expect.poll(() => laptop.cli(['gpus'])).toMatch(/serving .* \d+ ollama/)
    const id = await submit()
    expect(await laptop.cli(['explain', id])).toMatch(
      /must finish its requests and be unloaded by pid \d+ `ollama`/,
    )
    await expectUnloaded()
    await expectRunning(id)
    await expectDesk('gpu_leased')
    expect(await answerer(chat(url, 'tiny'))).toBe('laptop')
    const waiting = answerer(chat(url, 'tiny@desk'))
    await expect
      .poll(() => laptop.cli(['explain', 'tiny@desk']))
      .toMatch(new RegExp(`^A request waits for desk.*task ${id} has the GPU.*1 request waits`, 's'))
    await laptop.cli(['cancel', id])
    expect(await waiting).toBe('desk')
  })

  it('when the owner of desk plays, the model leaves and the laptop answers', NIGHTLY, async () => {
    gpu.isPlayedOn = true
    expect(gpu.follow()).toBe(1)
    await expectDesk('gpu_foreign_use')
    await expectClientsAt('laptop')
    await expectUnloaded()
    gpu.isPlayedOn = false
    gpu.follow()
    expect(await answerer(chat(url, 'tiny@desk'))).toBe('desk')
  })

  const startsOf = async (model: string) =>
    (await tasksOf(desk)).filter(({ name }) => name === `model ${model}`)

  it('a server starts once as a leased task, and takes turns on the GPU with ollama and with tasks', async () => {
    gpu.follow()
    await expect.poll(() => desk.cli(['gpus'])).toMatch(/serving .* \d+ ollama/)
    const both = Promise.all([answerer(chat(url, 'large')), answerer(chat(url, 'large'))])
    await expectUnloaded()
    expect(await both).toEqual(['desk', 'desk'])
    const running = async () => (await startsOf('large')).filter(({ state }) => state === 'running')
    expect(await running()).toMatchObject([{ leaseId: expect.any(Number) }])
    const id = await submit()
    await expectRunning(id)
    for (const { taskId } of await startsOf('large')) expect(await processesOf(taskId)).toEqual([])
    await laptop.cli(['cancel', id])
    expect(await answerer(chat(url, 'large'))).toBe('desk')
    expect(await answerer(chat(url, 'tiny@desk'))).toBe('desk')
    await expect.poll(running).toEqual([])
  })

  it('an idle server is stopped, and one that cannot start says why', async () => {
    expect(await answerer(chat(url, 'brief'))).toBe('desk')
    await expect.poll(() => startsOf('brief')).toMatchObject([{ state: 'cancelled' }])
    expect(await answerer(chat(url, 'broken'))).toMatch(/^502 .*exit code 3; `populi logs \d+` on desk/)
  })

  it("ollama's command line runs, lists and stops a server of desk's settings, but not under an open request", async () => {
    const says = (...args: readonly string[]) => ollamaSays(folder, url, ...args)
    expect(await says('show', 'talk')).toContain('completion')
    expect(await startsOf('talk')).toEqual([])
    expect(await says('run', 'talk', 'hello')).toMatch(/^[a-z]{8}\s*$/)
    await expect.poll(() => says('ps')).toContain('talk:latest')
    // No buffer holds this answer, so the request stays open while it is not read.
    const open = await chat(url, 'talk', { stream: true, max_tokens: 30_000, logprobs: true })
    await expect(says('stop', 'talk')).rejects.toThrow('it is answering a request')
    await open.body?.cancel()
    await expect.poll(() => says('stop', 'talk').then(() => 'stopped', String)).toBe('stopped')
    expect(await startsOf('talk')).toMatchObject([{ state: 'cancelled' }])
  })

  it('while desk sleeps the laptop answers, and afterwards desk does again', NIGHTLY, async () => {
    process.kill(desk.pid, 'SIGSTOP')
    await expectClientsAt('laptop').finally(() => process.kill(desk.pid, 'SIGCONT'))
    await expect.poll(() => answerer(chat(url, 'tiny@desk'))).toBe('desk')
  })

  it('when desk is killed the laptop answers, and no started server is left', async () => {
    expect(await answerer(chat(url, 'large'))).toBe('desk')
    const starts = await startsOf('large')
    await desk.end('SIGKILL')
    for (const { taskId } of starts) await untilTerminated(taskId)
    await expectClientsAt('laptop')
  })
})
