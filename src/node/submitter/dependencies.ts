/** Tells a task of the end of those that it comes after. */
import { toCodedError } from '../../base/index.ts'
import type { TaskRecord } from '../../task/index.ts'
import type { Submission } from './submission.ts'
import type { SubmitterContext } from './submitter-context.ts'

type Dependency = NonNullable<TaskRecord['after']>[number]

/** @param earlier `undefined` when its record was lost. */
export async function followDependency(
  context: SubmitterContext,
  later: Submission,
  dependency: Dependency,
  earlier: Submission | undefined,
): Promise<void> {
  const { taskId } = dependency
  const failure =
    earlier === undefined
      ? `task ${taskId} is not known any more`
      : await failureOf(context, later, dependency, earlier)
  later.handle({ type: 'dependency-ended', taskId, failure })
}

async function failureOf(
  { homecomings }: SubmitterContext,
  later: Submission,
  { taskId, anyEnd }: Dependency,
  earlier: Submission,
): Promise<string | undefined> {
  await earlier.ended
  const { state } = earlier.task.record
  if (state !== 'completed' && !anyEnd)
    return `task ${taskId} ${state === 'failed' ? 'has failed' : 'was cancelled'}`
  // The later task usually needs the files that the earlier one has made.
  await earlier.home()
  while (earlier.homecoming.isExpected && !later.isEnded)
    await new Promise<void>((resolve) => homecomings().later(resolve))
  try {
    if (!later.isEnded) await later.lookAgain()
    return undefined
  } catch (thrown) {
    return `its folder cannot go along after task ${taskId}: ${toCodedError(thrown).message}`
  }
}
