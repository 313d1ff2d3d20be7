/** Crosses every command that takes a task with tasks that were typed here, elsewhere, and in both places (ADR 0136). */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream'
import { afterAll, describe, expect, test } from 'vitest'
import { commandTree } from '../../../bootstrap/release/manual.ts'
import { CodedError, type NodeId, taskId, unixMs } from '../../../src/base/index.ts'
import { type CliDeps, commandWordsOf, flattenCommandTree } from '../../../src/cli/index.ts'
import { buildEmptyTaskDetail } from '../../../src/features/anywhere/listing.ts'
import { findTask } from '../../../src/features/anywhere/node/task-names.ts'
import { buildTools } from '../../../src/features/mcp/cli/tools.ts'
import { buildCallClient } from '../../../src/node/control/call.ts'
import type { TaskLookupRequest, TaskQuery, TaskView } from '../../../src/node/control/index.ts'
import { cli, type Setup } from '../../cli/support.ts'
import { ATTIC, DESK, DONE, FakeControl } from '../../node/control/fake-control.ts'
import { createNameSources } from './name-sources.ts'

// `ssh --stdio` changes this for its process, which other test files share.
const HIGH_WATER_MARK = getDefaultHighWaterMark(false)
afterAll(() => setDefaultHighWaterMark(false, HIGH_WATER_MARK))

/** `reads` may take another machine's task although one of that name was typed here. `own` never does. */
const COMMANDS: Readonly<Record<string, 'reads' | 'own'>> = {
  'artifacts TASK': 'reads',
  'artifacts TASK --add a': 'own',
  'attach TASK': 'reads',
  'best TASK': 'own',
  'cancel TASK': 'own',
  'cancel --members TASK --yes': 'own',
  'cancel --before TASK --yes': 'own',
  'cp TASK:a .': 'reads',
  'cp a TASK:': 'own',
  'diff TASK': 'own',
  'diff 1 TASK': 'own',
  'exec TASK -- true': 'reads',
  'explain TASK': 'reads',
  'files TASK': 'reads',
  'files TASK --on attic': 'reads',
  'files TASK --get': 'own',
  'files TASK --delete': 'own',
  'files TASK --restore': 'own',
  'files TASK --to old': 'own',
  'forward TASK 80': 'reads',
  'logs TASK': 'reads',
  'queue TASK --hold': 'own',
  'queue --members TASK --hold': 'own',
  'queue --before TASK --hold': 'own',
  'request --after TASK -- true': 'own',
  'restart TASK': 'own',
  'restart 1 --after TASK': 'own',
  'retry TASK': 'own',
  'retry --failed TASK': 'own',
  'retry --force TASK': 'own',
  'retry --same-code TASK': 'own',
  'retry 1 --after TASK': 'own',
  'ssh --stdio TASK': 'reads',
  'submit --after TASK -- true': 'own',
  'task TASK': 'reads',
  'tasks --members TASK': 'reads',
  'tasks --before TASK': 'reads',
  'wait TASK': 'reads',
  'wait --members TASK': 'reads',
  'wait --before TASK': 'reads',
  'mcp task': 'reads',
  'mcp output': 'reads',
  'mcp wait': 'reads',
  'mcp cancel': 'own',
  'mcp files': 'own',
}

/** The commands whose arguments are no tasks. */
const OTHERS =
  `absence, admin freeze, admin maintenance, admin quarantine, admin retire, apply, backup, completion, depends, dev, doctor,
  drain, expel, gpus release, guests, import-hub, join, lend, models, models cancel, models copy, models share, reactions mute,
  reactions send, reactions wrong, restore, revoke, rollout back, rollout check, rollout compare, rollout end, rollout next, rollout start,
  run, schedule add, schedule adopt, schedule cancel, schedule logs, schedule pause, schedule remove, schedule resume, schedule rollback,
  schedule run, schedule show, secret remove, secret set, shell, sleep-when-idle, switch, wake, wakeable`.split(
    /,\s+/,
  )

