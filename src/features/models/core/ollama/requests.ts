/** Translates an ollama API request for an OpenAI-compatible server, or rejects it if it uses unsupported features. */
import { z } from 'zod'
import { CodedError, invalidInput } from '../../../../base/index.ts'
import { EmbeddingsTranslator } from './embeddings-translator.ts'
import { messageSchema, type OllamaMessage, passthroughObjectSchema, toOpenAiMessages } from './messages.ts'
import { buildLoadOrUnloadAnswer, TextAnswerTranslator } from './text-answer.ts'
import type { AnswerTiming, AnswerTranslator } from './translator.ts'

interface Target {
  /** The model as the client has named it. */
  readonly model: string
  /** The model as the server names it. */
  readonly name: string
  /** The server software, such as `llama-server`. For a server that the node starts, the program name in its command. */
  readonly kind: string
  readonly isLoaded: boolean
}

export interface TranslatedOllamaRequest {
  /** The request to send to the model server. `undefined` if the proxy can answer by itself. */
  readonly call:
    | {
        readonly path: '/v1/chat/completions' | '/v1/completions' | '/v1/embeddings' | '/infill'
        readonly body: object
      }
    | undefined
  readonly answer: AnswerTranslator
  /** Whether the response is streamed as JSON lines instead of one JSON document. */
  readonly isStream?: boolean
  readonly hasTools?: boolean
}

const [text, number, flag] = [z.string().nullish(), z.number().nullish(), z.boolean().nullish()]

/** Unknown options are dropped, as ollama does. Load-time options, such as `num_ctx`, are fixed by the server's command line. */
const optionsSchema = z.object({
  seed: number,
  temperature: number,
  top_k: number,
  top_p: number,
  min_p: number,
  typical_p: number,
  repeat_last_n: number,
  repeat_penalty: number,
  presence_penalty: number,
  frequency_penalty: number,
  num_predict: number,
  num_keep: number,
  stop: z.array(z.string()).nullish(),
})

const common = z.object({
  stream: flag,
  format: z
    .custom<'' | 'json' | z.infer<typeof passthroughObjectSchema>>(
      (value) => value === '' || value === 'json' || passthroughObjectSchema.safeParse(value).success,
      'expected "json" or a JSON schema',
    )
    .nullish(),
  think: z
    .union([z.boolean(), z.enum(['low', 'medium', 'high', 'max'])], 'expected a boolean or a level')
    .nullish(),
  options: optionsSchema.nullish(),
  logprobs: flag,
  top_logprobs: number,
  _debug_render_only: flag,
})
type Common = z.output<typeof common>

const toolSchema = z.object({
  function: z.object({ name: z.string(), description: text, parameters: passthroughObjectSchema.nullish() }),
})
const chatSchema = common.extend({
  messages: z.array(messageSchema).nullish(),
  tools: z.array(toolSchema).nullish(),
})
const generateSchema = common.extend({
  prompt: text,
  suffix: text,
  system: text,
  template: text,
  raw: flag,
  images: messageSchema.shape.images,
  context: z.array(z.number()).nullish(),
  width: number,
  height: number,
  steps: number,
})
const embedSchema = z.object({
  input: z.union([z.string(), z.array(z.string())], 'expected a text or a list of texts').nullish(),
  dimensions: z.int().nonnegative().nullish(),
})

/** @throws CodedError `input.invalid`, `models.needs_ollama` */
export function translateOllamaRequest(path: string, json: unknown, target: Target): TranslatedOllamaRequest {
  if (path === '/api/chat') return chat(read(chatSchema, json), target, 'message')
  if (path === '/api/generate') return generate(read(generateSchema, json), target)
  const isLegacy = path === '/api/embeddings'
  const { input, dimensions } = isLegacy
    ? { input: read(z.object({ prompt: text }), json).prompt, dimensions: undefined }
    : read(embedSchema, json)
  const texts = input ? [input].flat() : []
  // ollama's older route, `/api/embeddings`, does not normalize its vectors.
  const body = { model: target.name, input: texts, ...(isLegacy && { embd_normalize: -1 }) }
  return {
    call: texts.length === 0 ? undefined : { path: '/v1/embeddings', body },
    answer: new EmbeddingsTranslator({ model: target.model, count: texts.length, isLegacy, dimensions }),
  }
}

/** Validates a request body. The error names the invalid field but never its value, which may be a prompt. */
function read<Request>(schema: z.ZodType<Request>, json: unknown): Request {
  const parsed = schema.safeParse(json)
  if (parsed.success) return parsed.data
  const [issue] = parsed.error.issues
  throw invalidInput(
    'field',
    issue?.path.join('.') || 'body',
    issue?.message.replace(/^.*?expected /, '') ?? "ollama's dialect",
  )
}

/** Rejects a request that uses a feature only ollama supports. @param fields maps each feature's name in the error to whether it is used. */
function refuse({ model }: Target, fields: Readonly<Record<string, unknown>>): void {
  const what = Object.keys(fields).find((name) => fields[name])
  if (what !== undefined) throw new CodedError('models.needs_ollama', { model, what })
}

