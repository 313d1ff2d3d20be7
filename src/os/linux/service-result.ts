/** systemd forgets at a restart how a service has ended, so the unit notes `$SERVICE_RESULT` (systemd.exec(5)) for the next node. */

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { tryOrUndefined } from '../../base/index.ts'

export const serviceResultPath = (dataDir: string): string => join(dataDir, 'exec/service-result')

/** Deletes the note, which would be wrong after the next power cut. */
export const takeServiceResult = (dataDir: string): string | undefined =>
  tryOrUndefined(() => {
    const result = readFileSync(serviceResultPath(dataDir), 'utf8')
    rmSync(serviceResultPath(dataDir))
    return result.trim()
  })
