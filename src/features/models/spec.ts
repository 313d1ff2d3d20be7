/** The control calls of `populi models`. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  absent,
  count,
  defineCall,
  defineStreamCall,
  interruptionWithStatusHint,
  list,
  nodeIdField,
  number,
  optional,
  text,
} from '../../node/control/index.ts'
import { ADMIN, ALL } from '../../node/roles/index.ts'

const modelsRequestSchema = z.lazy(() =>
  z.object({
    /** Lists only the servers for this model, in the order in which a request would try them. */
    model: optional(text.max(LIMITS.modelNameCharsMax)),
    /** If `enabled` or `share` is given, the node writes that setting and then reloads all model settings. */
    enabled: optional(z.boolean()),
    share: optional(z.boolean()),
  }),
)
export type ModelsRequest = z.infer<typeof modelsRequestSchema>

const modelSchema = z.lazy(() =>
  z.object({
    name: text,
    node: nodeIdField,
    /** The program, such as `ollama`. */
    server: text,
    /** `loaded` or `on_disk`, and for a server that its node starts also `stopped`, `fetching`, `waiting`, `starting` or `stopping`. `asleep` on a machine that can be woken. */
    state: text,
    /** Human-readable details of the state. */
    detail: optional(text),
    sizeBytes: absent(number),
    fitsGpu: z.boolean(),
    openRequests: count,
    /** The server's last request failed recently, so it is tried last. */
    hasFailed: z.boolean(),
    /** Reason codes for why the server cannot take requests. Empty if it can. */
    reasons: list(text),
    /** `reasons` as human-readable text. */
    why: absent(text),
    /** Whether a request would wait for this server if no other one can take it. */
    mayWait: z.boolean(),
  }),
)
export type ModelView = z.infer<typeof modelSchema>

const modelsSchema = z.lazy(() =>
  z.object({
    enabled: z.boolean(),
    share: z.boolean(),
    urls: list(text),
    models: list(modelSchema),
    /** Requests at this machine's model proxy that wait for a server. */
    waiting: count,
    warnings: list(text),
  }),
)
export type ModelsView = z.infer<typeof modelsSchema>

const copyModelRequestSchema = z.object({
  /** The model to copy. The form `MODEL@NODE` also selects the source machine. */
  model: text.min(1).max(LIMITS.modelNameCharsMax),
  to: text.max(LIMITS.idBytesMax),
  /** Whether a different model of this name on the target is replaced. */
  replaces: z.boolean(),
})
export type CopyModelRequest = z.infer<typeof copyModelRequestSchema>

export const blobProgressSchema = z.object({ digest: text, bytes: count, bytesTotal: count })

export const modelCopyResultSchema = z.object({
  /** The size of the files that the target lacked. */
  bytes: count,
  /** The target had the same model already. */
  isUnchanged: z.boolean(),
  /** Parts that the target's ollama changed during the import, such as `template`. */
  differs: list(text),
})

const copyModelNoticeSchema = z.lazy(() =>
  z.discriminatedUnion('type', [
    z.object({ type: z.literal('progress'), blobs: list(blobProgressSchema) }),
    /** The node cannot be reached. The copy goes on when it is back. */
    z.object({ type: z.literal('waiting'), node: nodeIdField }),
    z.object({
      type: z.literal('copied'),
      model: text,
      from: nodeIdField,
      to: nodeIdField,
      ...modelCopyResultSchema.shape,
    }),
  ]),
)
export type CopyModelNotice = z.infer<typeof copyModelNoticeSchema>

const modelCopiesRequestSchema = z.object({
  cancel: optional(copyModelRequestSchema.pick({ model: true, to: true })),
})
export type ModelCopiesRequest = z.infer<typeof modelCopiesRequestSchema>

const modelCopiesSchema = z.lazy(() =>
  z.object({
    copies: list(
      z.object({
        model: text,
        from: text,
        to: nodeIdField,
        bytes: count,
        bytesTotal: count,
        isWaiting: z.boolean(),
      }),
    ),
    warnings: list(text),
  }),
)
export type ModelCopiesView = z.infer<typeof modelCopiesSchema>

export const MODELS_CALLS = {
  /** Lists the running copies of the mesh, or cancels one and returns it. */
  modelCopies: defineCall({
    route: 'POST /v1/models/copies',
    roles: ADMIN,
    input: modelCopiesRequestSchema,
    output: modelCopiesSchema,
    audit: ({ cancel }) => cancel && { action: 'models.cancel', subject: `${cancel.model} to ${cancel.to}` },
  }),
  /** Copies a model from the ollama of one machine to that of another. */
  copyModel: defineStreamCall({
    route: 'POST /v1/models/copy',
    roles: ADMIN,
    input: copyModelRequestSchema,
    output: copyModelNoticeSchema,
    lastEvent: 'copied',
    about: interruptionWithStatusHint('the copy'),
    audit: ({ model, to, replaces }) => {
      const subject = `${model} to ${to}`
      const action = replaces ? 'models.replace' : 'models.copy'
      return { action, subject, doneWith: ({ type }) => (type === 'copied' ? subject : undefined) }
    },
  }),
  /** The models of the mesh, after a poll of every server. */
  models: defineCall({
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
