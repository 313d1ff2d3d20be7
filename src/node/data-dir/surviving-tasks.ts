import { join, resolve } from 'node:path'
import { silentLogger } from '../../base/index.ts'
import { endSurvivingCommands, listGuardians } from '../../exec/index.ts'
import { isStoreInUse } from './store-care.ts'

export const execPath = (dataDir: string): string => join(resolve(dataDir), 'exec')

/** Ends the tasks that have outlived their node, unless a node is starting and takes them over. @returns how many were running. */
export async function endSurvivingTasks(dataDir: string): Promise<number> {
  if (listGuardians(execPath(dataDir)).length === 0 || (await isStoreInUse(dataDir))) return 0
  return (await endSurvivingCommands(execPath(dataDir), silentLogger)).length
}
