/**
 * Fingerprints that distinguish models with the same name. Size is not enough, because fine-tuned models have equal sizes, and ollama's
 * digest also covers parameters and the licence.
 */
import { createHash, hash } from 'node:crypto'
import { constants, open } from 'node:fs/promises'
import { z } from 'zod'
import { KiB } from '../../../base/index.ts'
import type { ModelServerClient } from './model-server.ts'

const SAMPLES = 16
const SAMPLE_BYTES = 16 * KiB
const ID_CHARS = 16

const shown = z.object({ modelfile: z.string(), system: z.string().optional() })

/** Hashes the blob ids of the weights and adapters, and the system prompt. Returns `undefined` if ollama reports no blobs. */
export async function fingerprintOllamaModel(
  server: ModelServerClient,
  model: string,
): Promise<string | undefined> {
  const about = shown.safeParse((await server.json('/api/show', { model }).catch(() => undefined))?.json).data
  const blobs = about?.modelfile.match(/(?<=^(FROM|ADAPTER) .*sha256[-:])\w+/gm)
  return blobs
    ? `blob:${hash('sha256', JSON.stringify([blobs.sort(), about?.system ?? ''])).slice(0, ID_CHARS)}`
    : undefined
}

/** Hashes samples from across the file, because reading all of it takes minutes. Returns `undefined` if it cannot be read. */
export async function fingerprintWeightsFile(path: string): Promise<string | undefined> {
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(() => undefined)
  if (file === undefined) return undefined
  try {
    const stats = await file.stat()
    if (!stats.isFile()) return undefined
    const sum = createHash('sha256').update(String(stats.size))
    for (let sample = 1; sample <= SAMPLES; sample++) {
      const position = Math.max(0, Math.floor((stats.size * sample) / SAMPLES) - SAMPLE_BYTES)
      sum.update((await file.read(Buffer.alloc(SAMPLE_BYTES), { position })).buffer)
    }
    return `file:${sum.digest('hex').slice(0, ID_CHARS)}`
  } catch {
    return undefined
  } finally {
    await file.close()
  }
}
