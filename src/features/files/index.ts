/** Folders that are uploaded with a task, their results and checkpoints, and `populi cp`. */

import { defineFeature } from '../feature.ts'
import { addCp } from './cli/cp.ts'
import { addFiles, listReplacedResults } from './cli/files.ts'
import { FILES_CALLS } from './spec.ts'

const ENTRIES = ['run', 'submit', 'mcp', 'shell'] as const

export const filesFeature = defineFeature({
  name: 'files',
  calls: FILES_CALLS,
  taskOptions: [
    {
      flag: '--keep-beside',
      help: 'files that results displace stay beside them, as NAME.from-before-ID, and earlier results that the command deletes stay too; includes --files',
      field: 'demand.resources.keep_beside',
      entries: ['run', 'submit', 'shell'],
      includesFiles: true,
    },
    {
      entries: ENTRIES,
      flag: '--same-path',
      help: 'the command sees its folder at the path that it has here; includes --files (default: only if a tool has remembered that path)',
      field: 'demand.resources.same_path',
      includesFiles: true,
    },
    {
      entries: ENTRIES,
      flag: '--no-same-path',
      help: 'never mount the folder at another path, and do not tell the worker its path here',
      field: 'demand.resources.no_same_path',
    },
    {
      entries: ENTRIES,
      flag: '--live <path>',
      help: 'download what the command writes to this file or folder within seconds, while it runs; can be repeated, and includes --files',
      field: 'demand.resources.live',
      isList: true,
      includesFiles: 'paths',
    },
  ],
  load: () => import('./node/index.ts'),
  commands: { cp: addCp, files: addFiles },
  listReplacedResults,
})

export { areOverlapping, DATASETS_FOLDER, sharePathsAcrossFolders } from './core/index.ts'
export type { FilesService } from './node/index.ts'
export type { KeeperFiles } from './node/keeper-files.ts'
export type { TaskCache } from './node/kept-files-manager.ts'
export type { FileTransfers } from './node/tree-requests.ts'
export type { DatasetSummary } from './process/index.ts'
