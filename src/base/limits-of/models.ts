import { KiB, MiB } from '../units.ts'

/** The part of the limits about models. */
export const MODELS_LIMITS = {
  /** Open requests at the model proxy, and as many from other machines. A server works on a few at a time. Above the limit, a request gets `models.busy`. */
  modelRequestsMax: 256,
  /** Connections to one address of the model proxy. Above the limit, new ones are closed. */
  modelConnectionsMax: 1024,
  /** The body of a request for a model: a million tokens, or some photos. A larger one gets `limit.exceeded`. */
  modelBodyBytesMax: 32 * MiB,
  /** A multipart body: four hours of speech as WAV with 16 kHz, or nine as MP3. A larger one gets `models.form_too_large`. */
  modelFormBytesMax: 512 * MiB,
  /** Fields and files in a multipart body. Clients send a few dozen. A body with more gets `limit.exceeded`. */
  modelFormPartsMax: 1024,
  /** Levels of lists and objects in a JSON body. Schemas of tools have a few dozen. A deeper one gets `limit.exceeded`. */
  modelBodyDepthMax: 256,
  /** The bodies of all open requests at the model proxy, and as much from other machines. Above the limit, a request gets `models.busy`. */
  modelBodiesBytesMax: 1024 * MiB,
  /** An answer, or an event of a stream, is held back until it is complete, so that another server can still take over. Above the limit, it is passed on as it comes. */
  modelHeldBytesMax: MiB,
  /**
   * JSON values in an ollama API request that must be translated, and so parsed as a whole. A long conversation has some thousands. A
   * request with more gets `limit.exceeded`.
   */
  modelTranslatedValuesMax: 100_000,
  /** The part of an answer that is translated at once: an event, a vector, all tool calls, or a text that is no stream. A longer one ends the request with `models.bad_answer`. */
  modelTranslatedBytesMax: 8 * MiB,
  /** A server's list of models. A server with a longer one is not used, and `populi models` says so. */
  modelListBytesMax: 4 * MiB,
  /** The entry of one model in a server's list: about 400 characters with ollama. Above the limit, the model is listed with its name alone. */
  modelEntryCharsMax: 1.5 * KiB,
  /** Models of one machine, and entries in each table of the settings for models. Further models are left out, and `populi models` says so. */
  modelsMax: 256,
  /** The name of a model, which can be the path of a file. A request with a longer one gets `input.invalid`. */
  modelNameCharsMax: 512,
  /** Entries in each list of the settings for models, such as servers. More are refused with `config.invalid`. */
  modelServersMax: 16,
  /** Conversations and failures that a node remembers in order to choose a server. Above the limit, the oldest is forgotten. */
  modelMemoriesMax: 1024,
  /** Time after which a machine, or an ollama that answers no health check, has failed. Other servers may load or think for as long as their connection is open. */
  modelSilenceMsMax: 10_000,
  /** Time for a server of `models.start` to become ready: 100 GiB from a hard disk take a quarter of an hour. After it, the server is stopped with `models.not_started`. */
  modelStartMsMax: 30 * 60_000,
  /** Helper machines of one server of `models.start`. llama.cpp works with 16 devices at most. More are refused with `config.invalid`. */
  modelHelpersMax: 15,
  /** Time for which a helper may use no CPU although it has work. One step on a GPU takes seconds. After it, its server is stopped with `models.helper_lost`. */
  modelHelperStallMsMax: 60_000,
  /** Streams to one machine that stay open for further requests. Above the limit, a stream is closed after its answer. */
  modelIdleStreamsMax: 16,
} as const
