import { expect, test } from 'vitest'
import { CodedError, quoteForShell, taskId, unixMs } from '../../src/base/index.ts'
import { printable, textWidth, truncateToWidth } from '../../src/cli/render/text.ts'
import { ago, duration, formatMilliseconds } from '../../src/cli/render/time.ts'
import { buildProblemViews } from '../../src/node/control/index.ts'
import { buildClockProblem } from '../../src/node/control/mesh-problems.ts'
import {
  ATTIC,
  DETAIL,
  DONE,
  FakeControl,
  LONE_STATUS,
  NODES,
  NOW,
  QUEUED,
  STATUS,
} from '../node/control/fake-control.ts'
import { cli } from './support.ts'

test('status: one fact per line', async () => {
  const { code, out, err } = await cli(['status'])
  expect({ code, err }).toStrictEqual({ code: 0, err: '' })
  expect(out).toBe(`node       desk
peer       12D3KooWAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
scope      abcdefghijklmnop
up         3 min 5 s (pid 4242, version 0.1.0)
authority  attic is the leader; this node is a follower
voters     attic, desk, nas
learners   laptop
advice     there are 3 voters: 1 of them may be away
log        term 3, commit 12, applied 11
members    2 alive, 1 suspect
tasks      1 unfinished, 0 running here
remote     off: this machine neither gives tasks to other machines nor runs theirs; \`populi switch\` says why
http       http://127.0.0.1:9847
listen     /ip4/127.0.0.1/tcp/9846
data       /home/ada/.local/share/populi
`)
})

test('status on a terminal has the advice about voters only while one may be missing', async () => {
  const control = new FakeControl()
  expect((await cli(['status'], { control, columns: 160 })).out).toContain('3 voters')
  control.currentStatus = { ...STATUS, members: { ...STATUS.members, suspect: 0 } }
  expect((await cli(['status'], { control, columns: 160 })).out).not.toContain('3 voters')
})

test('status: without leader it says so; with remote execution on, that', async () => {
  const control = new FakeControl()
  control.currentStatus = { ...LONE_STATUS, remoteExecute: { enabled: true, reason: 'enabled' } }
  const { out } = await cli(['status'], { control })
  expect(out).toContain('\nauthority  no leader; this node has no vote\n')
  expect(out).toContain('\nremote     on: this machine runs tasks of your other machines\n')
  control.currentStatus = { ...STATUS, authority: { ...STATUS.authority, role: 'leader' } }
  expect((await cli(['status'], { control })).out).toContain('\nauthority  this node is the leader\n')
})

test('status and nodes: a GPU that is withheld, and why', async () => {
  const control = new FakeControl()
  const gpu = { uuid: 'GPU-1f', reason: 'gpu_not_quiet', sinceUnixMs: unixMs(NOW) }
  control.currentStatus = { ...STATUS, gpusWithheld: [{ ...gpu, detail: 'pid 4242 with 512 MiB' }] }
  const { out } = await cli(['status'], { control })
  const sentence =
    'a GPU of the node still runs processes of a task that has ended, according to its driver (gpu_not_quiet)'
  expect(out).toContain(`\ngpus       GPU-1f is withheld: ${sentence} pid 4242 with 512 MiB\n`)
  control.nodes = async () =>
    NODES.map((node) => ({ ...node, gpusWithheld: node.self ? [{ ...gpu, detail: undefined }] : [] }))
  const nodes = (await cli(['nodes'], { control })).out.split('\n')
  expect(nodes[0]).toContain('REMOTE  GPU TROUBLE                 RUNNING')
  expect(nodes[1]).toContain('off     1 withheld (gpu_not_quiet)        0')
  expect(nodes[2]).toContain('on      -                                 2')
})

