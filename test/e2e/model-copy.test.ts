/** Copies between the real ollamas of desk and attic. The laptop has none. attic is a worker that shares nothing. */

import { execFileSync, spawnSync } from 'node:child_process'
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  appendFileSync,
  chmodSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { CLI, DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import {
  isInstalled,
  llamaServer,
  modelIn,
  ollamaSays,
  type ServerProcess,
  startOllama,
} from '../../bootstrap/testbeds/models/real-servers.ts'
import { tinyModel } from '../../bootstrap/testbeds/models/tiny-model.ts'
import { KiB, MiB } from '../../src/base/index.ts'
import { accountsCanRun, TestAccount } from './support/accounts.ts'
import { untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { addressOf, modelsEnv } from './support/models.ts'
import { UploadGate } from './support/upload-gate.ts'

/** More than all buffers between the source's disk and the gate. */
const PADDING_BYTES = 64 * MiB
/** These variables would overrule `populi lend`. */
const UNSWITCHED = {
  VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
  VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
}
const CHATML =
  "{% for message in messages %}{{'<|im_start|>' + message['role'] + '\\n' + message['content'] + '<|im_end|>' + '\\n'}}{% endfor %}{% if add_generation_prompt %}{{ '<|im_start|>assistant\\n' }}{% endif %}"

/** With root, the nodes of desk and attic run as another account than their ollamas, as after the usual installation. */
const hasRoot =
  accountsCanRun([process.execPath, CLI, '--version']) &&
  spawnSync('unshare', ['--mount', 'mount', '-t', 'tmpfs', 'tmpfs', tmpdir()]).status === 0

/** A GGUF file with only these texts. */
function gguf(metadata: Readonly<Record<string, string>>, paddingBytes = 0): Buffer {
  const u32 = (value: number): Buffer => Buffer.from(Uint32Array.of(value).buffer)
  const u64 = (value: number): Buffer => Buffer.concat([u32(value), u32(0)])
  const text = (value: string): Buffer => Buffer.concat([u64(value.length), Buffer.from(value)])
  const entries = Object.entries(metadata).map(([key, value]) =>
    Buffer.concat([text(key), u32(8), text(value)]),
  )
  const head = [Buffer.from('GGUF'), u32(3), u64(0), u64(entries.length)]
  return Buffer.concat([...head, ...entries, Buffer.alloc(32), randomBytes(paddingBytes)])
}

const post = async (url: string, body: object, headers = {}): Promise<Record<string, unknown>> =>
  (await (await fetch(url, { method: 'POST', body: JSON.stringify(body), headers })).json()) as never

describe.skipIf(!isInstalled('ollama'))('3 real nodes with 2 real ollamas', () => {
  let folder: string
  let account: TestAccount | undefined
  let desk: DemoNode
  let attic: DemoNode
  let laptop: DemoNode
  let source: ServerProcess
  let target: ServerProcess
  let llama: ServerProcess
  let gate: UploadGate

  const store = (side: 'from' | 'to', ...path: string[]): string =>
    join(folder, side, '.ollama/models', ...path)
  const blobs = (): readonly string[] => readdirSync(store('to', 'blobs'))
  const manifestOf = (side: 'from' | 'to', model: string): string =>
    globSync(store(side, 'manifests/*/library', model, 'latest'))[0] ?? ''
  const layersOf = (side: 'from' | 'to', model: string): readonly string[] =>
    z
      .object({ layers: z.array(z.object({ mediaType: z.string(), digest: z.string() })) })
      .parse(JSON.parse(readFileSync(manifestOf(side, model), 'utf8')))
      .layers.map(({ mediaType, digest }) => `${mediaType.split('.').at(-1)} ${digest}`)
      .sort()
  const fileOf = (name: string, content: Buffer | string): string => {
    writeFileSync(join(folder, name), content)
    return join(folder, name)
  }
  const create = ({ url }: ServerProcess, model: string, modelfile: string): Promise<string> =>
    ollamaSays(folder, url, 'create', model, '-f', fileOf('Modelfile', modelfile))
  /** The last line of the JSON output, or the error. */
  const copy = (node: DemoNode, ...args: string[]): Promise<string> =>
    node.cli(['models', 'copy', ...args, '--json']).then(
      (out) => out.trim().split('\n').at(-1) ?? '',
      () => 'failed',
    )
  const failure = (node: DemoNode, ...args: string[]): Promise<string> =>
    node.cli(['models', 'copy', ...args]).catch(String)
  const answerOf = async ({ url }: ServerProcess): Promise<unknown> =>
    (
      await post(`${url}/api/generate`, {
        model: 'tiny',
        prompt: 'hello',
        stream: false,
        keep_alive: 0,
        options: { temperature: 0 },
      })
    )['response']
  const holding = (): Promise<void> => expect.poll(() => gate.isHolding).toBe(true)

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-model-copy-'))
    chmodSync(folder, 0o755)
    appendFileSync(
      modelIn(join(folder, 'from')),
      Buffer.concat([randomBytes(PADDING_BYTES), Buffer.alloc(MiB)]),
    )
    mkdirSync(store('to'), { recursive: true })
    if (hasRoot) execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=200m', 'tmpfs', store('to')])
    source = await startOllama(join(folder, 'from'))
    target = await startOllama(join(folder, 'to'))
    llama = llamaServer(folder, '--model', modelIn(folder), '--alias', 'plain')
    gate = new UploadGate(target.url)
    await Promise.all([llama.start(), gate.start(), ollamaSays(folder, target.url, 'rm', 'tiny')])
    account = hasRoot ? new TestAccount(folder) : undefined
    const node = (name: string, env: Readonly<Record<string, string>>): DemoNode =>
      new DemoNode(account?.home ?? folder, name, { ...env, ...account?.env }, undefined, account?.prefix)
    laptop = node('laptop', { ...modelsEnv(), POPULI_MODELS_ORIGINS: 'app://notes' })
    desk = node('desk', modelsEnv(source.url, llama.url))
    attic = node('attic', { POPULI_TIMING_PRESET: 'wan', POPULI_MODELS_SERVERS: gate.url, ...UNSWITCHED })
    await formMesh(laptop, [desk], () => undefined)
    await attic.cli(['join', '-', '--node-id', 'attic'], await laptop.cli(['invite', '--role', 'worker']))
    await attic.up()
    await attic.cli(['lend', 'on'])
    await desk.cli(['models', 'share', 'on'])
    await untilConnected([laptop, desk], 3)
  })

  afterEach(async () => {
    gate.release()
    const { models } = (await (await fetch(`${target.url}/api/tags`)).json()) as {
      models: { name: string }[]
    }
    for (const { name } of models) await ollamaSays(folder, target.url, 'rm', name)
  })

  afterAll(async () => {
    await Promise.all([desk, attic, laptop].map((one) => one?.end('SIGKILL')))
    gate?.close()
    await Promise.all([source, target, llama].map((server) => server?.end()))
    account?.remove()
    if (hasRoot) execFileSync('umount', ['--lazy', store('to')])
    await rm(folder, { recursive: true, force: true, maxRetries: 10 })
  })

  it('the source is killed in the middle: two commands share one upload, which continues, and the copy gives the same answer', async () => {
    gate.hold()
    const first = copy(laptop, 'TINY', 'attic')
    await holding()
    const second = laptop.start(['models', 'copy', 'tiny@desk', 'attic', '--json'])
    await once(second.stdout, 'data')
    second.kill('SIGINT')
    await once(second, 'exit')
    await desk.end('SIGKILL')
    gate.release()
    await desk.up()
    const bytes = readFileSync(modelIn(join(folder, 'from'))).length
    expect(JSON.parse(await first)).toMatchObject({ type: 'copied', from: 'desk', bytes, differs: [] })
    expect(gate.uploads).toEqual([{ bytes, isOpen: false }])
    const answer = await answerOf(source)
    expect([answer, await answerOf(target)]).toEqual([expect.stringMatching(/^[a-z]{8}$/), answer])
    expect(await copy(desk, 'tiny', 'attic')).toContain('"isUnchanged":true')
  })

  it('the target reboots in the middle, and its ollama starts after its node', async () => {
    gate.hold()
    const command = desk.start(['models', 'copy', 'tiny', 'attic', '--json'])
    const exited = once(command, 'exit')
    await Promise.all([holding(), once(command.stdout, 'data')])
    await attic.end('SIGKILL')
    gate.release()
    gate.absences = 2
    await attic.up()
    expect([(await exited)[0], gate.absences]).toEqual([0, 0])
    expect(layersOf('to', 'tiny')).toEqual(layersOf('from', 'tiny'))
    await untilConnected([laptop, desk], 3)
  })

  it('the copy survives that the source makes another model of the same weights', async () => {
    gate.hold()
    const copied = copy(desk, 'tiny', 'attic')
    await holding()
    await create(source, 'derived', 'FROM tiny\nSYSTEM new')
    gate.release()
    expect(await copied).toContain('"type":"copied"')
    expect(gate.uploads).toHaveLength(1)
  })

  it.each([
    { on: 'attic', words: ['lend'], says: 'run `populi lend on` on attic' },
    { on: 'desk', words: ['models', 'share'], says: 'desk does not share its models' },
  ])('$words off on $on ends a running copy, and refuses the next one', async ({ on, words, says }) => {
    const node = on === 'desk' ? desk : attic
    gate.hold()
    const running = failure(laptop, 'tiny', 'attic')
    await holding()
    await node.cli([...words, 'off'])
    onTestFinished(async () => void (await node.cli([...words, 'on'])))
    // The target notices the end of the source's connection only when it reads on.
    if (on === 'desk') gate.release()
    expect(await running).toContain(says)
    expect(await running).not.toContain('cannot be reached')
    expect(await failure(laptop, 'tiny@desk', 'attic')).toContain(says)
  })

  it('a model that is deleted during the copy is named, and so is an empty name', async () => {
    const adapter = gguf({ 'general.architecture': 'llama', 'general.type': 'adapter' }, KiB)
    await create(source, 'brief', `FROM tiny\nADAPTER ${fileOf('brief.gguf', adapter)}`)
    gate.hold()
    const running = failure(laptop, 'brief', 'attic')
    await holding()
    await ollamaSays(folder, source.url, 'rm', 'brief')
    gate.release()
    expect(await running).toContain('brief:latest was deleted or changed on desk during the copy')
    // ollama deletes the weights that have arrived only together with a model.
    await copy(desk, 'tiny', 'attic')
    expect(await failure(laptop, '', 'attic')).toContain('a name that `populi models` lists')
  })

  it('Ctrl-C leaves nothing in the store', async () => {
    gate.hold()
    const command = desk.start(['models', 'copy', 'tiny', 'attic'])
    await holding()
    await expect.poll(blobs).toHaveLength(1)
    command.kill('SIGINT')
    await once(command, 'exit')
    gate.release()
    await expect.poll(blobs).toEqual([])
  })

  it('another admin lists a copy and cancels it', async () => {
    gate.hold()
    const running = failure(desk, 'tiny', 'attic')
    await holding()
    expect(await laptop.cli(['models', 'copies'])).toMatch(/tiny:latest +desk +attic +.* of 6\d.* running\n$/)
    await laptop.cli(['models', 'cancel', 'tiny', 'attic'])
    expect(await running).toContain('was cancelled from laptop')
    await expect(laptop.cli(['models', 'cancel', 'tiny', 'attic'])).rejects.toThrow('is not receiving')
    gate.release()
    await expect.poll(blobs).toEqual([])
  })

  it('a client that leaves its pull ends the copy', async () => {
    gate.hold()
    const url = await addressOf(desk)
    const leaving = new AbortController()
    const body = JSON.stringify({ model: 'tiny@attic' })
    await fetch(`${url}/api/pull`, { method: 'POST', body, signal: leaving.signal })
    await holding()
    leaving.abort()
    await expect.poll(() => desk.cli(['audit'])).toMatch(/model proxy.*cancelled/)
    gate.release()
    await expect.poll(blobs).toEqual([])
    expect((await post(`${url}/api/pull`, { model: 'tiny@atic' }))['error']).toContain('attic')
  })

  it('all layers arrive, only missing files are sent, and a different model is replaced only on request', async () => {
    const weights = `FROM ${fileOf('weights.gguf', tinyModel(2))}`
    const adapter = gguf({ 'general.architecture': 'llama', 'general.type': 'adapter' })
    const projector = gguf({ 'general.architecture': 'clip', 'general.type': 'projector' })
    const lines = [
      ...[
        weights,
        `FROM ${fileOf('projector.gguf', projector)}`,
        `ADAPTER ${fileOf('adapter.gguf', adapter)}`,
      ],
      ...[
        'TEMPLATE "<{{ .Prompt }}>"',
        'SYSTEM """a "größer"\nFROM b"""',
        'MESSAGE user hi',
        'MESSAGE assistant ho',
      ],
      ...['PARAMETER stop a', 'PARAMETER stop b', 'PARAMETER top_p 0.91', 'LICENSE one', 'LICENSE two'],
      ...['RENDERER qwen3-coder', 'PARSER qwen3-coder'],
    ]
    await create(source, 'full', lines.join('\n'))
    await create(target, 'full', `${weights}\nSYSTEM mine`)
    const before = layersOf('to', 'full')
    expect(await failure(laptop, 'full', 'attic')).toMatch(
      /different model named full:latest .*system prompt.*\n.*--replace/,
    )
    expect(layersOf('to', 'full')).toEqual(before)
    const bytes = adapter.length + projector.length
    expect(JSON.parse(await copy(laptop, 'full', 'attic', '--replace'))).toMatchObject({ bytes, differs: [] })
    expect(layersOf('to', 'full')).toEqual(layersOf('from', 'full'))
    expect(layersOf('to', 'full')).toHaveLength(9)
    expect((await post(`${target.url}/api/show`, { model: 'full' }))['modelfile']).toContain(
      'PARSER qwen3-coder',
    )
  })

  it('a model without a template does not get the one that ollama derives from its weights', async () => {
    await create(
      source,
      'bare',
      `FROM ${fileOf('bare.gguf', gguf({ 'general.architecture': 'llama', 'tokenizer.chat_template': CHATML }))}`,
    )
    const manifest = JSON.parse(readFileSync(manifestOf('from', 'bare'), 'utf8'))
    expect(manifest.layers).toHaveLength(3)
    writeFileSync(
      manifestOf('from', 'bare'),
      JSON.stringify({ ...manifest, layers: manifest.layers.slice(0, 1) }),
    )
    expect(await copy(desk, 'bare', 'attic')).toContain('"differs":[]')
    const shown = await post(`${target.url}/api/show`, { model: 'bare' })
    expect([shown['template'], shown['parameters']]).toEqual(['{{ .Prompt }}', undefined])
  })

  it.each(['me/a:b', 'hf.co/Org/C-GGUF:Q4_K_M'])('the name %s is kept', async (model) => {
    await create(source, model, `FROM ${fileOf('named.gguf', tinyModel(6))}`)
    expect(JSON.parse(await copy(desk, model.toLowerCase(), 'attic'))).toMatchObject({ model, differs: [] })
    expect(await ollamaSays(folder, target.url, 'list')).toContain(model)
  })

  it('a damaged file is named, and no model is made of it', async () => {
    await create(source, 'rotten', `FROM ${fileOf('rotten.gguf', tinyModel(3))}`)
    const path = store(
      'from',
      'blobs',
      layersOf('from', 'rotten')[0]?.replace('model sha256:', 'sha256-') ?? '',
    )
    writeFileSync(path, tinyModel(4))
    expect(await failure(desk, 'rotten', 'attic')).toContain(
      `${path} of rotten:latest on desk does not match its checksum`,
    )
    expect(blobs()).toEqual([])
  })

  it('`ollama pull MODEL@NODE` copies for a local program, not for a web page, and an unknown model gives the usual error', async () => {
    const url = await addressOf(laptop)
    expect(await post(`${url}/api/pull`, { model: 'tiny@attic', stream: false })).toEqual({
      status: 'success',
    })
    await ollamaSays(folder, target.url, 'rm', 'tiny')
    await ollamaSays(folder, url, 'pull', 'tiny@attic')
    expect(layersOf('to', 'tiny')).toEqual(layersOf('from', 'tiny'))
    for (const model of ['tyop', 'tyop@attic'])
      await expect(ollamaSays(folder, url, 'run', model)).rejects.toThrow('offers the model "tyop"')
    const ofPage = await post(`${url}/api/pull`, { model: 'tiny@attic' }, { origin: 'app://notes' })
    expect(ofPage['code']).toBe('models.pull_forbidden')
  })

  it('a file of llama-server, and a target without ollama, get a `populi cp` that works', async () => {
    expect(await failure(laptop, 'plain', 'attic')).toContain(`\`populi cp desk:${modelIn(folder)} attic:\``)
    const [, from = ''] =
      /`populi cp (\S+) laptop:tiny.gguf`/.exec(await failure(laptop, 'tiny', 'laptop')) ?? []
    const to = join(laptop.dataDir, '..', 'tiny.gguf')
    await laptop.cli(['cp', from, to])
    expect(readFileSync(to).equals(readFileSync(modelIn(join(folder, 'from'))))).toBe(true)
  })

  it.skipIf(!hasRoot)(
    'a full disk leaves nothing behind, whether the node can see it coming or not',
    async () => {
      const projector = gguf({ 'general.architecture': 'clip', 'general.type': 'projector' }, 200 * KiB)
      await create(
        source,
        'seeing',
        `FROM ${fileOf('eyes.gguf', tinyModel(5))}\nFROM ${fileOf('large.gguf', projector)}`,
      )
      // The weights fit, and the projector does not.
      execFileSync('mount', ['-o', `remount,size=${tinyModel().length + 100 * KiB}`, store('to')])
      gate.uploads = []
      expect(await failure(desk, 'seeing', 'attic')).toMatch(/needs \d+ kB on attic, but .* can take only/)
      expect(gate.uploads).toEqual([])
      chmodSync(join(folder, 'to'), 0o700)
      expect(await failure(desk, 'seeing', 'attic')).toContain("the disk of ollama's store has filled up")
      expect([gate.uploads.length, blobs()]).toEqual([2, []])
      execFileSync('mount', ['-o', 'remount,size=200m', store('to')])
    },
  )

  it.skipIf(!hasRoot)('a closed store names the folder, and the command that opens it', async () => {
    for (const path of ['from', 'from/.ollama']) chmodSync(join(folder, path), 0o700)
    const said = await failure(laptop, 'tiny', 'attic')
    expect(said).toContain(
      `populi on desk runs as ${account?.name}, who may not enter ${join(folder, 'from')} `,
    )
    expect(blobs()).toEqual([])
    if (spawnSync('setfacl', ['--version']).status !== 0) return
    execFileSync('sh', ['-c', /`(sudo .*)`/.exec(said)?.[1]?.replaceAll('sudo ', '') ?? 'false'])
    expect(await copy(laptop, 'tiny', 'attic')).toContain('"type":"copied"')
  })
})

