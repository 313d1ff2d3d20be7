/** One user with one task at the submitter: submits it with the CLI, may cancel it, and receives the result. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { z } from 'zod'
import type { DrillNode } from './drill-node.ts'
import type { Step } from './steps.ts'
import type { TaskLifecycle } from './task-lifecycle.ts'

/** An event of `run`, or the task in the answer of `submit` and `wait`. */
const line = z.looseObject({
  type: z.string().nullish(),
  taskId: z.string().nullish(),
  task: z.looseObject({ taskId: z.string(), state: z.string() }).nullish(),
})

export class SubmissionProcess {
  taskId: string | undefined
  /** How often the user received the result. It stays 0 if the node ended first. */
  results = 0
  /** Exit code of `populi run`, or of `populi wait` for a detached task. */
  exitCode: number | undefined
  private readonly node: DrillNode
  private readonly isDetached: boolean
  private readonly children: ChildProcess[] = []

  constructor(
    step: Step,
    node: DrillNode,
    on: string,
    lifecycle: TaskLifecycle,
    options: readonly string[] = [],
  ) {
    this.node = node
    this.isDetached = step.isDetached
    const variables = Object.entries(lifecycle.env).flatMap(([name, value]) => ['--env', `${name}=${value}`])
    const work = [
      '--json',
      '--on',
      on,
      '--fallback',
      step.fallback,
      ...variables,
      ...options,
      '--',
      ...lifecycle.argv,
    ]
    if (step.isDetached) this.start(['submit', ...work])
    else this.follow(['run', ...work])
  }

  /** Presses Ctrl-C, or runs `populi cancel`. */
  cancel(): void {
    if (this.isDetached) this.start(['cancel', this.taskId ?? ''])
    else this.children[0]?.kill('SIGINT')
  }

  /** Waits for the result of a detached task. An attached task reports it by itself. */
  askForEnd(): void {
    if (this.isDetached && this.taskId !== undefined) this.follow(['wait', '--json', this.taskId])
  }

  kill(): void {
    for (const child of this.children) child.kill('SIGKILL')
  }

  private follow(args: readonly string[]): void {
    void once(this.start(args), 'close').then(([code]) => {
      this.exitCode = typeof code === 'number' ? code : 1
    })
  }

  private start(args: readonly string[]): ChildProcess {
    const child = this.node.node.start(args)
    this.children.push(child)
    child.stdin.end()
    child.stderr.resume()
    createInterface({ input: child.stdout }).on('line', (text) => {
      if (text.startsWith('{')) this.hear(args[0], line.parse(JSON.parse(text)))
    })
    return child
  }

  private hear(command: string | undefined, { type, taskId, task }: z.output<typeof line>): void {
    this.taskId ??= taskId ?? task?.taskId ?? undefined
    if (type === 'result' || (command === 'wait' && taskId != null)) this.results += 1
  }
}
