/** Tasks that are typed on a laptop, and go on at their keeper while it sleeps. */

import { once } from 'node:events'
import { mkdirSync, renameSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { taskId as toTaskId } from '../../src/base/index.ts'
import { NIGHTLY } from '../nightly.ts'
import { untilAllSee, untilConnected, untilTask } from './support/conditions.ts'
import { closeLid, TestMesh, typedIn } from './support/mesh.ts'

let mesh: TestMesh
let laptop: DemoNode
let desk: DemoNode
let nas: DemoNode
let project: string
/** A folder outside the project, in which commands count their starts and wait for files. */
let outside: string

beforeAll(async () => {
  const kinds: Record<string, Record<string, string>> = {
    laptop: { VOX_MESH_DEVICE_CLASS: 'laptop' },
    nas: { POPULI_NODE_ROLE: 'production' },
  }
  mesh = await TestMesh.form(['nas', 'laptop', 'desk'], (name) => ({
    POPULI_PLACEMENT_GROUPS: 'true',
    ...kinds[name],
  }))
  nas = mesh.get('nas')
  laptop = mesh.get('laptop')
  desk = mesh.get('desk')
})

afterAll(() => mesh?.end())

beforeEach(async () => {
  project = await mkdtemp(join(mesh.folder, 'project-'))
  outside = await mkdtemp(join(mesh.folder, 'outside-'))
  await untilConnected(mesh.nodes)
})

const typed = (node: DemoNode, ...args: readonly string[]) => typedIn(project, node, args)
const json = async (node: DemoNode, ...args: readonly string[]) =>
  JSON.parse((await typed(node, ...args, '--json')).out)
const read = (path: string) => readFile(join(project, path), 'utf8')
const starts = async () => (await readFile(join(outside, 'starts'), 'utf8')).trim().split('\n').sort()
const until = (file: string) => `until [ -e "$0/${file}" ]; do sleep 0.1; done`

async function submit(options: readonly string[], script: string): Promise<string> {
  const { out } = await typed(laptop, 'submit', '--json', ...options, '--', 'sh', '-c', script, outside)
  const { taskId, submitter } = JSON.parse(out)
  expect(submitter).toBe('nas')
  await expect.poll(async () => (await json(laptop, 'task', taskId)).source).toBeFalsy()
  return taskId
}

/** Submits a task that makes a file and ends before the lid is opened. */
async function endWhileLaptopSleeps(options: string[], beforeOpening?: () => void): Promise<string> {
  const script = `${until('go')}; mkdir -p out; touch out/model "$0/ended"`
  const id = (await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script, outside)).out.trim()
  await untilTask(laptop, id, { state: 'running' })
  const openLid = closeLid(laptop)
  await writeFile(join(outside, 'go'), '')
  await expect.poll(() => readdir(outside)).toContain('ended')
  await expect.poll(() => controlClient(desk.dataDir).status()).toMatchObject({ runningHere: 0 })
  beforeOpening?.()
  openLid()
  return id
}

/** Nobody confirms the suspicions of a node that reaches no other one, so it can take minutes to declare them dead. */
async function untilLaptopIsAlone(): Promise<void> {
  for (const name of ['nas', 'desk'])
    await untilAllSee([laptop], name, { status: expect.stringMatching(/suspect|dead/) })
}

it('3 real nodes: a pipeline with files ends while the laptop sleeps, and its results are there when it wakes', async () => {
  await writeFile(join(project, '.gitignore'), 'data/\nruns/\n')
  await submit(
    ['--files', '--name', 'download'],
    `echo download >> "$0/starts"; ${until('night')}; mkdir data; echo corpus > data/in`,
  )
  const sweep = await submit(
    ['--files', '--name', 'sweep', '--after', 'download', '--array', '1-20', '--retries', '1'],
    `n=$POPULI_ARRAY_INDEX; echo $n >> "$0/starts"; echo member $n
     [ $n = 3 ] && mkdir "$0/failed" 2>/dev/null && exit 1
     [ $n = 7 ] && { ${until('never')}; }
     mkdir -p runs; cat data/in > runs/$n`,
  )
  await writeFile(join(project, 'title'), 'written after the first steps\n')
  await submit(
    ['--files', '--name', 'report', '--after', 'sweep:any'],
    'echo report >> "$0/starts"; { cat title; cat runs/* | wc -l; } > report',
  )
  const wake = closeLid(laptop)
  await writeFile(join(outside, 'night'), '')

  await expect.poll(async () => (await typed(desk, 'logs', 'sweep[7]')).out).toBe('member 7\n')
  expect((await typed(desk, 'tasks', '--mesh')).out).toMatch(
    /queued +- +laptop +nas .* of 20 members completed.* sweep:/,
  )
  expect((await typed(desk, 'cancel', 'sweep[7]')).code).toBe(0)
  expect((await typed(desk, 'wait', 'report')).code).toBe(0)
  expect(await readdir(project)).toEqual(['.gitignore', 'title'])
  wake()

  await expect.poll(() => read('report').catch(() => '')).toBe('written after the first steps\n19\n')
  const members = Array.from({ length: 20 }, (_, at) => `${at + 1}`)
  expect(await starts()).toEqual(['download', ...members, '3', 'report'].sort())
  expect((await typed(laptop, 'wait', 'last')).out).toMatch(/completed on (desk|nas).*report/)
  expect((await readdir(join(project, 'runs'))).sort()).toEqual(members.filter((n) => n !== '7').sort())
  expect(await read('data/in')).toBe('corpus\n')
  const { tasks } = await json(desk, 'tasks', '--mesh', '--members', sweep)
  expect(new Set(tasks.map(({ node }: { node: string }) => node))).toEqual(new Set(['desk', 'nas']))
}, 300_000)