describe.skipIf(!isInstalled('ollama-new'))('2 real nodes with ollama 0.24 and 0.40', () => {
  type Side = 'old' | 'new'
  let folder: string
  let mesh: TestMesh
  let servers: Record<Side, ServerProcess>
  const digestOf = (bytes: Buffer): string => `sha256:${hash('sha256', bytes)}`
  const upload = async (side: Side, body: Buffer): Promise<string> => {
    await fetch(`${servers[side].url}/api/blobs/${digestOf(body)}`, {
      method: 'POST',
      body: new Uint8Array(body),
    })
    return digestOf(body)
  }
  const create = async (side: Side, model: string, fields: object): Promise<void> =>
    expect(await post(`${servers[side].url}/api/create`, { model, stream: false, ...fields })).toEqual({
      status: 'success',
    })
  const atSource = (model: string, to: Side): string => `${model}@${to === 'old' ? 'new' : 'old'}`
  const copy = (model: string, to: Side): Promise<string> =>
    mesh.get('old').cli(['models', 'copy', atSource(model, to), to, '--json'])
  const refusal = (model: string, to: Side): Promise<string> =>
    mesh
      .get('old')
      .cli(['models', 'copy', atSource(model, to), to])
      .catch(String)
  const modelfileOf = async (side: Side, model: string): Promise<string[]> =>
    (await ollamaSays(folder, servers[side].url, 'show', '--modelfile', model))
      .replace(/\/.*\/blobs/g, '')
      .split('\n')
      .sort()

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-ollamas-'))
    servers = {
      old: await startOllama(join(folder, 'old')),
      new: await startOllama(join(folder, 'new'), 'ollama-new'),
    }
    mesh = await TestMesh.form(['old', 'new'], (name) => ({
      ...modelsEnv(servers[name as Side].url),
      POPULI_MODELS_SHARE: 'on',
    }))
  })

  afterAll(async () => {
    await Promise.all([mesh, ...Object.values(servers)].map((one) => one.end()))
    await rm(folder, { recursive: true, force: true })
  })

  describe.each([
    ['old', 'new'],
    ['new', 'old'],
  ] as const)('from %s to %s', (from, to) => {
    it('a created model arrives with all its parts', async () => {
      const model = `me/${from}:v1`
      const projector = gguf({ 'general.architecture': 'clip', 'general.type': 'projector' }, KiB)
      await create(from, model, {
        files: {
          'a.gguf': await upload(from, tinyModel(from === 'old' ? 7 : 8)),
          'b.gguf': await upload(from, projector),
        },
        template: '<{{ .Prompt }}>',
        system: 'Be brief.',
        license: ['one', 'two'],
        parameters: { stop: ['a', 'b'], top_p: 0.91 },
        messages: [{ role: 'user', content: 'hi' }],
      })
      expect(await copy(model, to)).toContain('"isUnchanged":false,"differs":[]')
      expect(await modelfileOf(to, model)).toEqual(await modelfileOf(from, model))
      expect(await copy(model, to)).toContain('"isUnchanged":true')
    })

    it('a template in the weights, which only 0.40 uses, does not make the copy a different model', async () => {
      const weights = gguf({ 'general.architecture': 'llama', 'tokenizer.chat_template': '{{ messages }}' })
      await create(from, from, { files: { 'a.gguf': await upload(from, weights) } })
      expect(await copy(from, to)).toContain(to === 'old' ? '"differs":["template"]' : '"type":"copied"')
      expect(await copy(from, to)).toContain('"isUnchanged":true')
    })
  })

  it('a manifest list that 0.40 has pulled arrives, and 0.24 runs it', async () => {
    const blobs = new Map<string, Buffer>()
    const add = (mediaType: string, content: object) => {
      const bytes = Buffer.isBuffer(content)
        ? content
        : Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, ...content }))
      blobs.set(digestOf(bytes), bytes)
      return { mediaType, digest: digestOf(bytes), size: bytes.length }
    }
    const child = add('application/vnd.docker.distribution.manifest.v2+json', {
      config: add('application/vnd.docker.container.image.v1+json', { model_format: 'gguf' }),
      layers: [add('application/vnd.ollama.image.model', tinyModel(9))],
    })
    const list = add('application/vnd.ollama.manifest.list.v2+json', {
      manifests: [
        { ...child, digest: digestOf(Buffer.alloc(1)), runner: 'mlx', format: 'safetensors' },
        { ...child, runner: 'llamacpp', format: 'gguf' },
      ],
    })
    const registry = createServer(({ url = '', headers }, response) => {
      const bytes = blobs.get(/sha256:\w+/.exec(url)?.[0] ?? list.digest)
      response
        .writeHead(bytes ? 200 : 404, {
          'content-length': bytes?.length ?? 0,
          location: `http://${headers.host}${url}`,
        })
        .end(bytes)
    }).listen(0, '127.0.0.1')
    onTestFinished(() => void registry.close())
    await once(registry, 'listening')
    const model = `127.0.0.1:${(registry.address() as AddressInfo).port}/me/pulled:v1`
    await ollamaSays(folder, servers.new.url, 'pull', '--insecure', `http://${model}`)
    expect(await copy(model, 'old')).toContain('"isUnchanged":false,"differs":[]')
    const asked = { model, prompt: 'a', stream: false, options: { num_predict: 4, num_thread: 1 } }
    expect((await post(`${servers.old.url}/api/generate`, asked))['response']).toMatch(/^[a-z]{4}$/)
  })

  it('a model that the other version cannot take is refused with the cause', async () => {
    const adapter = await upload('old', gguf({ 'general.architecture': 'llama', 'general.type': 'adapter' }))
    await create('old', 'tuned', { from: 'tiny', adapters: { 'a.gguf': adapter } })
    expect(await refusal('tuned', 'new')).toMatch(/0.40.4\) cannot take tuned.*adapters/)
    await create('new', 'recent', { from: 'tiny', requires: '0.35.0' })
    expect(await refusal('recent', 'old')).toContain('needs ollama 0.35.0 or newer')
  })
})
