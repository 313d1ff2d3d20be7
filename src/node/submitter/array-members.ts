/** Makes the members that the record of an array asks for, and tells the array of their ends (`task/task-array.ts`). */

import { LIMITS, present, type TaskId, toCodedError } from '../../base/index.ts'
import {
  type ComeHome,
  commandOf,
  indexAt,
  isArrayAtWork,
  memberId,
  type TaskRecord,
} from '../../task/index.ts'
import { nameOfWork } from '../events/task-facts.ts'
import { sleep } from '../transport/ports.ts'
import { stateText } from './explaining.ts'
import type { NewTask } from './new-task.ts'
import type { Submission } from './submission.ts'
import type { Git, SubmitterContext } from './submitter-context.ts'

/** How often a member is tried while the node has as many unfinished tasks as it can have. */
const ROOM_AGAIN_MS = 1000

export interface Tasks {
  get(id: TaskId): Submission | undefined
  submitWork(task: NewTask): Submission
}

export class ArrayMembers {
  private readonly context: SubmitterContext
  private readonly tasks: Tasks
  private readonly array: Submission
  private readonly followed = new Set<number>()

  constructor(context: SubmitterContext, tasks: Tasks, array: Submission) {
    this.context = context
    this.tasks = tasks
    this.array = array
  }

  async drive(): Promise<void> {
    while (!this.array.isEnded) {
      const news = this.array.news()
      this.look()
      await news
    }
  }

  private look(): void {
    const { record } = this.array.task
    if (!isArrayAtWork(record) || this.context.isStopped()) return
    for (const position of record.array?.open ?? []) {
      if (record.cancelRequested) this.tasks.get(memberId(record.taskId, position))?.cancel()
      if (!this.followed.has(position)) void this.follow(position)
    }
  }

  private async follow(position: number): Promise<void> {
    this.followed.add(position)
    const member = await this.memberAt(position)
    if (typeof member !== 'string') await member.home()
    this.array.handle({ type: 'member-ended', position, ...endOf(member) })
    this.followed.delete(position)
    this.look()
  }

  /** @returns the reason when there will be no such member. */
  private async memberAt(position: number): Promise<Submission | string> {
    const { homecomings, scheduler } = this.context
    const { task } = this.array
    const taskId = memberId(task.taskId, position)
    for (let known = this.tasks.get(taskId); ; ) {
      if (known !== undefined) return known
      try {
        const git = await homecomings().lookAgain({ ...task.record, taskId })
        if (task.record.cancelRequested) return 'the array was cancelled'
        known = this.tasks.submitWork(memberOf(task.record, position, git))
      } catch (thrown) {
        const { code, message } = toCodedError(thrown)
        const canPass = code === 'task.too_many' || code === 'node.stopping'
        if (!canPass || this.context.isStopped()) return message
        await sleep(scheduler, ROOM_AGAIN_MS)
      }
    }
  }
}

function endOf(member: Submission | string): {
  readonly isCompleted: boolean
  readonly how: string
  readonly home?: ComeHome | undefined
} {
  if (typeof member === 'string') return { isCompleted: false, how: `it was not started: ${member}` }
  const { record } = member.task
  const files = member.homecoming.isExpected ? '; its files still wait there' : ''
  return {
    isCompleted: record.state === 'completed',
    home: record.folder?.home,
    how: `task ${record.taskId} ${stateText(record).split('\n')[0]}${files}`,
  }
}

function memberOf(array: TaskRecord, position: number, git: Git): NewTask {
  const folder = array.folder && { ...array.folder, git, home: undefined }
  const { on, demand, fallback, deadlineUnixMs, retries, name = nameOfWork(array.work) } = array
  const command = present(commandOf(array.work), 'the command of an array')
  const index = indexAt(present(array.array, 'the members of an array'), position)
  const suffix = `[${index}]`
  return {
    ...{ on, demand, fallback, mayBind: array.mayBind, deadlineUnixMs, folder, retries, attached: false },
    work: { command: { ...command, env: { ...command.env, POPULI_ARRAY_INDEX: String(index) } } },
    name: name.slice(0, LIMITS.taskNameCharsMax - suffix.length).toWellFormed() + suffix,
    traceparent: array.continuesTrace === true ? array.traceparent : undefined,
    ...{ names: { taskId: memberId(array.taskId, position) }, partOf: array.taskId, typedOn: array.typedOn },
  }
}