it('3 real nodes: the keeper’s copy follows edits and deletions, and loses neither an edit nor a result', async () => {
  await writeFile(join(project, 'notes'), 'first\n')
  await writeFile(join(project, 'model'), 'untrained\n')
  await typed(
    laptop,
    'wait',
    await submit(['--files'], 'echo trained > model; mkdir runs; echo old > runs/1'),
  )
  expect(await read('model')).toBe('trained\n')

  await rm(join(project, 'runs'), { recursive: true })
  const id = await submit(
    ['--files'],
    `ls > listing; ${until('go')}; echo again > model; echo by the task > notes`,
  )
  await writeFile(join(project, 'notes'), 'edited meanwhile\n')
  await writeFile(join(outside, 'go'), '')
  const { err } = await typed(laptop, 'wait', id)

  expect(await read('listing')).toBe('listing\nmodel\nnotes\n')
  expect(await read('model')).toBe('again\n')
  expect(await read('notes')).toBe('edited meanwhile\n')
  const beside =
    (await readdir(project)).find((name) => name.startsWith('notes.from-keeper')) ?? expect.fail()
  expect(await read(beside)).toBe('by the task\n')
  expect(err).toContain(beside)
  expect(err).not.toContain('has not seen it')
})

it('3 real nodes: a retry on the laptop uploads the corrected folder, and one elsewhere still brings its results to it', async () => {
  await writeFile(join(project, 'job.sh'), '[ $POPULI_ARRAY_INDEX = 1 ] && echo 1 > out-1')
  await submit(['--files', '--name', 'flawed', '--array', '1-2'], 'sh job.sh')
  expect((await typed(laptop, 'wait', 'flawed')).code).toBe(1)

  await writeFile(join(project, 'job.sh'), `echo $POPULI_TASK_ID > out-$POPULI_ARRAY_INDEX`)
  expect((await typed(laptop, 'retry', '--failed', 'flawed')).err).toMatch(/nas (keeps|has) th\w+ task/)
  expect((await typed(laptop, 'wait', 'flawed')).code).toBe(0)
  const first = await read('out-2')
  expect(await read('out-1')).toBe('1\n')

  expect((await typed(desk, 'retry', 'flawed')).err).toContain('the files that laptop uploaded last')
  // A newer hand-over must not hide that retry.
  await submit([], 'true')
  await expect.poll(() => read('out-2')).not.toBe(first)

  await typed(desk, 'wait', (await typed(desk, 'retry', 'flawed')).out.trim())
  await writeFile(join(project, 'job.sh'), 'echo third > out-$POPULI_ARRAY_INDEX')
  await typed(laptop, 'retry', 'flawed[2]')
  expect(await json(laptop, 'wait', 'last')).toMatchObject({ name: 'flawed[2]', state: 'completed' })
  expect(await read('out-2')).toBe('third\n')
}, 200_000)

it('3 real nodes: a kept task finds what an earlier command from the laptop has left in the worker’s copy', async () => {
  await typed(
    laptop,
    'run',
    '--files',
    '--on',
    'desk',
    '--',
    'sh',
    '-c',
    'mkdir node_modules; echo left > node_modules/x',
  )
  await mkdir(join(project, 'src'))

  const id = await submit(['--files', '--on', 'desk', '--keeper', 'nas'], 'cat node_modules/x')

  expect((await typed(laptop, 'logs', '-f', id)).out).toBe('left\n')
})

it('3 real nodes: a rule of the laptop fires once for a task that two machines know', async () => {
  const posts: string[] = []
  const phone = createServer(async (request, response) =>
    response.end(void posts.push(await text(request))),
  ).listen(0, '127.0.0.1')
  onTestFinished(() => void phone.close())
  await once(phone, 'listening')
  const channel = `[[notify]]\nname = "phone"\ntype = "webhook"\nurl = "http://127.0.0.1:${(phone.address() as AddressInfo).port}/"\n`
  await writeFile(
    join(laptop.dataDir, 'populi.toml'),
    `${channel}[[reaction]]\nname = "failed"\non = "task:failed"\ndo.notify = "phone"\n`,
    { flag: 'a' },
  )
  await laptop.cli(['reload'])
  await expect.poll(async () => (await json(nas, 'reactions')).others).toEqual(['laptop'])

  await typed(laptop, 'wait', await submit(['--name', 'doomed'], 'exit 3'))
  await expect.poll(() => posts.length).toBeGreaterThan(0)
  await laptop.cli(['reactions', 'send', 'phone'])

  expect(posts.filter((post) => post.includes('doomed'))).toHaveLength(1)
})

