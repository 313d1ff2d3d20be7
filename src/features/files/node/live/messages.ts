import { z } from 'zod'
import { LIMITS, type Resources } from '../../../../base/index.ts'
import { EMPTY_OBJECT_SCHEMA, peerRequest } from '../../../../node/peers/index.ts'
import { EXECUTING_ROLES } from '../../../../node/roles/index.ts'
import { servedTreeAccessSchema } from '../../process/index.ts'

/** A worker tells the machine with the user's folder that files have changed. The answer comes when they are downloaded. */
export const OFFER_LIVE_FILES = peerRequest('live.offer', {
  roles: EXECUTING_ROLES,
  input: z.object({
    taskId: z.string().regex(/^\d{1,15}$/),
    tree: servedTreeAccessSchema,
    lane: z.enum(['small', 'large']),
    /** The command shares its copy with other members of its array. */
    isShared: z.boolean(),
  }),
  output: EMPTY_OBJECT_SCHEMA,
})

/** The values of `--live`, without those that lead out of the folder. */
export const listLivePaths = (resources: Resources | undefined): string[] =>
  (resources?.live ?? [])
    .filter((path) => !path.split('/').some((name) => /^\.{0,2}$/.test(name)))
    .slice(0, LIMITS.keptPathsMax)
