/** What real model servers do that no played one did: two machines, each with ollama and llama-server. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import {
  hasLlamaCppPython,
  llamaCppPython,
  llamaServer,
  modelIn,
  ollamaSays,
  type ServerProcess,
  startOllama,
} from '../../bootstrap/testbeds/models/real-servers.ts'
import { PATIENT } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { pythonSays } from './support/model-clients.ts'
import { addressOf, answerer, chat, modelsEnv, modelsOf, placesOf } from './support/models.ts'

if (!hasLlamaCppPython)
  process.stderr.write(
    'the tests with real model servers are skipped: run bootstrap/testbeds/models/install.sh\n',
  )

describe.skipIf(!hasLlamaCppPython)('2 real nodes with real model servers', () => {
  let folder: string
  let mesh: TestMesh
  let url: string
  let python: ServerProcess
  const servers: Record<string, readonly ServerProcess[]> = {}
  const laptop = () => mesh.get('laptop')
  const post = (path: string, body: object) =>
    fetch(`${url}${path}`, { method: 'POST', body: JSON.stringify(body) })

  /** `tiny` has the same weights on both machines, under different digests. `mine` and `plain` have different ones. */
  async function startOn(name: string, seed: number): Promise<void> {
    const home = join(folder, name)
    const own = modelIn(join(home, 'own'), seed)
    const ollama = await startOllama(home)
    for (const [model, file] of Object.entries({
      tiny: `FROM tiny\nPARAMETER seed ${seed}`,
      mine: `FROM ${own}\nPARAMETER num_predict 2`,
    })) {
      await writeFile(join(home, 'Modelfile'), `${file}\n`)
      await ollamaSays(home, ollama.url, 'create', model)
    }
    const llama = llamaServer(home, '--model', own, '--alias', `plain,${name}-too`, '--api-key', 'sesame')
    await llama.start()
    servers[name] = [ollama, llama]
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-servers-'))
    python = llamaCppPython(folder, 'python')
    await Promise.all([startOn('desk', 2), startOn('laptop', 3), python.start()])
    await writeFile(join(folder, 'desk.key'), 'sesame\r\n')
    mesh = await TestMesh.form(['laptop', 'desk'], (name) => ({
      ...modelsEnv(
        ...(servers[name] ?? []).map((server) => server.url),
        ...(name === 'desk' ? [python.url] : []),
      ),
      POPULI_MODELS_SHARE: 'on',
      POPULI_MODELS_ALIASES: 'vectors=mine@desk,tiny@laptop\nboth=python,tiny@laptop',
      POPULI_MODELS_KEY_FILES: `${servers[name]?.[1]?.port}=${join(folder, `${name}.key`)}`,
    }))
    url = await addressOf(laptop())
    const places = { desk: 'loaded', laptop: 'model_server_down' }
    await vi.waitFor(async () => expect(await placesOf(laptop(), 'plain')).toEqual(places), PATIENT)
  })

  afterAll(async () => {
    await Promise.all([
      mesh?.end(),
      python?.end(),
      ...Object.values(servers)
        .flat()
        .map((server) => server.end()),
    ])
    await rm(folder, { recursive: true, force: true })
  })

  it('a server with a key answers if its node has the key, and is reported if not', async () => {
    expect(await answerer(chat(url, 'plain'))).toBe('desk')
    expect(await answerer(chat(url, 'plain@laptop'))).toMatch(/^503 .*asks for an API key/)
    expect(await laptop().cli(['status'])).toContain('laptop.key cannot be read')
    await writeFile(join(folder, 'laptop.key'), 'barley')
    const view = JSON.stringify(await modelsOf(laptop()))
    expect(view).toContain('it refuses the API key in')
    expect(view).not.toMatch(/sesame|barley/)
  })

  it('every name of a model is found', async () => {
    for (const model of ['desk-too', 'library/mine@desk', 'Mine:latest@desk']) {
      expect(await answerer(chat(url, model))).toBe('desk')
      expect(await (await fetch(`${url}/v1/models/${model}`)).json()).toMatchObject({ owned_by: 'desk' })
    }
  })

  it("llama-server's own routes are passed on", async () => {
    const messages = [{ role: 'user', content: 'a' }]
    const bodies = {
      '/tokenize': { content: 'a' },
      '/completion': { prompt: 'a', n_predict: 1 },
      '/chat/completions': { messages, max_tokens: 1 },
      '/v1/messages/count_tokens': { messages },
    }
    for (const [path, body] of Object.entries(bodies))
      expect(await answerer(post(path, { ...body, model: 'plain' })), path).toBe('desk')
    expect(await answerer(post('/infill', { model: 'plain' }))).toMatch(/^501 .*not supported by this model/)
    expect(await (await fetch(`${url}/props?model=plain`)).json()).toHaveProperty('build_info')
  })

  it('of different models with one name and one size only one answers, and equal ones with different digests are no fault', async () => {
    const variants = async () =>
      (await modelsOf(laptop())).warnings.filter((one) => one.includes('another model'))
    await expect
      .poll(variants)
      .toEqual([expect.stringMatching(/^mine is another model on laptop than on desk/)])
    const answers = await Promise.all(Array.from({ length: 5 }, () => answerer(chat(url, 'mine'))))
    expect(new Set(answers)).toEqual(new Set(['desk']))
  })

  it('`ollama stop` unloads a model on both machines, and `ollama run` names a mistyped one', async () => {
    for (const name of ['desk', 'laptop']) expect(await answerer(chat(url, `mine@${name}`))).toBe(name)
    await ollamaSays(folder, url, 'stop', 'mine')
    await expect.poll(() => placesOf(laptop(), 'mine')).toEqual({ desk: 'on_disk', laptop: 'on_disk' })
    await expect(ollamaSays(folder, url, 'run', 'mien', 'hello')).rejects.toThrow('offers the model "mien')
    await expect(ollamaSays(folder, url, 'stop', 'plain@desk')).rejects.toThrow('cannot be stopped on desk')
    await expect(laptop().cli(['explain', 'mien'])).rejects.toThrow('the models are: ')
  })

  it("ollama's Python client uses llama-server and llama-cpp-python, and no tool is dropped silently", async () => {
    const script = `
import ollama
chat = dict(messages=[{"role": "user", "content": "hi"}], options={"num_predict": 3})
print("plain:latest" in [one.model for one in ollama.list().models], ollama.show("plain").capabilities)
print(ollama.chat("plain", **chat).eval_count, [part.done for part in ollama.chat("plain", stream=True, **chat)])
print(ollama.chat("python", **chat).eval_count)
try: ollama.chat("plain@desk", tools=[{"function": {"name": "weather"}}], **chat)
except ollama.ResponseError as refusal: print(refusal.error)
`
    expect((await pythonSays(url, script)).split('\n')).toEqual([
      "True ['completion']",
      '3 [False, False, False, True]',
      '3',
      expect.stringContaining('plain@desk does not support tools'),
    ])
  })

  it('an ollama gets its dialect untranslated, and alone makes the vectors of a name that other servers have too', async () => {
    const request = { model: 'both', prompt: 'a', stream: false, options: { num_predict: 1 } }
    expect(await answerer(post('/api/generate', request))).toBe('desk')
    expect(await answerer(post('/api/generate', { ...request, template: '{{ .Prompt }}' }))).toBe('laptop')
    expect(await answerer(post('/api/embed', { model: 'both', input: 'a' }))).toBe('laptop')
  })

  it('a list of models during a stream of llama_cpp.server does not end the stream', async () => {
    const answer = await chat(python.url, 'python', { stream: true, max_tokens: 1500 })
    const text = answer.text()
    await modelsOf(laptop())
    expect(await text).toContain('"finish_reason": "length"')
  })

  it('an alias does not fall back to the vectors of another model', async () => {
    await laptop().cli(['admin', 'quarantine', 'desk'])
    expect(await answerer(chat(url, 'vectors'))).toBe('laptop')
    const answer = await answerer(post('/v1/embeddings', { model: 'vectors', input: 'a' }))
    expect(answer).toMatch(/^503 .*vectors would not match/)
  })
})
