/** Takes every option of the table through every entry, on two composed nodes. The worker claims to have what the tasks need. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { Cli, type CliDeps } from '../../src/cli/index.ts'
import { createProcessIo } from '../../src/cli/io.ts'
import { defineFeature } from '../../src/features/feature.ts'
import { ALL_CALLS, FEATURES } from '../../src/features/index.ts'
import { buildTools } from '../../src/features/mcp/cli/tools.ts'
import { createNode } from '../../src/index.ts'
import { createControlClient } from '../../src/node/control/index.ts'
import { type EmbeddableNode, initNode, joinNode, startNode } from '../../src/node/index.ts'
import {
  allTaskOptions,
  entryAcceptsOption,
  optionName,
  type TaskEntryPoint,
  type TaskOption,
} from '../../src/node/task-options/index.ts'
import { cli } from '../cli/support.ts'
import { greetFeature } from '../features/sample/index.ts'
import { REQUEST } from './control/harness.ts'
import { LOOPBACK_FLAGS } from './support/declarations.ts'

/** What is typed, and the value that must be found in the envelope at the `worker`, or in the `task` at its submitter. */
type Sample = readonly [typed: string | true, expected: unknown, path?: string]
const ON: Sample = ['attic', 'attic', 'task.on']
const ANY_TEXT = expect.any(String)

/** Options that can be combined share a task. */
const TASKS: Record<string, Record<string, Sample>> = {
  hardware: {
    on: ON,
    image: ['busybox', 'busybox'],
    'image-defaults': [true, true],
    pull: [true, true],
    mount: ['data:/data:ro', ['data:/data:ro']],
    gpus: ['1', 1],
    'gpu-model': ['card', 'card'],
    'min-compute': ['8.0', '8.0'],
    'gpu-kind': ['any', 'any'],
    'min-vram': ['1GiB', 1024],
    'min-driver': ['500', '500'],
    'min-cuda': ['12.1', '12.1'],
    'same-nvlink': [true, true],
    'share-gpu': [true, true],
    cores: ['0.5', 0.5],
    memory: ['8MiB', 8],
    cpus: ['1', 1],
    'max-memory': ['1GiB', 1024],
    'max-cores': ['1', 1],
    label: ['big', ['big']],
    path: ['data', ['data']],
    grace: ['1s', 1000],
    'idle-timeout': ['1m', 60_000],
    greet: ['all', 'all', 'worker.command.env.GREETED'],
    restart: ['never', 'never'],
    'work-type': ['agent', 'agent', 'task.demand.workType'],
    priority: ['7', 7, 'worker.priority'],
    'no-wait': [true, true, 'task.demand.noWait'],
  },
  folder: {
    on: ON,
    files: [true, ANY_TEXT, 'worker.command.files.workspace'],
    with: ['lines', ['lines'], 'task.folder.also'],
    keep: ['build', expect.arrayContaining(['build']), 'task.folder.keep'],
    live: ['logs', ['logs']],
    dataset: [
      'photos',
      [expect.stringMatching(/^desk:.*\/photos:photos$/)],
      'task.demand.resources.datasets',
    ],
    'same-path': [true, true],
    inputs: ['project', 'any', 'worker.command.files.watch'],
    checkpoint: ['saved', 'saved', 'worker.command.files.checkpoint'],
    delete: [true, true, 'task.folder.deletes'],
    'follow-edits': [true, true, 'task.folder.followsChanges'],
    env: ['A=1', '1', 'worker.command.env.A'],
    'env-file': ['variables', ANY_TEXT, 'worker.command.secrets.B'],
    secret: ['C', ANY_TEXT, 'worker.command.secrets.C'],
    name: ['job', 'job', 'task.name'],
    timeout: ['1h', 3_600_000, 'worker.command.timeout_ms'],
    deadline: ['2099-01-01 12:00', Date.UTC(2099, 0, 1, 12), 'task.deadlineUnixMs'],
    fallback: ['wait', 'wait', 'task.fallback'],
    session: ['chat', 'chat', 'task.demand.session'],
    queue: ['interrupt', 'interrupt', 'task.demand.queue'],
    retries: ['2', 2, 'task.retries.max'],
  },
  array: {
    on: ON,
    cwd: ['/usr', '/usr', 'worker.command.cwd'],
    gpus: ['1', 1],
    preempt: [true, true, 'task.demand.preempts'],
    array: ['7', '7', 'worker.command.env.POPULI_ARRAY_INDEX'],
    'at-once': ['3', 3, 'task.array.atOnce'],
    'max-failures': ['2', 2, 'task.array.maxFailures'],
    keeper: ['here', 'here', 'task.keeper'],
    'no-environment': [
      true,
      expect.not.objectContaining({ environment: expect.anything() }),
      'worker.command',
    ],
  },
  list: {
    on: ON,
    each: ['lines', expect.stringMatching(/^first/), 'worker.command.env.POPULI_ARRAY_LINE'],
    'max-args': ['2', 2, 'request.array.maxArgs'],
    'shared-folder': [true, ANY_TEXT, 'worker.command.files.shared'],
    after: ['earlier:any', true, 'request.after.0.anyEnd'],
    'no-same-path': [true, true],
    'keep-beside': [true, true, 'task.demand.resources.keep_beside'],
    environment: ['venv', ANY_TEXT, 'worker.command.environment.packages'],
  },
  grid: {
    on: ON,
    env: ['A={a}', '7', 'worker.command.env.A'],
    grid: ['a=7', '{"a":"7"}', 'worker.command.env.POPULI_GRID'],
  },
  everywhere: { label: ['big', ['big']], everywhere: [true, ['attic'], 'task.array.machines'] },
  group: {
    machines: ['2', 2, 'worker.command.group.members.length'],
    ray: [true, ANY_TEXT, 'worker.command.env.POPULI_RAY_LAUNCHER'],
    on: ['attic,desk', ['attic', 'desk'], 'task.group.on'],
  },
}