it('3 real nodes: `submit` says why a task stays, and which keeper cannot have it', async () => {
  const here = (
    await typed(laptop, 'submit', '--keeper', 'here', '--', 'sh', '-c', until('go'), outside)
  ).out.trim()
  const { out, err } = await typed(laptop, 'submit', '--', 'sh', '-c', until('go'), outside)
  const kept = out.trim()
  expect(err).toMatch(/nas keeps this task; this machine may sleep|until nas has the task/)

  expect((await typed(laptop, 'submit', '--after', here, '--', 'true')).err).toContain(
    'no other machine keeps it (a task in --after belongs to this machine)',
  )
  const ofSession = await typed(laptop, 'submit', '--json', '--session', 'plots', '--', 'true')
  expect(JSON.parse(ofSession.out).noKeeper).toBe('a session stays on its machine without --keeper')
  expect(await typed(laptop, 'submit', '--after', `${here},${kept}`, '--', 'true')).toMatchObject({
    code: 4,
    err: expect.stringContaining('(laptop, nas)'),
  })
  const after = JSON.parse((await typed(desk, 'submit', '--json', '--after', kept, '--', 'true')).out)
  expect(after).toMatchObject({ submitter: 'nas', typedOn: 'desk' })
  await writeFile(join(outside, 'go'), '')
  expect((await typed(desk, 'wait', after.taskId)).code).toBe(0)
})

it('3 real nodes: while its keeper is off, a task is followed at its worker, or given up', async () => {
  const running = await submit(['--on', 'desk', '--keeper', 'nas'], `echo begun; ${until('go')}`)
  const untilCopied = async (script: string): Promise<string> => {
    const id = await submit([], script)
    const copies = () => readdir(join(laptop.dataDir, 'output/submitter')).catch(() => [])
    await expect.poll(copies).toContainEqual(expect.stringContaining(id))
    return id
  }
  const earlier = await untilCopied('echo yesterday; echo warned >&2')
  // Output is copied task by task, so the first copy is complete when the second begins.
  await untilCopied('echo later')
  const waiting = await submit(['--after', running], 'echo second >> "$0/starts"')
  const givenUp = await submit(['--after', running], 'echo third >> "$0/starts"')
  await expect.poll(async () => (await typed(laptop, 'logs', running)).out).toBe('begun\n')
  await nas.end('SIGKILL')
  onTestFinished(async () => void (nas.pid === 0 && (await nas.up())))

  expect(await typed(laptop, 'logs', earlier)).toMatchObject({ out: 'yesterday\n', err: 'warned\n' })
  expect(await json(laptop, 'task', running)).toMatchObject({ source: 'worker', state: 'running' })
  expect(await typed(laptop, 'cancel', waiting)).toMatchObject({
    code: 5,
    err: expect.stringContaining(`populi cancel --force ${waiting}`),
  })
  await expect
    .poll(async () => (await typed(laptop, 'tasks')).out)
    .toContain('its keeper nas is out of reach')
  expect((await typed(laptop, 'cancel', '--force', givenUp)).out).toContain('it may still run')
  await nas.up()

  for (const id of [waiting, givenUp]) await untilTask(nas, id, { state: 'cancelled' })
  await writeFile(join(outside, 'go'), '')
  expect((await typed(laptop, 'wait', running)).code).toBe(0)
  expect(await readdir(outside)).toEqual(['go'])
})

it('3 real nodes: a node that stops ends a wait and a follow with exit code 5, and the task at the keeper goes on', async () => {
  const id = await submit(['--on', 'desk', '--keeper', 'nas'], `echo begun; ${until('go')}`)
  const client = controlClient(laptop.dataDir)
  const begun = Promise.withResolvers<void>()
  const { signal } = new AbortController()
  const ends = Promise.allSettled([
    client.wait(toTaskId(id), signal),
    client.logs(toTaskId(id), { follow: true, tail: undefined }, async () => begun.resolve(), signal),
  ])
  await begun.promise
  await laptop.end('SIGTERM')
  onTestFinished(async () => void (laptop.pid === 0 && (await laptop.up())))
  const stopped = { reason: { code: 'node.stopping', exitCode: 5 } }
  expect(await ends).toMatchObject([stopped, stopped])
  await writeFile(join(outside, 'go'), '')
  await untilTask(nas, id, { state: 'completed' })
})

it('3 real nodes: a conflict is reported by the step that has made the file, although one download brings both steps', async () => {
  await writeFile(join(project, 'm.txt'), 'base\n')
  const first = await submit(['--files'], `${until('go')}; echo x > pre.txt`)
  const second = await submit(['--files', '--after', first], 'echo result > m.txt')
  const wake = closeLid(laptop)
  await writeFile(join(project, 'm.txt'), 'edited\n')
  await writeFile(join(outside, 'go'), '')
  expect((await typed(desk, 'wait', second)).out).toContain('reached the keeper for laptop: m.txt')
  wake()

  expect((await typed(laptop, 'wait', first)).err).toBe('')
  expect((await typed(laptop, 'wait', second)).err).toContain('m.from-keeper-1.txt')
})

