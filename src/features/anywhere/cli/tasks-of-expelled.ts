/** The tasks that an expulsion ends because it takes their keeper away. */

import { LIMITS, TASK_STATES } from '../../../base/index.ts'
import type { Cli } from '../../../cli/index.ts'
import { formatTruncatedList } from '../../../cli/render/index.ts'
import { collectTasks, ENDED_STATES } from './tasks.ts'

export async function listTasksKeptBy(
  cli: Cli,
  nodes: readonly string[],
): Promise<{ fields: object; text: string }> {
  const states = TASK_STATES.filter((one) => !ENDED_STATES.includes(one))
  // An expulsion must work whatever else fails.
  const page = await collectTasks(cli, { states }, LIMITS.historyTasksMax).catch(() => undefined)
  const kept = (page?.tasks ?? []).filter(({ submitter = '' }) => nodes.includes(submitter))
  if (kept.length === 0) return { fields: {}, text: '' }
  const names = kept.map(({ taskId, name }) => (name === undefined ? taskId : `${taskId} (${name})`))
  return {
    fields: { keptTasks: kept.map(({ taskId }) => taskId) },
    text: `These tasks of yours lose their keeper and fail, also on other machines: ${formatTruncatedList(names)}. \`populi files ID --on WORKER\` says how to copy what they have made. On an expelled worker, that stays under files/ in its data directory.\n`,
  }
}
