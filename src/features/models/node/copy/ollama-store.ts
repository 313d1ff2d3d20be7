/** Reads a model directly from ollama's store, because its API neither serves weights nor distinguishes defaults from explicit values. */

import { access, constants, readdir, readFile, stat } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { z } from 'zod'
import {
  CodedError,
  describeFileError,
  LIMITS,
  quoteForShell,
  tryOrUndefined,
} from '../../../../base/index.ts'
import { splitHostPort } from '../../../../base/values/index.ts'
import { findSocketPid, listLoopbackListeners, resolvePathInProcess, syncTree } from '../../../../os/index.ts'
import { normalizeModelName } from '../../http/index.ts'
import {
  type ModelBlob,
  modelDefinitionSchema,
  type OllamaModelDefinition,
  ollamaModelNameSchema,
} from './messages.ts'
import type { Ollama } from './ollama.ts'

const layerSchema = z.object({
  mediaType: z.string(),
  digest: z.string().regex(/^sha256:[0-9a-f]{64}$/),
  size: z.int().min(0),
})
type Layer = z.output<typeof layerSchema>
const manifestSchema = z.object({ config: layerSchema, layers: z.array(layerSchema) })
/** One manifest for each of ollama's runners, either in full or as the digest of a blob. */
const manifestListSchema = z.object({
  manifests: z.array(
    z.looseObject({ runner: z.string().optional(), digest: layerSchema.shape.digest.optional() }),
  ),
})
const configSchema = modelDefinitionSchema.shape.fields.pick({
  renderer: true,
  parser: true,
  requires: true,
  capabilities: true,
})

/** The folder in `manifests-v2` for models whose name has no host. */
const DEFAULT_V2_HOST = 'ollama.com'
/** Layers that are no part of the model. They only keep an older ollama from pruning the manifests of a newer one. */
const MANIFEST_LAYER = /\.manifest\.(list\.)?v2\+json$/
const BLOB_KINDS = ['model', 'projector', 'adapter']
/** The layers that contain text. `embed` is accepted but not copied, because ollama ignores it. */
const TEXT_KINDS = ['template', 'prompt', 'system', 'license', 'params', 'messages', 'embed']

const kindOf = ({ mediaType }: Layer): string => mediaType.replace('application/vnd.ollama.image.', '')

/** Syncs what ollama has written, as far as this account may read its store. The user may delete the original of a copy next. */
export async function syncOllamaStore(ollama: Ollama): Promise<void> {
  const blobs = await ollama.blobsFolder()
  if (blobs === undefined) return
  const store = dirname(await resolveServerPath(ollama.address, blobs))
  for (const name of ['blobs', 'manifests', 'manifests-v2'])
    await syncTree(join(store, name)).catch(() => undefined)
}

/** @throws CodedError `models.not_copyable`, `models.store_forbidden`, `models.store_unreadable`, `models.store_unknown`, `models.damaged` */
export async function readModelDefinition(
  ollama: Ollama,
  model: string,
  node: string,
): Promise<OllamaModelDefinition> {
  const notCopyable = (why: string): CodedError => new CodedError('models.not_copyable', { model, node, why })
  const shown = await ollama.show(model)
  if (shown === undefined || !ollamaModelNameSchema.safeParse(model).success)
    throw notCopyable('ollama lists it, but does not find its files')
  if (shown.path === undefined) throw notCopyable('it has no GGUF file, like models in the cloud or for MLX')
  const store = new Store(await resolveServerPath(ollama.address, dirname(dirname(shown.path))), node)
  const unknown = async (why: string): Promise<CodedError> =>
    new CodedError('models.store_unknown', {
      model,
      node,
      why,
      version: (await ollama.version()) ?? 'unknown',
    })
  const manifest = await store.findManifest(model, shown.runner !== undefined)
  if (manifest === undefined) throw await unknown('its manifest is neither in manifests nor in manifests-v2')
  try {
    const { config, layers } = await store.readManifest(manifest, shown.runner)
    const strange = layers.map(kindOf).find((kind) => ![...BLOB_KINDS, ...TEXT_KINDS].includes(kind))
    if (strange !== undefined) throw notCopyable(`it has a layer of the kind ${strange}`)
    const of = (...kinds: readonly string[]): Layer[] => layers.filter((one) => kinds.includes(kindOf(one)))
    if (of(...TEXT_KINDS).reduce((sum, { size }) => sum + size, config.size) > LIMITS.modelTextsBytesMax)
      throw notCopyable(`its prompts and licences have more than ${LIMITS.modelTextsBytesMax} bytes`)
    if (!of('model').some((layer) => basename(store.pathOf(layer)) === basename(shown.path ?? '')))
      throw store.unreadable(manifest, 'it is not the file that ollama reads')
    const texts = (...kinds: readonly string[]): Promise<string[]> =>
      Promise.all(of(...kinds).map((layer) => store.text(store.pathOf(layer))))
    const parsed = async (kind: string): Promise<unknown[]> =>
      (await texts(kind)).map((one) => JSON.parse(one))
    const fields = {
      ...configSchema.parse(JSON.parse(await store.text(store.pathOf(config)))),
      template: (await texts('template', 'prompt')).at(-1),
      system: (await texts('system')).at(-1),
      license: await texts('license'),
      parameters: Object.assign({}, ...(await parsed('params'))),
      messages: (await parsed('messages')).at(-1),
    }
    // Only versions that set `requires` treat several weights files as the shards of one model.
    if (of('model').length > 1 && fields.requires !== undefined)
      throw notCopyable(`its weights are split into ${of('model').length} files`)
    if (of(...BLOB_KINDS).length > LIMITS.modelBlobsMax)
      throw notCopyable(`it has more than ${LIMITS.modelBlobsMax} files`)
    const blobs = await Promise.all(
      BLOB_KINDS.flatMap((kind) => of(kind)).map((one) => store.blob(one, model)),
    )
    return modelDefinitionSchema.parse(JSON.parse(JSON.stringify({ blobs, fields, traits: shown.traits })))
  } catch (thrown) {
    if (thrown instanceof CodedError) throw thrown
    throw await unknown(`${manifest} has an unknown format`)
  }
}

