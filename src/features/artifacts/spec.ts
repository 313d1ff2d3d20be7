/** The control calls for artifacts: small result files of a task (`populi artifacts`). */

import { z } from 'zod'
import {
  absent,
  count,
  defineCall,
  defineStreamCall,
  type LogEvent,
  list,
  logEventSchema,
  NO_AUDIT,
  optional,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { SUBMITTING_ROLES } from '../../node/roles/index.ts'

const artifactsRequestSchema = z.lazy(() =>
  z.object({
    /** The absolute path of a file on this machine, which becomes an artifact of the task. */
    add: optional(text.min(1)),
    /** One piece of a file to add. Used instead of `add` when the task is on another machine. */
    piece: optional(z.object({ name: text.min(1), size: count, offset: count, base64: z.base64() })),
    /** Whether to first ask the worker for undelivered artifacts. */
    fetches: z.boolean(),
  }),
)
export type ArtifactsRequest = z.infer<typeof artifactsRequestSchema>

const artifactSchema = z.lazy(() =>
  z.object({
    /** The path relative to `$POPULI_ARTIFACTS`. */
    name: text,
    bytes: count,
    /** When the newest version of the file arrived. */
    atUnixMs: unixMsField,
    /** The location of the stored file on the machine that has the task. */
    path: text,
  }),
)
export type ArtifactView = z.infer<typeof artifactSchema>

const artifactsSchema = z.object({
  artifacts: list(artifactSchema),
  /** A warning that a file was rejected, or that the worker may have more artifacts to send. */
  trouble: absent(text),
})
export type ArtifactsView = z.infer<typeof artifactsSchema>

export const ARTIFACT_CALLS = {
  artifacts: defineCall({
    route: 'POST /v1/tasks/:id/artifacts',
    roles: SUBMITTING_ROLES,
    input: artifactsRequestSchema,
    output: artifactsSchema,
    isSlow: true,
    atWorker: true,
    isLocal: (_, { add }) => add !== undefined,
    audit: (id, { add, piece }) =>
      (add ?? piece?.offset === 0) ? { action: 'artifact.add', subject: id } : undefined,
  }),
  /** The content of one artifact. */
  artifact: defineStreamCall({
    route: 'POST /v1/tasks/:id/artifact',
    roles: SUBMITTING_ROLES,
    input: z.object({ name: text }),
    output: logEventSchema as z.ZodType<LogEvent>,
    atWorker: true,
    about: (_, id) => ({ what: `an artifact of task ${id}`, nextCommand: `populi artifacts ${id}` }),
    audit: NO_AUDIT,
  }),
}
