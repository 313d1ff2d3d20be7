import type { TaskId } from '../../base/index.ts'
import type { Client } from '../../node/control/index.ts'
import type { ARTIFACT_CALLS } from './spec.ts'

/** Fetches an artifact's content through the node, whichever machine has the task. @throws CodedError `task.no_artifact` */
export async function fetchArtifact(
  client: Pick<Client<typeof ARTIFACT_CALLS>, 'artifact'>,
  id: TaskId,
  name: string,
): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  const take = async (event: { readonly type: string; readonly chunk?: Uint8Array }): Promise<void> => {
    if (event.chunk !== undefined) chunks.push(event.chunk)
  }
  await client.artifact(id, { name }, take, new AbortController().signal)
  return Buffer.concat(chunks)
}
