/** Reads the kind of a task from its record at the submitter, or from its offer at a worker. */

import {
  CAUSED_BY_VARIABLE,
  isPlaceholderCommand,
  isServer,
  type Resources,
  SELF_TEST_ENV,
  TASK_KINDS,
  type TaskKind,
  type TaskTraits,
} from '../base/index.ts'
import { commandOf, type Work } from './work.ts'

interface KindFacts {
  readonly work?: Work | undefined
  readonly demand?: { readonly resources?: Resources | undefined }
  readonly resources?: Resources | undefined
  readonly schedule?: unknown
  readonly model?: unknown
}

export function kindOfTask({ work, demand, resources, schedule, model }: KindFacts): TaskKind {
  const { connection, inside, terminal, env = {} } = (work && commandOf(work)) ?? {}
  if (connection) return 'connection'
  if (inside !== undefined) return 'exec'
  if (model !== undefined) return 'model'
  if (schedule !== undefined) return 'scheduled'
  if (isServer(resources ?? demand?.resources)) return 'server'
  if (terminal !== undefined) return 'shell'
  if (Object.keys(SELF_TEST_ENV).some((name) => name in env)) return 'self_test'
  return CAUSED_BY_VARIABLE in env ? 'reaction' : 'job'
}

export const traitsOfTask = (task: KindFacts): TaskTraits => TASK_KINDS[kindOfTask(task)]

export const isPlaceholder = ({ work }: KindFacts): boolean =>
  isPlaceholderCommand((work && commandOf(work))?.argv ?? [])

interface AttemptFacts {
  readonly outcome?: { readonly wasEntered?: true | undefined } | undefined
}
type TaskFacts = KindFacts &
  AttemptFacts & {
    readonly earlier?: readonly AttemptFacts[] | undefined
    readonly enteredOn?: string | undefined
  }

/** Whether somebody has worked in an attempt of the task. Its files then have their edits. */
export const wasTaskEntered = (task: TaskFacts): boolean =>
  task.enteredOn !== undefined || [task, ...(task.earlier ?? [])].some(({ outcome }) => outcome?.wasEntered)

export const downloadsAfterCancel = (task: TaskFacts): boolean =>
  (wasTaskEntered(task) ? TASK_KINDS.shell : traitsOfTask(task)).filesAfterCancel === 'downloaded'