test('status and nodes: a clock that is wrong, and by how much', async () => {
  const control = new FakeControl()
  const clocksApart = [{ node: ATTIC, aheadMs: 7_199_700 }]
  control.currentStatus = {
    ...STATUS,
    clocksApart,
    problems: buildProblemViews(clocksApart.map(buildClockProblem)),
  }
  expect((await cli(['status'], { control })).out).toContain(
    '\nclocks     compared with this machine, attic is 2 h ahead: correct the wrong clock, for example with `sudo timedatectl set-ntp true`\n',
  )
  // The node does not list the clock of a machine that is off.
  control.currentStatus = { ...control.currentStatus, problems: [] }
  expect((await cli(['status'], { control })).out).not.toContain('clocks')
  control.nodes = async () => NODES.map((node) => (node.self ? node : { ...node, clockAheadMs: -90_000 }))
  const nodes = (await cli(['nodes'], { control })).out.split('\n')
  expect(nodes[0]).toContain('REMOTE  CLOCK              RUNNING')
  expect(nodes[2]).toContain('on      1 min 30 s behind        2')
})

test('nodes: role and end of a machine are shown if they are not the usual ones', async () => {
  const control = new FakeControl()
  const shown = async (...changes: readonly object[]) => {
    control.nodes = async () => NODES.map((node, at) => ({ ...node, ...changes[at] }))
    return (await cli(['nodes'], { control })).out.split('\n')
  }
  expect((await shown({ role: 'admin' }, { role: 'admin' }))[0]).not.toContain('ROLE')
  const untilUnixMs = Date.UTC(2026, 11, 27, 8)
  const nodes = await shown({ role: 'admin' }, { role: 'worker', untilUnixMs })
  expect(nodes[0]).toContain('REMOTE  ROLE ')
  expect(nodes[1]).toContain('off   ')
  expect(nodes[2]).toContain('on      worker until 2026-12-27 08:00 UTC')
})

test('status and nodes: labels, and an address that is gone', async () => {
  const control = new FakeControl()
  control.currentStatus = { ...STATUS, labels: ['pool=train', 'big'], peerAddresses: [] }
  const { out } = await cli(['status'], { control })
  expect(out).toContain('\nlabels     pool=train,big\n')
  expect(out).toContain('\nlisten     nowhere, because this machine has none of the addresses ')
  control.nodes = async () =>
    NODES.map((node) => ({ ...node, labels: node.self ? ['big'] : [], addresses: [] }))
  const nodes = (await cli(['nodes', '--wide'], { control })).out.split('\n')
  expect(nodes[0]).toContain('REMOTE  LABELS  RUNNING')
  expect(nodes[1]).toContain('off     big           0')
  // A node that names no address is shown with the one from which it is connected.
  expect(nodes[2]).toMatch(/ 100\.64\.0\.2$/)
})

test('nodes: what the machines have and run fits into 80 columns while all is well', async () => {
  const control = new FakeControl()
  const has = {
    status: 'alive',
    link: undefined,
    runningTasks: 0,
    cores: 16,
    freeMemoryBytes: 24 * 2 ** 30,
  } as const
  control.nodes = async () => NODES.slice(0, 2).map((node) => ({ ...node, ...has }))
  expect((await cli(['nodes'], { control })).out).toBe(
    `NODE         STATUS  CORES  FREE RAM  GPUS                     REMOTE  RUNNING
desk (here)  alive      16    24 GiB  2x RTX 4090, 1 unusable  off           0
attic        alive      16    24 GiB  RTX 4090                 on            0
`,
  )
})

test('nodes: trouble adds columns, and what an older node does not tell is a dash', async () => {
  const control = new FakeControl()
  control.overview = () => Promise.reject(new Error('no such call'))
  expect((await cli(['nodes'], { control })).out).toBe(
    `NODE         STATUS   SEEN     CORES  FREE RAM  GPUS                     REMOTE  RUNNING  LINK
desk (here)  alive    now          -         -  2x RTX 4090, 1 unusable  off           0  -
attic        suspect  6 s ago      -         -  RTX 4090                 on            2  overlay! 7.1 ms
nas          unseen   never        -         -  -                        off           0  -
`,
  )
})