const [OWN, THEIRS] = [taskId('111111111111111'), taskId('222222222222222')]
const NAS = 'nas' as NodeId
const RUNNING = { state: 'running', endedUnixMs: undefined } as const
const own = (more: Partial<TaskView> = {}): TaskView => ({
  ...DONE,
  taskId: OWN,
  name: 'train',
  createdUnixMs: unixMs(1),
  ...more,
})
const theirs = (more: Partial<TaskView> = {}): TaskView =>
  own({ ...RUNNING, taskId: THEIRS, createdUnixMs: unixMs(2), submitter: ATTIC, ...more })
const KEPT = { typedOn: DESK, submitter: NAS }
const UNNAMED = { name: undefined, argv: ['/usr/bin/python3', 'train.py'] }

const ELSEWHERE = `task ${THEIRS} (train) was typed on attic`
const tookOwn = (name = 'train') => [
  OWN,
  `${name} means task ${OWN}, which was typed here, and not task ${THEIRS} (running), which was typed on attic`,
]
const tookTheirs = (name = 'train') => [
  THEIRS,
  `${name} means task ${THEIRS}, which was typed on attic, and not task ${OWN} (${DONE.state}), which was typed here`,
]

/** On desk: the word, the tasks of the mesh, and the task and notice for `own` and, if they differ, for `reads`. */
const MESHES: readonly (readonly [string, string, TaskView[], own: string[], reads?: string[]])[] = [
  ['here', 'train', [own(RUNNING)], [OWN]],
  ['here and kept by nas', 'train', [own({ ...RUNNING, ...KEPT })], [OWN]],
  ['elsewhere', 'train', [theirs()], [THEIRS, ELSEWHERE]],
  [
    'elsewhere and kept here',
    'train',
    [theirs({ typedOn: ATTIC, submitter: undefined })],
    [THEIRS, ELSEWHERE],
  ],
  ['elsewhere, by the beginning of its id', '2222', [own(), theirs()], [THEIRS, ELSEWHERE]],
  ['elsewhere, by its id', THEIRS, [own(), theirs()], [THEIRS, ELSEWHERE], [THEIRS]],
  ['elsewhere, as `last`', 'last', [theirs()], [THEIRS, ELSEWHERE]],
  ['in both places, as `last`', 'last', [own(), theirs()], [OWN]],
  ['in both places, and both run', 'train', [own(RUNNING), theirs()], tookOwn()],
  ['in both places, and the own one has ended', 'train', [own(), theirs()], tookOwn(), tookTheirs()],
  [
    'in both places, and the own one is newer',
    'train',
    [own({ createdUnixMs: unixMs(3) }), theirs()],
    tookOwn(),
    [OWN],
  ],
  [
    'in both places and kept by nas',
    'train',
    [own(KEPT), theirs({ typedOn: ATTIC, submitter: NAS })],
    tookOwn(),
    tookTheirs(),
  ],
  [
    'in both places without a name',
    'python3',
    [own(UNNAMED), theirs(UNNAMED)],
    tookOwn('python3'),
    tookTheirs('python3'),
  ],
]

const folder = mkdtempSync(join(tmpdir(), 'populi-names-'))
afterAll(() => rmSync(folder, { recursive: true }))

/** A node with the real resolver, which refuses every change. `asked` gets all that the command sends after the lookup. */
function createNode(tasks: readonly TaskView[], asked: unknown[], unasked: unknown[] = []): Setup {
  const control = new FakeControl()
  const sources = createNameSources(
    [
      ...tasks,
      own({
        taskId: taskId('1'),
        name: 'first',
        kind: 'exec',
        restartsAlways: true,
        server: 'a',
        createdUnixMs: unixMs(0),
      }),
    ],
    DESK,
  )
  const answer = async (name: string, args: unknown[]): Promise<unknown> => {
    if (name === 'findTask') return { ...(await findTask(sources, args[0] as TaskLookupRequest)), unasked }
    asked.push(args)
    if (name === 'searchTasks') return sources.search({ ...(args[0] as TaskQuery), states: [] })
    if (name === 'status') return { ...(await control.status()), version: '99.0.0' }
    if (name === 'tasks' || name === 'orders') return []
    if (name === 'nodes') return control.nodes()
    const task = name === 'task' && (await sources.locate(String(args[0])))
    if (task) return buildEmptyTaskDetail({ ...task, ...RUNNING })
    throw new CodedError('task.unknown', { taskId: '0' })
  }
  const connect: CliDeps['connect'] = (_, calls) =>
    buildCallClient(calls, (_, args, name) => answer(name, args))
  return { control, deps: { connect }, cwd: folder, env: { POPULI_DATA_DIR: folder } }
}

