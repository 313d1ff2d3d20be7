/** What the user does while a write fails. */

import { LIMITS } from '../../src/base/index.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { gpu } from '../placement/support.ts'
import type { Command } from './commands.ts'
import type { User } from './user.ts'

const FOR_EVER_MS = 1e9

function train(command: Command) {
  command.make('out/model')
  command.appendRow()
}

/** Only a crash of its machine may fail a task. */
async function complete(user: User, task: TaskView) {
  const { state, error } = await user.wait(task)
  user.world.expect(
    state === 'completed' || user.world.fault?.way === 'crash',
    `${task.name} is ${state}: ${error}`,
  )
}

async function untilRunning({ world }: User, { taskId }: TaskView, holds = (_: Command) => true) {
  await world.until(
    'the command runs',
    () =>
      world.commands.some((one) => one.state === 'running' && holds(one)) ||
      world.mesh.nodes.some(({ node }) => node.submitter.get(taskId)?.isEnded),
  )
}

async function runTwoSteps(user: User, options: { keeper?: string }) {
  const first = await user.submit('train', train, options)
  const evaluate = (command: Command) => {
    for (const [path, content] of user.lastCommandsOf(first).flatMap(({ made }) => [...made]))
      user.world.expect(command.read(path) === content, `a task with --after lacks ${path}`)
    train(command)
  }
  const second = await user.submit('evaluate', evaluate, {
    ...options,
    after: [{ taskId: first.taskId, anyEnd: false }],
  })
  await complete(user, first)
  await complete(user, second)
}

