/** Folders that are uploaded with a task, their results and checkpoints, and `populi cp`. */

import { defineFeature } from '../feature.ts'
import { addCp } from './cli/cp.ts'
import { addFiles } from './cli/files.ts'
import { FILES_CALLS } from './spec.ts'

export const filesFeature = defineFeature({
  name: 'files',
  calls: FILES_CALLS,
  taskOptions: [
    {
      flag: '--keep-beside',
      help: 'files that results displace stay beside them, as NAME.from-before-ID, and earlier results that the command deletes stay too; includes --files',
      field: 'demand.resources.extra.keep_beside',
      entries: ['run', 'submit', 'shell'],
      since: '0.6',
      includesFiles: true,
    },
  ],
  load: () => import('./node/index.ts'),
  commands: { cp: addCp, files: addFiles },
})

export { areNested, areOverlapping, DATASETS_FOLDER, isAtOrBelow } from './core/index.ts'
export type { FilesService, FileTransfers, WorkerCopies } from './node/index.ts'
export type { KeeperFiles } from './node/keeper-files.ts'
export type { TaskCache } from './node/kept-files-manager.ts'
export type { DatasetSummary } from './process/index.ts'
