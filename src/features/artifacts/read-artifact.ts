import { readFile } from 'node:fs/promises'
import { CodedError, type TaskId } from '../../base/index.ts'
import type { ArtifactsView } from './spec.ts'

/** Reads a listed artifact, on the machine of its node. @throws CodedError `task.no_artifact` */
export async function readArtifact(
  taskId: TaskId,
  { artifacts }: ArtifactsView,
  name: string,
): Promise<Buffer> {
  const path = artifacts.find((one) => one.name === name)?.path
  const bytes = path === undefined ? undefined : await readFile(path).catch(() => undefined)
  if (bytes === undefined) throw new CodedError('task.no_artifact', { taskId, name })
  return bytes
}
