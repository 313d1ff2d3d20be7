/** Finds out which program a model server is, which models it has, and which of them are loaded. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import type { ModelServerClient } from './model-server.ts'

type Entry = Readonly<Record<string, unknown>>

export interface ServerModel {
  readonly name: string
  readonly isLoaded: boolean
  readonly sizeBytes?: number | undefined
  /** The model's entry in the server's own list. */
  readonly entry?: Entry | undefined
  /** The entry in ollama's list of loaded models. */
  readonly running?: Entry | undefined
  readonly ollamaVersion?: string | undefined
  /** Marks an alternative name of a model, which clients can request but which is not listed. */
  readonly isUnlisted?: boolean | undefined
  /** The path of the weights file, as the server reports it. It is never sent to other machines. */
  readonly path?: string | undefined
}

export interface ModelServerInventory {
  readonly kind: 'ollama' | 'llama-server' | 'vLLM' | 'LM Studio' | 'other'
  readonly models: readonly ServerModel[]
  /** The requests that would unload all loaded models. Absent for a server that cannot unload. */
  readonly unloads?: readonly { readonly path: string; readonly body: object }[] | undefined
  /** The server lists its models, but rejects requests because the API key is missing or wrong. */
  readonly needsKey?: boolean | undefined
}

const size = z.number().nonnegative().optional().catch(undefined)

const names = z.array(z.string()).optional().catch(undefined)

const openAiList = z.object({
  // ollama returns `null` here when it has no models.
  data: z
    .array(
      z.looseObject({
        id: z.string(),
        owned_by: z.string().optional().catch(undefined),
        meta: z.looseObject({ size }).optional().catch(undefined),
        aliases: names,
        status: z.object({ value: z.string(), args: names }).optional().catch(undefined),
      }),
    )
    .nullable(),
})
const ollamaList = z.object({ models: z.array(z.looseObject({ name: z.string(), size })) })
const ollamaVersion = z.object({ version: z.string().max(LIMITS.idBytesMax) })
const studioList = z.object({
  models: z.array(
    z.object({
      key: z.string(),
      size_bytes: size,
      loaded_instances: z.array(z.object({ id: z.string() })),
      variants: names,
      selected_variant: z.string().optional().catch(undefined),
    }),
  ),
})

type Listed = NonNullable<z.output<typeof openAiList>['data']>[number]

/** Why a server's models could not be listed. `stranger`: not a model server. `loading` (llama-server starting up) and `unavailable` are both HTTP 503. */
export type NoInventoryReason = 'stranger' | 'loading' | 'unavailable' | 'needs_key' | 'busy'

/**
 * @param known the kind at the last poll, which saves requests.
 * @param isBusy whether the server may be handling a request. Listing models makes llama-cpp-python abort its current answer, so a busy
 * server is queried only if its kind is known to tolerate that.
 * @throws CodedError `models.server_failed`
 */
export async function fetchServerInventory(
  server: ModelServerClient,
  known?: ModelServerInventory['kind'],
  isBusy = false,
): Promise<ModelServerInventory | NoInventoryReason> {
  if (isBusy && known === 'other') return 'busy'
  const mustTell = isBusy && known === undefined
  const same =
    (known === 'ollama' || mustTell ? await ollamaInventory(server) : undefined) ??
    (known === 'LM Studio' || mustTell ? await studioInventory(server) : undefined)
  if (same !== undefined) return same
  if (mustTell && !(await isLlamaOrVllm(server))) return 'busy'
  const { status, json } = await server.json('/v1/models')
  if (status === 401) return 'needs_key'
  if (status === 503) return /load/i.test(String(Object(json).error?.message)) ? 'loading' : 'unavailable'
  const list = openAiList.safeParse(json).data
  if (list === undefined) return 'stranger'
  const listed = list.data ?? []
  const owner = listed[0]?.owned_by
  if (owner === 'llamacpp') return llamaInventory(server, listed)
  const models = listed.map(modelOf)
  if (owner === 'vllm') return { kind: 'vLLM', models }
  return (await ollamaInventory(server)) ?? (await studioInventory(server)) ?? { kind: 'other', models }
}

const isLlamaOrVllm = async (server: ModelServerClient): Promise<boolean> =>
  [200, 401, 503].includes((await server.json('/props')).status) ||
  (await server.json('/version')).status === 200

const modelOf = ({ id, status, meta, created, max_model_len }: Listed): ServerModel => ({
  name: id,
  isLoaded: status === undefined || status.value === 'loaded' || status.value === 'loading',
  sizeBytes: meta?.size,
  // Keep only these fields: llama-server exposes its command line in the others.
  entry: short({ created, meta, max_model_len }),
})

async function llamaInventory(
  server: ModelServerClient,
  listed: readonly Listed[],
): Promise<ModelServerInventory> {
  // llama-server lists its models without a key, so `/props` is used to check the key.
  const props = await server.json('/props')
  const ownPath = z.object({ model_path: z.string() }).safeParse(props.json).data?.model_path
  const models = listed.flatMap((one) => {
    const args = one.status?.args
    const path = args === undefined ? ownPath : args.find((_, at) => args[at - 1] === '--model')
    return [...new Set([one.id, ...(one.aliases ?? [])])].map((name) => ({ ...modelOf(one), name, path }))
  })
  const unloads = listed
    .filter((one) => modelOf(one).isLoaded)
    .map(({ id }) => ({ path: '/models/unload', body: { model: id } }))
  // Only a llama-server that was started without a model reports a status and can unload models.
  return {
    kind: 'llama-server',
    models,
    unloads: listed[0]?.status && unloads,
    needsKey: props.status === 401,
  }
}

async function ollamaInventory(server: ModelServerClient): Promise<ModelServerInventory | undefined> {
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

async function studioInventory(server: ModelServerClient): Promise<ModelServerInventory | undefined> {
  const list = await read(server, '/api/v1/models', studioList)
  if (list === undefined) return undefined
  const models = list.models.flatMap(
    ({ key, size_bytes, loaded_instances, variants = [], selected_variant }) => {
      const instances = loaded_instances.map(({ id }) => id)
      const isLoaded = instances.length > 0
      const others = [...new Set([...variants, ...instances])].filter((name) => name !== key)
      return [
        { name: key, isLoaded, sizeBytes: size_bytes },
        ...others.map((name) => ({
          name,
          isLoaded: instances.includes(name) || (isLoaded && name === selected_variant),
          isUnlisted: name === selected_variant,
        })),
      ]
    },
  )
  const unloads = list.models.flatMap(({ loaded_instances }) =>
    loaded_instances.map(({ id }) => ({ path: '/api/v1/models/unload', body: { instance_id: id } })),
  )
  return { kind: 'LM Studio', models, unloads }
}

const read = async <Value>(
  server: ModelServerClient,
  path: string,
  schema: z.ZodType<Value>,
): Promise<Value | undefined> => schema.safeParse((await server.json(path)).json).data

/** Removes `undefined` fields from a model entry. Returns `{}` if its JSON exceeds the size limit. */
function short(entry: Entry): Entry {
  const text = JSON.stringify(entry)
  return text.length <= LIMITS.modelEntryCharsMax ? JSON.parse(text) : {}
}
