/** Classifies the files in a checkpoint folder by their paths. Paths are relative to that folder. */
import { nameOf } from './entry.ts'

/** A worker sends incomplete checkpoints in this folder of the results, so that the receiver keeps its complete ones. */
export const INCOMPLETE_FOLDER_NAME = 'incomplete-checkpoints.from-populi'
/** The submitter adds the save that an unproven one has replaced here. */
export const EARLIER_FOLDER = `${INCOMPLETE_FOLDER_NAME}/earlier.from-populi`
/** The command's versions of files in a data set, which must not replace those of the source unasked. */
export const REPLACED_DATA_FOLDER = `${INCOMPLETE_FOLDER_NAME}/data-sets.from-populi`

const LOG = /\.(csv|tsv|log|jsonl|out|err)$|\.tfevents\.|^logs?(\.txt)?$/
const DATABASE = /\.(db|sqlite3?)(-wal|-shm|-journal)?$/
const TEMPORARY = /(^|[./_-])tmp|\.(temp|part|partial|lock|pid)$|~$/
const MARKER = /^[._]|done|success|complete|finish|ready|commit|\bok\b/i
const OCCASIONAL = /best|config|hparams|args/i
/** A number after one of these words names a run or a shard, and one as in `.h5` a format. Any other number counts the saves. */
const NUMBER =
  /((?:seed|run|fold|trial|version|member|shard|part|rank|-of)[_=-]?\d+|\d+(?=-of-)|\.[a-z]{1,3}\d$)|\d+/gi

/** A log is useful however far it was written, and so is a database with its journal. */
export const isLogPath = (path: string): boolean => isAppendedPath(path) || DATABASE.test(path)

export const isAppendedPath = (path: string): boolean => LOG.test(nameOf(path))

export const isTemporaryPath = (path: string): boolean => TEMPORARY.test(path)

/** A marker is meant to be empty. */
export const isMarkerPath = (path: string): boolean => MARKER.test(nameOf(path))

/** Whether a save may well leave this file out. */
export const isOccasionalPath = (path: string): boolean => OCCASIONAL.test(nameOf(path))

/** Successive checkpoints such as `epoch-3.pt` and `epoch-4.pt` have the same series. */
export const seriesOf = (path: string): string => path.replace(NUMBER, (_, kept?: string) => kept ?? '0')

/** The first number in the name that may count the saves. */
export function stepOf(path: string): number | undefined {
  const found = Array.from(nameOf(path).matchAll(NUMBER)).find(([, kept]) => kept === undefined)
  return found && Number(found[0])
}

export const isNumberedPath = (path: string): boolean => stepOf(path) !== undefined

/** The shards of one checkpoint have the same path without their numbers. */
export const withoutNumbers = (path: string): string => path.replace(/\d+/g, '0')