it('3 real nodes: a task does not claim the conflict file of another one that wrote the same path', async () => {
  await writeFile(join(project, 'm.txt'), 'base\n')
  const first = await submit(['--files'], `${until('go')}; echo first > m.txt`)
  await writeFile(join(project, 'm.txt'), 'edited\n')
  const second = await submit(['--files'], `${until('later')}; echo second > m.txt`)
  await writeFile(join(outside, 'go'), '')
  expect((await typed(laptop, 'wait', first)).out).toContain('downloaded: m.from-keeper-1.txt')
  await writeFile(join(outside, 'later'), '')

  expect((await typed(laptop, 'wait', second)).out).toContain('downloaded: m.txt')
  expect(await read('m.txt')).toBe('second\n')
})

it(
  '3 real nodes: a task that is submitted offline waits for the keeper that has results of its folder',
  NIGHTLY,
  async () => {
    await writeFile(join(project, 'model'), 'old\n')
    const training = await submit(['--files'], `${until('go')}; echo new > model`)
    const openLid = closeLid(laptop)
    await writeFile(join(outside, 'go'), '')
    await nas.cli(['wait', training])
    // A frozen keeper still has its connection, and would be sent both tasks.
    for (const node of [nas, desk]) await node.end('SIGKILL')
    openLid()
    await untilLaptopIsAlone()
    const offline = async (...args: string[]) =>
      (await typed(laptop, 'submit', '--on', 'desk', ...args)).out.trim()
    const evaluation = await offline('--files', '--', 'cat', 'model')
    const unrelated = await offline('--', 'true')

    await desk.up()
    await untilTask(laptop, unrelated, { state: 'completed', submitter: 'desk' })
    await nas.up()

    await untilTask(laptop, evaluation, { state: 'completed' })
    expect((await typed(laptop, 'logs', evaluation)).out).toBe('new\n')
  },
)

it.each([
  ['an array', ['--array', '1-2%1']],
  ['a group', ['--machines', '2']],
])(
  '3 real nodes: a step that is queued while its keeper is away gets what %s has rewritten',
  async (_, options) => {
    const first = await submit(['--files'], 'echo old > model')
    await typed(laptop, 'wait', first)
    const wake = closeLid(nas)
    const step = async (...args: string[]) =>
      (await typed(laptop, 'submit', '--files', '--keeper', 'nas', ...args)).out.trim()
    const second = await step(...options, '--', 'sh', '-c', 'echo new > model')
    const third = await step('--after', `${first},${second}`, '--', 'cp', 'model', 'report')
    wake()
    await untilConnected(mesh.nodes)

    expect(await typed(laptop, 'wait', third)).toMatchObject({ code: 0 })
    expect(await read('report')).toBe('new\n')
  },
)

it('3 real nodes: a step can be added to a pipeline after a reboot away from home', async () => {
  const training = await submit(['--files'], `${until('go')}; echo new > model`)
  const wakers = [closeLid(nas), closeLid(desk)]
  await laptop.end('SIGKILL')
  await laptop.up()

  const { code, out, err } = await typed(
    laptop,
    'submit',
    '--files',
    '--after',
    training,
    '--array',
    '1-2',
    '--retries',
    '1',
    '--',
    'cp',
    'model',
    'copy',
  )
  expect(code).toBe(0)
  expect(err).not.toContain('lacks')
  await writeFile(join(outside, 'go'), '')
  for (const wake of wakers) wake()

  expect((await typed(laptop, 'wait', out.trim())).code).toBe(0)
  expect(await read('copy')).toBe('new\n')
})

it('3 real nodes: a task that is submitted after a reboot away from home goes to the last keeper', async () => {
  expect((await typed(laptop, 'wait', await submit(['--files'], 'true'))).code).toBe(0)
  const wakers = [closeLid(nas), closeLid(desk)]
  await laptop.end('SIGKILL')
  await laptop.up()

  const { out } = await typed(laptop, 'submit', '--files', '--on', 'desk', '--', 'touch', 'made')
  for (const wake of wakers) wake()

  await untilTask(laptop, out.trim(), { state: 'completed' })
  expect((await json(laptop, 'task', out.trim())).submitter).toMatch(/nas|desk/)
  await expect.poll(() => readdir(project)).toEqual(['made'])
})

/** Adds the letter in `cfg` to its checkpoint, and ends when `go` exists. */
const RESUMING = `trap 'exit 1' TERM; mkdir -p ck; cat cfg >> ck/$POPULI_ARRAY_INDEX.last; cp ck/$POPULI_ARRAY_INDEX.last model$POPULI_ARRAY_INDEX
  echo >> "$0/starts"; ${until('go')}`
