/**
 * Paths of a node's container state, under the guardian's directory.
 *
 * A container's *gate* is an empty folder that is mounted into it. The gate is deleted before SIGKILL, so that a late start by a hung
 * engine fails. It also identifies the container: it is among the mounts of every process inside, even before the program starts.
 */
import { createHash } from 'node:crypto'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** Where the gate is mounted in the container. The gate is a host folder whose deletion prevents the container from starting. */
export const GATE_MOUNT_PATH = '/.populi'

/** The label of containers created for `--image`. Its value identifies the node that created them. */
export const NODE_CONTAINER_LABEL = 'populi.node'
/** The label of containers that a command starts itself, as with `docker run`. Its value identifies the node and the execution. */
export const EXECUTION_CONTAINER_LABEL = 'populi.execution'

/** Builds a container name that is unique across nodes sharing an engine. It includes the task id, to be recognizable in `docker ps`. */
export function buildContainerName(owner: string, executionId: string): string {
  const hash = createHash('sha256').update(`${owner} ${executionId}`).digest('hex').slice(0, 12)
  return `populi-${/^\d*/.exec(executionId)?.[0]}-${hash}`
}

export const containersFolder = (directory: string): string => join(directory, 'containers')

/** The folder that holds a container's gate and the state needed to clean up after a crash. */
export const containerStateFolder = (directory: string, name: string): string =>
  join(containersFolder(directory), name)

export const containerGatePath = (directory: string, name: string): string =>
  join(containerStateFolder(directory, name), 'gate')

/** The end of a container's gate path, for finding it in a process's mount table. The start of the path there varies by file system. */
export const gateMountSuffix = (name: string): string => `/${name}/gate`

/** Deletes a container's gate folder, so that the container can no longer start. @returns whether the folder is gone. */
export function removeContainerGate(directory: string, name: string): boolean {
  try {
    rmSync(containerGatePath(directory, name), { recursive: true, force: true })
    return true
  } catch {
    return false
  }
}

export function listFolderOrEmpty(folder: string): readonly string[] {
  try {
    return readdirSync(folder)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}
