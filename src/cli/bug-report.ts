/** The files that the owner of a machine sends with a bug report. */
import { writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { CodedError, describeFileError, invalidInput } from '../base/index.ts'
import type { GpuCapture } from '../gpu/index.ts'
import { syncPath } from '../os/index.ts'
import type { Cli } from './command.ts'
import { absolutePath } from './io.ts'

/** Writes `content` and the populi version to a new JSON file. @returns the absolute path. @throws CodedError `input.invalid` */
export async function writeBugReportFile(
  cli: Cli,
  flag: string,
  file: string,
  content: object,
): Promise<string> {
  if (file === '-') throw invalidInput(flag, file, 'the path of a new file')
  const path = absolutePath(cli.io, file)
  const text = `${JSON.stringify({ version: cli.deps.version, ...content }, undefined, 2)}\n`
  await writeFile(path, text, { flag: 'wx', flush: true }).catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === 'EEXIST' ? 'it exists already' : describeFileError(cause)
    const accepts = `the path of a new file in a folder that you may write to (${why})`
    throw new CodedError('input.invalid', { field: flag, got: file, accepts }, { cause })
  })
  await syncPath(dirname(path))
  return path
}

/** Captures anonymized data about this machine's GPUs. Uses the node's settings, but works without a node. @throws CodedError `config.…` */
export async function captureLocalGpus({ dataDir, io, features }: Cli): Promise<GpuCapture> {
  const [{ loadConfig }, { captureGpus }] = await Promise.all([
    import('../node/config/index.ts'),
    import('../gpu/index.ts'),
  ])
  return captureGpus(loadConfig({ dataDir, env: io.env, flags: {}, features }))
}