const envelopes: { command: { argv: string[] } }[] = []
const requests: { argv: readonly string[] }[] = []
const spyFeature = defineFeature({
  name: 'spy',
  calls: {},
  load: async () => ({
    create: ({ node }) => {
      node['link'].onMessage((_, message) => {
        if (message.type === 'remote_task_envelope') envelopes.push(JSON.parse(message.payload))
      })
      return {
        handlers: {},
        admit: (request) => {
          requests.push(request)
          return request
        },
        recordFields: () => ({
          gpus: [{ uuid: 'GPU-1', name: 'card', memory_mib: 8192, compute: '8.9', state: 'free' as const }],
          gpu_free_mib: [8192],
          nvidia_driver_version: '550.54',
          cuda_driver_version: '12.4',
          container_engine: 'podman',
        }),
      }
    },
  }),
})

const features = [...FEATURES, greetFeature, spyFeature]
const TABLE = allTaskOptions(features)
const root = realpathSync(mkdtempSync(join(tmpdir(), 'populi-options-')))
const dataDir = join(root, 'desk')
const client = createControlClient(dataDir, ALL_CALLS)
const nodes: EmbeddableNode[] = []
const terminal = {
  streams: ['stdout'] as const,
  size: { columns: 80, rows: 24 },
  onResized: () => undefined,
  pass: async () => ({ restore: () => undefined }),
}
const populi = (cwd: string, ...words: string[]) =>
  cli(['--data-dir', dataDir, ...words], { features, cwd, terminal, deps: { connect: createControlClient } })

beforeAll(async () => {
  for (const nodeId of ['desk', 'attic']) {
    const own = { dataDir: join(root, nodeId), nodeId }
    if (nodeId === 'desk') await initNode(own, features)
    else await joinNode({ ...own, invite: (await client.invite({ ttlMs: 600_000 })).invite }, features)
    const flags = {
      ...LOOPBACK_FLAGS,
      lend: true,
      hasGroups: true,
      containerEngine: 'off',
      // A real login shell that is cancelled in the middle of a developer's profile leaves a lock of pyenv, for which later ones wait.
      commandsEnv: 'SHELL=/usr/bin/true',
      deviceClass: 'server',
      paths: `data=${root}`,
      labels: nodeId === 'attic' ? 'big' : 'small',
    }
    nodes.push(await startNode({ dataDir: own.dataDir, features, flags }))
    await createControlClient(own.dataDir, ALL_CALLS).setSecret({ name: 'C', value: 'stored' })
  }
  for (const [from, on] of [
    ['desk', 'attic'],
    ['attic', 'desk'],
  ] as const)
    await vi.waitUntil(
      async () =>
        (await createControlClient(join(root, from), ALL_CALLS).plan({ ...REQUEST, on })).node === on,
      240_000,
    )
})

