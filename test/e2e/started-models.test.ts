/**
 * Servers of `[models.start]` on desk, with helpers on attic. Each machine has a network and a fake GPU of its own. The real
 * llama.cpp runs after `bootstrap/testbeds/models/install-real.sh`, and a program that plays it otherwise.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parse, stringify } from 'smol-toml'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { canSplit, rpcServerCommand, splitServerCommand } from '../../bootstrap/testbeds/models/split.ts'
import { compiler } from '../gpu/fake-nvml/fake-driver.ts'
import { processesOf, untilTerminated } from './support/conditions.ts'
import { canMakeMachines, Machines } from './support/machines.ts'
import { ModelGpu } from './support/model-gpu.ts'
import { modelsEnv, placesOf } from './support/models.ts'

const PLAYED = [process.execPath, fileURLToPath(new URL('support/played-rpc.ts', import.meta.url))]
const played = [...PLAYED, 'server', '$PORT']
const helper = canSplit ? rpcServerCommand('$PORT') : [...PLAYED, 'helper', '$PORT']
const split = canSplit ? splitServerCommand('$PORT', '$RPC') : [...played, '$RPC']
const START = {
  whole: { command: canSplit ? splitServerCommand('$PORT') : played },
  split: { command: split, helpers: { command: helper, min_vram: '20GiB' } },
  open: { command: split, helpers: { command: [...helper, '--host', '0.0.0.0'] } },
  huge: { command: split, helpers: { command: helper, min_vram: '80GiB' } },
  mistyped: { command: split, helpers: { command: ['rpc-sevrer', '$PORT'] } },
  foreign: { command: split, helpers: { command: [...PLAYED, 'stranger', '$PORT'] } },
  first: { command: played, gpus: 0, memory: '60MiB' },
  second: { command: played, gpus: 0, memory: '60MiB' },
  small: { command: played, gpus: 0, memory: '30MiB' },
  fileless: { command: ['llama-server', '-m', '~/tyop.gguf', '--port', '$PORT'], gpus: 0 },
  fetched: { command: played, gpus: 0, fetch: ['attic:models/a.gguf', 'attic:~/models/folder/'] },
  missing: { command: played, gpus: 0, fetch: 'attic:models/b.gguf' },
}

const hasMachines = canMakeMachines()
if (!hasMachines) process.stderr.write('the tests of split models are skipped: only root can make networks\n')

describe.skipIf(!hasMachines || compiler === undefined)(
  `2 real nodes with ${canSplit ? 'the real' : 'a played'} llama.cpp`,
  () => {
    let folder: string
    let machines: Machines
    let desk: DemoNode
    let attic: DemoNode
    const gpus: Record<string, ModelGpu> = {}
    const homeOf = (name: string) => join(folder, `home-${name}`)

    async function makeNode(name: string, env: Readonly<Record<string, string>>): Promise<DemoNode> {
      await mkdir(homeOf(name))
      gpus[name] = new ModelGpu(homeOf(name), [])
      const host = machines.addressOf(name)
      const own = {
        ...modelsEnv(),
        ...gpus[name].env,
        HOME: homeOf(name),
        POPULI_PEER_HOST: host,
        POPULI_FACADE_HOST: host,
        POPULI_FACADE_LEGACY: 'false',
        POPULI_MODELS_LISTEN: '9849',
        POPULI_MODELS_WAIT_MS: '240000',
        POPULI_LEASE_TTL_MS: '600000',
      }
      return new DemoNode(folder, name, { ...own, ...env }, { peer: 9846, facade: 9847 }, machines.on(name))
    }

    const on = (name: string, ...argv: readonly string[]): [string, string[]] => {
      const [program = '', ...args] = [...machines.on(name), ...argv]
      return [program, args]
    }

    function ask(model: string, { from = 'desk', tokens = 24 } = {}) {
      const messages = [{ role: 'user', content: 'Tell me about the moon.' }]
      const body = { model, messages, max_tokens: tokens, temperature: 0, ignore_eos: true, stream: true }
      const url = 'http://127.0.0.1:9849/v1/chat/completions'
      const curl = spawn(...on(from, 'curl', '--silent', '--no-buffer', url, '--data', JSON.stringify(body)))
      let raw = ''
      const begun = new Promise<void>((resolve) =>
        curl.stdout.on('data', (chunk) => {
          raw += chunk
          if (raw.includes('"content"')) resolve()
        }),
      )
      return { begun, leave: () => curl.kill(), all: once(curl, 'close').then(() => raw) }
    }
    const endless = (model: string, from = 'desk') => ask(model, { from, tokens: 1_000_000 })
    async function textOf(model: string): Promise<string> {
      const raw = await ask(model).all
      expect(raw).toMatch(/data: \[DONE\]\n\n$/)
      return [...raw.matchAll(/"content":("(?:[^"\\]|\\.)*")/g)]
        .map(([, part]) => JSON.parse(part ?? ''))
        .join('')
    }

    const tasksNamed = async (name: string) =>
      (await controlClient(desk.dataDir).tasks()).filter((task) => task.name === name)
    const running = async (name: string) =>
      (await tasksNamed(name)).filter(({ state }) => state === 'running')
    async function gpuOf(node: DemoNode) {
      const gpu = (await controlClient(node.dataDir).gpus()).find(({ nodeId }) => nodeId === node.name)
        ?.gpus[0]
      return gpu?.reason ?? gpu?.state
    }
    const expectGpu = (node: DemoNode, state: string) => expect.poll(() => gpuOf(node)).toBe(state)
    const stateOf = async (model: string) => (await placesOf(desk, model))['desk']

    async function configure(start: object): Promise<void> {
      const path = join(desk.dataDir, 'populi.toml')
      const before = parse(await readFile(path, 'utf8').catch(() => ''))
      await writeFile(path, stringify({ ...before, models: { start } }))
      await desk.cli(['models', 'on'])
    }

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'populi-started-'))
      machines = new Machines(['switch', 'desk', 'attic'])
      desk = await makeNode('desk', { POPULI_MODELS_SHARE: 'on', POPULI_MODELS_MEMORY: '100MiB' })
      // These variables would overrule `populi lend`.
      attic = await makeNode('attic', {
        VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
        VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
      })
      await formMesh(desk, [attic], () => undefined, AbortSignal.timeout(240_000))
      await attic.cli(['lend', 'on'])
      await configure(START)
    })

    afterAll(async () => {
      await Promise.all([desk, attic].map((node) => node.end('SIGKILL')))
      machines.remove()
      await rm(folder, { recursive: true, force: true, maxRetries: 10 })
    })

    it('a server that can get no helper says what each machine lacks', async () => {
      expect(await ask('split').all).toContain('attic needs `populi models share on`')
      expect(await desk.cli(['models', 'split'])).toMatch(/the last start has failed: .*attic needs/)
      await attic.cli(['models', 'share', 'on'])
      await expect.poll(() => ask('huge').all).not.toContain('share on')
      expect(await ask('huge').all).toMatch(/too few can help \(.*80 GiB/)
      expect(await ask('mistyped').all).toMatch(
        /its helper on attic has ended \(.*rpc-sevrer.*`populi logs \d+` on desk/,
      )
      expect(await tasksNamed('model mistyped')).toEqual([])
    })

    it('P7: a machine that shares its models and does not lend itself runs no helper', async () => {
      await attic.cli(['lend', 'off'])
      await expect.poll(() => ask('mistyped').all).toContain('attic must lend itself')
      const before = await tasksNamed('helper split')
      expect(await ask('split').all).toContain('attic must lend itself')
      expect(await tasksNamed('helper split')).toEqual(before)
      await attic.cli(['lend', 'on'])
      await expect.poll(() => ask('mistyped').all).toContain('rpc-sevrer')
    })

    it('a helper that listens beyond loopback is stopped', async () => {
      expect(await ask('open').all).toContain('models.helper_exposed')
      await expectGpu(attic, 'free')
    })

    it('a server that goes on without its helper is stopped', async () => {
      expect(await ask('foreign').all).toContain('does not use its helper on attic')
      for (const node of [desk, attic]) await expectGpu(node, 'free')
    })

    it('a split model writes the same text as a whole one, and its ports are closed to the network', async () => {
      const whole = await textOf('whole')
      expect(whole.length).toBeGreaterThan(48)
      expect(await textOf('split')).toBe(whole)
      if (canSplit) {
        process.stderr.write(`both wrote: ${whole}\n`)
        expect(await ask('split', { tokens: 1 }).all).toContain('"model":"split"')
      }
      for (const node of [desk, attic]) await expectGpu(node, 'gpu_serving')
      const [[ofHelper], [ofServer]] = [await running('helper split'), await running('model split')]
      const helperPort = ofHelper?.argv.at(-1)
      const forwardPort = /127\.0\.0\.1:(\d+)/.exec(ofServer?.argv.join(' ') ?? '')?.[1]
      const connects = (from: string, host: string, port?: string) =>
        spawnSync(...on(from, 'bash', '-c', `: </dev/tcp/${host}/${port}`)).status === 0
      expect(connects('switch', machines.addressOf('attic'), '9846')).toBe(true)
      expect(connects('switch', machines.addressOf('attic'), helperPort)).toBe(false)
      expect(connects('switch', machines.addressOf('desk'), forwardPort)).toBe(false)
      expect([
        connects('attic', '127.0.0.1', helperPort),
        connects('desk', '127.0.0.1', forwardPort),
      ]).toEqual([true, true])
    })

    it("a task gets the helper's GPU after the open answer, and the next request waits for its end", async () => {
      const open = endless('split')
      await open.begun
      const id = (await attic.cli(['submit', '--on', 'attic', '--gpus', '1', '--', 'sleep', '600'])).trim()
      await expect.poll(() => stateOf('split')).toBe('stopping')
      const next = textOf('split')
      expect(await running('helper split')).toHaveLength(1)
      open.leave()
      expect(await open.all).not.toContain('error')
      await expectGpu(attic, 'gpu_leased')
      await expectGpu(desk, 'free')
      await attic.cli(['cancel', id])
      expect(await next).not.toBe('')
    })

    it('an answer goes on when its table is renamed, and its server stops afterwards', async () => {
      const open = endless('small')
      await open.begun
      const { small: renamed, ...others } = START
      await configure({ ...others, renamed })
      await textOf('renamed')
      expect(await running('model small')).toHaveLength(1)
      open.leave()
      expect(await open.all).not.toContain('error')
      await expect.poll(() => running('model small')).toEqual([])
      await configure(START)
    })

    it('a drain and changed settings let the open answer end, and the server stops before its helper', async () => {
      const changes = [
        () => configure({ ...START, split: { ...START.split, min_vram: '1GiB' } }),
        () => desk.cli(['drain', 'attic']),
      ]
      for (const change of changes) {
        const open = endless('split')
        await open.begun
        const [server] = await running('model split')
        await change()
        await expect.poll(() => stateOf('split')).toBe('stopping')
        open.leave()
        expect(await open.all).not.toContain('error')
        await expectGpu(attic, 'free')
        const ended = (await tasksNamed('model split')).find(({ taskId }) => taskId === server?.taskId)
        expect(ended).toMatchObject({ exitCode: 0 })
      }
      await desk.cli(['admin', 'maintenance', 'attic', '--off'])
    })

    it("P5: a quarantine of the helper's machine ends the helper, and it gets no new one", async () => {
      await textOf('split')
      const [ofHelper = expect.fail()] = await running('helper split')
      await desk.cli(['admin', 'quarantine', 'attic'])
      await expectGpu(desk, 'free')
      await untilTerminated(ofHelper.taskId)
      const before = (await tasksNamed('helper split')).map(({ taskId }) => taskId)
      const next = ask('split')
      await expect.poll(() => desk.cli(['models', 'split'])).toMatch(/attic.*quarantine/)
      expect((await tasksNamed('helper split')).map(({ taskId }) => taskId)).toEqual(before)
      next.leave()
      await desk.cli(['admin', 'quarantine', 'attic', '--off'])
    })

    it('a cut link ends the answers on both machines with an error, and frees both GPUs', async () => {
      const link = (state: string) => execFileSync(...on('switch', 'ip', 'link', 'set', 'to2', state))
      const here = endless('split')
      await here.begun
      const [ofHelper] = await running('helper split')
      link('down')
      expect(await here.all).toContain('its helper on attic is out of reach')
      for (const node of [desk, attic]) await expectGpu(node, 'free')
      expect(await processesOf(ofHelper?.taskId ?? '')).toEqual([])
      link('up')
      expect(await textOf('split')).not.toBe('')
    })

    it('a frozen helper ends the answer with an error, and frees both GPUs', async () => {
      await textOf('split')
      const [ofHelper = expect.fail()] = await running('helper split')
      for (const pid of await processesOf(ofHelper.taskId)) process.kill(pid, 'SIGSTOP')
      expect(await ask('split').all).toContain('its helper on attic has hung')
      for (const node of [desk, attic]) await expectGpu(node, 'free')
    })

    it('`ollama ps` gets the size of the weights that the command names', async () => {
      await writeFile(join(homeOf('desk'), 'sized.gguf'), Buffer.alloc(4321))
      await configure({ ...START, sized: { command: ['sh', '-c', 'exec "$@"', '~/sized.gguf', ...played] } })
      await textOf('sized')
      expect(String(execFileSync(...on('desk', 'curl', '--silent', '127.0.0.1:9849/api/ps')))).toContain(
        '"size":4321,',
      )
      await configure(START)
    })

    it("the owner's game on the helper's GPU stops the whole server", async () => {
      const { attic: gpu = expect.fail() } = gpus
      await textOf('split')
      gpu.isPlayedOn = true
      gpu.follow()
      await expectGpu(desk, 'free')
      await expectGpu(attic, 'gpu_foreign_use')
      gpu.isPlayedOn = false
      gpu.follow()
    })

    it('servers without a GPU replace each other when they do not fit together, and no answer is cut off', async () => {
      for (const model of ['first', 'small']) await textOf(model)
      const open = endless('first')
      await open.begun
      const waiting = textOf('second')
      await expect.poll(() => stateOf('first')).toBe('stopping')
      expect(await desk.cli(['models', 'second'])).toContain(
        'waiting for the memory of first, which is answering',
      )
      const behind = textOf('first')
      expect(await tasksNamed('model second')).toEqual([])
      open.leave()
      expect(await open.all).not.toContain('error')
      await Promise.all([waiting, behind])
      const starts = [...(await tasksNamed('model first')), ...(await tasksNamed('model second'))].sort(
        (one, other) => one.createdUnixMs - other.createdUnixMs,
      )
      expect(starts.map(({ name }) => name)).toEqual(['model first', 'model second', 'model first'])
      for (const at of [0, 1])
        expect(starts[at]?.endedUnixMs).toBeLessThanOrEqual(starts[at + 1]?.createdUnixMs ?? 0)
      expect(await ask('fileless').all).toContain(`${join(homeOf('desk'), 'tyop.gguf')} does not exist`)
      expect(await stateOf('small')).toBe('loaded')
    })

    it('`last` is no model server, and `populi tasks` lists stopped ones only in a search', async () => {
      const typed = (await desk.cli(['submit', '--on', 'desk', '--', 'true'])).trim()
      await textOf('second')
      expect(JSON.parse(await desk.cli(['task', 'last', '--json']))).toMatchObject({ taskId: typed })
      const listed = await desk.cli(['tasks'])
      expect(listed).toContain('model second')
      expect(listed).not.toContain('model first')
      expect(await desk.cli(['tasks', 'model'])).toContain('model first')
      expect(await desk.cli(['explain', 'model first'])).toContain(
        'the next request for first starts it again',
      )
    })

    it('files of another machine are fetched once, and a missing one is named', async () => {
      const [there, here] = [join(homeOf('attic'), 'models'), join(homeOf('desk'), 'models')]
      await mkdir(join(there, 'folder'), { recursive: true })
      for (const name of ['a.gguf', 'folder/config.json']) await writeFile(join(there, name), name)
      await textOf('fetched')
      await textOf('small')
      await rm(there, { recursive: true })
      await textOf('fetched')
      expect(await tasksNamed('model fetched')).toHaveLength(2)
      expect(await ask('missing').all).toMatch(/attic:models\/b.gguf was not fetched: .*b\.gguf/)
      expect((await readdir(here, { recursive: true })).sort()).toEqual([
        'a.gguf',
        'folder',
        'folder/config.json',
      ])
      expect(await readFile(join(here, 'a.gguf'), 'utf8')).toBe('a.gguf')
    })

    it('a machine with a guest runs no helper', async () => {
      const { invite } = JSON.parse(await desk.cli(['invite', '--role', 'submitter', '--json']))
      await new DemoNode(folder, 'friend', {}, undefined, machines.on('switch')).cli(
        ['join', '-', '--node-id', 'friend'],
        invite,
      )
      await expect.poll(() => ask('split').all).toContain('`populi guests trust friend` on attic')
      await attic.cli(['guests', 'trust', 'friend'])
    })

    it("when the server's machine is killed, the client on the other one gets an error and the helper ends", async () => {
      const open = endless('split', 'attic')
      await open.begun
      const tasks = [...(await running('helper split')), ...(await running('model split'))]
      await desk.end('SIGKILL')
      expect(await open.all).toContain('desk was lost')
      await expectGpu(attic, 'free')
      expect(tasks).toHaveLength(2)
      for (const { taskId } of tasks) await untilTerminated(taskId)
    })
  },
)