test('nodes --wide on a terminal: all columns, and whole addresses', async () => {
  const { out } = await cli(['nodes', '--wide'], { columns: 160, env: { NO_COLOR: '1' } })
  expect(out).toMatch(
    / AUTHORITY +REMOTE +RUNNING +LINK +TASKS +VERSION +ADDRESSES\n.* voter .* train llama /,
  )
  expect(out).toMatch(/^attic .*\/ip4\/100\.64\.0\.2\/tcp\/9846$/m)
})

test('nodes on a terminal: coloured, and the colours do not shift the columns', async () => {
  const { out } = await cli(['nodes'], { columns: 200 })
  expect(out).toContain('\u001b[1mNODE\u001b[22m         \u001b[1mSTATUS\u001b[22m   ')
  expect(out).toContain('desk (here)  \u001b[32malive\u001b[39m    now')
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it is what is looked for
  const plain = out.replace(/\u001b\[\d+m/g, '')
  expect(plain).toBe((await cli(['nodes'])).out)
})

test('no colour where there is no terminal, where NO_COLOR is set and on a dumb terminal', async () => {
  expect((await cli(['nodes'])).out).not.toContain('\u001b')
  expect((await cli(['nodes'], { columns: 200, env: { NO_COLOR: '1' } })).out).not.toContain('\u001b')
  expect((await cli(['nodes'], { columns: 200, env: { TERM: 'dumb' } })).out).not.toContain('\u001b')
  expect((await cli(['nodes'], { columns: 200, env: { NO_COLOR: '' } })).out).toContain('\u001b')
})

test('leases', async () => {
  expect((await cli(['leases'])).out).toBe(
    `LEASE  HOLDER  GRANTED    TTL    STATE  RENEWALS  FOR
   17  attic   1 min ago  2 min  live          1  task:81
`,
  )
})

test('tasks: how each stands, and the command as one would type it', async () => {
  expect((await cli(['tasks'])).out).toBe(
    `TASK  STATE      NODE   LEASE  CREATED    OUTCOME      COMMAND
  81  completed  attic     17  1 min ago  exit code 0  python3 'train model.py' --steps=5
  82  queued     -          -  2 s ago    -            sleep 600
`,
  )
})

test('tasks: an end by signal and an error; control characters of others do not reach the terminal', async () => {
  const control = new FakeControl()
  control.tasks = () => [
    { ...DONE, state: 'failed', exitCode: undefined, signal: 'SIGKILL', argv: ['\u001b[2Jevil\n', '\u202e'] },
    {
      ...DONE,
      taskId: taskId('83'),
      state: 'failed',
      exitCode: undefined,
      error: 'command not found: x',
      argv: ['x'],
    },
  ]
  expect((await cli(['tasks'], { control })).out).toBe(
    `TASK  STATE   NODE   LEASE  CREATED    OUTCOME               COMMAND
  81  failed  attic     17  1 min ago  ended by SIGKILL      '\\u001b[2Jevil\\n' '\\u202e'
  83  failed  attic     17  1 min ago  command not found: x  x
`,
  )
})

test('tasks: an ended task says that its results are not here yet', async () => {
  const control = new FakeControl()
  const home = { state: 'waiting', files: 1, bytes: 9, names: ['r'], beside: [], stayed: [] } as const
  control.tasks = () => [{ ...DONE, folder: { path: '/a', home } }]
  expect((await cli(['tasks'], { control })).out).toContain('files still on attic; exit code 0')
})

test('tasks on a terminal: a long outcome shares the width with the command', async () => {
  const control = new FakeControl()
  control.tasks = () => [{ ...DONE, state: 'failed', error: 'attic had to stop: '.repeat(5) }]
  expect((await cli(['tasks'], { control, columns: 80, env: { NO_COLOR: '1' } })).out).toBe(
    `TASK  STATE   NODE   CREATED    OUTCOME                  COMMAND
  81  failed  attic  1 min ago  attic had to stop: att…  python3 'train model.p…
`,
  )
})

test('empty lists are said in words', async () => {
  const control = new FakeControl()
  control.tasks = () => []
  control.leases = async () => []
  expect((await cli(['tasks'], { control })).out).toBe('No tasks.\n')
  expect((await cli(['leases'], { control })).out).toBe('No leases.\n')
})

test('task: where it ran and why, what became of its output, then its history', async () => {
  expect((await cli(['task', '81'])).out).toBe(
    `task      81
command   python3 'train model.py' --steps=5
state     completed
outcome   exit code 0
node      attic
lease     17
reason    the node is the best one for the task and runs it under a lease (populi_remote_lease_hold)
kind      attached: it ends when \`populi run\` ends; if no other node can run it, it runs here
created   1 min ago (2026-11-18T11:05:30.000Z)
ended     10 s ago (2026-11-18T11:06:30.000Z)
attempts  1
starts    1
results   1
run       start +1.0 s, complete +1 min
output    2048 bytes; \`populi logs 81\` prints it
trace     00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01

 AFTER  STATE      NODE   LEASE  REASON                    DETAIL
+0.0 s  queued     -          -  -                         -
+1.0 s  running    attic     17  populi_remote_lease_hold  -
+1 min  completed  attic     17  -                         exit code 0
`,
  )
})

test('task on a terminal has no steps of an ordinary run, and of a restart only what happened', async () => {
  const control = new FakeControl()
  const shown = async () => (await cli(['task', '81'], { control, columns: 80, env: { NO_COLOR: '1' } })).out
  expect((await shown()).match(/^\S+/gm)).toEqual([
    'task',
    'command',
    'state',
    'outcome',
    'node',
    'created',
    'ended',
    'output',
  ])
  const attempt = [
    ['queued', 'gpu_leased', 'leased'],
    ['queued', 'reserved_for_earlier', 'held'],
    ['placing'],
    ['leasing', undefined, 'waiting for the connections to settle'],
    ['offered'],
    ['running'],
  ] as const
  const steps = [
    ...attempt,
    ['fallback', 'worker_lost', 'attic has rebooted'],
    ...attempt,
    ['completed'],
  ] as const
  const step = { atUnixMs: DETAIL.createdUnixMs, node: ATTIC, leaseId: undefined }
  control.detail = {
    ...DETAIL,
    history: steps.map(([state, reason, detail]) => ({ ...step, state, reason, detail })),
  }
  expect(await shown()).toMatch(/DETAIL\n.* running .*\n.* attic has rebooted\n.* running .*\n$/)
})

test('tasks and task have the progress and the expected end of a sweep, and the table stays narrow', async () => {
  const control = new FakeControl()
  control.detail = {
    ...DETAIL,
    state: 'queued',
    reason: 'array_at_work',
    source: 'note',
    endedUnixMs: undefined,
    array: { size: 24, completed: 7, failed: 1, unfinished: 4, running: 4 },
    waits: 'has 7 of 24 members completed; running: sweep[9] on attic',
  }
  control.tasks = () => [control.detail]
  const tasks = [{ taskId: DETAIL.taskId, end: { unixMs: unixMs(NOW), kind: 'about' } }] as const
  control.forecast = async () => ({ atUnixMs: unixMs(NOW), tasks, spans: [] })
  expect((await cli(['tasks'], { control, columns: 80 })).out).toMatch(
    / 7\/24, 1 failed, ends about \d\d:\d\d /,
  )
  expect((await cli(['tasks'], { control })).out).toMatch(
    /members completed, 4 running, ends about \S+ {2}python3/,
  )
  expect((await cli(['task', '81'], { control })).out).toMatch(/^expected +ends about/m)
  control.detail = { ...control.detail, waits: 'its keeper is away' }
  expect((await cli(['tasks'], { control, columns: 80 })).out).toContain('its keeper is away')
})

test('task: what a cancelled detached one has besides', async () => {
  const control = new FakeControl()
  control.task = async () => ({
    ...DETAIL,
    attached: false,
    fallback: 'none',
    timeoutMs: 90_000,
    deadlineUnixMs: unixMs(NOW + 3_600_000),
    cancelLatencyMs: 42,
    refusedResults: 1,
    outputBytes: 5000,
    outputBytesKept: 3000,
  })
  const { out } = await cli(['task', '81'], { control })
  for (const line of [
    'kind      detached: it keeps running by itself; if no other node can run it to its end, it fails',
    'timeout   1 min 30 s',
    'deadline  2026-11-18T12:06:40.000Z',
    'results   1, and 1 late ones that changed nothing',
    'cancel    42 ms from the request to the end',
    'output    5000 bytes, of which the first 2000 were deleted; `populi logs 81` prints it',
  ])
    expect(out.split('\n')).toContain(line)
})

test('cancel: says how each task ended', async () => {
  const control = new FakeControl()
  expect((await cli(['cancel', '82', '83'], { control })).out).toBe(
    'Task 82 cancelled.\nTask 83 cancelled.\n',
  )
  control.cancel = async (id) => ({
    ...QUEUED,
    taskId: id,
    state: 'cancelled',
    node: ATTIC,
    signal: 'SIGTERM',
    endedUnixMs: unixMs(NOW),
  })
  expect((await cli(['cancel', '82'], { control })).out).toBe(
    'Task 82 cancelled on attic: ended by SIGTERM.\n',
  )
})

test('cancel: one that cannot be cancelled keeps no other from it, and makes the exit code', async () => {
  const control = new FakeControl()
  const { cancel } = control
  control.cancel = async (id) => {
    if (id === '82') throw new CodedError('task.ended', { taskId: id })
    return cancel.call(control, id)
  }
  expect(await cli(['cancel', '82', '83'], { control })).toStrictEqual({
    code: 4,
    out: 'Task 83 cancelled.\n',
    err: 'populi: task 82 has already ended\n  hint: nothing to do\n',
  })
})

test('tasks: of those that ended the newest 20, all with --all, and one state with --state', async () => {
  const control = new FakeControl()
  const ended = Array.from({ length: 25 }, (_, at) => ({ ...DONE, taskId: taskId(`${100 + at}`) }))
  control.tasks = () => [{ ...QUEUED, taskId: taskId('99') }, ...ended]
  const idsOf = ({ out }: { out: string }) => JSON.parse(out).map((task: { taskId: string }) => task.taskId)
  expect(idsOf(await cli(['tasks', '--json'], { control }))).toStrictEqual([
    ...ended.slice(5).map((task) => task.taskId),
    '99',
  ])
  expect(idsOf(await cli(['tasks', '--all', '--json'], { control }))).toHaveLength(26)
  expect(idsOf(await cli(['tasks', '--state', 'queued', '--json'], { control }))).toStrictEqual(['99'])
  expect((await cli(['tasks'], { control })).err).toBe(
    'populi: older tasks are not listed; --all lists more, and --before 105 continues the list\n',
  )
  expect(await cli(['tasks', '--state', 'lost'], { control })).toMatchObject({ code: 2, out: '' })
})

test('version', async () => {
  expect((await cli(['version'])).out).toBe('populi 0.1.0\n')
  expect((await cli(['--version'])).out).toBe('0.1.0\n')
})

test('ages and spans read well at every size', () => {
  const ages = [-5, 999, 1000, 59_999, 60_000, 3_600_000, 47 * 3_600_000, 48 * 3_600_000, 9e9]
  expect(ages.map(ago)).toStrictEqual([
    'now',
    'now',
    '1 s ago',
    '59 s ago',
    '1 min ago',
    '1 h ago',
    '47 h ago',
    '2 d ago',
    '104 d ago',
  ])
  const spans = [-1, 0, 400.7, 12_000, 60_000, 185_000, 3_600_000, 3_840_000, 86_400_000, 183_600_000]
  expect(spans.map(duration)).toStrictEqual([
    '0 ms',
    '0 ms',
    '400 ms',
    '12 s',
    '1 min',
    '3 min 5 s',
    '1 h',
    '1 h 4 min',
    '1 d',
    '2 d 3 h',
  ])
})

test('round trips read well at every size', () => {
  expect([0.017, 0.999, 1.04, 9.94, 10, 239.6].map(formatMilliseconds)).toStrictEqual([
    '0.02 ms',
    '1.00 ms',
    '1.0 ms',
    '9.9 ms',
    '10 ms',
    '240 ms',
  ])
})

test('text: width as a terminal counts it, cut at whole characters, quoted as a shell reads it', () => {
  expect([textWidth('abc'), textWidth('日本'), textWidth('👩‍💻'), textWidth('é')]).toStrictEqual([3, 4, 2, 1])
  expect([
    truncateToWidth('abcdef', 6),
    truncateToWidth('abcdef', 4),
    truncateToWidth('日本語', 4),
  ]).toStrictEqual(['abcdef', 'abc…', '日…'])
  expect(quoteForShell(['a-b=c', '', "it's", '$x'])).toBe("a-b=c '' 'it'\\''s' '$x'")
  expect(printable('a\tb\r\n\u0000\u009bé')).toBe('a\\tb\\u000d\\n\\u0000\\u009bé')
  expect(printable('a\u200b\ufeff')).toBe('a\\u200b\\ufeff')
})

test('revoke: asks the node, and says what becomes of the holder', async () => {
  const control = new FakeControl()
  expect((await cli(['revoke', '17'], { control })).out).toBe(
    'Lease 17 was revoked; its holder is ending the work.\n',
  )
  expect((await cli(['revoke', '17', '--force'], { control })).out).toBe(
    'Lease 17 was revoked and released at once, although its holder may still be working.\n',
  )
  expect(control.revoked).toEqual([
    { leaseId: 17, force: false },
    { leaseId: 17, force: true },
  ])
})

test('revoke: a lease id that is no number is refused before anything is asked', async () => {
  const control = new FakeControl()
  const { err, code } = await cli(['revoke', '0x11'], { control })
  expect(err).toContain('invalid lease id "0x11"')
  expect(code).toBe(2)
  expect(control.revoked).toEqual([])
})

test('wait: results that are still on their way are waited for with --all, and named otherwise', async () => {
  const control = new FakeControl()
  const arriving = {
    ...DONE,
    taskId: taskId('80'),
    attached: false,
    folder: { path: '/a', isArriving: true },
  }
  const waited: string[] = []
  control.tasks = () => [arriving, DONE]
  control.wait = async (id) => {
    waited.push(id)
    return DONE
  }
  expect((await cli(['tasks'], { control })).out).toContain('files still on attic')
  expect((await cli(['wait', '81'], { control })).err).toContain('`populi wait 80` waits for them')
  await cli(['wait', '--all'], { control })
  expect(waited).toEqual(['81', '80'])
})

test.each(['tasks', 'task 81'])('%s shows an array as running, and as queued in JSON', async (line) => {
  const control = new FakeControl()
  const waiting = { state: 'queued', reason: 'array_at_work' } as const
  control.detail = {
    ...DETAIL,
    ...waiting,
    attached: false,
    endedUnixMs: undefined,
    queuedFor: ATTIC,
    array: { size: 2, completed: 0, failed: 0, unfinished: 2, running: 1 },
    history: DETAIL.history.slice(0, 1).map((change) => ({ ...change, ...waiting })),
  }
  control.tasks = () => [control.detail]
  const { out } = await cli(line.split(' '), { control, columns: 100 })
  expect(out).toContain('running')
  expect(out).not.toContain('queued')
  expect((await cli([...line.split(' '), '--json'], { control, columns: 100 })).out).toMatch(
    /"state": ?"queued"/,
  )
})
