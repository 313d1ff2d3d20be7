/** A schedule stores only the names of its secrets. The machine named by `--on` reads the values from its own store. */

import { z } from 'zod'
import type { Schedule } from '../../../authority/index.ts'
import { CodedError, LIMITS, toCodedError } from '../../../base/index.ts'
import { secretNameSchema } from '../../../node/control/index.ts'
import { NO_SECRETS } from '../../../node/index.ts'
import { peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import type { ScheduleInput } from '../spec.ts'
import type { ScheduleContext } from './schedule-context.ts'
import { parseScheduleSettings } from './schedule-text.ts'

const TIMEOUT_MS = 2000

const namesSchema = z.object({ names: z.array(secretNameSchema).max(LIMITS.storedSecretsMax) })

/** Responds with the requested secret names that the machine has not stored. */
export const QUERY_MISSING_SECRETS = peerRequest('schedules.secrets', {
  roles: ADMIN,
  input: namesSchema,
  output: namesSchema,
})

export function listMissingLocalSecrets({ node }: ScheduleContext, names: readonly string[]): string[] {
  const store = node.hooks.one('secrets') ?? NO_SECRETS
  return names.filter((name) => !store.has(name))
}

/**
 * Reports a missing secret before the first run. The check is skipped if the machine does not answer.
 * @throws CodedError `secret.schedule_needs_machine`, `secret.unknown`
 */
export async function checkScheduleSecretsExist(
  context: ScheduleContext,
  { secrets = {}, on }: ScheduleInput,
): Promise<void> {
  const { registry, node, self, logger } = context
  const names = Object.keys(secrets)
  if (names[0] === undefined) return
  if (on === undefined) throw new CodedError('secret.schedule_needs_machine', { name: names[0] })
  const { peer, nodeId } = registry.find(on)
  const unanswered = (thrown: unknown): { names: string[] } => {
    logger.debug({ err: toCodedError(thrown) }, 'a machine could not be asked for its secrets')
    return { names: [] }
  }
  const missing =
    peer === self
      ? listMissingLocalSecrets(context, names)
      : (await node.rpc.request(peer, QUERY_MISSING_SECRETS, { names }, TIMEOUT_MS).catch(unanswered)).names
  const name = names.find((one) => missing.includes(one))
  if (name !== undefined) throw new CodedError('secret.unknown', { name, node: nodeId })
}

/** A machine that has taken over the name of another one lacks its secrets. */
export async function warnOfMissingSecret(
  context: ScheduleContext,
  { versions }: Schedule,
): Promise<{ warning?: string }> {
  try {
    await checkScheduleSecretsExist(context, parseScheduleSettings(versions[0].text))
    return {}
  } catch (thrown) {
    const { message, hint } = toCodedError(thrown).toShape()
    return { warning: `its runs will fail: ${message}; ${hint}` }
  }
}
