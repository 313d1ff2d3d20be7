/** One random history of a folder on real nodes. Each command reports what it sees, and then waits until the history lets it end. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import type { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'
import { Random } from '../../../src/base/index.ts'
import { PATIENT } from './conditions.ts'
import { type Files, FolderModel, type Submitted } from './folder-model.ts'
import type { TestMesh } from './mesh.ts'

const SCRIPT = `at="$0/$POPULI_TASK_ID"; rm -f "$at.end"; mkfifo "$at.end"; echo "$1" > "started-$POPULI_TASK_ID"
grep -r '' . --exclude="started-$POPULI_TASK_ID" > "$at.new"; mv "$at.new" "$at.saw"
read rest < "$at.end"; rm "started-$POPULI_TASK_ID"; eval "$rest"`
/** Many histories share the 64 tasks that a worker takes. */
const UNFINISHED_MAX = 3

interface Task {
  readonly id: string
  readonly submitted: Submitted
  readonly after: readonly Task[]
  readonly worker: string
  readonly atOnce: number
  /** The ids of the commands that have yet to start. */
  waiting: string[]
  running: Map<string, Files>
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

  constructor(mesh: TestMesh, seed: number) {
    this.random = new Random(seed)
    this.folder = join(mesh.folder, `project-${seed}`)
    this.outside = join(mesh.folder, `outside-${seed}`)
    this.laptop = mesh.get('laptop')
    this.keeper = seed % 2 === 0 ? mesh.get('nas') : undefined
    this.workers = seed % 4 < 2 ? ['desk', 'nas'] : [this.pick(['desk', 'nas'])]
    for (const folder of [this.folder, this.outside]) mkdirSync(folder)
    this.shell(`git init -qb idea; git config user.name test; git config user.email test@example.org
      printf 'runs/\\n' > .gitignore; echo idea | tee code > extra; git add .; git commit -qm idea
      git checkout -qb main; echo main > code; rm extra; git commit -qam main; echo header > rows`)
    Object.assign(this.model.home, { '.gitignore': 'runs/\n', code: 'main\n', rows: 'header\n' })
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
    await this.release(id, 'echo failed | tee model >> rows; exit 1')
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
    for (const id of this.undownloaded.splice(0)) await this.laptop.cli(['wait', id])
    this.model.download()
    await this.checkStarts()
  }

  async end(): Promise<void> {
    while (!this.tasks.every(isOver)) {
      await this.finish()
      await this.settle()
    }
    const found = Object.entries(this.read())
    expect(Object.fromEntries(found.filter(([path]) => !path.includes('.from-')))).toEqual(this.model.home)
    expect(new Set(found.flatMap(([path, text]) => (path.includes('.from-') ? text : [])))).toEqual(
      this.model.beside,
    )
  }

  private edit(): void {
    const { home } = this.model
    const [what, path] = [
      this.pick(['write', 'write', 'delete', 'switch']),
      this.pick(['config', 'model', 'rows']),
    ]
    if (what === 'write') {
      home[path] = `edit ${100 + this.steps.length}\n`
      this.steps.push(`write ${path}`)
      writeFileSync(join(this.folder, path), home[path])
    } else if (what === 'delete') {
      const gone = path === 'config' ? 'runs' : path
      this.shell(`rm -rf ${gone}`)
      for (const one of Object.keys(home)) if (one.startsWith(gone)) delete home[one]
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
    const worker = this.pick(this.workers)
    const options = [
      ...['--files', '--on', worker, '--retries', '1', '--keeper', this.keeper?.name ?? 'here'],
      ...(size === 0 ? [] : ['--array', `1-${size}%${atOnce}`]),
      ...after.flatMap(({ id }) => ['--after', `${id}:any`]),
    ]
    const args = ['submit', '--json', ...options, '--', 'sh', '-c', SCRIPT, this.outside, 'begun']
    const id: string = JSON.parse(await this.laptop.cli(args, '', this.folder)).taskId
    this.steps.push(`${id}: ${options.join(' ')}`)
    const isHandedOver = async () =>
      JSON.parse(await this.laptop.cli(['task', id, '--json'])).source !== 'note'
    await vi.waitUntil(isHandedOver, PATIENT)
    const waiting = size === 0 ? [id] : Array.from({ length: size }, (_, at) => `${Number(id) + 1 + at}`)
    const submitted = this.model.submit(after.map((one) => one.submitted))
    this.tasks.push({ id, submitted, after, worker, atOnce, waiting, running: new Map() })
  }

  private async finish(): Promise<void> {
    const [task, id] = this.pickRunning()
    if (task === undefined) return
    const saw = task.running.get(id) ?? {}
    const effects = [
      [`echo model ${id} > model`, 'model', `model ${id}\n`],
      [`echo row ${id} >> rows`, 'rows', `${saw['rows'] ?? ''}row ${id}\n`],
      [`mkdir -p runs/${id}; echo ${id} > runs/${id}/loss`, `runs/${id}/loss`, `${id}\n`],
    ].filter(() => this.random.float() < 0.7)
    await this.release(id, effects.map(([command]) => command).join('; '))
    this.model.end(task.submitted, saw, Object.fromEntries(effects.map(([, ...file]) => file)))
    task.running.delete(id)
    this.undownloaded.push(id)
  }

  /** What the cancelled commands have made can be fetched. A task after them would race with that. */
  private async finishOrCancel(): Promise<void> {
    const [task] = this.pickRunning()
    if (task === undefined || this.tasks.some(({ after }) => after.includes(task))) return this.finish()
    this.steps.push(`cancel ${task.id}`)
    await this.laptop.cli(['cancel', task.id])
    await this.laptop.cli(['files', task.id, '--get'])
    for (const [id, saw] of task.running)
      this.model.end(task.submitted, saw, { [`started-${id}`]: 'begun\n' })
    task.waiting = []
    task.running.clear()
  }

  private async checkStarts(): Promise<void> {
    for (const task of this.tasks.filter(({ after }) => after.every(isOver)))
      for (const id of task.waiting.splice(0, task.atOnce - task.running.size)) {
        const report = join(this.outside, `${id}.saw`)
        const text = await vi.waitFor(() => readFileSync(report, 'utf8'), PATIENT)
        rmSync(report)
        const saw: Files = {}
        for (const [, path = '', line] of text.matchAll(/^\.\/([^:]+):(.*)$/gm))
          saw[path] = `${saw[path] ?? ''}${line}\n`
        this.steps.push(`${id} starts`)
        expect(saw).toEqual(this.model.start(task.submitted))
        task.running.set(id, saw)
      }
  }

  private release(id: string, rest: string): Promise<void> {
    this.steps.push(`${id} ends: ${rest}`)
    return writeFile(join(this.outside, `${id}.end`), `${rest}\n`, { flag: 'a' })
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
