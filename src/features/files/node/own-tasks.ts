/** Describes the earlier tasks that this node keeps itself, for the warnings of a new task. */

import { buildTaskView, type Submission } from '../../../node/index.ts'
import { hasEndlessAttempts, hasTerminal, type TaskRecord, uploadedFolderOf } from '../../../task/index.ts'
import { areOverlapping } from '../core/index.ts'
import type { OpenTask } from './earlier-task-warnings.ts'
import type { ServerTask } from './server-data.ts'

/** Lists the tasks of the folder at `place`, and of those above or below it. */
export const listOwnTasks = (all: readonly Submission[], place: string): OpenTask[] =>
  all.flatMap(({ task: { record }, isEnded, resultDownload }) => {
    const { taskId, partOf, folder, array, work, createdUnixMs } = record
    if (folder === undefined || partOf !== undefined || !areOverlapping(folder.path, place)) return []
    const checkpoint = uploadedFolderOf(work)?.checkpoint
    const isServer = hasEndlessAttempts(record)
    const task = { taskId, path: folder.path, createdUnixMs, isServer }
    if (isEnded && !resultDownload.isExpected && !folder.unfetched?.expected)
      return { ...task, cancelled: record.state === 'cancelled' ? { checkpoint, folder } : undefined }
    return {
      ...task,
      isArriving: isEnded,
      ...(!isEnded && (isServer || hasTerminal(work)) && { running: isServer ? 'server' : 'shell' }),
      isUnfinishedArray: array !== undefined && !isEnded,
      checkpoint,
    }
  })

export const listOwnServers = (records: readonly TaskRecord[]): ServerTask[] =>
  records
    .filter((one) => hasEndlessAttempts(one) && one.folder && !uploadedFolderOf(one.work)?.owner)
    .map((one) => buildTaskView(one))