/** @returns the text of the tool's answer. */
async function callTool(name: string, task: string, setup: Setup): Promise<string> {
  const answered = Promise.withResolvers<string>()
  const initialize = {
    protocolVersion: '2025-06-18',
    capabilities: {},
    clientInfo: { name: 'test', version: '1' },
  }
  async function* stdin(): AsyncGenerator<Uint8Array> {
    for (const message of [
      { id: 1, method: 'initialize', params: initialize },
      { method: 'notifications/initialized' },
      { id: 2, method: 'tools/call', params: { name, arguments: { task } } },
    ])
      yield Buffer.from(`${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`)
    await answered.promise
  }
  const write = async (data: string | Uint8Array): Promise<void> => {
    const { id, result } = JSON.parse(Buffer.from(data).toString())
    if (id === 2) answered.resolve(result.content[0].text)
  }
  await cli(['mcp'], { ...setup, stdin: stdin(), stdout: { isTerminal: false, columns: undefined, write } })
  return answered.promise
}

describe.for(MESHES)('a task that was typed %s', ([, typed, tasks, forOwn, forReads = forOwn]) => {
  test.each(Object.entries(COMMANDS))('%s', async (line, kind) => {
    const [taken, told] = kind === 'own' ? forOwn : forReads
    const asked: unknown[] = []
    const setup = createNode(tasks, asked)
    const [command, tool = ''] = line.split(' ')
    const { out, err } =
      command === 'mcp'
        ? { out: '', err: await callTool(tool, typed, setup) }
        : await cli(line.replace('TASK', typed).split(' '), setup)
    // `files --on` asks the worker for all that it keeps, so the id is in no call.
    if (!line.includes('--on'))
      expect(
        [OWN, THEIRS].filter((id) => JSON.stringify([asked, command === 'request' && out]).includes(id)),
        out + err,
      ).toEqual([taken])
    expect(
      err.match(
        /\w+ means task .*?, and not .*?, which was typed (here|on \w+)|task \d+ \(\w+\) was typed on \w+/g,
      ) ?? [],
    ).toEqual(told ? [told] : [])
  })
})

test.each([
  ['the own one has ended', own(), true],
  ['it was typed elsewhere', theirs(), true],
  ['the own one runs, and so has the name anyway', own(RUNNING), false],
])('a machine that could not be asked for a name is mentioned or not if %s', async (_, task, isMentioned) => {
  const setup = createNode([task], [], [{ node: NAS, why: 'it is out of reach' }])
  const { err } = await cli(['task', 'train'], { ...setup, columns: 200 })
  expect(err.includes('the tasks of nas are missing')).toBe(isMentioned)
})

test('every command, option and MCP tool that takes a task has a row', () => {
  const rows = Object.keys(COMMANDS)
  const missing = flattenCommandTree(commandTree()).flatMap((command) => {
    const name = commandWordsOf(command).slice(1).join(' ')
    const lines = rows.filter((line) => line.startsWith(`${name} `))
    const options = command.options.filter(({ flags }) => /[<[](task|id)(\.\.\.)?[>\]]/.test(flags))
    const needsRow = command.registeredArguments.length > 0 && !OTHERS.includes(name)
    return [
      ...(needsRow && lines.length === 0 ? [name] : []),
      ...options.flatMap(({ long }) =>
        lines.some((line) => line.includes(`${long} TASK`)) ? [] : `${name} ${long}`,
      ),
    ]
  })
  const tools = Object.entries(buildTools([])).filter(([, { input }]) => 'task' in input)
  expect([
    ...missing,
    ...tools.map(([name]) => `mcp ${name}`).filter((line) => !rows.includes(line)),
  ]).toEqual([])
})