const untilStarts = (count: number) =>
  expect.poll(() => readFile(join(outside, 'starts'), 'utf8').catch(() => '')).toHaveLength(count)

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: a sweep starts afresh when the checkpoints of a cancelled one are deleted',
  async (keeper) => {
    const options = ['--keeper', keeper, '--on', 'desk', '--array', '1-2%2', '--checkpoint', 'ck']
    const sweep = () => typed(laptop, 'submit', ...options, '--', 'sh', '-c', RESUMING, outside)
    await writeFile(join(project, 'cfg'), 'a')
    const old = (await sweep()).out.trim()
    await untilStarts(2)

    expect((await typed(laptop, 'cancel', old)).code).toBe(0)

    expect(await readdir(join(project, 'ck'))).toEqual(['1.last', '2.last'])
    await rm(join(project, 'ck'), { recursive: true })
    await writeFile(join(project, 'cfg'), 'b')
    await writeFile(join(outside, 'go'), '')
    const fresh = await sweep()
    expect(fresh.err).not.toContain('lacks')
    expect((await typed(laptop, 'wait', fresh.out.trim())).code).toBe(0)
    expect([await read('model1'), await read('model2')]).toEqual(['b', 'b'])
  },
)

it.each(['SIGTERM', 'SIGKILL'] as const)(
  '3 real nodes: the files of an array can be fetched after %s of its worker',
  async (signal) => {
    await writeFile(join(project, 'cfg'), 'a')
    const sweep = await submit(['--files', '--keeper', 'nas', '--on', 'desk', '--array', '1-2%2'], RESUMING)
    await untilStarts(2)
    for (const member of [1, 2]) await untilTask(nas, `${Number(sweep) + member}`, { state: 'running' })
    await desk.end(signal)
    await desk.up()
    await untilConnected(mesh.nodes)

    expect((await typed(laptop, 'wait', sweep)).code).toBe(1)
    await expect.poll(async () => (await typed(laptop, 'wait', sweep)).err).toContain('desk keeps 4 files')

    expect((await typed(laptop, 'files', sweep, '--get')).code).toBe(0)
    expect([await read('model1'), await read('model2')]).toEqual(['a', 'a'])
    expect((await json(laptop, 'task', sweep)).folder).not.toHaveProperty('unfetched')
    await writeFile(join(outside, 'go'), '')
    const again = await typed(laptop, 'retry', sweep)
    expect(again.err).toContain('the new array has 2 members')
    await typed(laptop, 'wait', again.out.trim())
  },
)

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: late results stay out of a folder that was renewed',
  async (keeper) => {
    const out = join(project, 'out')
    await mkdir(out)
    const options = ['--files', '--keeper', keeper, '--on', 'desk']
    const old = await endWhileLaptopSleeps(options, () => {
      renameSync(out, `${out}.1`)
      mkdirSync(out)
    })
    await untilTask(laptop, old, { folder: { home: { state: 'home' } } })

    expect(await readdir(out)).not.toContain('model')
    const [, path = ''] =
      /downloaded.*: (out\.from-\S+\/model)/.exec((await typed(laptop, 'wait', old)).out) ?? []
    expect(await read(path)).toBe('')
  },
)

it('3 real nodes: a copy has the results at a keeper, or says that it lacks them', async () => {
  await mkdir(join(project, 'out'))
  const old = await endWhileLaptopSleeps(['--files', '--keeper', 'nas', '--on', 'desk'], () => closeLid(nas))
  await untilAllSee([laptop], 'nas', { status: expect.stringMatching(/suspect|dead/) })
  const copy = () => typed(laptop, 'cp', 'out', `desk:${outside}/`)

  await expect.poll(async () => (await copy()).err).toContain(`lacks the results of task ${old}`)

  nas.signal('SIGCONT')
  await untilConnected(mesh.nodes)
  await untilAllSee([laptop], 'nas', { status: 'alive' })
  expect((await copy()).err).not.toContain('lacks')
  expect(await readdir(join(outside, 'out'))).toEqual(['model'])
})

