/** The model proxy between a node of a release that has it and one of today's version. */

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_2, SINCE_0_3 } from '../../bootstrap/testbeds/released/releases.ts'
import { addressOf, answerer, chat, modelsEnv } from '../e2e/support/models.ts'
import { PlayedServer } from '../features/models/http/played-server.ts'
import { PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(SINCE_0_2)('2 real nodes: a model server on version $version', (release) => {
  let released: ReleasedMachines
  let server: PlayedServer
  let url: string
  let modelsAtAttic: () => Promise<string>
  let copy: () => Promise<string>
  const post = (path: string, body: object) =>
    fetch(`${url}${path}`, { method: 'POST', body: JSON.stringify({ model: 'big', ...body }) })

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    server = await PlayedServer.start('big')
    const attic = released.add('attic', released.program, 0, {
      ...modelsEnv(server.address),
      POPULI_MODELS_SHARE: 'on',
    })
    const split = { command: ['true', '$PORT', '$RPC'], helpers: { command: ['true', '$PORT'], gpus: 0 } }
    const desk = released.add('desk', TODAY, 0, {
      ...modelsEnv(),
      POPULI_MODELS_SHARE: 'on',
      POPULI_MODELS_START: `split=${JSON.stringify(split)}`,
    })
    modelsAtAttic = () => attic.cli(['models'])
    copy = () => desk.cli(['models', 'copy', 'big', 'attic'])
    await formMesh(attic, [desk], () => undefined)
    url = await addressOf(desk)
    await vi.waitFor(async () => expect(await answerer(chat(url, 'big'))).toBe('attic'), PATIENT)
  }, STEP_MS)

  afterAll(async () => {
    server?.close()
    await released?.end()
  }, STEP_MS)

  it("answers a client of ollama's dialect", async () => {
    const choices = [{ message: { content: 'Hi' }, finish_reason: 'stop' }]
    void server.next().then(({ response }) => response.end(JSON.stringify({ choices })))
    const answer = await post('/api/generate', { prompt: 'a', stream: false })
    expect(await answer.json()).toMatchObject({ response: 'Hi', done: true })
  })

  // The other tests are about what version 0.2 lacks.
  if (SINCE_0_3.includes(release)) return

  it('gets no helper and no copy of a model, and the errors say that it needs an update', async () => {
    expect(await answerer(chat(url, 'split'))).toContain('populi must be updated on attic')
    await expect(copy()).rejects.toThrow('update populi on attic')
  })

  it("reads today's offer of a server whose start has failed", async () => {
    expect(await answerer(chat(url, 'split'))).toMatch(/^503 /)
    await expect.poll(modelsAtAttic, PATIENT).toMatch(/^split +desk .*starts when asked for/m)
  })

  it('is not sent a route that its node does not know', async () => {
    for (const asked of [post('/v1/audio/speech', {}), post('/api/generate', { suffix: 'z' })])
      expect(await answerer(asked)).toMatch(/^503 .*attic: the node needs a newer populi/)
  })
})
