/** Collects facts about a model, and builds the response to `/api/show` from them. */
import { z } from 'zod'

/** A field is `undefined` if the server does not report it. */
interface ModelFacts {
  readonly contextTokens: number | undefined
  readonly parameters: number | undefined
  readonly hasTools: boolean | undefined
  readonly hasVision: boolean | undefined
  readonly hasThinking: boolean
}

const lenient = <Value>(schema: z.ZodType<Value>): z.ZodType<Value | undefined> =>
  schema.optional().catch(undefined)
const count = lenient(z.int().positive())
const flag = lenient(z.boolean())

const listEntry = lenient(
  z.object({ max_model_len: count, meta: lenient(z.object({ n_ctx: count, n_params: count })) }),
)
const llamaProps = lenient(
  z.object({
    default_generation_settings: lenient(z.object({ n_ctx: count })),
    modalities: lenient(z.object({ vision: flag })),
    chat_template: lenient(z.string()),
    chat_template_caps: lenient(z.object({ supports_tools: flag, supports_tool_calls: flag })),
  }),
)

/** @param entry from the server's `/v1/models`. @param props the answer of llama-server to `/props`. */
export function parseModelFacts(entry: unknown, props: unknown): ModelFacts {
  const [listed, reported] = [listEntry.parse(entry), llamaProps.parse(props)]
  return {
    contextTokens:
      reported?.default_generation_settings?.n_ctx ?? listed?.meta?.n_ctx ?? listed?.max_model_len,
    parameters: listed?.meta?.n_params,
    hasTools:
      reported?.chat_template_caps?.supports_tools || reported?.chat_template_caps?.supports_tool_calls,
    hasVision: reported?.modalities?.vision,
    hasThinking: /enable_thinking|reasoning_effort/.test(reported?.chat_template ?? ''),
  }
}

/** Empty placeholders for ollama's `details` object. Clients with strict response types reject a model that lacks any of these fields. */
export const EMPTY_OLLAMA_DETAILS = {
  parent_model: '',
  format: '',
  family: '',
  families: [],
  parameter_size: '',
  quantization_level: '',
} as const

/**
 * Builds the `/api/show` response. Tools and vision are advertised unless the server denies them: clients silently drop unadvertised
 * input, whereas a wrong claim at least produces an error.
 */
export const buildOllamaShowResponse = (name: string, facts: ModelFacts): object => ({
  modelfile: '',
  template: '',
  details: EMPTY_OLLAMA_DETAILS,
  // The editor extension Continue truncates its prompts to this length.
  parameters: facts.contextTokens === undefined ? '' : `num_ctx ${facts.contextTokens}`,
  model_info: {
    // Clients read the context length from `<architecture>.context_length`, so this value must match the key below.
    'general.architecture': 'unknown',
    'general.basename': name,
    'general.parameter_count': facts.parameters,
    'unknown.context_length': facts.contextTokens,
  },
  capabilities: [
    'completion',
    ...(facts.hasTools === false ? [] : ['tools']),
    ...(facts.hasVision === false ? [] : ['vision']),
    ...(facts.hasThinking ? ['thinking'] : []),
  ],
})