it.each(['nas', 'here'])('3 real nodes, keeper %s: overwritten results can be restored', async (keeper) => {
  const script = `${until('go')}; mkdir -p out; echo $POPULI_ARRAY_INDEX > out/r$POPULI_ARRAY_INDEX; ln -sf out latest`
  const options = ['--files', '--keeper', keeper, '--on', 'desk', '--array', '1-2']
  const sweep = (await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script, outside)).out.trim()
  expect(await typed(laptop, 'files', sweep, '--to', 'old')).toMatchObject({ code: 4 })
  await writeFile(join(outside, 'go'), '')
  await typed(laptop, 'wait', sweep)
  await writeFile(join(project, 'out/r1'), 'mine')
  await rm(join(project, 'out/r2'))

  expect(await typed(laptop, 'files', sweep, '--to', 'old')).toMatchObject({ code: 0, err: '' })
  const inPlace = await typed(laptop, 'files', sweep, '--to', '.')

  expect(await Promise.all(['old/out/r1', 'old/latest/r2'].map(read))).toEqual(['1\n', '2\n'])
  const [beside = ''] = /out\/r1\.from-task-\d+/.exec(inPlace.err) ?? []
  expect(await Promise.all(['out/r1', beside, 'out/r2'].map(read))).toEqual(['mine', '1\n', '2\n'])
})

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: the results are here when `logs -f` ends',
  async (keeper) => {
    const options = ['--files', '--keeper', keeper, '--on', 'desk']
    const id = (
      await typed(laptop, 'submit', ...options, '--', 'sh', '-c', 'seq 500000 > numbers')
    ).out.trim()
    await typed(laptop, 'logs', '-f', id)
    expect(await readdir(project)).toContain('numbers')
  },
)

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: a rotation of backups keeps what it keeps at home',
  async (keeper) => {
    const made =
      'i=1; for d in mon tue wed thu fri; do mkdir $d; touch $d/dump; touch -t 20200"$i"010000 $d; i=$((i+1)); done'
    const options = ['--files', '--delete', '--keeper', keeper, '--on', 'desk']
    const finish = async (script: string) =>
      typed(laptop, 'wait', (await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script)).out.trim())
    await finish(made)
    await writeFile(join(project, 'locked'), '', { mode: 0o444 })

    const { err } = await finish('ls -dt */ | tail -n +3 | xargs rm -r; find . -name locked -delete')

    expect((await readdir(project)).filter((name) => /^(mon|tue|wed|thu|fri|locked)$/.test(name))).toEqual([
      'fri',
      'thu',
    ])
    expect(err).toContain('`--delete` has deleted locked, ')
  },
)

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: `wait --all` names a conflict of a task that had ended',
  async (keeper) => {
    const options = ['--files', '--keeper', keeper, '--on', 'desk']
    const id = (
      await typed(laptop, 'submit', ...options, '--', 'sh', '-c', `${until('go')}; echo 1 > r`, outside)
    ).out.trim()
    await writeFile(join(project, 'r'), 'mine')
    await writeFile(join(outside, 'go'), '')
    await untilTask(laptop, id, { folder: { home: { state: 'home' } } })

    expect((await typed(laptop, 'wait', '--all', '--verbose')).err).toContain(
      `task ${id} in ${project}: r exists here`,
    )
  },
)

it('3 real nodes: a step is cancelled with the step before it, if neither has reached the keeper', async () => {
  for (const node of [nas, desk]) await node.end('SIGTERM')
  for (const name of ['nas', 'desk']) await untilAllSee([laptop], name, { status: 'left' })
  const queue = async (...options: string[]) =>
    (await typed(laptop, 'submit', '--files', '--on', 'desk', ...options, '--', 'true')).out.trim()
  const first = await queue()
  const second = await queue('--after', first)
  await typed(laptop, 'cancel', first)
  for (const node of [nas, desk]) await node.up()

  await typed(laptop, 'wait', second)
  expect(await json(laptop, 'task', second)).toMatchObject({
    state: 'cancelled',
    reason: 'dependency_failed',
  })
})

it.each(['was given up', 'is in --after'])(
  '3 real nodes: a task that is submitted offline gets the results of one that %s',
  async (how) => {
    const old = await submit(['--files', '--on', 'desk', '--keeper', 'nas'], `${until('go')}; echo old > out`)
    const openLid = closeLid(laptop)
    await writeFile(join(outside, 'go'), '')
    await typed(nas, 'wait', old)
    for (const node of [nas, desk]) await node.end('SIGKILL')
    openLid()
    await untilLaptopIsAlone()
    if (how === 'was given up') await typed(laptop, 'cancel', '--force', old)
    // A task that was given up draws no other to its keeper, so the first machine to return would get this one.
    const link = how === 'is in --after' ? ['--after', old] : ['--keeper', 'nas']
    const next = await typed(laptop, 'submit', '--files', '--on', 'desk', ...link, '--', 'cat', 'out')
    for (const node of [desk, nas]) await node.up()

    const { out, err } = await typed(laptop, 'logs', '-f', next.out.trim())
    expect(out, next.err + err).toBe('old\n')
    expect(next.err).not.toContain('lacks')
  },
)

it('3 real nodes: after a task was given up, the next one that runs without its keeper says what it lacks', async () => {
  const old = await submit(['--files', '--on', 'nas', '--keeper', 'nas'], `${until('go')}; echo old > out`)
  const openLid = closeLid(laptop)
  await writeFile(join(outside, 'go'), '')
  await typed(nas, 'wait', old)
  await nas.end('SIGKILL')
  openLid()
  await untilAllSee([laptop], 'nas', { status: expect.stringMatching(/suspect|dead/) })
  await typed(laptop, 'cancel', '--force', old)
  const queue = (...options: string[]) =>
    typed(laptop, 'submit', '--files', '--on', 'desk', ...options, '--', 'cat', 'out')
  const [next, later, advised] = [await queue(), await queue(), await queue('--keeper', 'nas')]
  await nas.up()

  expect(next.err).toContain(`lacks any results that nas has of task ${old}`)
  expect(later.err).not.toContain(old)
  expect((await typed(laptop, 'logs', '-f', advised.out.trim())).out).toBe('old\n')
  await typed(laptop, 'wait', next.out.trim(), later.out.trim())
})

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: a task that resumes names the files that a cancelled one has left',
  async (keeper) => {
    const options = ['--files', '--keeper', keeper, '--on', 'desk', '--checkpoint', 'ck']
    const script = `mkdir ck; touch ck/last; echo 1 > loss; trap 'sleep 0.1; touch ck/last; exit 143' TERM; echo >> "$0/starts"; ${until('never')}`
    const old = (await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script, outside)).out.trim()
    await untilStarts(1)
    await typed(laptop, 'cancel', old)

    const next = await typed(laptop, 'submit', ...options, '--', 'true')

    expect(next.err).toContain(`lacks the files that task ${old} has left on its worker`)
    await typed(laptop, 'wait', next.out.trim())
    const again = await typed(laptop, 'retry', next.out.trim())
    expect(again.err).toContain(`lacks the files that task ${old} has left on its worker`)
    await typed(laptop, 'wait', again.out.trim())
  },
)

