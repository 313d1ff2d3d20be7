/** Builds the task details that go into events. Events may reach other machines, so the details never include command arguments. */
import { basename } from 'node:path'
import { CAUSED_BY_VARIABLE, LIMITS } from '../../base/index.ts'
import { countNumbersInRanges } from '../../base/values/index.ts'
import {
  commandOf,
  computeRunDurationMs,
  isFinal,
  kindOfTask,
  listIncompleteIndices,
  type TaskHistoryEntry,
  type TaskRecord,
  type Work,
} from '../../task/index.ts'
import type { NewEvent } from './node-events.ts'

/** The base name of the program, or the name of the function. */
export function defaultTaskNameOf(work: Work): string {
  const name = 'command' in work ? basename(work.command.argv[0]) : work.function.name
  return name.slice(0, LIMITS.taskNameCharsMax)
}

export const readCausingRules = (work: Work | undefined): string | undefined =>
  work && commandOf(work)?.env[CAUSED_BY_VARIABLE]

/** The task's index in its array, if it is an array member. */
export function arrayIndexOf(work: Work | undefined): number | undefined {
  const index = Number.parseInt((work && commandOf(work)?.env['POPULI_ARRAY_INDEX']) ?? '', 10)
  return Number.isSafeInteger(index) ? index : undefined
}

/** Builds the `detail` of a task event. The worker's measured run time is preferred, because a suspended submitter learns of the end late. */
export function buildTaskEventDetail(
  record: TaskRecord,
  { state, atUnixMs }: TaskHistoryEntry,
): NewEvent['detail'] {
  const { work, outcome, runs } = record
  const causedBy = readCausingRules(work)
  if (!isFinal(state) && state !== 'fallback') return { causedBy }
  const name = record.name ?? defaultTaskNameOf(work)
  const taskKind = kindOfTask(record)
  const { array } = record
  if (array !== undefined) {
    const counts = {
      members: countNumbersInRanges(array.indices),
      incomplete: listIncompleteIndices(array).length,
    }
    return {
      name,
      taskKind,
      ranMs: Math.max(0, Math.round(atUnixMs - record.createdUnixMs)),
      ...counts,
      causedBy,
    }
  }
  const ranMs = outcome?.ranMs ?? computeRunDurationMs(runs, atUnixMs)
  return { name, taskKind, ranMs, exitCode: outcome?.exitCode, arrayIndex: arrayIndexOf(work), causedBy }
}
