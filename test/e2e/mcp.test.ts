import { execSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { CLI, type DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { LIMITS, taskId } from '../../src/base/index.ts'
import { type Agent, type Answer, BareAgent, hasPython, PythonAgent } from '../features/mcp/clients.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { NIGHTLY } from '../nightly.ts'
import { processesOf } from './support/conditions.ts'
import { residentMiB, TestMesh } from './support/mesh.ts'

if (!hasPython)
  process.stderr.write(
    'the tests with the Python client of MCP are skipped: run bootstrap/python/install.sh\n',
  )

let mesh: TestMesh
let desk: DemoNode
let project: string
const agents: Agent[] = []

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true })
  writeFileSync(join(project, path), text)
}

function python(args: readonly string[], mode?: 'legacy'): Agent {
  const agent = new PythonAgent(project, ['--data-dir', desk.dataDir, ...args], mode)
  agents.push(agent)
  return agent
}

async function bare(args: readonly string[] = [], ofMesh = ['--data-dir', desk.dataDir]): Promise<BareAgent> {
  const agent = await BareAgent.of(
    spawn(process.execPath, [CLI, 'mcp', ...ofMesh, ...args], { cwd: project }),
  )
  agents.push(agent)
  return agent
}

const taskNamed = async (name: string) =>
  (await controlClient(desk.dataDir).tasks()).find((one) => one.name === name)

async function toolsOf(agent: Agent): Promise<Record<string, boolean>> {
  const tool = z.object({ name: z.string(), annotations: z.object({ readOnlyHint: z.boolean() }) })
  const { tools } = z.object({ tools: z.array(tool) }).parse(await agent.ask(null))
  return Object.fromEntries(tools.map(({ name, annotations }) => [name, annotations.readOnlyHint]))
}

const READING = { machines: true, tasks: true, task: true, output: true, wait: true }

let driverFolder: string

beforeAll(async () => {
  driverFolder = mkdtempSync(join(tmpdir(), 'populi-nvml-'))
  const fake = compiler && FakeDriver.buildIn(driverFolder)
  const gpus = fake ? { POPULI_NVML_LIBRARY: fake.library, FAKE_NVML_SCENARIO: fake.scenario } : {}
  mesh = await TestMesh.form(['desk', 'attic'], (name) => (name === 'attic' ? gpus : {}))
  desk = mesh.get('desk')
  project = join(mesh.folder, 'project')
  write('in.txt', 'hello')
  write('../outside/key', 'private')
})

afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.end()))
  await mesh?.end()
  rmSync(driverFolder, { recursive: true, force: true })
})