it('3 real nodes: a file that was deleted while a step appended to it is named by that step and the next', async () => {
  await writeFile(join(project, 'log'), 'old\n')
  const first = await submit(['--files'], `${until('go')}; echo 1 >> log`)
  await rm(join(project, 'log'))
  const second = await submit(['--files', '--after', first], 'true')
  await writeFile(join(outside, 'go'), '')

  expect((await typed(laptop, 'wait', second)).err).toContain('and not as they are in the folder: log')
  expect((await typed(laptop, 'wait', first)).err).toContain('so they are back: log')
})

it('3 real nodes: the wait for the last step names the conflicts of the step before', async () => {
  const first = await submit(['--files'], `${until('go')}; echo theirs > table`)
  const last = await submit(['--files', '--after', first], 'touch report')
  await writeFile(join(project, 'table'), 'mine')
  await writeFile(join(outside, 'go'), '')

  expect((await typed(laptop, 'wait', last)).err).toMatch(
    new RegExp(`task ${first}: .* saved as table\\.from-`),
  )
})

it('3 real nodes: the files of a sweep that was cancelled offline reach the next submission', async () => {
  const script = `touch made$POPULI_ARRAY_INDEX; echo >> "$0/starts"; [ $POPULI_ARRAY_INDEX = 1 ] || { ${until('never')}; }`
  const sweep = await submit(['--files', '--on', 'desk', '--keeper', 'nas', '--array', '1-2%1'], script)
  await untilStarts(2)
  for (const node of [nas, desk]) await node.end('SIGTERM')
  await typed(laptop, 'cancel', sweep)
  // If desk reported its interrupted member before the cancel had reached nas, the sweep would have failed by then.
  await nas.up()
  await untilTask(nas, sweep, {
    runs: expect.arrayContaining([expect.objectContaining({ state: 'cancel_requested' })]),
  })
  await desk.up()
  await untilTask(laptop, sweep, { state: 'cancelled' })

  const next = await typed(laptop, 'submit', '--files', '--', 'cat', 'made1')

  expect((await typed(laptop, 'wait', next.out.trim())).code).toBe(0)
})

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: a cancel downloads the data of a server, and the next one has it',
  async (keeper) => {
    const options = ['--files', '--keeper', keeper, '--on', 'desk', '--restart', 'always']
    const script = `mkdir -p wiki/.git .cache; touch wiki/.git/HEAD .cache/n; (umask 027; printf x >> rows); cp rows "$0/starts"; ${until('never')}`
    const server = (await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script, outside)).out.trim()
    await untilStarts(1)
    const cancelled = await typed(laptop, 'cancel', server)
    expect(cancelled.out).toContain('downloaded: rows')
    expect(await read('rows')).toBe('x')

    const again = await typed(laptop, 'retry', server)

    expect(again.err).not.toMatch(/lacks|stays on/)
    expect((await stat(join(project, 'rows'))).mode & 0o777).toBe(0o640)
    await untilStarts(2)

    await typed(laptop, 'cancel', again.out.trim())
    const other = await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script, outside)
    await expect.poll(() => readFile(join(outside, 'starts'), 'utf8')).toBe('xxx')
    await typed(laptop, 'cancel', other.out.trim())
    expect(other.err).not.toContain('lacks')
  },
)

it('3 real nodes: a server that is retried twice on another machine has the data of each run', async () => {
  const script = `printf x >> rows; cp rows "$0/starts"; ${until('never')}`
  let server = await submit(['--files', '--keeper', 'nas', '--on', 'desk', '--restart', 'always'], script)
  const rows = () => readFile(join(outside, 'starts'), 'utf8')
  for (const before of ['x', 'xx', 'xxx']) {
    await expect.poll(rows).toBe(before)
    await typed(desk, 'cancel', server)
    server = (await typed(desk, 'retry', server)).out.trim()
  }
  await expect.poll(rows).toBe('xxxx')
  await typed(desk, 'cancel', server)
})

