/** A user's task, array or server, from its submission to its end. Whatever fails is typed again. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { isAlive } from '../drill-node.ts'
import { checkSuccess } from './checker.ts'
import { type Execution, readExecutions, SCRIPT } from './command.ts'
import type { Faults } from './faults.ts'
import type { Fault, JobPlan } from './plan.ts'
import { type Round, Violation } from './round.ts'

const POLL_MS = 50
/** A backquoted command that fetches files, or says how to. A placeholder such as `FOLDER` cannot be typed as printed. */
const ADVICE = /`populi (files \d+ (?:--attempt \d+ )?--(?:get|on)[^`]*|cp [a-z]+:[^`]+)`/g

/** Only an incomplete checkpoint may need `--restore`. Any other result that ends up among the displaced files counts as lost. */
const CHECKPOINT_ADVICE = /known to be complete[^`\n]*`populi (files (\d+) --restore)`/g

/** The commands to type after this output. With `--to`, restored versions take no names. */
export const listAdvice = (output: string): string[] => [
  ...Array.from(output.matchAll(ADVICE), ([, command = '']) => command),
  ...Array.from(output.matchAll(CHECKPOINT_ADVICE), ([, command, id]) => `${command} --to restored-${id}`),
]

const tasksShape = z.array(
  z.looseObject({
    taskId: z.string(),
    name: z.string().nullish(),
    state: z.string(),
    reason: z.string().nullish(),
    exitCode: z.number().nullish(),
    endedUnixMs: z.number().nullish(),
  }),
)
type Task = z.output<typeof tasksShape>[number]

export class Job {
  readonly plan: JobPlan
  readonly folder: string
  readonly journal: string
  /** The job in `--after`. */
  readonly earlier: Job | undefined
  /** The commands that populi has printed for its files. */
  readonly advice = new Set<string>()
  id = ''
  /** The task when it has ended. */
  end: Task | undefined
  /** The worker was shut down between the submission and the end. */
  wasInterrupted = false
  private readonly round: Round
  private readonly faults: Faults
  private isOver = false

  /** Writes the inputs, so the user's disk must have no fault. */
  constructor(round: Round, faults: Faults, plan: JobPlan, earlier?: Job) {
    this.round = round
    this.faults = faults
    this.plan = plan
    this.earlier = earlier
    this.folder = join(round.machines.laptop.projects.path, 'home', plan.folder)
    this.journal = join(round.logs, 'journals', plan.name)
    for (const path of [join(this.folder, plan.name), join(round.logs, 'journals')])
      mkdirSync(path, { recursive: true })
    writeFileSync(join(this.folder, 'work.sh'), SCRIPT)
    writeFileSync(join(this.folder, plan.name, 'version'), '1')
    for (const member of [1, 2, 3])
      writeFileSync(join(this.folder, plan.name, `state-${member}`), 'submitted')
  }

  async play(): Promise<void> {
    const { round, plan, earlier } = this
    await round.sleep(plan.startMs)
    await round.until(`${earlier?.plan.name} is submitted`, () => earlier?.id !== '', POLL_MS)
    const submittedAtMs = performance.now()
    const steering = plan.kind === 'server' ? [] : plan.runsMs.map((ms, at) => this.steer(at + 1, ms))
    await Promise.all([this.strike('at the submission'), this.follow(submittedAtMs), ...steering])
  }

  /** Types a command in the folder. @returns its exit code. */
  async type(...args: readonly string[]): Promise<number | null> {
    const { code, out, err } = await this.round.type(args, this.folder)
    for (const command of listAdvice(`${out}${err}`)) this.advice.add(command)
    if (args[0] === 'wait' && code === 0) for (const text of checkSuccess(this)) this.round.report(text)
    return code
  }

  /** The task, and the members of an array or the earlier tasks of a server. */
  async listIds(): Promise<string[]> {
    const isArray = this.plan.kind === 'array' || this.plan.kind === 'shared'
    const members = isArray ? await this.listTasks('--members', this.id) : []
    return [...(await this.listTasks(this.plan.name)), ...members].map(({ taskId }) => taskId)
  }

  /** Call this when the faults have gone. */
  async stopServer(): Promise<void> {
    await this.untilServing(this.plan.runsMs.length + 1)
    await this.type('cancel', this.id)
    await this.untilEnded()
  }

  private async follow(submittedAtMs: number): Promise<void> {
    try {
      await this.createTask(this.submission)
      await (this.plan.kind === 'server' ? this.updateServer() : this.untilEnded())
    } finally {
      this.isOver = true
      this.wasInterrupted = this.faults.shutdownAtMs > submittedAtMs
    }
  }

  private get submission(): readonly string[] {
    const { name, kind, runsMs, smallFiles, largeBytes, exitCode, hasRetries } = this.plan
    const array = ['--array', `1-${runsMs.length}%2`]
    const options: Partial<Record<typeof kind, readonly string[]>> = {
      array,
      shared: [...array, '--shared-folder'],
      checkpoint: ['--checkpoint', `${name}/out`],
      after: ['--after', this.earlier?.id ?? ''],
      server: ['--restart', 'always'],
    }
    return [
      ...['submit', '--files', '--on', 'desk', '--keeper', this.round.plan.keeper, '--name', name],
      ...(options[kind] ?? []),
      ...(hasRetries ? ['--retries', '1'] : []),
      ...['--', 'bash', 'work.sh', this.journal, kind, `${smallFiles}`, `${largeBytes}`, `${exitCode}`],
    ]
  }

  /** A command that fails may have made its task all the same. */
  private async createTask(args: readonly string[]): Promise<void> {
    this.id = await this.round.until(`\`populi ${args[0]}\` makes a task of ${this.plan.name}`, async () => {
      const { code, out } = await this.round.type(args, this.folder)
      const id = code === 0 ? out.trim() : ((await this.readTask())?.taskId ?? this.id)
      return id !== this.id && id
    })
  }

  private async listTasks(...filter: readonly string[]): Promise<Task[]> {
    return tasksShape.parse(JSON.parse(await this.round.insist(['tasks', '--json', ...filter])))
  }

  private async readTask(): Promise<Task | undefined> {
    return (await this.listTasks(this.plan.name)).findLast(({ name }) => name === this.plan.name)
  }

  private async untilEnded(): Promise<void> {
    this.end = await this.round.until(`${this.plan.name} has ended`, async () => {
      await this.type('wait', this.id)
      const task = await this.readTask()
      return typeof task?.endedUnixMs === 'number' && task
    })
  }

  /** Holds the command until its faults are due. */
  private async steer(member: number, runMs: number): Promise<void> {
    while (!this.isOver && this.findRunning(member) === undefined) await this.round.sleep(POLL_MS)
    if (!this.isOver) await this.round.sleep(runMs)
    await this.strike('before the end', member)
    this.round.record(`${this.plan.name}[${member}] may end`)
    writeFileSync(`${this.journal}.end-${member}`, '')
    await this.strike('after the end', member)
  }

  private async updateServer(): Promise<void> {
    for (const [at, runMs] of this.plan.runsMs.entries()) {
      const version = at + 1
      await this.untilServing(version)
      await this.round.sleep(runMs)
      // A write in place succeeds under each fault of the disk.
      writeFileSync(join(this.folder, this.plan.name, 'version'), `${version + 1}`, { flag: 'r+' })
      const stopping = async (): Promise<void> => {
        while (!this.isOver && this.findRunning(version) !== undefined) await this.round.sleep(POLL_MS)
        await this.strike('after the end', version)
      }
      await Promise.all([
        this.strike('before the end', version),
        this.createTask(['restart', this.id]),
        stopping(),
        this.untilServing(version + 1),
      ])
    }
  }

  private async untilServing(version: number): Promise<void> {
    const { name } = this.plan
    await this.round.until(
      `version ${version} of ${name} runs`,
      async () => {
        if (this.findRunning(version) !== undefined) return true
        const task = await this.readTask()
        if (task?.state === 'failed')
          throw new Violation(
            `failed: version ${version} of ${name} does not start (${task.reason ?? 'never placed'})`,
          )
        return false
      },
      2000,
    )
  }

  private findRunning(member: number): Execution | undefined {
    return readExecutions(this.journal).find(
      (one) => one.member === member && one.isReady && isAlive(one.pid),
    )
  }

  private async strike(moment: Fault['moment'], member?: number): Promise<void> {
    const due = this.plan.faults.filter(
      (fault) => fault.moment === moment && fault.member === (member ?? fault.member),
    )
    await Promise.all(
      due.map(async (fault) => {
        await this.round.sleep(fault.delayMs)
        if (!this.isOver) this.faults.strike(fault, this.plan.name)
      }),
    )
  }
}
