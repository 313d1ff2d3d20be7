/** One random history of a folder on real nodes. Each command reports what it sees, and then does what the history tells it. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, vi } from 'vitest'
import type { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'
import { Random } from '../../../src/base/index.ts'
import { PATIENT, untilTask } from './conditions.ts'
import { type Files, FolderModel, type Submitted } from './folder-model.ts'
import type { TestMesh } from './mesh.ts'

const SCRIPT = `at="$0/$POPULI_TASK_ID"; rm -f "$at.end"; mkfifo "$at.end"; echo "$1" > "started-$POPULI_TASK_ID"
grep -ar '' . --exclude="started-$POPULI_TASK_ID" > "$at.new"; mv "$at.new" "$at.saw"
while :; do read -r rest < "$at.end"; eval "$rest"; done`
const DATABASE = 'SQLite format 3\0'
/** An ignored folder that some commands write anew, and others read whole. */
const PARTS = 'runs/parts/'
/** Many histories share the 64 tasks that a worker takes. */
const UNFINISHED_MAX = 3

interface Task {
  readonly id: string
  readonly submitted: Submitted
  readonly after: readonly Task[]
  readonly worker: string
  readonly atOnce: number
  readonly isShared: boolean
  /** The ids of the commands that have yet to start. */
  waiting: string[]
  running: Map<string, Files>
  isHeld?: boolean
}

/** A shell command, and the file that it leaves. */
type Effect = readonly [command: string, path: string, text: string]

const write = (path: string, line: string): Effect => [
  `mkdir -p ${dirname(path)}; echo ${line} > ${path}`,
  path,
  `${line}\n`,
]
const filesOf = (effects: readonly Effect[]): Files => Object.fromEntries(effects.map(([, ...file]) => file))
const commandOf = (effects: readonly Effect[]): string =>
  [...effects.map(([command]) => command), ':'].join('; ')

/** The new row comes first, so that no version is the beginning of another. */
function addToDatabase(id: string, saw: Files): Effect {
  const rows = ` ${id}${saw['db']?.slice(DATABASE.length, -1) ?? ''}`
  return [`printf 'SQLite format 3\\000${rows}\\n' > db`, 'db', `${DATABASE}${rows}\n`]
}

const isOver = ({ waiting, running }: Task) => waiting.length + running.size === 0

export class FolderHistory {
  readonly steps: string[] = []
  private readonly model = new FolderModel()
  private readonly tasks: Task[] = []
  private readonly random: Random
  private readonly folder: string
  private readonly outside: string
  private readonly laptop: DemoNode
  private readonly keeper: DemoNode | undefined
  private readonly workers: readonly string[]
  private readonly undownloaded: string[] = []
  private branch = 'main'
  /** What the user was told about results. */
  private notices = ''

  constructor(mesh: TestMesh, seed: number, parent = mesh.folder) {
    this.random = new Random(seed)
    this.folder = join(parent, `project-${seed}`)
    this.outside = join(mesh.folder, `outside-${seed}`)
    this.laptop = mesh.get('laptop')
    this.keeper = seed % 2 === 0 ? mesh.get('nas') : undefined
    this.workers = seed % 4 < 2 ? ['desk', 'nas'] : [this.pick(['desk', 'nas'])]
    for (const folder of [this.folder, this.outside]) mkdirSync(folder)
    this.shell(`git init -qb idea; git config user.name test; git config user.email test@example.org
      printf 'runs/\\n*.pt\\n' > .gitignore; echo idea | tee code > extra; git add .; git commit -qm idea
      git checkout -qb main; echo main > code; rm extra; git commit -qam main; echo header > rows`)
    Object.assign(this.model.home, { '.gitignore': 'runs/\n*.pt\n', code: 'main\n', rows: 'header\n' })
    if (this.random.float() < 0.5) this.writeAtHome('db', `${DATABASE}\n`)
  }

  /** Edits and commands take turns, so the mesh does what a shell at home would, and has nothing to say. */
  async workInTurns(): Promise<void> {
    for (const size of [0, this.pick([0, 2])]) {
      this.edit()
      const [task] = await this.start([], size)
      await this.finishAll()
      if (size > 0) await this.askAbout(task.id, 'wait')
    }
    expect(this.notices).toBe('')
  }

