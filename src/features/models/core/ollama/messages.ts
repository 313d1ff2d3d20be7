/** Converts chat messages, including images and tool calls, from ollama's format to OpenAI's. */
import { z } from 'zod'
import { invalidInput } from '../../../../base/index.ts'

const text = z.string().nullish()
/** Passes an object through unchanged, so that all its keys are kept in order. */
export const passthroughObjectSchema = z.custom<Readonly<Record<string, unknown>>>(
  (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
  'expected object',
)

export const messageSchema = z.object({
  role: z.string().toLowerCase(),
  content: text,
  thinking: text,
  images: z.array(z.string()).nullish(),
  tool_calls: z
    .array(
      z.object({
        id: text,
        function: z.object({ name: z.string(), arguments: passthroughObjectSchema.nullish() }),
      }),
    )
    .nullish(),
  tool_name: text,
  tool_call_id: text,
})
export type OllamaMessage = z.output<typeof messageSchema>

interface OpenCall {
  readonly id: string
  readonly name: string
}

/** OpenAI's dialect links a result to its call by an id. Most clients of ollama send no id, so results are matched by tool name or by order. */
export function toOpenAiMessages(messages: readonly OllamaMessage[]): readonly object[] {
  let ids = 0
  // Mistral's chat templates require ids of nine letters or digits.
  const newId = (): string => `call${String(++ids).padStart(5, '0')}`
  let open: OpenCall[] = []
  return messages.map((message) => {
    const { role, thinking, tool_calls, tool_name, tool_call_id } = message
    const content = contentOf(message)
    if (role === 'tool') {
      const byId = open.findIndex(({ id }) => id === tool_call_id)
      const byName = open.findIndex(({ name }) => name === tool_name)
      const [call] = open.splice(byId >= 0 ? byId : Math.max(0, byName), 1)
      return {
        role,
        content,
        tool_call_id: call?.id ?? (tool_call_id || newId()),
        name: tool_name || call?.name,
      }
    }
    const calls = (tool_calls ?? []).map(({ id, function: { name, arguments: given } }) => ({
      id: id || newId(),
      type: 'function',
      function: { name, arguments: JSON.stringify(given ?? {}) },
    }))
    if (role === 'assistant') open = calls.map(({ id, function: { name } }) => ({ id, name }))
    return { role, content, reasoning_content: thinking || undefined, tool_calls: calls[0] && calls }
  })
}

function contentOf({ content, images }: OllamaMessage): string | readonly object[] {
  // ollama also puts images before the text.
  return images?.length ? [...images.map(mediaPart), { type: 'text', text: content ?? '' }] : (content ?? '')
}

/** Media types by file signature, in hex. */
const MEDIA_TYPES: readonly (readonly [RegExp, string])[] = [
  [/^89504e47/, 'image/png'],
  [/^ffd8ff/, 'image/jpeg'],
  [/^47494638/, 'image/gif'],
  [/^424d/, 'image/bmp'],
  [/^52494646.{8}57454250/, 'image/webp'],
  [/^52494646.{8}57415645/, 'audio/wav'],
]

/** Converts one base64 item of `images` to an OpenAI content part. ollama allows audio there too. */
function mediaPart(base64: string): object {
  const data = base64.replace(/[\r\n]/g, '')
  const beginning = Buffer.from(data.slice(0, 16), 'base64').toString('hex')
  const [, type] = MEDIA_TYPES.find(([signature]) => signature.test(beginning)) ?? []
  if (type === undefined)
    throw invalidInput(
      'images',
      `${data.length} characters`,
      'PNG, JPEG, GIF, BMP, WebP or WAV in base64, without `data:` before it',
    )
  return type === 'audio/wav'
    ? { type: 'input_audio', input_audio: { data, format: 'wav' } }
    : { type: 'image_url', image_url: { url: `data:${type};base64,${data}` } }
}
