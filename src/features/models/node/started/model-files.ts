/** The files of a server of `[models.start]`: fetches them from other machines, and measures the size of the weights. */

import { once } from 'node:events'
import { readdir, rename, rmdir, stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { CodedError, describeFileError, formatSize, MiB } from '../../../../base/index.ts'
import { makeFolder, syncPath } from '../../../../os/index.ts'
import type { CopyNotice } from '../../../files/spec.ts'
import type { RemoteFile } from '../../start-table.ts'
import type { ServerRun } from './run.ts'

const pathHere = (typed: string): string => resolve(homedir(), typed.replace(/^~(?=\/)/, '.'))

const statOf = (path: string) => stat(path).catch(() => undefined)

/** Whether the path still has to be fetched. An empty folder counts as missing, and the download replaces it. */
const isMissing = (path: string): Promise<boolean> =>
  readdir(path).then(
    (names) => names.length === 0,
    async () => (await statOf(path)) === undefined,
  )

/** The fetches that are under way, by path, because several servers can name one file. */
const fetching = new Map<string, Promise<unknown>>()

/** Copies a remote file or folder to the same path on this machine, unless it already exists. @throws CodedError `models.not_fetched` */
export async function fetchFileIfMissing(run: ServerRun, file: RemoteFile): Promise<void> {
  const path = pathHere(file.path)
  if (!(await isMissing(path))) return
  run.enter('fetching', `${file.node}:${file.path}`)
  const ended = once(run.signal, 'abort')
  while (fetching.has(path) && !run.signal.aborted) await Promise.race([fetching.get(path), ended])
  run.signal.throwIfAborted()
  const own = isMissing(path).then((stillIs) => (stillIs ? fetchTo(run, file, path) : undefined))
  fetching.set(
    path,
    own.catch(() => undefined).then(() => fetching.delete(path)),
  )
  await own
}

/** Downloads into a staging folder and renames when complete. A retry resumes in the same staging folder. */
async function fetchTo(run: ServerRun, file: RemoteFile, path: string): Promise<void> {
  const { starts, self, awakeDuring } = run.context
  const staging = join(dirname(path), `.${basename(path)}.fetching`)
  const source = `${file.node}:${file.path}`
  const report = async (notice: CopyNotice): Promise<void> => {
    if (notice.type === 'waiting') run.detail = `${source}, which cannot be reached now`
    if (notice.type === 'progress')
      run.detail = `${source}, ${formatSize(notice.bytes)} of ${formatSize(notice.bytesTotal)}`
  }
  try {
    if (file.node.toLowerCase() === self) throw new CodedError('files.absent', { node: self, path })
    await makeFolder(staging)
    const request = { from: file, to: { node: undefined, path: `${staging}/` } }
    await awakeDuring(starts.copy(request, report, run.signal))
    run.signal.throwIfAborted()
    await rename(join(staging, basename(path)), path)
    await syncPath(dirname(path))
  } catch (thrown) {
    const { message: why, hint: next } =
      thrown instanceof CodedError
        ? thrown
        : { message: describeFileError(thrown), hint: `check that the node may write to ${dirname(path)}` }
    throw new CodedError('models.not_fetched', { model: run.model, node: self, source, why, next })
  } finally {
    await rmdir(staging).catch(() => undefined)
  }
}

const WEIGHTS = /\.(gguf|bin|safetensors|onnx|llamafile)$/i
/** Captures the number of parts of a split model. A llama.cpp command names only the first part. */
const PARTS = /-00001-of-(\d{5})\.gguf$/

/** The programs whose model path can be checked; for others it may be inside a container. A `DOWNLOADS` option makes llama-server fetch the file. */
const READS_LOCAL_FILE = /(^|\/)(llama|whisper)-server$/
const DOWNLOADS = /^(-mu|-dr|-hfr?|--model-url|--docker-repo|--hf-repo)$/

/** Returns the path of the model file if it is missing and the server would certainly fail without it. */
export async function findMissingWeightsFile(
  command: readonly string[],
  folder: string,
): Promise<string | undefined> {
  const named = command.findLast((_, at) => ['-m', '--model'].includes(command[at - 1] ?? ''))
  const isLocal = READS_LOCAL_FILE.test(command[0] ?? '') && !command.some((word) => DOWNLOADS.test(word))
  if (named === undefined || !isLocal) return undefined
  const path = resolve(folder, named)
  return stat(path).then(
    () => undefined,
    ({ code }: NodeJS.ErrnoException) => (code === 'ENOENT' ? path : undefined),
  )
}

/** The total size of the weights files in a command's arguments. Infinite if there are none, or one is missing. */
export async function measureWeightsMib(command: readonly string[], folder: string): Promise<number> {
  const paths = command.filter((word) => WEIGHTS.test(word)).map((word) => word.replace(/^--?[\w-]+=/, ''))
  const sizes = await Promise.all(
    paths.map(
      async (path) =>
        ((await statOf(resolve(folder, path)))?.size ?? Number.POSITIVE_INFINITY) *
        Number(PARTS.exec(path)?.[1] ?? 1),
    ),
  )
  return sizes.reduce((sum, size) => sum + size, 0) / MiB || Number.POSITIVE_INFINITY
}
