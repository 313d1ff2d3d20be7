/** The fields with which a caller describes a task that it submits. */
import { CodedError, type Demand, type TaskId, type UnixMs } from '../../base/index.ts'
import { type Fallback, newArray, type TaskRecord, takesTurns, type Work } from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'

type Batch = Pick<TaskRecord, 'retries' | 'after' | 'array'>

export interface NewTask extends Batch {
  readonly work: Work
  /** The name that people see. */
  readonly name?: string | undefined
  readonly partOf?: TaskRecord['partOf']
  readonly typedOn?: TaskRecord['typedOn']
  readonly channel?: TaskRecord['channel']
  /** The name of a node; `undefined`: any node. */
  readonly on: string | undefined
  readonly demand: Demand
  readonly attached: boolean
  readonly fallback: Fallback
  readonly mayBind?: boolean | undefined
  /** From the caller. Anything but a valid W3C traceparent is ignored, and a new trace begins here. */
  readonly traceparent: string | undefined
  readonly group?: TaskRecord['group']
  readonly schedule?: TaskRecord['schedule']
  readonly deadlineUnixMs: UnixMs | undefined
  /** Given when the task must have the same names at whichever node it is submitted. Otherwise the names are random. */
  readonly folder?: TaskRecord['folder']
  readonly names?: { readonly taskId: TaskId; readonly idempotencyKey?: string } | undefined
}

/** @throws CodedError `input.invalid` */
export function batchFields({
  retries = 0,
  after,
  array,
  demand = {},
}: Pick<RunRequest, keyof Batch | 'demand'>): Batch {
  if (array !== undefined && takesTurns({ demand })) {
    const accepts = 'none beside --array, whose members would replace or wait for the array'
    throw new CodedError('input.invalid', { field: '--queue', got: `${demand.queue}`, accepts })
  }
  return {
    ...(retries === 0 ? {} : { retries: { max: retries, failedOn: [] } }),
    ...(after && { after }),
    ...(array && { array: newArray(array.indices, array.atOnce) }),
  }
}
