/** Translates the work of a task between a user's request and the envelope that carries it. */

import { createHash } from 'node:crypto'
import { basename } from 'node:path'
import {
  CodedError,
  type Demand,
  hasResourceLimits,
  invalidInput,
  LIMITS,
  readOutsidePaths,
  requireEncodableData,
} from '../../base/index.ts'
import { type Command, serializedWorkBytes, type UploadedFolder, type Work } from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'

/** @throws CodedError `input.invalid` if the program is missing, or if text cannot be sent to the worker unchanged. */
export function buildTaskWork(
  request: Pick<
    RunRequest,
    | 'argv'
    | 'cwd'
    | 'env'
    | 'secrets'
    | 'exported'
    | 'timeoutMs'
    | 'input'
    | 'isConnection'
    | 'imageBuild'
    | 'environment'
    | 'terminal'
    | 'inside'
    | 'folder'
    | 'folderBytes'
    | 'copyOf'
    | 'names'
    | 'demand'
  >,
): Work {
  const [program, ...rest] = request.argv
  if (program === undefined || program === '')
    throw invalidInput('command', '', 'a program and its arguments')
  requireEncodableData({ argv: request.argv, cwd: request.cwd, env: request.env }, 'task')
  const command: Command = {
    argv: [program, ...rest],
    env: { ...request.env },
    ...(Object.keys(request.secrets ?? {}).length > 0 && { secrets: { ...request.secrets } }),
    ...(request.exported && { exported: request.exported }),
    ...(request.cwd && { cwd: request.cwd }),
    ...(request.timeoutMs === undefined ? {} : { timeout_ms: request.timeoutMs }),
    ...(request.input === true ? { input: true } : {}),
    ...(request.isConnection === true && { connection: true }),
    ...(request.imageBuild && { image_build: request.imageBuild }),
    ...(request.environment && { environment: request.environment }),
    ...(request.terminal === undefined ? {} : { terminal: request.terminal }),
    ...(request.inside === undefined ? {} : { inside: request.inside }),
    ...(request.folder === undefined
      ? {}
      : {
          files: {
            ...describeUpload(request.folder, request.folderBytes),
            ...describeOrigin(request),
            ...request.copyOf,
            ...(request.folder.isShared && { shared: request.folder.snapshot ?? request.names?.taskId }),
          },
        }),
  }
  return { command }
}

/** @throws CodedError `task.too_large` if the command exceeds Linux's argument limit or the message size limit. */
export function checkWorkSize(work: Work): void {
  if ('command' in work) checkArguments(work.command)
  const max = 'command' in work ? LIMITS.commandBytesMax : LIMITS.functionCallBytesMax
  checkBytes('the task', serializedWorkBytes(work), max)
}

/** @throws CodedError `input.invalid` for a function with limits or an image. */
export function checkFunctionResources(work: Work, { resources }: Demand): void {
  if ('command' in work || !(hasResourceLimits(resources) || resources?.image !== undefined)) return
  throw invalidInput(
    'demand.resources',
    (['image', 'max_cores', 'max_memory_mib'] as const).find((name) => resources?.[name] !== undefined) ?? '',
    'an image or limits only for a command, because calls of functions share their processes',
  )
}

function checkArguments({ argv, env }: Command): void {
  const texts = [
    ...argv.map((word, at) => [at === 0 ? 'the program' : `argument ${at} of the command`, word] as const),
    ...Object.entries(env).map(([name, value]) => [`the variable ${name}`, `${name}=${value}`] as const),
  ]
  for (const [what, text] of texts) checkBytes(what, Buffer.byteLength(text) + 1, LIMITS.argumentBytesMax)
}

function checkBytes(what: string, got: number, max: number): void {
  if (got > max) throw new CodedError('task.too_large', { what, got, max })
}

export const hashFolderPath = (folder: string): string =>
  createHash('sha256').update(folder).digest('hex').slice(0, 16)

/** At a keeper, `path` is that of its own store. */
function describeOrigin({
  folder,
  demand,
  copyOf,
}: Pick<RunRequest, 'folder' | 'demand' | 'copyOf'>): Pick<UploadedFolder, 'origin' | 'alias'> {
  const origin = copyOf === undefined ? folder?.path : folder?.origin
  // Without its folder's path, the worker could not tell which outside path `../x` is.
  const isHidden =
    demand?.resources?.no_same_path === true && readOutsidePaths(demand.resources).paths.length === 0
  if (origin === undefined || isHidden) return {}
  return { origin, ...(folder?.alias && { alias: folder.alias }) }
}

/** Describes the folder for the task envelope. */
function describeUpload(
  { path, inside, setup, checkpoint, watch }: NonNullable<RunRequest['folder']>,
  bytes: number | undefined,
): UploadedFolder {
  return {
    workspace: hashFolderPath(path),
    name: basename(path) || 'root',
    ...(bytes === undefined ? {} : { bytes }),
    ...(inside === undefined ? {} : { inside }),
    ...(checkpoint === undefined ? {} : { checkpoint }),
    ...(watch && { watch }),
    ...(setup === undefined ? {} : { setup: { ...setup, when: [...setup.when] } }),
  }
}