/** Converts a path reported by the server at `address` into one that this node can open. The server may run in another folder or a container. */
export async function resolveServerPath(address: string, path: string): Promise<string> {
  const pid = await findSocketPid((await listLoopbackListeners())?.get(Number(splitHostPort(address).port)))
  if (pid === undefined) return path
  const seen = resolvePathInProcess(pid, path)
  const [there, here] = await Promise.all([seen, path].map((one) => stat(one).catch(() => undefined)))
  return there === undefined || (there.dev === here?.dev && there.ino === here.ino) ? path : seen
}

class Store {
  private readonly folder: string
  private readonly node: string

  constructor(folder: string, node: string) {
    this.folder = folder
    this.node = node
  }

  /**
   * Returns the manifest's path. After an upgrade or downgrade of ollama, both folders can have one.
   * @param prefersV2 whether this ollama reads `manifests-v2` first.
   */
  async findManifest(model: string, prefersV2: boolean): Promise<string | undefined> {
    const [last = '', namespace = 'library', named] = model.split('/').reverse()
    const [name = '', tag = 'latest'] = last.split(':')
    const ifMissing = (path: string) => (cause: NodeJS.ErrnoException) =>
      cause.code === 'ENOENT' ? undefined : this.fail(path, cause)
    const legacy = join(this.folder, 'manifests')
    const implied = ((await readdir(legacy).catch(ifMissing(legacy))) ?? []).filter(
      (host) => normalizeModelName(`${host}/${namespace}/${last}`) === normalizeModelName(model),
    )
    const hosts = named === undefined ? [...implied, DEFAULT_V2_HOST] : [named]
    const v1 = hosts.map((host) => join('manifests', host))
    const v2 = hosts.map((host) => join('manifests-v2', host.replaceAll(':', '%3A')))
    for (const folder of prefersV2 ? [...v2, ...v1] : [...v1, ...v2]) {
      const path = join(this.folder, folder, namespace, name, tag)
      const found = await stat(path).catch(ifMissing(path))
      if (found !== undefined) return path
    }
    // A store that is hidden in a container must not be reported as an unknown layout.
    const blobs = join(this.folder, 'blobs')
    await access(blobs).catch((cause: unknown) => this.fail(blobs, cause))
    return undefined
  }

  /** Reads a manifest. From a manifest list, it reads the entry for `runner`. */
  async readManifest(path: string, runner: string | undefined): Promise<z.output<typeof manifestSchema>> {
    const named: unknown = JSON.parse(await this.text(path))
    const entry = manifestListSchema.safeParse(named).data?.manifests.find((one) => one.runner === runner)
    const digest = entry?.['layers'] === undefined ? entry?.digest : undefined
    const { config, layers } = manifestSchema.parse(
      digest === undefined ? (entry ?? named) : JSON.parse(await this.text(this.pathOf({ digest }))),
    )
    return { config, layers: layers.filter(({ mediaType }) => !MANIFEST_LAYER.test(mediaType)) }
  }

  pathOf({ digest }: Pick<Layer, 'digest'>): string {
    return join(this.folder, 'blobs', digest.replace(':', '-'))
  }

  text(path: string): Promise<string> {
    return readFile(path, 'utf8').catch((cause: unknown) => this.fail(path, cause))
  }

  async blob(layer: Layer, model: string): Promise<ModelBlob> {
    const path = this.pathOf(layer)
    await access(path, constants.R_OK).catch((cause: unknown) => this.fail(path, cause))
    if ((await stat(path)).size !== layer.size)
      throw new CodedError('models.damaged', { path, model, node: this.node })
    return { digest: layer.digest, size: layer.size, isAdapter: kindOf(layer) === 'adapter', path }
  }

  unreadable(path: string, reason: string): CodedError {
    return new CodedError('models.store_unreadable', { node: this.node, path, reason })
  }

  /**
   * Throws the error for an unreadable path. For a permission error, it suggests `setfacl`, which needs no new login, unlike joining
   * a group. The command covers all folders below the first inaccessible one, because their permissions cannot be checked.
   */
  private async fail(path: string, cause: unknown): Promise<never> {
    if (Object(cause).code !== 'EACCES') throw this.unreadable(path, describeFileError(cause))
    const closed: string[] = []
    for (let folder = dirname(path); folder !== dirname(folder); folder = dirname(folder))
      await access(folder, constants.X_OK).catch(() => closed.unshift(folder))
    // An account in a container may have no name.
    const user = tryOrUndefined(() => userInfo().username) ?? String(process.getuid?.())
    const above = closed.filter((folder) => folder.length < this.folder.length)
    const commands = [
      ...(above.length === 0 ? [] : [['sudo', 'setfacl', '-m', `u:${user}:x`, ...above]]),
      ['sudo', 'setfacl', '-R', '-m', `u:${user}:rX`, `${this.folder}/`],
    ]
    throw new CodedError('models.store_forbidden', {
      node: this.node,
      user,
      command: commands.map(quoteForShell).join(' && '),
      action: closed.length === 0 ? 'read' : 'enter',
      path: closed[0] ?? path,
    })
  }
}
