/**
 * `whisper-model.ts FOLDER FILE` writes a Whisper model from Hugging Face, with float32 weights, in the file format of
 * whisper.cpp. That project's own converter needs PyTorch.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const [folder = '', target = ''] = process.argv.slice(2)
const json = <Value>(name: string): Value => JSON.parse(readFileSync(join(folder, name), 'utf8'))
const ints = (...values: readonly number[]): Buffer => Buffer.from(Int32Array.from(values).buffer)

const MAGIC = 0x67_67_6d_6c
const [FLOAT32, FLOAT16] = [0, 1]
const SIZES = [
  ...['vocab_size', 'max_source_positions', 'd_model', 'encoder_attention_heads', 'encoder_layers'],
  ...['max_target_positions', 'd_model', 'decoder_attention_heads', 'decoder_layers', 'num_mel_bins'],
]

/** From the names of Hugging Face to those of whisper.cpp, applied in this order. */
const RENAMES: readonly (readonly [string | RegExp, string])[] = [
  [/^model\./, ''],
  ['.layers.', '.blocks.'],
  ['encoder.layer_norm', 'encoder.ln_post'],
  ['final_layer_norm', 'mlp_ln'],
  [/([._])layer_norm/, '$1ln'],
  ['self_attn', 'attn'],
  ['encoder_attn', 'cross_attn'],
  ['q_proj', 'query'],
  ['k_proj', 'key'],
  ['v_proj', 'value'],
  ['out_proj', 'out'],
  ['fc1', 'mlp.0'],
  ['fc2', 'mlp.2'],
  ['embed_positions.weight', 'positional_embedding'],
  ['embed_tokens', 'token_embedding'],
]

function melFilters(): Buffer {
  const rows = json<{ mel_filters: number[][] }>('preprocessor_config.json').mel_filters
  return Buffer.concat([
    ints(rows.length, rows[0]?.length ?? 0),
    Buffer.from(Float32Array.from(rows.flat()).buffer),
  ])
}

/** The vocabulary writes each byte that cannot be printed as a character from U+0100 on. */
function vocabulary(): Buffer {
  const unprintable = Array.from({ length: 256 }, (_, byte) => byte).filter(
    (byte) => byte <= 32 || (byte >= 127 && byte <= 160) || byte === 173,
  )
  const tokens = Object.entries(json<Record<string, number>>('vocab.json'))
    .sort(([, one], [, other]) => one - other)
    .map(([token]) => [...token].map((char) => unprintable[char.charCodeAt(0) - 256] ?? char.charCodeAt(0)))
  return Buffer.concat([
    ints(tokens.length),
    ...tokens.flatMap((bytes) => [ints(bytes.length), Buffer.from(bytes)]),
  ])
}

function tensors(): readonly Buffer[] {
  const file = readFileSync(join(folder, 'model.safetensors'))
  const dataAt = 8 + file.readUInt32LE(0)
  const index: Record<string, { shape: number[]; data_offsets: [number, number] }> = JSON.parse(
    file.toString('utf8', 8, dataAt),
  )
  return Object.entries(index)
    .filter(([key]) => key.startsWith('model.'))
    .flatMap(
      ([
        key,
        {
          shape,
          data_offsets: [start, end],
        },
      ]) => {
        const name = RENAMES.reduce((text, [from, to]) => text.replace(from, to), key)
        const sizes = /conv\d\.bias/.test(name) ? [1, ...shape] : shape.toReversed()
        const values = new Float32Array(new Uint8Array(file.subarray(dataAt + start, dataAt + end)).buffer)
        const isHalf = shape.length > 1 && name.endsWith('.weight')
        return [
          ints(sizes.length, name.length, isHalf ? FLOAT16 : FLOAT32, ...sizes),
          Buffer.from(name),
          Buffer.from((isHalf ? new Float16Array(values) : values).buffer),
        ]
      },
    )
}

const config = json<Record<string, number>>('config.json')
const header = ints(MAGIC, ...SIZES.map((name) => config[name] ?? 0), FLOAT16)
writeFileSync(target, Buffer.concat([header, melFilters(), vocabulary(), ...tensors()]))