it.each(['nas', 'here'])(
  '3 real nodes, keeper %s: a retried server has its ignored data, although the user has opened it',
  async (keeper) => {
    await writeFile(join(project, '.gitignore'), 'rows\n')
    const options = ['--files', '--keeper', keeper, '--on', 'desk', '--restart', 'always']
    const script = `echo x >> rows; cp rows "$0/starts"; ${until('never')}`
    const server = (await typed(laptop, 'submit', ...options, '--', 'sh', '-c', script, outside)).out.trim()
    await expect.poll(starts).toEqual(['x'])
    await typed(laptop, 'cancel', server)
    await writeFile(join(project, 'rows'), 'x\nmine\n')

    const again = await typed(laptop, 'retry', server)

    await expect.poll(starts).toEqual(['mine', 'x', 'x'])
    await typed(laptop, 'cancel', again.out.trim())
  },
)

it('3 real nodes: a step says that it gets a file which the step before has deleted', async () => {
  await writeFile(join(project, 'raw'), '')
  const first = await submit(['--files'], `${until('go')}; rm raw`)
  const queued = await submit(['--files', '--after', first], 'true')
  await writeFile(join(outside, 'go'), '')

  expect((await typed(laptop, 'wait', queued)).err).toContain('a deletion needs --delete: raw')
  const later = await typed(laptop, 'submit', '--files', '--after', first, '--', 'true')
  expect(later.err).toContain('a deletion needs --delete: raw')
  await typed(laptop, 'wait', later.out.trim())
})

it('3 real nodes: the retry of a step says that it does not wait for the step that had failed', async () => {
  const first = await submit(['--files'], `${until('go')}; false`)
  const second = await submit(['--files', '--after', first], 'true')
  await writeFile(join(outside, 'go'), '')
  await typed(laptop, 'wait', second)

  const { out, err } = await typed(laptop, 'retry', second)

  expect(err).toContain('does not wait for the tasks in --after')
  await typed(laptop, 'wait', out.trim())
})

it('3 real nodes: results can be copied from their worker while the keeper is lost', async () => {
  const id = await submit(
    ['--files', '--on', 'desk', '--keeper', 'nas'],
    `echo saved > notes; echo begun; ${until('go')}`,
  )
  await expect.poll(async () => (await typed(laptop, 'logs', id)).out).toBe('begun\n')
  await nas.end('SIGKILL')
  onTestFinished(() => nas.up())
  await writeFile(join(outside, 'go'), '')
  const advice = async () =>
    /`populi (cp .*)`/.exec((await typed(laptop, 'files', id, '--on', 'desk')).out)?.[1] ?? ''
  await expect.poll(advice).not.toBe('')

  expect(await typed(laptop, ...(await advice()).split(' '))).toMatchObject({ code: 0 })
  expect(await read(`results-${id}-1/notes`)).toBe('saved\n')
})

it('3 real nodes: a hand-over without an answer shows in `status` and `depends`, and can be cancelled', async () => {
  await laptop.cli(['wait', await submit([], 'true')])
  const wake = closeLid(nas)
  const { taskId, needsThisNode } = JSON.parse(
    (await typed(laptop, 'submit', '--json', '--keeper', 'nas', '--', 'sh', '-c', until('never'), outside))
      .out,
  )

  expect(needsThisNode).toBe('waits_here')
  expect((await typed(laptop, 'status')).out).toContain(`task ${taskId} has not reached the keeper nas yet`)
  expect((await typed(laptop, 'depends', 'laptop')).out).toContain('is being handed over from laptop to nas')
  expect((await typed(laptop, 'cancel', taskId)).code).toBe(5)
  wake()

  expect(await json(laptop, 'wait', taskId)).toMatchObject({ state: 'cancelled' })
})

it('3 real nodes: the kill switch ends a task that runs on its keeper', async () => {
  const id = await submit(['--on', 'nas'], until('never'))
  await untilTask(nas, id, { state: 'running' })

  await nas.cli(['rollout', 'back', '--now'])

  await untilTask(nas, id, { state: 'cancelled' })
  await nas.cli(['switch', 'remote', 'on'])
  await untilAllSee(mesh.nodes, 'nas', { remoteExecute: true })
})

it('3 real nodes: a retry has the limits that were changed at the keeper, unless it names its own', async () => {
  const first = await submit(['--timeout', '1h', '--array', '1-2', '--at-once', '2'], until('never'))
  await typed(laptop, 'queue', first, '--timeout', '2h', '--at-once', '1')
  await typed(laptop, 'cancel', first)
  await typed(laptop, 'wait', first)
  for (const [options, hours] of [
    [[], 2],
    [['--timeout', '3h'], 3],
  ] as const) {
    const id = (await typed(laptop, 'retry', ...options, first)).out.trim()
    await untilTask(nas, `${Number(id) + 1}`, { state: 'running' })
    expect(await json(nas, 'task', id)).toMatchObject({ timeoutMs: hours * 3_600_000 })
    expect((await typed(nas, 'task', `${Number(id) + 2}`)).code).not.toBe(0)
    await typed(laptop, 'cancel', id)
  }
}, 60_000)

// This comes last, because the laptop is gone afterwards.
it('3 real nodes: a keeper ends the tasks of a machine that is expelled', async () => {
  const id = await submit(['--array', '1-8'], until('never'))

  await nas.cli(['expel', 'laptop', '--yes'])

  await typed(nas, 'wait', id)
  expect(await json(nas, 'task', id)).toMatchObject({ state: 'cancelled' })
})
