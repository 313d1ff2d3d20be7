/** Finds out which program a model server is, which models it has, and which of them are loaded. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import type { ModelServer } from './model-server.ts'

type Entry = Readonly<Record<string, unknown>>

export interface ServerModel {
  readonly name: string
  readonly isLoaded: boolean
  readonly sizeBytes?: number | undefined
  /** What the server's own list says about the model. */
  readonly entry?: Entry | undefined
  /** The entry in ollama's list of loaded models. */
  readonly running?: Entry | undefined
  readonly ollamaVersion?: string | undefined
}

export interface Inventory {
  readonly kind: 'ollama' | 'llama-server' | 'vLLM' | 'LM Studio' | 'other'
  readonly models: readonly ServerModel[]
  /** The requests that unload what is loaded. Absent for a server that cannot unload. */
  readonly unloads?: readonly { readonly path: string; readonly body: object }[] | undefined
}

const size = z.number().nonnegative().optional().catch(undefined)

const openAiList = z.object({
  // ollama without models answers `null`.
  data: z
    .array(
      z.looseObject({
        id: z.string(),
        owned_by: z.string().optional().catch(undefined),
        meta: z.looseObject({ size }).optional().catch(undefined),
        status: z.object({ value: z.string() }).optional().catch(undefined),
      }),
    )
    .nullable(),
})
const ollamaList = z.object({ models: z.array(z.looseObject({ name: z.string(), size })) })
const ollamaVersion = z.object({ version: z.string().max(LIMITS.idBytesMax) })
const studioList = z.object({
  models: z.array(
    z.object({ key: z.string(), size_bytes: size, loaded_instances: z.array(z.object({ id: z.string() })) }),
  ),
})

/**
 * @param known the kind at the last look, which saves requests.
 * @returns `undefined` when the program at this port is no model server.
 * @throws CodedError `models.server_failed`
 */
export async function inventoryOf(
  server: ModelServer,
  known?: Inventory['kind'],
): Promise<Inventory | undefined> {
  const same =
    known === 'ollama' ? await ofOllama(server) : known === 'LM Studio' ? await ofStudio(server) : undefined
  if (same !== undefined) return same
  const { status, json } = await server.json('/v1/models')
  if (status === 401) throw server.failure('it asks for an API key, and populi sends none')
  if (status === 503) throw server.failure('it is not ready yet')
  const list = openAiList.safeParse(json).data
  if (list === undefined) return undefined
  const listed = list.data ?? []
  const models = listed.map(({ id, status, meta, created, max_model_len }) => ({
    name: id,
    isLoaded: status === undefined || status.value === 'loaded' || status.value === 'loading',
    sizeBytes: meta?.size,
    // The other fields stay here, because llama-server lists its command line.
    entry: short({ created, meta, max_model_len }),
  }))
  const owner = listed[0]?.owned_by
  if (owner === 'llamacpp') {
    const unloads = models
      .filter(({ isLoaded }) => isLoaded)
      .map(({ name }) => ({ path: '/models/unload', body: { model: name } }))
    // Only a llama-server that was started without a model tells a status, and can unload.
    return { kind: 'llama-server', models, unloads: listed[0]?.status && unloads }
  }
  if (owner === 'vllm') return { kind: 'vLLM', models }
  return (await ofOllama(server)) ?? (await ofStudio(server)) ?? { kind: 'other', models }
}

async function ofOllama(server: ModelServer): Promise<Inventory | undefined> {
  const loaded = await read(server, '/api/ps', ollamaList)
  if (loaded === undefined) return undefined
  const [tags, about] = await Promise.all([
    read(server, '/api/tags', ollamaList),
    read(server, '/api/version', ollamaVersion),
  ])
  if (tags === undefined || about === undefined) return undefined
  const models = tags.models.map((entry) => {
    const running = loaded.models.find(({ name }) => name === entry.name)
    return {
      name: entry.name,
      isLoaded: running !== undefined,
      sizeBytes: entry.size,
      entry: short(entry),
      running: running && short(running),
      ollamaVersion: about.version,
    }
  })
  const unloads = loaded.models.map(({ name }) => ({
    path: '/api/generate',
    body: { model: name, keep_alive: 0 },
  }))
  return { kind: 'ollama', models, unloads }
}

async function ofStudio(server: ModelServer): Promise<Inventory | undefined> {
  const list = await read(server, '/api/v1/models', studioList)
  if (list === undefined) return undefined
  const models = list.models.map(({ key, size_bytes, loaded_instances }) => ({
    name: key,
    isLoaded: loaded_instances.length > 0,
    sizeBytes: size_bytes,
  }))
  const unloads = list.models.flatMap(({ loaded_instances }) =>
    loaded_instances.map(({ id }) => ({ path: '/api/v1/models/unload', body: { instance_id: id } })),
  )
  return { kind: 'LM Studio', models, unloads }
}

const read = async <Value>(
  server: ModelServer,
  path: string,
  schema: z.ZodType<Value>,
): Promise<Value | undefined> => schema.safeParse((await server.json(path)).json).data

/** The entry without fields that are `undefined`, or an empty one if it is too long. */
function short(entry: Entry): Entry {
  const text = JSON.stringify(entry)
  return text.length <= LIMITS.modelEntryCharsMax ? JSON.parse(text) : {}
}
