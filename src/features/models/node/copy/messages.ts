/**
 * The requests for copying a model. The node where the user ran the command asks the source to offer the model to the target, and polls
 * the target. The target reads the model from the source, and the bytes pass between their files processes.
 */

import { z } from 'zod'
import { LIMITS } from '../../../../base/index.ts'
import {
  EMPTY_OBJECT_SCHEMA,
  jsonBodyCodec,
  peerErrorSchema,
  peerRequest,
} from '../../../../node/peers/index.ts'
import { ADMIN, ALL } from '../../../../node/roles/index.ts'
import { servedTreeAccessSchema } from '../../../files/process/index.ts'
import { blobProgressSchema, modelCopyResultSchema } from '../../spec.ts'

const id = z.string().min(1).max(LIMITS.idBytesMax)
const typedName = z.string().max(LIMITS.modelNameCharsMax)
/** A name that ollama accepts. It needs no shell quoting, and allows no path traversal. */
export const ollamaModelNameSchema = typedName.regex(/^\w[\w.:-]*(\/\w[\w.:-]*){0,2}$/)
const digest = z.string().regex(/^sha256:[0-9a-f]{64}$/)
const text = z.string().max(LIMITS.modelTextsBytesMax)

/** Hashes of a model's parts from `/api/show`, for comparing two models. Manifests cannot be compared, because each ollama writes its own. */
const traitsSchema = z.record(
  z.enum([
    'weights',
    'adapters',
    'template',
    'system prompt',
    'parameters',
    'messages',
    'licence',
    'renderer',
  ]),
  id,
)
export type ModelPartHashes = z.output<typeof traitsSchema>

export const modelDefinitionSchema = z.object({
  /** The model's binary files, starting with the weights. */
  blobs: z
    .array(
      z.object({
        digest,
        size: z.int().positive(),
        isAdapter: z.boolean(),
        /** The path on the source. The target uses it only in error messages. */
        path: z.string().max(LIMITS.copyPathCharsMax),
      }),
    )
    .min(1)
    .max(LIMITS.modelBlobsMax),
  /** Fields of `/api/create`, except those that would make ollama download or forward something. */
  fields: z.object({
    template: text.optional(),
    system: text.optional(),
    license: z.array(text).optional(),
    parameters: z.record(z.string(), z.unknown()).optional(),
    messages: z.array(z.record(z.string(), z.unknown())).optional(),
    renderer: text.optional(),
    parser: text.optional(),
    requires: text.optional(),
    capabilities: z.array(id).optional(),
  }),
  traits: traitsSchema,
})
export type OllamaModelDefinition = z.output<typeof modelDefinitionSchema>
export type ModelBlob = OllamaModelDefinition['blobs'][number]

/** Asks the source to let the node `to` download a model. Returns ollama's canonical name for the model. */
export const OFFER_MODEL = peerRequest('models.offer', {
  roles: ADMIN,
  input: z.object({ model: typedName, to: id }),
  output: z.object({ model: ollamaModelNameSchema }),
})

const offered = z.object({ model: ollamaModelNameSchema })

/** Fetches an offered model's blob list and settings. This request and the next two are open to all roles, because they need a prior offer. */
export const GET_MODEL_DEFINITION = peerRequest('models.recipe', {
  roles: ALL,
  input: offered,
  output: jsonBodyCodec(modelDefinitionSchema),
})
export const SERVE_BLOB = peerRequest('models.blob', {
  roles: ALL,
  input: offered.extend({ digest }),
  output: servedTreeAccessSchema,
})
/** Extends the target's permission to download the model or, with `isOver`, ends it. */
export const RENEW_MODEL_OFFER = peerRequest('models.hold', {
  roles: ALL,
  input: offered.extend({ isOver: z.boolean() }),
  output: EMPTY_OBJECT_SCHEMA,
})

const receiveRequest = offered.extend({
  /** Identifies the `populi models copy` command. Several commands can follow the same copy. */
  id,
  from: id,
  replaces: z.boolean(),
  /** Whether the command has seen the copy begin. If so, the target waits for an unreachable source instead of failing. */
  hasBegun: z.boolean(),
})
export type ReceiveRequest = z.output<typeof receiveRequest>

const receiveAnswer = z.object({
  /** The progress of each blob that the target did not already have. */
  blobs: z.array(blobProgressSchema.extend({ digest })).max(LIMITS.modelBlobsMax),
  /** The copy is paused, because the source is unreachable or has lost its offer. */
  isWaiting: z.boolean(),
  copied: modelCopyResultSchema
    .extend({ differs: z.array(traitsSchema.keyType).max(traitsSchema.keyType.options.length) })
    .optional(),
  error: peerErrorSchema.optional(),
})
export type ModelCopyStatus = z.output<typeof receiveAnswer>

/** Starts a copy on the target. Repeating the request polls its progress. */
export const RECEIVE_MODEL = peerRequest('models.receive', {
  roles: ADMIN,
  input: receiveRequest,
  output: receiveAnswer,
})
export const END_RECEIVE = peerRequest('models.end_receive', {
  roles: ADMIN,
  input: z.object({ id }),
  output: EMPTY_OBJECT_SCHEMA,
})

/** Lists the copies that a node is receiving. With `cancel`, it stops the copy of that model, and lists only that one. */
export const LIST_COPIES = peerRequest('models.copies', {
  roles: ADMIN,
  input: z.object({ cancel: typedName.optional() }),
  output: z.object({
    copies: z
      .array(
        blobProgressSchema
          .omit({ digest: true })
          .extend({ ...offered.shape, from: id, isWaiting: z.boolean() }),
      )
      .max(LIMITS.modelCopiesMax),
  }),
})