  async work(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      await this[
        this.pick([
          'edit',
          'edit',
          'submit',
          'submit',
          'submit',
          'finish',
          'finish',
          'finishOrCancel',
        ] as const)
      ]()
      await this.settle()
    }
  }

  /** A command fails, and the user works on during the pause before its retry. */
  async fail(): Promise<void> {
    const [task, id] = this.pickRunning()
    if (task === undefined) return
    await this.release(id, 'echo failed | tee model >> rows', 1)
    task.running.delete(id)
    task.waiting.unshift(id)
    this.edit()
    await this.submit()
    await this.settle()
  }

  /** Without a keeper nothing starts, and nobody would know the order of two ends. */
  async whileAsleep(): Promise<void> {
    this.steps.push('the lid is closed')
    if (this.keeper === undefined) return this.finish()
    for (let ends = 0; ends < 3; ends++) {
      await this.finish()
      if (this.undownloaded.length > 0) await this.keeper.cli(['wait', ...this.undownloaded])
      await this.checkStarts()
    }
  }

  async rebooted(machine: string): Promise<void> {
    this.steps.push(`${machine} was rebooted`)
    for (const task of this.tasks.filter(({ worker }) => worker === machine)) {
      task.waiting.unshift(...task.running.keys())
      task.running.clear()
    }
    await this.settle()
  }

  async settle(): Promise<void> {
    for (const id of this.undownloaded.splice(0))
      await this.askAbout(id, 'wait').catch(async (error: Error) => {
        this.steps.push(await this.laptop.cli(['logs', id]))
        throw error
      })
    this.model.download()
    await this.checkStarts()
  }

  /** Reads the notices, and follows their pointer to the rest. */
  private async askAbout(id: string, verb: string, ...options: string[]): Promise<void> {
    const { code, err } = await this.laptop.call([verb, id, ...options])
    expect(code, err).toBe(0)
    this.notices += err
    if (/\d more|the other notices/.test(err))
      this.notices += Object.values(await this.laptop.call(['files', id])).join('')
  }

  private async finishAll(): Promise<void> {
    while (!this.tasks.every(isOver)) {
      await this.finish()
      await this.settle()
    }
  }

  async end(): Promise<void> {
    await this.finishAll()
    const found = Object.entries(this.read())
    expect(
      found.filter(([path]) => path.includes('.from-') && !this.notices.includes(path)),
      this.notices,
    ).toEqual([])
    expect(Object.fromEntries(found.filter(([path]) => !path.includes('.from-')))).toEqual({
      ...this.model.home,
      ...this.model.leftOut,
    })
    expect(new Set(found.flatMap(([path, text]) => (path.includes('.from-') ? text : [])))).toEqual(
      this.model.beside,
    )
  }

  /** One of the habits that take several steps. The other tasks of the folder run and wait meanwhile. */
  async episode(index: number): Promise<void> {
    const episodes = [
      'takeTurns',
      'shareCopy',
      'fetchEarly',
      'saveCheckpoint',
      'serve',
      'overwriteTrial',
      'conflictMuch',
    ] as const
    const name = episodes[index % episodes.length] ?? 'serve'
    this.steps.push(name)
    await this[name]()
    await this.settle()
  }

  private async takeTurns(): Promise<void> {
    const hold = async (task: Task, isHeld: boolean): Promise<void> => {
      await this.laptop.cli(['queue', task.id, isHeld ? '--hold' : '--release'])
      task.isHeld = isHeld
      await this.settle()
    }
    let last = ''
    const add = async (task: Task): Promise<void> => {
      const [id = '', saw = {}] = [...task.running][0] ?? []
      expect(saw['db'] ?? '').toContain(last)
      last = id
      await this.complete(task, id, [addToDatabase(id, saw)])
      await this.settle()
    }
    const arrays: Task[] = []
    while (arrays.length < 2) {
      const [task] = await this.start([], 2)
      await hold(task, true)
      await add(task)
      arrays.push(task)
    }
    for (const task of arrays) {
      await hold(task, false)
      await add(task)
    }
    expect(this.read()['db']).toContain(last)
  }

  /** The last member to leave has the results of both. */
  private async shareCopy(): Promise<void> {
    const [task, , saw] = await this.start(['--shared-folder'], 2, 2)
    const made: Files = {}
    for (const id of task.running.keys()) {
      const effects = this.drawEffects(id, { ...saw, ...made })
      await this.tell(id, commandOf(effects))
      Object.assign(made, filesOf(effects))
    }
    for (const id of task.running.keys()) await this.release(id, ':')
    task.running.clear()
    this.model.end(task.submitted, saw, made)
    this.undownloaded.push(task.id)
  }

  private async fetchEarly(): Promise<void> {
    const [task, id, saw] = await this.start([])
    const early = [write(`loss-${id}`, 'early'), write(`step-${id}/1`, 'old')]
    await this.tell(id, commandOf(early))
    await this.askAbout(id, 'files', '--get')
    this.model.fetch({ ...filesOf(early), [`started-${id}`]: 'begun\n' })
    await this.submit()
    await this.settle()
    await this.tell(id, `rm -r step-${id}/1`)
    this.model.fetch({ [`loss-${id}`]: undefined, [`step-${id}/1`]: undefined, [`started-${id}`]: undefined })
    await this.complete(task, id, [
      write(`loss-${id}`, 'final'),
      write(`step-${id}/2`, 'new'),
      ...this.drawEffects(id, saw),
    ])
  }

  private async saveCheckpoint(): Promise<void> {
    const folder = `saved-${this.steps.length}`
    const [task, id, saw] = await this.start(['--checkpoint', folder])
    const saved = [write(`${folder}/last`, id)]
    const others = this.drawEffects(id, saw)
    await this.tell(id, `${commandOf([...saved, ...others])}; touch -d -1hour ${folder}/last`)
    await this.cancel(task)
    await vi.waitFor(() => expect(this.read()).toMatchObject(filesOf(saved)), PATIENT)
    await this.askAbout(id, 'files', '--get')
    this.model.end(task.submitted, saw, { ...filesOf([...saved, ...others]), [`started-${id}`]: 'begun\n' })
  }

  /** A cancel downloads the data of a server. */
  private async serve(): Promise<void> {
    const [task, id, saw] = await this.start(['--restart', 'always'])
    const effects = this.drawEffects(id, saw)
    await this.tell(id, commandOf(effects))
    this.edit()
    await this.cancel(task)
    await vi.waitFor(() => expect(this.read()).toHaveProperty(`started-${id}`), PATIENT)
    await this.askAbout(id, 'files', '--get')
    this.model.end(task.submitted, saw, { ...filesOf(effects), [`started-${id}`]: 'begun\n' })
  }

  /** An ignored output exists at home. It gives way, unless the user writes it again after the submission. */
  private async overwriteTrial(): Promise<void> {
    const { leftOut } = this.model
    const path = `trial-${this.steps.length}.pt`
    this.writeAtHome(path, `first ${path}\n`, leftOut)
    const [task, id] = await this.start([])
    if (this.random.float() < 0.3) this.writeAtHome(path, `second ${path}\n`, leftOut)
    else delete leftOut[path]
    await this.complete(task, id, [write(path, `trained ${id}`)])
  }

  private async conflictMuch(): Promise<void> {
    const [task, id] = await this.start([])
    const paths = Array.from({ length: 120 }, (_, at) => `many-${id}/${at}`)
    mkdirSync(join(this.folder, `many-${id}`))
    for (const path of paths) this.writeAtHome(path, 'mine\n')
    await this.release(id, `mkdir many-${id}; for n in $(seq 0 119); do echo ${id} > many-${id}/$n; done`)
    task.running.clear()
    this.model.end(task.submitted, {}, Object.fromEntries(paths.map((path) => [path, `${id}\n`])))
    this.undownloaded.push(id)
    await this.settle()
    const { beside } = JSON.parse(await this.laptop.cli(['files', id, '--json'])).folder.home
    const found = this.read()
    expect(
      Object.fromEntries(beside.map((one: { path: string; as: string }) => [one.path, found[one.as]])),
    ).toEqual(Object.fromEntries(paths.map((path) => [path, `${id}\n`])))
  }

  private async start(
    options: readonly string[],
    size = 0,
    atOnce = 1,
  ): Promise<readonly [Task, string, Files]> {
    const task = await this.submitWith(options, [], size, atOnce)
    await this.settle()
    const [id = '', saw = {}] = [...task.running][0] ?? []
    // The command can be ahead of the report of its start.
    await untilTask(this.keeper ?? this.laptop, id, { state: 'running' })
    return [task, id, saw]
  }

  private async cancel(task: Task): Promise<void> {
    this.steps.push(`cancel ${task.id}`)
    await this.askAbout(task.id, 'cancel')
    task.waiting = []
    task.running = new Map()
  }

  private writeAtHome(path: string, text: string, files = this.model.home): void {
    if (!path.startsWith('many-')) this.steps.push(`write ${path}`)
    files[path] = text
    writeFileSync(join(this.folder, path), text)
  }

  private edit(): void {
    const { home, beside } = this.model
    const [what, path] = [
      this.pick(['write', 'write', 'delete', 'switch']),
      this.pick(['config', 'model', 'rows']),
    ]
    if (what === 'write') {
      this.writeAtHome(path, `edit ${100 + this.steps.length}\n`)
    } else if (what === 'delete') {
      const gone = path === 'config' ? 'runs' : path
      this.shell(`rm -rf ${gone}`)
      for (const one of Object.keys(home)) if (one.startsWith(gone)) delete home[one]
      for (const text of beside) if (gone === 'runs' && text.startsWith('part ')) beside.delete(text)
    } else {
      this.branch = this.branch === 'main' ? 'idea' : 'main'
      this.shell(`git checkout -q ${this.branch}`)
      Object.assign(home, { code: `${this.branch}\n`, extra: 'idea\n' })
      if (this.branch === 'main') delete home['extra']
    }
  }

  private async submit(): Promise<void> {
    if (this.tasks.filter((task) => !isOver(task)).length >= UNFINISHED_MAX) return
    const after = this.tasks.filter(() => this.random.float() < 0.35)
    const [size, atOnce] = this.pick([
      [0, 1],
      [0, 1],
      [2, 1],
      [3, 1],
      [3, 2],
    ] as const)
    await this.submitWith(['--retries', '1'], after, size, atOnce)
  }

  private async submitWith(
    more: readonly string[],
    after: readonly Task[],
    size: number,
    atOnce: number,
  ): Promise<Task> {
    const worker = this.pick(this.workers)
    const options = [
      ...['--files', '--on', worker, '--keeper', this.keeper?.name ?? 'here', ...more],
      ...(size === 0 ? [] : ['--array', `1-${size}%${atOnce}`]),
      ...after.flatMap(({ id }) => ['--after', `${id}:any`]),
    ]
    const args = ['submit', '--json', ...options, '--', 'sh', '-c', SCRIPT, this.outside, 'begun']
    const { taskId: id, folder } = JSON.parse(await this.laptop.cli(args, '', this.folder))
    this.notices += folder.sent?.warnings ?? ''
    this.steps.push(`${id}: ${options.join(' ')}`)
    const isHandedOver = async () =>
      JSON.parse(await this.laptop.cli(['task', id, '--json'])).source !== 'note'
    await vi.waitUntil(isHandedOver, PATIENT)
    const waiting = size === 0 ? [id] : Array.from({ length: size }, (_, at) => `${Number(id) + 1 + at}`)
    const submitted = this.model.submit(after.map((one) => one.submitted))
    const task = {
      id,
      submitted,
      after,
      worker,
      atOnce,
      waiting,
      running: new Map(),
      isShared: more.includes('--shared-folder'),
    }
    this.tasks.push(task)
    return task
  }

  private async finish(): Promise<void> {
    const [task, id] = this.pickRunning()
    if (task === undefined) return
    const saw = task.running.get(id) ?? {}
    const effects = this.drawEffects(id, saw)
    const parts = Object.keys(saw).filter((path) => path.startsWith(PARTS))
    const text = parts
      .toSorted()
      .map((path) => saw[path])
      .join('')
    if (this.random.float() < 0.4)
      effects.push([`{ echo ${id}; cat ${PARTS}* || :; } > total`, 'total', `${id}\n${text}`])
    if (this.random.float() < 0.5) return this.complete(task, id, effects)
    const written = Array.from({ length: this.random.integer(1, 4) }, (_, at) =>
      write(PARTS + at, `part ${at} of ${id}`),
    )
    const [[command, ...first] = write('', ''), ...others] = written
    const deleted = parts.filter((path) => !(path in filesOf(written)))
    await this.complete(task, id, [...effects, [`rm -rf ${PARTS}; ${command}`, ...first], ...others], deleted)
  }

  private drawEffects(id: string, saw: Files): Effect[] {
    const row: Effect = [`echo row ${id} >> rows`, 'rows', `${saw['rows'] ?? ''}row ${id}\n`]
    const effects = [write('model', `model ${id}`), row, write(`runs/${id}/loss`, id), addToDatabase(id, saw)]
    return effects.filter(() => this.random.float() < 0.7)
  }

  private async complete(
    task: Task,
    id: string,
    effects: readonly Effect[],
    deleted: readonly string[] = [],
  ): Promise<void> {
    await this.release(id, commandOf(effects))
    this.model.end(task.submitted, task.running.get(id) ?? {}, filesOf(effects), deleted)
    task.running.delete(id)
    this.undownloaded.push(id)
  }

  /** What the cancelled commands have made can be fetched. A task after them would race with that. */
  private async finishOrCancel(): Promise<void> {
    const [task] = this.pickRunning()
    if (task === undefined || this.tasks.some(({ after }) => after.includes(task))) return this.finish()
    const { running } = task
    await this.cancel(task)
    await this.askAbout(task.id, 'files', '--get')
    for (const [id, saw] of running) this.model.end(task.submitted, saw, { [`started-${id}`]: 'begun\n' })
  }

  private async checkStarts(): Promise<void> {
    for (const task of this.tasks.filter(({ after, isHeld }) => !isHeld && after.every(isOver)))
      for (const id of task.waiting.splice(0, task.atOnce - task.running.size)) {
        const report = join(this.outside, `${id}.saw`)
        const text = await vi.waitFor(() => readFileSync(report, 'utf8'), PATIENT)
        rmSync(report)
        const saw: Files = {}
        for (const [, path = '', line] of text.matchAll(/^\.\/([^:]+):(.*)$/gm))
          saw[path] = `${saw[path] ?? ''}${line}\n`
        if (task.isShared) for (const member of [1, 2]) delete saw[`started-${Number(task.id) + member}`]
        this.steps.push(`${id} starts`)
        expect(saw).toEqual(this.model.start(task.submitted))
        task.running.set(id, saw)
      }
  }

  private release(id: string, command: string, exitCode = 0): Promise<void> {
    return this.send(id, `rm started-${id}; ${command}; exit ${exitCode}`)
  }

  /** Lets a command do something and go on. */
  private async tell(id: string, command: string): Promise<void> {
    const done = join(this.outside, `${id}.done`)
    await this.send(id, `${command}; touch ${done}`)
    await vi.waitFor(() => rmSync(done), PATIENT)
  }

  private send(id: string, command: string): Promise<void> {
    this.steps.push(`${id}: ${command}`)
    return writeFile(join(this.outside, `${id}.end`), `${command}\n`, { flag: 'a' })
  }

  private pickRunning(): readonly [Task, string] | readonly [undefined, undefined] {
    const all = this.tasks.flatMap((task) => [...task.running.keys()].map((id) => [task, id] as const))
    return all.length === 0 ? [undefined, undefined] : this.pick(all)
  }

  private read(): Files {
    const paths = readdirSync(this.folder, { recursive: true, encoding: 'utf8' }).filter(
      (path) => !/^\.(git\/|populi)/.test(path) && statSync(join(this.folder, path)).isFile(),
    )
    return Object.fromEntries(paths.map((path) => [path, readFileSync(join(this.folder, path), 'utf8')]))
  }

  private shell(script: string): void {
    this.steps.push(script)
    execFileSync('sh', ['-ec', script], { cwd: this.folder })
  }

  private pick<Item>(items: readonly Item[]): Item {
    return items[this.random.integer(0, items.length - 1)] as Item
  }
}
