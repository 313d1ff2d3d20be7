/** A share is whom a task counts for when waiting tasks take turns: its session, its schedule, or else the machine on which it was typed. */

import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import type { TaskRecord } from './task-record.ts'

export const shareSchema = z.string().max(LIMITS.sessionCharsMax + LIMITS.idBytesMax)

/** Empty for the submitter itself. */
export function readShare({
  demand: { session },
  typedOn = '',
  schedule,
}: Pick<TaskRecord, 'demand'> & {
  readonly typedOn?: string | undefined
  readonly schedule?: { readonly name: string } | undefined
}): string {
  if (session !== undefined) return `session ${session}`
  return schedule === undefined ? typedOn : `schedule ${schedule.name}`
}