describe.runIf(hasPython)('2 real nodes and the official client', () => {
  let agent: Agent
  beforeAll(() => {
    agent = python([])
  })

  it('lists the tools and the machines', async () => {
    const changing = { run: false, submit: false, cancel: false, files: false }
    expect(await toolsOf(agent)).toStrictEqual({ ...READING, ...changing })
    expect((await agent.call('machines'))['machines']).toContainEqual(
      expect.objectContaining({ machine: 'attic', status: 'alive', takesTasks: true }),
    )
  })

  it('submits a task with files, gets its results, and is named in the audit log', async () => {
    const command = 'tr a-z A-Z < in.txt > out.txt'
    const { task } = await agent.call('submit', { command, files: true, on: 'attic' })
    await expect
      .poll(() => agent.call('wait', { task }))
      .toMatchObject({
        state: 'completed',
        name: 'tr',
        machine: 'attic',
        files: expect.stringContaining('out.txt'),
      })
    expect(readFileSync(join(project, 'out.txt'), 'utf8')).toBe('HELLO')
    expect(await desk.cli(['audit'])).toMatch(new RegExp(`agent Test-Agent +task.submit +done +${task}`))
  })

  it('reads output in pages that end between characters', async () => {
    const text = `x${'😀é€'.repeat(6000)}`
    write('long.txt', text)
    const { task, output: end } = await agent.finish({ command: 'cat long.txt', files: true })
    expect(text.endsWith(end?.text ?? 'none')).toBe(true)
    const pages: NonNullable<Answer['output']>[] = []
    while (pages.at(-1)?.more !== false) {
      const { output } = await agent.call('output', { task, from: pages.at(-1)?.next })
      pages.push(output ?? expect.unreachable())
    }
    expect(pages.map((page) => page.text).join('')).toBe(text)
    expect(pages).toHaveLength(4)
  })

  it('gets binary output as short text, and a failure as a result', async () => {
    const command = "printf 'a\\377'; head -c 9000 /dev/zero; printf b; exit 3"
    expect(await agent.finish({ command })).toMatchObject({
      exitCode: 3,
      hint: expect.stringContaining('without the files'),
      output: { text: 'a\ufffdb', binary: true, next: 9003 },
    })
  })

  it('gets no secret, neither by an argument nor by the project file', async () => {
    await desk.cli(['secret', 'set', 'STORED'], 'in the store')
    write('net/.env', 'IN_FILE=in the file')
    write('net/populi.project.toml', 'secret = ["STORED"]\nenv-file = ".env"\nenv = { STEPS = "5" }')
    expect(await agent.refusal('run', { command: 'env', env: ['TOKEN'] })).toContain('an agent may not')
    expect(await agent.refusal('run', { command: 'env', secret: ['STORED'] })).toContain('invalid argument')
    const command = 'echo "$STORED,$IN_FILE,$STEPS"; ls -A'
    expect(await agent.finish({ command, folder: 'net', with: ['.env', '.e*'] })).toMatchObject({
      output: { text: ',,5\npopuli.project.toml\n' },
      notes: expect.arrayContaining([expect.stringContaining('runs without STORED')]),
    })
  })

  it('Y15: gets no env file through a link', async () => {
    write('linked/conf/prod.env', 'KEY=hunter2')
    write('linked/conf/open', 'KEY=public\n')
    write('linked/.gitignore', 'conf')
    write('linked/populi.project.toml', 'env-file = ".env"')
    symlinkSync('conf/prod.env', join(project, 'linked/.env'))
    symlinkSync('../linked/conf', join(project, 'linked/other'))

    for (const named of [
      ['conf'],
      ['other'],
      ['conf/open', './conf//prod.env', 'other/prod.env', 'c*/prod.env'],
    ]) {
      const { output } = await agent.finish({ command: 'grep -Rh KEY .', folder: 'linked', with: named })
      expect(output?.text).not.toContain('hunter2')
      if (named[0] !== 'other') expect(output?.text).toContain('public')
    }
  })

  it('Y17, Y18: each answer says how to go on, with tools and not with flags', async () => {
    const answer = async (command: string) =>
      JSON.stringify(await agent.finish({ command, folder: 'habits' }))
    write('habits/.gitignore', 'data')
    write('habits/data/set', '')

    expect(await answer('sleep 600 > /dev/null 2>&1 & sleep 1')).toContain('give it to `submit`')
    expect(await answer('source .venv/bin/activate; true')).toContain('write `.` for `source`')
    expect(await answer('pytest-of-the-laptop')).toMatch(/uv run PROGRAM.*`with: data` uploads it/)
    expect(await answer('cd /laptop/path && ls')).toContain('relative paths')
    const [, find = ''] = /5 more, which `(.*?)`/.exec(await answer('touch $(seq -f %g.out 25)')) ?? []
    expect(execSync(find, { encoding: 'utf8' }).match(/\.out$/gm)).toHaveLength(25)
  })

  it('uploads nothing from outside its folder', async () => {
    symlinkSync('../outside', join(project, 'link'))
    write('../project-2/file', '')
    const outside = [{ folder: '..' }, { folder: '../project-2' }, { folder: 'link' }, { with: ['link/key'] }]
    for (const args of outside)
      expect(await agent.refusal('run', { command: 'ls', ...args })).toContain('is outside of it')
    expect(await agent.refusal('run', { command: 'ls', with: ['x*\n!/link'] })).toContain('without escapes')
    expect((await agent.finish({ command: 'cat link/key', with: ['l*'] }))['state']).toBe('failed')

    write('../populi.project.toml', '')
    expect(await agent.refusal('run', { command: 'ls' })).toContain('is outside of it')
    expect((await agent.finish({ command: 'true', files: false }))['state']).toBe('completed')
    rmSync(join(mesh.folder, 'populi.project.toml'))
  })

  it("cancels the tasks of agents, also of an earlier server, and never the user's", async () => {
    const own = (await desk.cli(['submit', '--session', 'mine', '--', 'sleep', '600'])).trim()
    write('queue/populi.project.toml', 'session = "mine"\nqueue = "interrupt"')
    const command = 'echo half > half.txt; echo ready; sleep 600'
    const { task, ended } = await agent.call('run', { command, folder: 'queue', wait_seconds: '0' })
    expect(ended).toBe(false)
    await expect.poll(() => agent.call('output', { task })).toMatchObject({ output: { text: 'ready\n' } })

    const next = await bare()
    expect(await next.refusal('cancel', { task: own })).toContain('an agent may not cancel')
    expect(await next.refusal('files', { task: own })).toContain('an agent may not download')
    expect(await next.call('cancel', { task: Number(task) })).toMatchObject({ state: 'cancelled' })
    expect(existsSync(join(project, 'queue/half.txt'))).toBe(false)
    expect((await next.call('files', { task }))['files']).toContain('half.txt')
    expect(existsSync(join(project, 'queue/half.txt'))).toBe(true)
    expect(await next.call('task', { task: own })).toMatchObject({ ended: false, ofAgent: false })
    expect((await next.call('tasks', { search: 'half' }))['tasks']).toMatchObject([{ task, command }])
    await desk.cli(['cancel', own])
  })

  it('has only the tools that read with --read-only, in the older protocol', async () => {
    const reader = python(['--read-only'], 'legacy')
    expect(await toolsOf(reader)).toStrictEqual(READING)
    expect(await reader.refusal('run', { command: 'true' })).toContain('not found')
  })
})

