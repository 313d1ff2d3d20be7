/** Real servers and real clients: ollama on a desk with a fake GPU driver, and llama-server on a laptop without a GPU. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { DemoNode } from '../../bootstrap/demo/demo-node.ts'
import {
  isInstalled,
  llamaServer,
  modelIn,
  ollamaSays,
  type ServerProcess,
  startOllama,
} from '../../bootstrap/models/real-servers.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { PATIENT, TestMesh } from './support/mesh.ts'
import { answeredBy, askWithEveryClient } from './support/model-clients.ts'
import { addressOf, answerer, chat, modelsEnv, placesOf } from './support/models.ts'

const hasServers = isInstalled('ollama')
if (!hasServers)
  process.stderr.write('the tests with real model servers are skipped: run bootstrap/models/install.sh\n')

describe.skipIf(!hasServers || compiler === undefined)('2 real nodes with real model servers', () => {
  let folder: string
  let mesh: TestMesh
  let desk: DemoNode
  let laptop: DemoNode
  let ollama: ServerProcess
  let llama: ServerProcess
  let url: string

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-models-'))
    const fake = FakeDriver.buildIn(folder)
    llama = llamaServer(folder, '--model', modelIn(folder), '--alias', 'tiny')
    await llama.start()
    ollama = await startOllama(folder)
    const ofDesk = {
      ...modelsEnv(ollama.url),
      POPULI_MODELS_SHARE: 'on',
      POPULI_NVML_LIBRARY: fake.library,
      FAKE_NVML_SCENARIO: fake.scenario,
    }
    mesh = await TestMesh.form(['laptop', 'desk'], (name) =>
      name === 'desk' ? ofDesk : modelsEnv(llama.url),
    )
    desk = mesh.get('desk')
    laptop = mesh.get('laptop')
    url = await addressOf(laptop)
  })

  afterAll(async () => {
    await Promise.all([mesh?.end(), ollama?.end(), llama?.end()])
    await rm(folder, { recursive: true, force: true })
  })

  const expectClientsAt = async (node: string): Promise<void> =>
    expect((await askWithEveryClient(url)).join()).toMatch(answeredBy(node))
  const expectDesk = (state: string) =>
    expect.poll(() => placesOf(laptop, 'tiny'), PATIENT).toMatchObject({ desk: state })

  it("every client gets desk's GPU, although the laptop has the model loaded", async () => {
    await expect
      .poll(() => laptop.cli(['models', 'tiny']).catch(String), PATIENT)
      .toContain('A request goes to ollama on desk.')
    await expectClientsAt('desk')
    await expectDesk('loaded')
  })

  it("ollama's own command line works with the laptop's address", async () => {
    expect(await ollamaSays(folder, url, 'run', 'tiny', 'hello')).toMatch(/^[a-z]{8}\s*$/)
    for (const command of ['list', 'ps'])
      expect(await ollamaSays(folder, url, command)).toContain('tiny:latest')
  })

  it('while desk sleeps the laptop answers, and afterwards desk does again', async () => {
    process.kill(desk.pid, 'SIGSTOP')
    await expectClientsAt('laptop').finally(() => process.kill(desk.pid, 'SIGCONT'))
    await expect.poll(() => answerer(chat(url, 'tiny@desk')), PATIENT).toBe('desk')
  })

  it('when desk is killed the laptop answers', async () => {
    await desk.end('SIGKILL')
    await expectClientsAt('laptop')
  })
})
