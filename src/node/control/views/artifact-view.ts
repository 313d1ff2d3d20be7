/** The small results of a task (`populi artifacts`). */
import { z } from 'zod'
import { absent, count, list, optional, text, unixMsField } from './fields.ts'

export const artifactsRequestSchema = z.object({
  /** The absolute path of a file on this machine, which becomes an artifact of the task. */
  add: optional(text.min(1)),
  /** Whether the worker is first asked to send what it still has. */
  fetches: z.boolean(),
})
export type ArtifactsRequest = z.infer<typeof artifactsRequestSchema>

const artifactSchema = z.object({
  /** Its path in `$POPULI_ARTIFACTS`. */
  name: text,
  bytes: count,
  /** When its newest version arrived. */
  atUnixMs: unixMsField,
  /** Where it lies on this machine. */
  path: text,
})
export type ArtifactView = z.infer<typeof artifactSchema>

export const artifactsSchema = z.object({
  artifacts: list(artifactSchema),
  /** Why a file was not kept, or why newer ones may be missing. */
  trouble: absent(text),
})
export type ArtifactsView = z.infer<typeof artifactsSchema>