describe('2 real nodes and a bare client', () => {
  it('--on chooses the machine, and refuses others', async () => {
    const agent = await bare(['--on', 'desk'])
    expect(await agent.refusal('run', { command: 'true', on: 'attic' })).toContain('one of these: desk')
    expect(await agent.refusal('run', { command: 'true', on: 'desk,attic' })).toContain('several machines')
    expect(await agent.finish({ command: 'true' })).toMatchObject({ machine: 'desk', exitCode: 0 })
    expect(await agent.finish({ command: 'true', gpus: 1 })).toMatchObject({
      state: 'failed',
      machines: expect.arrayContaining([expect.objectContaining({ machine: 'desk', fits: false })]),
    })
  })

  it.runIf(compiler)('--max-gpus counts the tasks of all agents, and none of the user', async () => {
    const [agent, other] = await Promise.all([bare(['--max-gpus', '1']), bare()])
    const own = (await desk.cli(['submit', '--gpus', '1', '--', 'sleep', '600'])).trim()
    expect(await agent.refusal('run', { command: 'true', gpus: '2' })).toContain('may have 1 GPUs')
    const { task } = await other.call('submit', { command: 'sleep 600', gpus: 1 })
    expect(await agent.refusal('run', { command: 'true', min_vram: '1GiB' })).toContain('have asked for 1')
    await agent.call('cancel', { task })
    expect(await agent.finish({ command: 'true', gpus: 1 })).toMatchObject({ exitCode: 0 })
    await controlClient(desk.dataDir).cancel(taskId(own))
  })

  it.runIf(compiler)('Y16: two servers that submit at once stay within --max-gpus', async () => {
    const both = await Promise.all([bare(['--max-gpus', '1']), bare(['--max-gpus', '1'])])
    const work = { command: 'sleep 600', gpus: 1, files: true, name: 'race' }
    const answers = await Promise.allSettled(both.map((agent) => agent.call('submit', work)))

    expect(answers.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
    await desk.cli(['cancel', 'race'])
  })

  it(
    'a command that prints 1 GB and never ends neither hangs the server nor grows its memory',
    NIGHTLY,
    async () => {
      const agent = await bare()
      await agent.finish({ command: 'echo warm' })
      const before = await residentMiB(agent.process.pid ?? 0)
      const command = 'yes 0123456789 | head -c 1000000000; sleep 600'
      const { task } = await agent.call('run', { command, on: 'desk', wait_seconds: 0 })
      let last: Answer
      do last = await agent.call('wait', { task, wait_seconds: 0.5 })
      while (!last.ended && last['outputBytes'] !== 1e9)
      expect(last).toMatchObject({ ended: false, output: { next: 1e9, more: false } })
      const { output } = await agent.call('output', { task })
      expect(output).toMatchObject({ more: true, missingBytes: expect.any(Number) })
      expect(output?.text).toHaveLength(LIMITS.agentPageBytesMax)
      expect((await residentMiB(agent.process.pid ?? 0)) - before).toBeLessThan(100)
      await agent.call('cancel', { task })
      expect(await processesOf(task)).toStrictEqual([])
    },
  )

  it('a cancelled request and a closed input cancel the task of `run`, and no other', async () => {
    const agent = await bare()
    const kept = await agent.call('submit', { command: 'sleep 600' })
    const start = async (name: string): Promise<number> => {
      const id = agent.request('tools/call', { name: 'run', arguments: { command: 'sleep 600', name } })
      await expect.poll(() => taskNamed(name)).toBeDefined()
      return id
    }
    agent.notify('cancelled', { requestId: await start('first') })
    await expect.poll(() => taskNamed('first')).toMatchObject({ state: 'cancelled' })
    await agent.call('machines')
    await start('second')
    expect(await agent.end()).toBe(0)
    await expect.poll(() => taskNamed('second')).toMatchObject({ state: 'cancelled' })
    expect(await desk.cli(['cancel', kept.task])).toContain('cancelled')
  })

  it('a server in the home folder or above it uploads nothing', async () => {
    const agent = await bare(['--folder', '/'])
    expect(await agent.refusal('run', { command: 'ls', folder: project })).toContain('populi mcp --folder')
  })

  it('without a node, each call says what to do', async () => {
    const agent = await bare([], ['--profile', 'dev'])
    expect(await agent.refusal('machines')).toContain('populi dev')
    mkdirSync(join(project, '.populi/dev'), { recursive: true })
    expect(await agent.refusal('run', { command: 'true' })).toMatch(/^[^\n]*`populi up`.*--profile dev/)
  })
})
