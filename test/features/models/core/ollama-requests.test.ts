import { expect, it } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import {
  buildOllamaShowResponse,
  parseModelFacts,
  translateOllamaRequest,
} from '../../../../src/features/models/core/ollama/index.ts'
import { parseBoundedBody } from '../../../../src/features/models/http/index.ts'

const TARGET = { model: 'chat', name: 'qwen', kind: 'llama-server', isLoaded: true }
const messages = [{ role: 'user', content: 'my secret' }]

/** The path and the body as the server reads them. */
function sent(path: string, request: object, target: object = {}): Record<string, unknown> | undefined {
  const { call } = translateOllamaRequest(path, request, { ...TARGET, ...target })
  return call && { path: call.path, ...JSON.parse(JSON.stringify(call.body)) }
}

it('the request of `ollama run`, with its empty fields, is a streamed chat', () => {
  const request = {
    model: 'chat',
    prompt: 'hi',
    suffix: '',
    system: '',
    template: '',
    format: '',
    options: {},
  }
  expect(sent('/api/generate', request)).toEqual({
    path: '/v1/chat/completions',
    model: 'qwen',
    messages: [{ role: 'user', content: 'hi' }],
    stream: true,
    stream_options: { include_usage: true },
  })
})

it('options keep their meaning; those that are null, unlimited or for loading are left out', () => {
  const options = { temperature: 0, seed: 0, top_k: null, repeat_penalty: 1.1, stop: ['x'], num_predict: 7 }
  expect(sent('/api/chat', { messages, stream: false, options })).toEqual({
    path: '/v1/chat/completions',
    model: 'qwen',
    messages,
    stream: false,
    temperature: 0,
    seed: 0,
    repeat_penalty: 1.1,
    repetition_penalty: 1.1,
    stop: ['x'],
    max_tokens: 7,
  })
  const idle = { keep_alive: '-1s', tools: [], options: { num_predict: -1, seed: -1, num_ctx: 8192 } }
  expect(sent('/api/chat', { messages, ...idle })).toEqual(sent('/api/chat', { messages }))
})

it.each<[object, object]>([
  // llama-server b9222 writes any text for `json_object` alone.
  [{ format: 'json' }, { response_format: { type: 'json_object', schema: { type: 'object' } } }],
  [{ format: { enum: [1] } }, { response_format: { json_schema: { schema: { enum: [1] } } } }],
  [{ think: false }, { chat_template_kwargs: { enable_thinking: false } }],
  [{ think: 'max' }, { reasoning_effort: 'high', chat_template_kwargs: { enable_thinking: true } }],
  [{ logprobs: true }, { logprobs: true, top_logprobs: 1 }],
  [{ system: 'be brief' }, { messages: [{ role: 'system', content: 'be brief' }, { role: 'user' }] }],
  [{ raw: true }, { path: '/v1/completions', prompt: 'a', max_tokens: null }],
  // llama-server b9222 ignores `suffix` at /v1/completions.
  [{ suffix: 'z' }, { path: '/infill', input_prefix: 'a', input_suffix: 'z' }],
])('/api/generate with %j', (request, body) =>
  expect(sent('/api/generate', { prompt: 'a', ...request })).toMatchObject(body),
)

it('results of tools find their calls by id, by name, or else by order', () => {
  const call = (name: string, id?: string) => ({ id, function: { name, arguments: { city: 'Rome' } } })
  const history = [
    { role: 'assistant', thinking: 'hm', tool_calls: [call('a'), call('b'), call('c'), call('c', 'own')] },
    { role: 'tool', content: '4', tool_call_id: 'own' },
    { role: 'tool', content: '2', tool_name: 'b' },
    { role: 'Tool', content: '1' },
    { role: 'tool', content: '3' },
  ]
  const first = { id: 'call00001', type: 'function', function: { name: 'a', arguments: '{"city":"Rome"}' } }
  expect(sent('/api/chat', { messages: history, tools: [{ function: { name: 'a' } }] })).toMatchObject({
    tools: [{ type: 'function', function: { name: 'a', parameters: { type: 'object' } } }],
    messages: [
      { content: '', reasoning_content: 'hm', tool_calls: [first, {}, {}, { id: 'own' }] },
      ...['own', 'call00002', 'call00001', 'call00003'].map((id) => ({ role: 'tool', tool_call_id: id })),
    ],
  })
})

it('images get the type that their bytes have', () => {
  const [jpeg, wav] = ['\xff\xd8\xff\xe0', 'RIFF1234WAVE'].map(btoa)
  const content = [
    { type: 'image_url', image_url: { url: `data:image/jpeg;base64,${jpeg}` } },
    { type: 'input_audio', input_audio: { data: wav, format: 'wav' } },
    { type: 'text', text: 'a' },
  ]
  expect(sent('/api/generate', { prompt: 'a', images: [`${jpeg}\n`, wav] })).toMatchObject({
    messages: [{ content }],
  })
})

it('only a model that is not loaded is asked for a request without a prompt', () => {
  expect(sent('/api/chat', { messages: [] })).toBeUndefined()
  expect(sent('/api/generate', {}, { isLoaded: false })).toMatchObject({ max_tokens: 1 })
})

it.each<[object, string, string?]>([
  [{ template: '{{ .Prompt }}' }, 'only ollama can take a `template`, and chat is on another kind'],
  [{ context: [0] }, 'the `context` of an earlier answer'],
  [{ width: 512 }, 'a request for an image'],
  [{ raw: true, format: 'json' }, '`format` together with `raw`'],
  [{ suffix: 'z' }, 'a `suffix`', 'vllm'],
  [{ options: { typical_p: 0.5 } }, 'the option `typical_p`', 'LM Studio'],
  [{ images: ['http://localhost/a.png'] }, 'expected PNG, JPEG'],
  [{ format: 'yaml' }, /^invalid field "format": expected "json" or a JSON schema$/],
  [{ system: ['my secret'] }, /^invalid field "system": expected string, received array$/],
] as never)('%j is refused', (request, says, kind = 'llama-server') =>
  expect(() => sent('/api/generate', { prompt: 'a', ...request }, { kind })).toThrow(says),
)

it('a body with too many values is not parsed', async () => {
  const body = Buffer.from(`{"messages":[[${'{},'.repeat(LIMITS.modelTranslatedValuesMax)}{}]]}`)
  await expect(parseBoundedBody(body)).rejects.toThrow('the number of values in the body')
})

it('/api/show claims tools and images unless the server denies them, and tells the context where clients look', () => {
  const props = { modalities: { vision: false }, chat_template_caps: { supports_tool_calls: false } }
  expect(buildOllamaShowResponse('a', parseModelFacts({ meta: 'junk' }, 7))).toMatchObject({
    capabilities: ['completion', 'tools', 'vision'],
  })
  expect(buildOllamaShowResponse('a', parseModelFacts({ max_model_len: 4096 }, props))).toMatchObject({
    capabilities: ['completion'],
    parameters: 'num_ctx 4096',
    model_info: { 'general.architecture': 'unknown', 'unknown.context_length': 4096 },
  })
})
