/** How the submitter reaches the values of secrets. The feature `secrets` keeps them, and records have only names (ADR 0086). */

import { CodedError, type TaskId } from '../../base/index.ts'
import { commandOf, type SecretValues, type TaskRecord } from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'

/** A request with secrets, and its task if there is one yet. */
export type SecretsOwner = Pick<RunRequest, 'secrets' | 'secretValues'> & { readonly taskId?: TaskId }

export interface TaskSecrets {
  /** Whether `populi secret set` has stored this name. */
  has(name: string): boolean
  /** @throws CodedError `secret.unknown`, `secret.not_kept`, `limit.exceeded` */
  valuesOf(owner: SecretsOwner): SecretValues
  /**
   * Stores the values that came with a request, durably.
   * @returns whether there were any. @throws as `valuesOf`, and CodedError `store.write_failed`
   */
  keep(taskId: TaskId, request: RunRequest): Promise<boolean>
  /** Destroys them. */
  release(taskId: TaskId): void
}

function refuseAny({ secrets = {} }: SecretsOwner): SecretValues {
  if (Object.keys(secrets).length === 0) return {}
  throw new CodedError('wire.unknown_type', { what: 'option', got: 'secrets' })
}

/** For a node without the feature `secrets`. */
export const NO_SECRETS: TaskSecrets = {
  has: () => false,
  valuesOf: refuseAny,
  keep: async (_, request) => {
    refuseAny(request)
    return false
  },
  release: () => undefined,
}

/** Members use the values of their array or group. */
export function secretsOfTask(
  store: TaskSecrets,
  { taskId, partOf, work }: TaskRecord,
): SecretValues | CodedError {
  try {
    return store.valuesOf({ taskId: partOf ?? taskId, secrets: commandOf(work)?.secrets })
  } catch (thrown) {
    if (thrown instanceof CodedError) return thrown
    throw thrown
  }
}

/** Runs `submit` when the values of a new task are on disk, and destroys them if no task comes of it. */
export async function withSecretsKept<Result>(
  store: TaskSecrets,
  taskId: TaskId,
  request: RunRequest,
  submit: () => Promise<Result>,
): Promise<Result> {
  const isKept = await store.keep(taskId, request)
  try {
    return await submit()
  } catch (thrown) {
    if (isKept) store.release(taskId)
    throw thrown
  }
}
