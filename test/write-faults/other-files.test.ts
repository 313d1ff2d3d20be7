/** A training writes outside its checkpoints, and goes on on another machine. Its results must be those of a run that was resumed at home. */
import { closeSync, existsSync, openSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { listFileNotices } from '../../src/cli/render/file-notices.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { type Command, runCommandsOn } from './commands.ts'
import { type Options, User } from './user.ts'
import { World } from './world.ts'

const EPOCH_MS = 25_000
const FOR_EVER_MS = 1e9
const VIAS = ['submit', 'a keeper'] as const

const at = ({ spec }: Command, path: string) => join(spec.cwd ?? '', path)
const append = (command: Command, path: string, line: string) =>
  command.write(path, `${command.read(path) ?? ''}${line}\n`)

function saveEpoch(command: Command) {
  const epoch = Number(command.read('ck/epoch') ?? 0) + 1
  append(command, 'loss.csv', `${epoch}`)
  command.write(`samples/${epoch}.bin`, `\0${epoch}`)
  rmSync(at(command, `samples/${epoch - 2}.bin`), { force: true })
  command.write('ck/epoch', `${epoch}`)
}

/** Two epochs run on `desk`, and every later command runs one more. */
async function train(via: (typeof VIAS)[number], options: Options, first = (_: Command): unknown => 0) {
  const world = new World(via === 'a keeper' ? 2 : 1)
  const user = new User(world)
  await world.start()
  onTestFinished(() => world.stop())
  user.edit('loss.csv', 'epoch\n')
  user.edit('todo', 'x')
  const later: Command[] = []
  const resume = (command: Command) => {
    later.push(command)
    saveEpoch(command)
  }
  for (const name of ['nas', 'notebook']) runCommandsOn(world.mesh.get(name).executor, world.time, resume)
  const program = (command: Command) => {
    if (command.spec.argv[0] !== 'train') return
    command.runsMs = FOR_EVER_MS
    rmSync(at(command, 'todo'))
    saveEpoch(command)
    command.after(EPOCH_MS, () => saveEpoch(command))
    first(command)
  }
  const task = await user.submit('train', program, {
    ...options,
    folder: { checkpoint: 'ck', deletes: true, ...options.folder },
  })
  await world.until('the command runs', () => world.commands.length > 0)
  await world.time.run(2 * EPOCH_MS)
  return { world, user, task, later }
}

async function finish(user: User, task: TaskView) {
  await user.wait(task)
  await user.world.time.run(10_000)
  const view = await user.type('task', () => user.client.task(task.taskId))
  const notices = listFileNotices(view).map(({ text }) => text)
  return { state: view.state, files: Object.fromEntries(user.readFolder()), notices: notices.join('\n') }
}

const MOVES = { fallback: 'local' } as Options
const RESUMED = {
  'ck/epoch': '3',
  'loss.csv': 'epoch\n1\n2\n3\n',
  'samples/2.bin': '\x002',
  'samples/3.bin': '\x003',
}

test('a task whose machine is lost goes on with its log, samples and deletions', async () => {
  const { world, user, task } = await train('submit', MOVES)
  world.crash('desk', FOR_EVER_MS)
  const { state, files, notices } = await finish(user, task)
  expect({ state, files }).toEqual({ state: 'completed', files: RESUMED })
  expect(notices).toContain('with its checkpoints and its other files')
  expect(notices).not.toContain('lacks')
})

test('lines that another task appends meanwhile are kept beside those of a task that moves', async () => {
  const { world, user, task } = await train('submit', MOVES)
  await user.wait(await user.submit('other', (command) => append(command, 'loss.csv', 'other')))
  world.crash('desk', FOR_EVER_MS)
  expect((await finish(user, task)).files['loss.csv']).toBe('epoch\nother\n1\n2\n3\n')
})

test('a task that yields takes along what it wrote after its last save', async () => {
  const { world, user, task, later } = await train('submit', MOVES)
  const [command] = world.commands as [Command]
  append(command, 'loss.csv', 'flushed')
  world.mesh.get('desk').node.worker.yieldDevices(command.spec.executionId)
  expect((await finish(user, task)).files['loss.csv']).toBe('epoch\n1\n2\nflushed\n3\n')
  expect(later).toHaveLength(1)
})

test('a file that is being written and one that is too large stay behind, and are named', async () => {
  const { world, user, task, later } = await train('submit', MOVES, (command) => {
    command.write('half.bin', '\0half')
    command.write('open.txt', 'a line\n')
    command.write('cache.bin', '')
    truncateSync(at(command, 'cache.bin'), 2 * LIMITS.otherFilesBytesMax)
    for (const name of ['half.bin', 'open.txt']) {
      const descriptor = openSync(at(command, name), 'r+')
      onTestFinished(() => closeSync(descriptor))
    }
  })
  world.crash('desk', FOR_EVER_MS)
  const { files, notices } = await finish(user, task)
  expect(files).toEqual({ ...RESUMED, 'open.txt': 'a line\n' })
  expect(existsSync(at(later[0] as Command, 'half.bin'))).toBe(false)
  expect(notices).toMatch(/lacks these files of the last one: half.bin.*cache.bin.*--get --attempt 1/)
})

test.for(VIAS)('%s: a retry of a task that was given up with its machine has its log', async (via) => {
  const { world, user, task } = await train(via, {})
  world.crash('desk', FOR_EVER_MS)
  await world.time.run(20_000)
  await user.type('cancel', () => user.client.cancel(task.taskId, { force: true }))
  expect((await finish(user, task)).files).toMatchObject({ 'ck/epoch': '2', 'loss.csv': 'epoch\n1\n2\n' })
})

test.for(VIAS)(
  '%s: a cancel brings the log with the checkpoint, and `--get` does not repeat its lines',
  async (via) => {
    const { world, user, task } = await train(via, {})
    await user.cancel(task)
    const saved = { 'ck/epoch': '2', 'loss.csv': 'epoch\n1\n2\n' }
    expect((await finish(user, task)).files).toMatchObject(saved)
    await user.type('get', () => user.client.results(task.taskId, { does: 'get' }))
    await world.time.run(10_000)
    expect(Object.fromEntries(user.readFolder())).toEqual({
      ...saved,
      'samples/1.bin': '\x001',
      'samples/2.bin': '\x002',
    })
  },
)

test('an array whose keeper is off is a problem on the machine where it was submitted', async () => {
  const { world } = await train('a keeper', { array: { indices: [[1, 3]], atOnce: 1 } } as Options)
  const listProblems = () =>
    world.mesh
      .get('notebook')
      .node.hooks.all('problems')
      .flatMap((list) => list({} as never))
  expect(listProblems()).toEqual([])
  world.crash('nas', FOR_EVER_MS)
  await world.time.run(60_000)
  expect(listProblems()).toMatchObject([{ fault: expect.stringContaining('nothing of train can start') }])
})

test('a log among the checkpoints that never rests moves too', async () => {
  const { world, user, task } = await train('submit', MOVES, (command) => {
    for (let ms = 0; ms < 2 * EPOCH_MS; ms += 1000)
      command.after(ms, () => append(command, 'ck/steps.csv', `${ms}`))
  })
  world.crash('desk', FOR_EVER_MS)
  expect((await finish(user, task)).files['ck/steps.csv']).toMatch(
    new RegExp(`^0\n1000\n.*\n${EPOCH_MS}\n`, 's'),
  )
})

test.for(['is lost', 'is cancelled'])(
  'a task whose --checkpoint is one file, and that %s, keeps it',
  async (end) => {
    const { world, user, task } = await train('submit', { ...MOVES, folder: { checkpoint: 'ck/epoch' } })
    if (end === 'is lost') world.crash('desk', FOR_EVER_MS)
    else await user.cancel(task)
    expect((await finish(user, task)).files).toMatchObject(end === 'is lost' ? RESUMED : { 'ck/epoch': '2' })
  },
)
