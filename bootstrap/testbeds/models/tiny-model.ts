/**
 * A language model of half a MiB with random weights, as a GGUF file (version 3) that llama.cpp and ollama load. It
 * writes random letters and never stops by itself, so `max_tokens` decides the length of an answer.
 */
import { Random } from '../../../src/base/index.ts'

const WIDTH = 64
const BLOCKS = 2
const ALIGNMENT = 32
const VALUE_TYPES = { u32: 4, i32: 5, f32: 6, text: 8, list: 9 } as const
const TOKEN_TYPES = { normal: 1, unknown: 2, control: 3, byte: 6 } as const

const TOKENS: readonly (readonly [text: string, type: number])[] = [
  ['<unk>', TOKEN_TYPES.unknown],
  ['<s>', TOKEN_TYPES.control],
  ['</s>', TOKEN_TYPES.control],
  ...Array.from(
    { length: 256 },
    (_, byte) => [`<0x${Buffer.of(byte).toString('hex').toUpperCase()}>`, TOKEN_TYPES.byte] as const,
  ),
  ...[...'abcdefghijklmnopqrstuvwxyz'].map((letter) => [letter, TOKEN_TYPES.normal] as const),
]

const u32 = (value: number): Buffer => Buffer.from(Uint32Array.of(value).buffer)
const u64 = (value: number): Buffer => Buffer.from(BigUint64Array.of(BigInt(value)).buffer)
const f32 = (value: number): Buffer => Buffer.from(Float32Array.of(value).buffer)
const text = (value: string): Buffer => Buffer.concat([u64(Buffer.byteLength(value)), Buffer.from(value)])
const typed = (type: keyof typeof VALUE_TYPES, ...parts: readonly Buffer[]): Buffer =>
  Buffer.concat([u32(VALUE_TYPES[type]), ...parts])
const list = (type: keyof typeof VALUE_TYPES, items: readonly Buffer[]): Buffer =>
  typed('list', typed(type, u64(items.length), ...items))

const METADATA: Readonly<Record<string, Buffer>> = {
  'general.architecture': typed('text', text('llama')),
  'general.file_type': typed('u32', u32(0)),
  'llama.context_length': typed('u32', u32(32_768)),
  'llama.embedding_length': typed('u32', u32(WIDTH)),
  'llama.feed_forward_length': typed('u32', u32(2 * WIDTH)),
  'llama.block_count': typed('u32', u32(BLOCKS)),
  'llama.attention.head_count': typed('u32', u32(2)),
  'llama.attention.head_count_kv': typed('u32', u32(2)),
  'llama.attention.layer_norm_rms_epsilon': typed('f32', f32(1e-5)),
  'tokenizer.ggml.model': typed('text', text('llama')),
  'tokenizer.ggml.tokens': list(
    'text',
    TOKENS.map(([token]) => text(token)),
  ),
  'tokenizer.ggml.scores': list(
    'f32',
    TOKENS.map(() => f32(0)),
  ),
  'tokenizer.ggml.token_type': list(
    'i32',
    TOKENS.map(([, type]) => u32(type)),
  ),
}

type Tensor = readonly [name: string, shape: readonly number[], weight: (at: number) => number]

function tensors(random: Random): readonly Tensor[] {
  const noise = (): number => (random.float() - 0.5) / 20
  const one = (): number => 1
  // The first dimension is large for every token, and the output turns it into a strong preference for letters.
  const input = (at: number): number => (at % WIDTH === 0 ? 1 : noise())
  const output = (at: number): number => (TOKENS[at / WIDTH]?.[1] === TOKEN_TYPES.normal ? 8 : noise())
  const block = (at: number): readonly Tensor[] => [
    [`blk.${at}.attn_norm`, [WIDTH], one],
    ...['q', 'k', 'v', 'output'].map((part): Tensor => [`blk.${at}.attn_${part}`, [WIDTH, WIDTH], noise]),
    [`blk.${at}.ffn_norm`, [WIDTH], one],
    [`blk.${at}.ffn_gate`, [WIDTH, 2 * WIDTH], noise],
    [`blk.${at}.ffn_up`, [WIDTH, 2 * WIDTH], noise],
    [`blk.${at}.ffn_down`, [2 * WIDTH, WIDTH], noise],
  ]
  return [
    ['token_embd', [WIDTH, TOKENS.length], input],
    ...Array.from({ length: BLOCKS }, (_, at) => block(at)).flat(),
    ['output_norm', [WIDTH], one],
    ['output', [WIDTH, TOKENS.length], output],
  ]
}

export function tinyModel(seed = 1): Buffer {
  const all = tensors(new Random(seed))
  const entries = Object.entries(METADATA)
  const head = [Buffer.from('GGUF'), u32(3), u64(all.length), u64(entries.length)]
  for (const [key, value] of entries) head.push(text(key), value)
  const data: Buffer[] = []
  let offset = 0
  for (const [name, shape, weight] of all) {
    const length = shape.reduce((product, size) => product * size)
    // The type 0 is float32. Every tensor is a multiple of the alignment long.
    head.push(text(`${name}.weight`), u32(shape.length), ...shape.map(u64), u32(0), u64(offset))
    data.push(Buffer.from(Float32Array.from({ length }, (_, at) => weight(at)).buffer))
    offset += 4 * length
  }
  const written = Buffer.concat(head)
  return Buffer.concat([written, Buffer.alloc(-written.length & (ALIGNMENT - 1)), ...data])
}
