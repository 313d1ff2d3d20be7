import { z } from 'zod'
import {
  defineStreamCall,
  interruptionWithStatusHint,
  type LogEvent,
  logEventSchema,
} from '../../node/control/index.ts'
import { ADMIN } from '../../node/roles/index.ts'

export const BACKUP_CALLS = {
  /** Streams the encoded mesh state. It includes every write that was acknowledged before the call. */
  backup: defineStreamCall({
    route: 'POST /v1/backup',
    roles: ADMIN,
    input: z.object({}),
    output: logEventSchema as z.ZodType<LogEvent>,
    about: interruptionWithStatusHint('the backup'),
    audit: () => ({ action: 'mesh.backup', subject: '' }),
  }),
}