function chat(
  request: z.output<typeof chatSchema>,
  target: Target,
  field: 'message' | 'response',
): TranslatedOllamaRequest {
  const { messages, tools, think, format, logprobs, top_logprobs } = request
  const last = messages?.at(-1)
  if (!messages || last === undefined) return load(target, field)
  const prefill = last.role === 'assistant' && !last.tool_calls?.length ? (last.content ?? '') : ''
  const reasoning_effort = typeof think === 'string' ? think.replace('max', 'high') : undefined
  const body = {
    ...sampling(request, target),
    messages: toOpenAiMessages(messages),
    tools: tools?.length ? tools.map(openAiTool) : undefined,
    response_format: format ? responseFormat(format, target) : undefined,
    reasoning_effort,
    chat_template_kwargs: think == null ? undefined : { enable_thinking: think !== false, reasoning_effort },
    // Without `top_logprobs`, llama-cpp-python gives no probabilities, and llama-server gives twenty for each token.
    ...(logprobs && { logprobs, top_logprobs: top_logprobs || 1 }),
    // vLLM needs these flags to continue a final assistant message. llama-server and ollama do so by default.
    ...(prefill &&
      /^vllm$/i.test(target.kind) && { continue_final_message: true, add_generation_prompt: false }),
  }
  const isStream = request.stream !== false
  return {
    call: { path: '/v1/chat/completions', body },
    answer: new TextAnswerTranslator({ model: target.model, field, isStream, prefill }),
    isStream,
    hasTools: body.tools !== undefined,
  }
}

const openAiTool = ({
  function: { name, description, parameters },
}: z.output<typeof toolSchema>): object => ({
  type: 'function',
  function: {
    name,
    description: description ?? '',
    parameters: parameters ?? { type: 'object', properties: {} },
  },
})

/** llama-server enforces `json_object` only if a schema is given too. LM Studio does not support `json_object`. */
function responseFormat(format: object | 'json', { kind }: Target): object {
  const schema = format === 'json' ? { type: 'object' } : format
  return format === 'json' && kind !== 'LM Studio'
    ? { type: 'json_object', schema }
    : { type: 'json_schema', json_schema: { name: 'answer', schema } }
}

function generate(request: z.output<typeof generateSchema>, target: Target): TranslatedOllamaRequest {
  const { prompt, suffix, system, raw, images } = request
  if (!prompt && !suffix) return load(target, 'response')
  refuse(target, {
    'a `template`': request.template,
    'the `context` of an earlier answer': request.context?.length,
    'a request for an image': request.width || request.height || request.steps,
  })
  if (!raw && !suffix) {
    const messages: OllamaMessage[] = [{ role: 'user', content: prompt, images }]
    if (system) messages.unshift({ role: 'system', content: system })
    return chat({ ...request, messages }, target, 'response')
  }
  const beside = raw ? 'together with `raw`' : 'together with `suffix`'
  refuse(target, {
    [`\`images\` ${beside}`]: images?.length,
    [`\`format\` ${beside}`]: request.format,
    [`\`logprobs\` ${beside}`]: request.logprobs,
    'a `suffix`': !raw && isWithoutLlama(target),
  })
  const isStream = request.stream !== false
  const options = sampling(request, target)
  return {
    // A `suffix` needs `/infill`: llama-server ignores it at `/v1/completions`. There, `max_tokens: null` lifts other servers' 16-token default.
    call: raw
      ? { path: '/v1/completions', body: { ...options, prompt, max_tokens: options.max_tokens ?? null } }
      : { path: '/infill', body: { ...options, input_prefix: prompt ?? '', input_suffix: suffix } },
    answer: new TextAnswerTranslator({ model: target.model, field: 'response', isStream, prefill: '' }),
    isStream,
  }
}

/** Emulates ollama's request without a prompt, which just loads the model. Other servers have no such route, so generate one token. */
function load({ model, name, isLoaded }: Target, field: 'message' | 'response'): TranslatedOllamaRequest {
  const body = { model: name, prompt: 'Hi', max_tokens: 1 }
  return {
    call: isLoaded ? undefined : { path: '/v1/completions', body },
    answer: {
      part: () => '',
      end: (now: AnswerTiming) => buildLoadOrUnloadAnswer(model, field, 'load', now),
    },
  }
}

/** Whether the server is known to lack the extensions of llama.cpp. */
const isWithoutLlama = ({ kind }: Target): boolean => /^(vllm|lm studio)$/i.test(kind)

const OLLAMA_REPEAT_LAST_N = 64

function sampling(request: Common, target: Target): { readonly max_tokens: number | undefined } {
  const { num_predict, num_keep, seed, ...same } = request.options ?? {}
  refuse(target, {
    '`_debug_render_only`': request._debug_render_only,
    'the option `typical_p`': isWithoutLlama(target) && (same.typical_p ?? 1) !== 1,
    'the option `repeat_last_n`':
      isWithoutLlama(target) && (same.repeat_last_n ?? OLLAMA_REPEAT_LAST_N) !== OLLAMA_REPEAT_LAST_N,
  })
  const stream = request.stream !== false
  const fields = {
    model: target.name,
    stream,
    stream_options: stream ? { include_usage: true } : undefined,
    ...same,
    // vLLM's name for `repeat_penalty`.
    repetition_penalty: same.repeat_penalty,
    n_keep: num_keep,
    // For ollama, -1 means a random seed.
    seed: seed === -1 ? undefined : seed,
  }
  return {
    ...Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null)),
    max_tokens: num_predict && num_predict > 0 ? num_predict : undefined,
  }
}
