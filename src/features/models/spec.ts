/** The request and the response of `populi models`. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { absent, call, count, list, nodeIdField, number, optional, text } from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'

const modelsRequestSchema = z.object({
  /** Only the servers for this name, the one that would get a request first. */
  model: optional(text.max(LIMITS.modelNameCharsMax)),
  /** With one of these, the node writes the setting and then follows all settings for models. */
  enabled: optional(z.boolean()),
  share: optional(z.boolean()),
})
export type ModelsRequest = z.infer<typeof modelsRequestSchema>

const modelSchema = z.object({
  name: text,
  node: nodeIdField,
  /** The program, such as `ollama`. */
  server: text,
  /** `loaded` or `on_disk`, and for a server that its node starts also `stopped` or `starting`. `asleep` on a machine that can be woken. */
  state: text,
  sizeBytes: absent(number),
  fitsGpu: z.boolean(),
  openRequests: count,
  /** The last request to it has failed a moment ago, so it is asked last. */
  hasFailed: z.boolean(),
  /** Codes of the reason vocabulary; empty when the server can be asked. */
  reasons: list(text),
  /** The same for people. */
  why: absent(text),
  /** Whether a request would wait for this server if no other one can take it. */
  mayWait: z.boolean(),
})
export type ModelView = z.infer<typeof modelSchema>

const modelsSchema = z.object({
  enabled: z.boolean(),
  share: z.boolean(),
  urls: list(text),
  models: list(modelSchema),
  /** Requests at this machine's model proxy that wait for a server. */
  waiting: count,
  warnings: list(text),
})
export type ModelsView = z.infer<typeof modelsSchema>

export const MODELS_CALLS = {
  /** The models of the mesh, after a poll of every server. */
  models: call({
    route: 'POST /v1/models',
    roles: ALL,
    input: modelsRequestSchema,
    output: modelsSchema,
    audit: (asked) => {
      const set = (['enabled', 'share'] as const).filter((name) => asked[name] !== undefined)
      const subject = set.map((name) => `${name}=${asked[name]}`).join(' ')
      return subject === '' ? undefined : { action: 'models.set', subject }
    },
  }),
}