afterAll(async () => {
  for (const node of nodes.toReversed()) await node.stop()
  rmSync(root, { recursive: true, force: true, maxRetries: 10 })
})

type Given = (readonly [name: string, typed: string | true])[]
const toFlags = (given: Given) =>
  given.map(([name, typed]) => (typed === true ? `--${name}` : `--${name}=${typed}`))
const toToml = (given: Given) =>
  given
    .map(([name, typed]) =>
      name === 'env' ? `env.A = "${`${typed}`.slice(2)}"\n` : `${name} = ${JSON.stringify(typed)}\n`,
    )
    .join('')

function makeFolder() {
  const cwd = join(mkdtempSync(join(root, 'user-')), 'project')
  mkdirSync(join(cwd, 'venv/lib/python3.12/site-packages'), { recursive: true })
  writeFileSync(join(cwd, 'venv/pyvenv.cfg'), 'version = 3.12.1')
  mkdirSync(join(cwd, 'photos'))
  writeFileSync(join(cwd, 'photos/one'), '')
  writeFileSync(join(cwd, 'lines'), 'first\nsecond\n')
  writeFileSync(join(cwd, 'variables'), 'B=2\n')
  return cwd
}

const command =
  (...words: string[]) =>
  async (cwd: string, given: Given) =>
    (await populi(cwd, ...words, ...toFlags(given), ...(words[0] === 'shell' ? [] : ['--', 'true']))).err

const inProject = (start: Entry['start']) => (cwd: string, given: Given) => {
  writeFileSync(join(cwd, 'populi.project.toml'), toToml(given))
  return start(cwd, [])
}

const thenRun = (add: Entry['start']) => async (cwd: string, given: Given) => {
  const told = await add(cwd, given)
  await client.schedules({ does: 'run', name: 'job', env: {} }).catch(() => undefined)
  return told
}

async function callTool(cwd: string, given: Given) {
  const agentCli = Object.assign(
    new Cli(createProcessIo(), { connect: createControlClient } as CliDeps, features),
    { dataDir },
  )
  const rights = { root: cwd, readOnly: false, on: undefined, maxGpus: undefined }
  const call = {
    cli: agentCli,
    agent: 'test',
    rights,
    signal: agentCli.untilEnd,
    begunMs: performance.now(),
    inTurn: <Result>(work: () => Result) => work(),
  }
  const values = Object.fromEntries(given.map(([name, typed]) => [name.replaceAll('-', '_'), typed]))
  const run = async () => buildTools(TABLE)['submit']?.run(call, { command: 'true', ...values })
  return (await run().then(JSON.stringify, String)).replaceAll('_', '-')
}

interface Entry {
  readonly takes: TaskEntryPoint | ((option: TaskOption) => boolean)
  /** @returns what the user is told. */
  readonly start: (cwd: string, given: Given) => Promise<string>
  readonly isRetried?: true
  /** Options that contradict the words of `start`, or that a project file cannot raise. */
  readonly without?: readonly string[]
}

const ENTRIES: Record<string, Entry> = {
  run: { takes: 'run', start: command('run') },
  'submit and retry': { takes: 'submit', start: command('submit'), isRetried: true },
  'a keeper and retry': {
    takes: 'submit',
    start: command('submit', '--keeper=attic'),
    isRetried: true,
    without: ['keeper'],
  },
  shell: { takes: 'shell', start: command('shell') },
  'the project file of run': { takes: 'run', start: inProject(command('run')), without: ['inputs'] },
  'the project file of submit': { takes: 'submit', start: inProject(command('submit')), without: ['inputs'] },
  'the project file of a shell': {
    takes: 'shell',
    start: inProject(command('shell', '--files')),
    without: ['cwd', 'inputs'],
  },
  'the request of the Python package': {
    takes: 'submit',
    start: async (cwd, given) => {
      const { out, err } = await populi(cwd, 'request', '--json', ...toFlags(given), '--', 'true')
      await client.submit(JSON.parse(out).request)
      return err
    },
  },
  'a schedule': { takes: 'schedule', start: thenRun(command('schedule', 'add', 'job', '--cron=@yearly')) },
  'mesh.toml': {
    takes: 'schedule',
    start: thenRun(async (cwd, given) => {
      const head =
        '[schedules.job]\ncron = "@yearly"\nzone = "UTC"\ncommand = "true"\nabsolute-paths = true\n'
      writeFileSync(join(cwd, 'mesh.toml'), head + toToml(given))
      return (await populi(cwd, 'apply', '--yes')).err
    }),
  },
  'an MCP tool': { takes: ({ tool, flag }) => tool !== undefined || flag === '--files', start: callTool },
}