export const SCENES: Record<string, (user: User) => Promise<void>> = {
  single: (user) => runTwoSteps(user, {}),

  keeper: (user) => runTwoSteps(user, { keeper: 'nas' }),

  /** One disk has the copies and the store. While one member's results are stored, the next member may need space. */
  async 'own-keeper'(user) {
    const member = (command: Command) => {
      train(command)
      command.runsMs = 1000 * command.index
    }
    const options = { keeper: 'desk', array: { indices: [[1, 3] as const], atOnce: 2 } }
    await complete(user, await user.submit('sweep', member, options))
  },

  /** The second task's data is fetched while the first one has the GPU. */
  async prepared(user) {
    const { mesh, time } = user.world
    mesh.get('desk').gpus.devices = [gpu('a')]
    await time.run(3000)
    const tasks = []
    for (const name of ['a', 'b']) {
      const data = name.repeat(LIMITS.preparedFolderBytesMin)
      user.edit(name, data)
      const read = (command: Command) => {
        user.world.expect(command.read(name) === data, `${name} has other data`)
        command.runsMs = 3000
        train(command)
      }
      tasks.push(await user.submit(name, read, { demand: { resources: { gpus: 1 } } }))
    }
    for (const task of tasks) await complete(user, task)
  },

  async stopped(user) {
    for (const how of ['down', 'cancel']) {
      const task = await user.submit(how, (command) => {
        command.make('out/model')
        command.runsMs = FOR_EVER_MS
      })
      await untilRunning(user, task)
      await (how === 'down' ? user.world.restart('desk') : user.cancel(task))
      await user.wait(task)
    }
  },

  async array(user) {
    await complete(user, await user.submit('sweep', train, { array: { indices: [[1, 3]], atOnce: 2 } }))
  },

  /** The first two members end together. The last one takes the results of the third, and its GPU is freed late. */
  async shared(user) {
    const member = (command: Command) => {
      train(command)
      command.runsMs = (command.index === 4 ? 8500 : 8000) - (user.world.time.now() % 1000)
      command.holdsGpu = command.index === 4
    }
    const options = { array: { indices: [[1, 4] as const], atOnce: 2 }, folder: { isShared: true } }
    await complete(user, await user.submit('sweep', member, options))
  },

  /** Two members hold the results of a third when their machine goes down. */
  async 'shared-reboot'(user) {
    let isRebooted = false
    const member = (command: Command) => {
      command.make('out/model')
      if (command.index > 1 && !isRebooted) command.runsMs = FOR_EVER_MS
    }
    const options = {
      array: { indices: [[1, 3] as const], atOnce: 3 },
      folder: { isShared: true },
      retries: 1,
    }
    const task = await user.submit('sweep', member, options)
    await untilRunning(user, task)
    await user.world.time.run(3000)
    isRebooted = true
    user.world.crash('desk')
    await complete(user, task)
  },

  /** Both attempts rewrite a submitted file. The user fetches the files of the first one when the second has completed. */
  async restarted(user) {
    const { world } = user
    user.edit('state', 'submitted')
    user.contested.add('state')
    let isRebooted = false
    const rewrite = (command: Command) => {
      command.make('out/model')
      command.write('state', isRebooted ? 'completed' : 'interrupted')
      if (!isRebooted) command.runsMs = FOR_EVER_MS
    }
    const task = await user.submit('train', rewrite, { retries: 1 })
    await untilRunning(user, task)
    isRebooted = true
    world.crash('desk')
    await complete(user, task)
    await user.followAdvice(task.taskId)
    await world.heal()
    await user.wait(task)
    const [state, isCompleted] = [user.readFolder().get('state'), world.commands.at(-1)?.state === 'exited']
    world.expect(state === 'completed' || !isCompleted, `the ${state} attempt has the name`)
  },

  async checkpoint(user) {
    const { world } = user
    let isFetched = false
    const resume = (command: Command) => {
      command.make('out/log')
      const found = ['weights', 'optimizer'].map((name) => command.read(`ckpt/${name}`))
      if (isFetched)
        return world.expect(`${found}` === 'weights,optimizer', `the next attempt begins with ${found}`)
      for (const name of ['weights', 'optimizer']) command.write(`ckpt/${name}`, name)
      command.runsMs = FOR_EVER_MS
    }
    const task = await user.submit('train', resume, { folder: { checkpoint: 'ckpt' } })
    await untilRunning(user, task)
    await world.until('a checkpoint is fetched', () =>
      world.mesh.nodes.some(({ node }) => node.submitter.get(task.taskId)?.task.record.folder?.checkpoint),
    )
    isFetched = true
    world.crash('desk')
    await complete(user, task)
  },

  async server(user) {
    const { world } = user
    const serve = (command: Command) => {
      for (const [path, content] of world.commands.flatMap(({ made }) => [...made]))
        world.expect(command.read(path) === content, `the server starts without ${path}`)
      command.make('data/notes')
      command.runsMs = FOR_EVER_MS
    }
    const first = await user.submit('web', serve, { demand: { resources: { restart: 'always' } } })
    await untilRunning(user, first)
    user.edit('main.py', 'the second version')
    const findNext = async () =>
      (await user.client.tasks()).find(({ taskId, state }) => taskId !== first.taskId && state !== 'failed')
    const second = await user.type(
      'restart',
      async () =>
        (await findNext()) ?? user.client.retry(first.taskId, { onlyFailed: false, replaces: true }),
    )
    await world.until('the new code runs', () =>
      world.commands.some((one) => one.state === 'running' && one.read('main.py') === 'the second version'),
    )
    user.tasks.push(second)
    await user.cancel(second)
    await user.wait(second)
    await user.type('files web --get', () => user.client.results(second.taskId, { does: 'get' }))
  },

  /** Results that need a connection of their own, replace a file, and were fetched once while the command ran. */
  async download(user) {
    const task = await user.submit('train', (command) => {
      train(command)
      command.runsMs = 5000
      command.after(4000, () => {
        command.make('out/deep/large', 20_000)
        command.write('main.py', 'formatted')
        command.made.set('main.py', 'formatted')
      })
    })
    await untilRunning(user, task)
    await user
      .type('files --get', () => user.client.results(task.taskId, { does: 'get' }), 1)
      .catch(() => undefined)
    await complete(user, task)
  },
}
