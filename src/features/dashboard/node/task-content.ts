/** Fetches the task details that only a browser with the `output` right may see. */

import { formatSize, toCodedError } from '../../../base/index.ts'
import { capitalizeFirst, formatErrorSentences, listFileNotices } from '../../../cli/render/index.ts'
import type { CoreClient, TaskDetailView, TaskView } from '../../../node/control/index.ts'
import { hasFailure, readTaskFailure, type TaskSearchClient } from '../../overview/index.ts'
import { formatCountWithNoun } from '../../overview/render/index.ts'
import type { TaskContent } from '../spec.ts'
import { readLastOutputLines } from './task-output.ts'

export async function fetchTaskContent(
  control: TaskSearchClient,
  detail: TaskDetailView,
  failedRuns: readonly TaskView[] | undefined,
): Promise<TaskContent> {
  const { taskId, state, source, array } = detail
  const waitsForMachine = state === 'queued' && source === undefined && array === undefined
  const [explanation, output, failure] = await Promise.all([
    waitsForMachine ? control.explain(taskId) : undefined,
    outputOf(control, detail),
    hasFailure(detail) && failedRuns?.length !== 0
      ? readTaskFailure(control, detail, true, failedRuns)
      : undefined,
  ])
  return { detail, explanation, output, failure, files: filesOf(detail) }
}

async function outputOf(
  control: CoreClient,
  { taskId, source }: TaskDetailView,
): Promise<TaskContent['output']> {
  if (source === 'history') return { missing: 'Its output is no longer kept.' }
  try {
    const lines = await readLastOutputLines(control, taskId)
    return lines.length === 0 ? { missing: 'It has printed nothing.' } : { lines }
  } catch (thrown) {
    return { missing: formatErrorSentences(toCodedError(thrown)) }
  }
}

function filesOf(task: TaskDetailView): readonly string[] {
  if (task.folder === undefined) return []
  const { path, git, home } = task.folder
  const commit =
    git === undefined ? '' : `, at commit ${git.commit.slice(0, 8)}${git.isDirty ? ' with changes' : ''}`
  const names = home?.names.map((name) => `\`${name}\``) ?? []
  const more = home !== undefined && home.files > names.length ? ` and ${home.files - names.length} more` : ''
  return [
    `the folder \`${path}\` is uploaded with it${commit}`,
    home?.state === 'home' && home.files > 0
      ? `downloaded ${formatCountWithNoun(home.files, 'file')} (${formatSize(home.bytes)}): ${names.join(', ')}${more}`
      : undefined,
    ...listFileNotices(task).map(({ text }) => text),
  ].flatMap((line, at) => (line === undefined ? [] : [`${at < 2 ? capitalizeFirst(line) : line}.`]))
}