const submissions = () => nodes.flatMap(({ node }) => node.submitter.all())
const isOpen = () => submissions().some(({ isEnded }) => !isEnded)

/** The leader would place a refused run again. @returns the schedules from before. */
async function removeSchedule() {
  const { schedules } = await client.schedules({ does: 'list' })
  for (const { name } of schedules)
    for (const does of ['cancel', 'remove'] as const)
      await client.schedules({ does, name }).catch(() => undefined)
  return schedules
}

/** Cancels the task as soon as the worker has it. @returns the task, its envelope and its request. */
async function observe(start: () => Promise<string>) {
  const known = new Set(submissions())
  envelopes.length = 0
  requests.length = 0
  let told = ''
  const ended = start().then((text) => {
    told = text
  })
  await expect.poll(() => envelopes.length > 0 || told).toBe(true)
  const submission = submissions().find((one) => !known.has(one) && one.task.record.partOf === undefined)
  submission?.cancel()
  await ended
  await expect.poll(removeSchedule).toEqual([])
  await expect.poll(isOpen).toBe(false)
  await expect.poll(async () => (await client.tasks()).every(({ endedUnixMs }) => endedUnixMs)).toBe(true)
  return { task: submission?.task.record, worker: envelopes[0], request: requests[0] }
}

test('every option of the table has a sample', () => {
  expect(new Set(Object.values(TASKS).flatMap(Object.keys))).toEqual(new Set(TABLE.map(optionName)))
})

describe.each(Object.entries(ENTRIES))('2 nodes, %s', (_, { takes, start, isRetried, without = [] }) => {
  const isTaken = (option: TaskOption) =>
    typeof takes === 'string' ? entryAcceptsOption(takes, option) : takes(option)

  test.each(Object.entries(TASKS))(
    'the options for %s arrive, or are refused by name',
    async (task, samples) => {
      const options = TABLE.filter((one) => optionName(one) in samples && !without.includes(optionName(one)))
      const sampleOf = (option: TaskOption) => samples[optionName(option)] as Sample
      const typed = (all: TaskOption[]): Given => all.map((one) => [optionName(one), sampleOf(one)[0]])
      const expectArrived = (seen: object, all: TaskOption[]) => {
        for (const option of all) {
          const [, expected, path = option.field.replace('demand', 'worker')] = sampleOf(option)
          expect.soft(seen, option.flag).toHaveProperty(path, expected)
        }
      }

      for (const option of options.filter((one) => !isTaken(one))) {
        // A machine that does not exist keeps the task from running after a warning.
        const told = await start(makeFolder(), [...typed([option]), ['on', 'nowhere']])
        expect
          .soft(told)
          .toMatch(
            new RegExp(`(unknown (option|key)|does not use|invalid argument) \\W*${optionName(option)}\\b`),
          )
      }
      const taken = options.filter(isTaken)
      if (['group', 'grid'].includes(task) && taken.length < options.length) return
      const cwd = makeFolder()
      if (taken.some(({ field }) => field === 'after'))
        await observe(() =>
          start(cwd, [
            ['on', 'attic'],
            ['name', 'earlier'],
          ]),
        )
      const first = await observe(() => start(cwd, typed(taken)))
      expectArrived(first, taken)
      if (!isRetried) return
      const again = await observe(async () => (await populi(cwd, 'retry', `${first.task?.taskId}`)).err)
      expectArrived(
        again,
        taken.filter(({ isDroppedByRetry }) => !isDroppedByRetry),
      )
    },
  )
})

test('the library warns of each option that a call has under another name, or not at all', async () => {
  const own = join(root, 'library')
  await initNode({ dataDir: own, nodeId: 'program' }, FEATURES)
  const node = await createNode({
    dataDir: own,
    logger: silentLogger,
    settings: { peerPort: 0, facadePort: 0 },
  })
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  await node.submit({ command: ['true'], ...Object({ minVram: 1, retries: 2, mine: 3 }) })
  await node.close()

  expect(warn.mock.calls.flat()).toEqual([
    expect.stringContaining('`minVram`; write `demand.resources.min_vram_mib`'),
    expect.stringContaining('`retries`'),
  ])
})
