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
import { findSocketPid, listLoopbackListeners, resolvePathInProcess } from '../../../../os/index.ts'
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
const configSchema = modelDefinitionSchema.shape.fields.pick({ renderer: true, parser: true, requires: true })

const BLOB_KINDS = ['model', 'projector', 'adapter']
/** The layers that contain text. `embed` is accepted but not copied, because ollama ignores it. */
const TEXT_KINDS = ['template', 'prompt', 'system', 'license', 'params', 'messages', 'embed']

const kindOf = ({ mediaType }: Layer): string => mediaType.replace('application/vnd.ollama.image.', '')

/** @throws CodedError `models.not_copyable`, `models.store_forbidden`, `models.store_unreadable`, `models.damaged` */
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
  const manifest = await store.manifestOf(model)
  try {
    const { config, layers } = manifestSchema.parse(JSON.parse(await store.text(manifest)))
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
    const blobs = await Promise.all(
      BLOB_KINDS.flatMap((kind) => of(kind)).map((one) => store.blob(one, model)),
    )
    return modelDefinitionSchema.parse(JSON.parse(JSON.stringify({ blobs, fields, traits: shown.traits })))
  } catch (thrown) {
    if (thrown instanceof CodedError) throw thrown
    throw notCopyable(`its manifest has an unknown form, or more than ${LIMITS.modelBlobsMax} files`)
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

  /** Returns the manifest's path. The path includes the registry host and the namespace, which a short model name omits. */
  async manifestOf(model: string): Promise<string> {
    const [last = '', namespace = 'library', named] = model.split('/').reverse()
    const [name = '', tag = 'latest'] = last.split(':')
    const folder = join(this.folder, 'manifests')
    const hosts = await readdir(folder).catch((cause: unknown) => this.fail(folder, cause))
    const host =
      named ??
      hosts.find((one) => normalizeModelName(`${one}/${namespace}/${last}`) === normalizeModelName(model))
    return join(folder, host ?? '', namespace, name, tag)
  }

  pathOf({ digest }: Layer): string {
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
