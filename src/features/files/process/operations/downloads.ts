/** On a submitter or keeper: the results and checkpoints of its tasks. */
import type { FilesParts } from '../parts.ts'
import { downloadLiveFiles } from '../placing/live-files.ts'
import { copyStoredResults, listReplacedResults, restoreDisplaced } from '../placing/stored-results.ts'
import { readReceipt } from '../store/receipts.ts'

export const buildDownloadOperations = ({ store, downloads, checkpoints }: FilesParts) => ({
  downloadResults: downloads.downloadResults.bind(downloads),
  downloadPendingResult: downloads.downloadPending.bind(downloads),
  downloadLiveFiles: downloadLiveFiles.bind(null, downloads),
  syncCheckpoints: checkpoints.sync.bind(checkpoints),
  syncOtherFiles: checkpoints.syncOthers.bind(checkpoints),
  describeOtherFiles: checkpoints.describeOthers.bind(checkpoints),
  placeCheckpoints: downloads.placeCheckpoints.bind(downloads),
  recordCopied: downloads.recordCopied.bind(downloads),
  readReceipt: readReceipt.bind(null, store.log),
  copyResults: copyStoredResults.bind(null, store),
  listReplacedResults: listReplacedResults.bind(null, store),
  restoreDisplaced: restoreDisplaced.bind(null, store),
  findMaker({ path }: { path: string }) {
    const found = store.made.find(path)
    return found ? { task: String(found.task), path: found.path } : null
  },
})
