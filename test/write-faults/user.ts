/** The user at the laptop, who makes the calls of the command line and reads what it prints. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { includesTask, rangesOfTask, type TaskId, toCodedError } from '../../src/base/index.ts'
import { exitCodeOfTask } from '../../src/cli/exit-code.ts'
import { listFileNotices } from '../../src/cli/render/file-notices.ts'
import { describeEarlierAttempt } from '../../src/cli/render/task.ts'
import { FILES_CALLS } from '../../src/features/files/spec.ts'
import { CORE_CALLS, type RunRequest, type TaskView } from '../../src/node/control/index.ts'
import type { Command } from './commands.ts'
import type { World } from './world.ts'

const CALLS = { ...CORE_CALLS, ...FILES_CALLS }
const TRIES_MAX = 12

export type Options = Partial<Omit<RunRequest, 'folder'>> & { folder?: Partial<RunRequest['folder']> }

export class User {
  readonly world: World
  readonly tasks: TaskView[] = []
  /** The paths that two commands write without seeing each other's version. */
  readonly contested = new Set<string>()

  constructor(world: World) {
    this.world = world
  }

  get client() {
    return this.world.hostOf('notebook').control.as('user', CALLS)
  }

  edit(path: string, content: string) {
    writeFileSync(join(this.world.folder, path), content)
  }

  /** Path → content of the files in the folder, except for downloads under way. */
  readFolder() {
    const files = globSync('**', { cwd: this.world.folder, withFileTypes: true }).filter((one) =>
      one.isFile(),
    )
    const paths = files.map(({ parentPath, name }) => join(parentPath, name))
    return new Map(paths.map((path) => [relative(this.world.folder, path), readFileSync(path, 'utf8')]))
  }

  /** Types a command again ten seconds after each error. */
  async type<Answer>(what: string, call: () => Promise<Answer>, triesMax = TRIES_MAX): Promise<Answer> {
    const { world } = this
    for (let tries = 1; ; tries++) {
      await world.until('the laptop is up', () => world.mesh.get('notebook').up)
      const { time } = world.mesh.get('notebook')
      const answer = Promise.resolve().then(call)
      let end: string | undefined
      void answer
        .then(
          () => 'ok',
          (thrown) => toCodedError(thrown).message,
        )
        .then((how) => {
          end = how
        })
      await world.until(what, () => end !== undefined || time.isOver)
      world.log(`user: ${what} → ${end}`)
      if (end === 'ok') return answer
      if (tries === triesMax) throw new RangeError(`${what} fails: ${end}`)
      await world.time.run(10_000)
    }
  }

  async submit(name: string, program: (command: Command) => void, { folder, ...options }: Options = {}) {
    this.world.programs.set(name, program)
    const request = {
      ...{
        name,
        argv: [name],
        env: {},
        cwd: undefined,
        timeoutMs: undefined,
        on: 'desk',
        keeper: this.world.keeper,
        ...options,
      },
      folder: { path: this.world.folder, also: [], deletes: false, ...folder },
    } as RunRequest
    const findAccepted = async () =>
      (await this.client.tasks()).find((one) => one.name === name && one.state !== 'failed')
    const task = await this.type(
      `submit ${name}`,
      async () => (await findAccepted()) ?? this.client.submit(request),
    )
    this.tasks.push(task)
    return task
  }

  cancel({ taskId, name }: TaskView) {
    return this.type(
      `cancel ${name}`,
      async () => (await this.client.task(taskId)).endedUnixMs ?? this.client.cancel(taskId, {}),
    )
  }

  /** Exit code 0 means that all results are at home. */
  async wait({ taskId, name }: TaskView) {
    const task = await this.type(`wait ${name}`, () => this.client.wait(taskId, new AbortController().signal))
    const missing = exitCodeOfTask(task) === 0 ? this.listMissing(this.lastCommandsOf(task)) : []
    this.world.expect(missing.length === 0, `wait ${name} returns 0 without ${missing}`)
    return task
  }

  lastCommandsOf(task: TaskView) {
    const last = new Map(this.world.commands.map((one) => [`${one.spec.env['POPULI_TASK_ID']}`, one]))
    return [...last].flatMap(([id, command]) => (includesTask(rangesOfTask(task), id) ? command : []))
  }

  listMissing(commands: readonly Command[]) {
    const files = this.readFolder()
    return commands.flatMap(({ made }) =>
      [...made].flatMap(([path, content]) => (files.get(path) === content ? [] : path)),
    )
  }

  /** Types each `populi files … --get` that `populi task` prints. */
  async followAdvice(id: TaskId) {
    const task = await this.type(`task ${id}`, () => this.client.task(id))
    const printed = [
      task.error,
      ...listFileNotices(task).map(({ text }) => text),
      ...(task.earlierAttempts ?? []).map((one) => describeEarlierAttempt(task, one)),
    ].join('\n')
    this.world.log(`user reads: ${task.state} ${JSON.stringify(printed)}`)
    for (const line of new Set(printed.match(/populi files \d+[^`]*--get[^`]*/g))) {
      const [of, attempt] = line.match(/\d+/g) ?? []
      const request = { does: 'get', ...(attempt && { attempt: Number(attempt) }) } as const
      await this.type(line, () => this.client.results(of as TaskId, request), 1).catch(() => undefined)
    }
  }
}
