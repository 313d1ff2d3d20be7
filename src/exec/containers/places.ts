/**
 * Paths of a node's container state, under the guardian's directory.
 *
 * A container's *gate* is an empty folder that is mounted into it. The gate is deleted before SIGKILL, so that a late start by a hung
 * engine fails. It also identifies the container: it is among the mounts of every process inside, even before the program starts.
 */
import { createHash } from 'node:crypto'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** The path of the gate inside the container. */
export const GATE_MOUNT_PATH = '/.populi'

/** Labels containers created for `--image`. Its value is the node's owner marker. */
export const NODE_LABEL = 'populi.node'
/** A container with this label was started by a command itself. */
export const EXECUTION_LABEL = 'populi.execution'

/** Unique among all nodes that share an engine. It begins with the id of the task, for a person who types `docker ps`. */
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

/** The text that identifies a gate in a process's mount table. The rest of the path shown there depends on the file system. */
export const gateMountSuffix = (name: string): string => `/${name}/gate`

/** @returns whether the gate is gone. */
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
