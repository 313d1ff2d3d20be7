/** The messages between nodes about models. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { EMPTY_OBJECT_SCHEMA, peerRequest, type StreamKind } from '../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../node/roles/index.ts'
import { FORM_BOUNDARY_PATTERN, MODEL_API_PATHS } from '../http/index.ts'

const name = z.string().max(LIMITS.modelNameCharsMax)
const text = z.string().max(LIMITS.errorTextBytesMax)
const amount = z.number().nonnegative()
const entry = z.record(z.string(), z.json()).optional() as z.ZodOptional<
  z.ZodType<Readonly<Record<string, unknown>>, Readonly<Record<string, unknown>>>
>

/** One model on one server, as a machine advertises it to other nodes. */
export const offerSchema = z.object({
  name,
  /** The server's id, unique within its machine. */
  server: name,
  kind: name,
  /** The model's state, such as `loaded` or `on_disk` (see `ModelView`). */
  state: name,
  detail: name.optional(),
  sizeBytes: amount.optional(),
  fitsGpu: z.boolean(),
  isLastResort: z.boolean(),
  /** The estimated time to load the model, or 0 if it is loaded. */
  loadMs: amount,
  /** The number of open requests for this model, not counting those of the node that receives this list. */
  othersRequests: z.int().nonnegative(),
  objection: z.object({ reason: name, text }).optional(),
  entry,
  running: entry,
  ollamaVersion: name.optional(),
  isUnlisted: z.boolean().optional(),
  /** `METHOD:HASH`. A fingerprint of the weights. Only fingerprints with the same method can be compared. */
  weights: name.optional(),
})
export type ModelOffer = Readonly<z.output<typeof offerSchema>>

/** Lists a node's shared models. With `looks`, the node first polls its model servers. */
export const LIST_MODELS = peerRequest('models.list', {
  roles: SUBMITTING_ROLES,
  input: z.object({ looks: z.boolean() }),
  output: z.object({
    offers: z.array(offerSchema).max(LIMITS.modelsMax).readonly(),
    /** Servers that are loading a model and do not report its name yet. */
    loading: z.array(name).max(LIMITS.modelServersMax).readonly().optional(),
  }),
})

/** Asks a node to unload its models from the GPUs that a waiting task would get. */
export const CLEAR_GPUS = peerRequest('models.clear', {
  roles: SUBMITTING_ROLES,
  input: z.object({ uuids: z.array(name).max(LIMITS.gpuDevicesMax) }),
  output: EMPTY_OBJECT_SCHEMA,
})

/** Carries requests for the models that the other node shares. */
export const MODELS_STREAM: StreamKind = {
  name: 'models',
  roles: SUBMITTING_ROLES,
  header: 'populi-models-v1',
}

export const modelRequestFrameSchema = z.object({
  server: name,
  name,
  path: z.enum(MODEL_API_PATHS),
  /** Sent only for a multipart form. */
  boundary: z.string().regex(FORM_BOUNDARY_PATTERN).optional(),
  /** The body's length. The limit has headroom, because replacing the model name can make a body longer. */
  bytes: z
    .int()
    .positive()
    .max(LIMITS.modelFormBytesMax + LIMITS.modelBodyBytesMax),
})
export const responseHeadFrameSchema = z.object({
  status: z.int().min(200).max(599),
  contentType: z.string().regex(/^[ -~]{0,256}$/),
})
export const modelErrorFrameSchema = z.object({ code: name, message: text, hint: text })
