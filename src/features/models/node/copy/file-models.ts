/** Handles models on servers other than ollama. Those accept no uploads, so the error suggests a `populi cp` command for the model's files. */

import { realpath } from 'node:fs/promises'
import { homedir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { CodedError, quoteForShell } from '../../../../base/index.ts'
import { fetchServerInventory, ModelServerClient, normalizeModelName } from '../../http/index.ts'
import type { ModelsConfig } from '../../settings.ts'
import { listServerAddresses } from './ollama.ts'
import { resolveServerPath } from './ollama-store.ts'

interface Ends {
  readonly source: string
  readonly target: string
}

/** Explains why a model on a server other than ollama cannot be copied. Returns `undefined` if no local server has the model. */
export async function explainUncopyableModel(
  config: ModelsConfig,
  model: string,
  { source, target }: Ends,
): Promise<CodedError | undefined> {
  const found = await fileOf(config, model)
  if (found === undefined) return undefined
  if (found.path === undefined) {
    const why = 'its server is not ollama, and does not tell its files'
    return new CodedError('models.not_copyable', { model, node: source, why })
  }
  const files = partsOf(found.path).map((one) => `${source}:${one}`)
  const command = quoteForShell(['populi', 'cp', ...files, `${target}:`])
  return new CodedError('models.is_file', { model, node: source, command })
}

async function fileOf(
  config: ModelsConfig,
  model: string,
): Promise<{ path: string | undefined } | undefined> {
  const isWanted = ({ name }: { readonly name: string }): boolean =>
    normalizeModelName(name) === normalizeModelName(model)
  const command = config.start.find(isWanted)?.command
  if (command !== undefined) {
    const path = command.find((_, at) => ['-m', '--model'].includes(command[at - 1] ?? ''))
    return { path: path?.endsWith('.gguf') === true ? resolve(homedir(), path) : undefined }
  }
  for (const address of listServerAddresses(config)) {
    const server = new ModelServerClient(address)
    const inventory = await fetchServerInventory(server, undefined, true).catch(() => undefined)
    server.close()
    const found = typeof inventory === 'object' ? inventory.models.find(isWanted) : undefined
    if (found === undefined) continue
    if (found.path === undefined) return { path: undefined }
    // Resolves only the folder, because the file may be a symlink to a meaningless name, as in the Hugging Face cache.
    const folder = await realpath(await resolveServerPath(address, dirname(found.path))).catch(
      () => undefined,
    )
    return { path: folder && join(folder, basename(found.path)) }
  }
  return undefined
}

/** Lists all files of a split GGUF model, given the first. llama-server is given only that one, and derives the other names. */
function partsOf(path: string): readonly string[] {
  const [, stem, count] = /^(.*)-00001-of-(000\d\d)\.gguf$/.exec(path) ?? []
  if (stem === undefined) return [path]
  const nameOf = (at: number): string => `${stem}-${String(at + 1).padStart(5, '0')}-of-${count}.gguf`
  return Array.from({ length: Number(count) }, (_, at) => nameOf(at))
}
