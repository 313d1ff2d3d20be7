import { KiB } from '../units.ts'

/** The part of the limits about copies of models. `copySilenceMsMax` and `copyUnaskedMsMax` apply to them too. */
export const MODEL_COPIES_LIMITS = {
  /** Models that one machine receives at a time, and as many that it sends. More would only share the link. Above the limit, a copy gets `limit.exceeded`. */
  modelCopiesMax: 16,
  /** Files with weights, adapters and projectors of one model: usually one or two. A model with more gets `models.not_copyable`. */
  modelBlobsMax: 16,
  /** The template, system prompt, parameters, messages and licences of one model, which travel in one message. A long licence has 40 KiB. A model with more gets `models.not_copyable`. */
  modelTextsBytesMax: 512 * KiB,
} as const
